"""Steps that change accounts and managers."""

from model import ROOT, Model
from operation import Operation, Rules, StreamOperation
from wire import Response
from world import World


def can_manage(model: Model, name: str) -> bool:
    return not model.accounts[name].disabled and not model.accounts[name].watch_only


def is_in_charge(model: Model, account: str, stream: str) -> bool:
    return account == model.streams[stream].owner or model.accounts[account].admin


def owned_by(model: Model, account: str) -> list[str]:
    return [name for name, stream in model.streams.items() if stream.owner == account]


def transfer(model: Model, name: str, heir: str) -> None:
    stream = model.streams[name]
    stream.managers.pop(heir, None)
    stream.managers[stream.owner] = True
    stream.owner = heir


class AddManager(StreamOperation):
    weight = 4
    account: str

    def possible(self, model: Model, rules: Rules) -> bool:
        stream = model.streams[self.stream]
        return self.account != stream.owner and self.account not in stream.managers and not model.accounts[self.account].disabled

    def permitted(self, model: Model) -> bool:
        return is_in_charge(model, self.by, self.stream) and can_manage(model, self.account)

    async def perform(self, world: World) -> Response:
        return await self.call(world, "POST", "/managers", {"email": world.email(self.account)})

    def apply(self, model: Model) -> None:
        model.streams[self.stream].managers[self.account] = model.accounts[self.by].admin


class Accept(StreamOperation):
    weight = 4

    def possible(self, model: Model, rules: Rules) -> bool:
        return model.streams[self.stream].managers.get(self.by) is False

    async def perform(self, world: World) -> Response:
        return await self.call(world, "POST", "/managers:accept")

    def apply(self, model: Model) -> None:
        model.streams[self.stream].managers[self.by] = True


class RemoveManager(StreamOperation):
    weight = 3
    account: str

    def possible(self, model: Model, rules: Rules) -> bool:
        # An administrator keeps its right, and the manual does not say whether its credentials end.
        return self.account in model.streams[self.stream].managers and not model.accounts[self.account].admin

    def permitted(self, model: Model) -> bool:
        return self.by == self.account or is_in_charge(model, self.by, self.stream)

    async def perform(self, world: World) -> Response:
        return await self.call(world, "DELETE", f"/managers/{world.accounts[self.account]}")

    def apply(self, model: Model) -> None:
        del model.streams[self.stream].managers[self.account]


class Transfer(StreamOperation):
    weight = 2
    account: str

    def possible(self, model: Model, rules: Rules) -> bool:
        return self.account != model.streams[self.stream].owner

    def permitted(self, model: Model) -> bool:
        stream = model.streams[self.stream]
        has_accepted = self.by == stream.owner and stream.managers.get(self.account, False)
        return can_manage(model, self.account) and (has_accepted or model.accounts[self.by].admin)

    async def perform(self, world: World) -> Response:
        return await self.call(world, "POST", ":transfer", {"email": world.email(self.account)})

    def apply(self, model: Model) -> None:
        transfer(model, self.stream, self.account)


class AccountOperation(Operation):
    account: str

    async def change(self, world: World, body: object) -> Response:
        # An access token keeps its account's role for reading until it expires (docs/security.md).
        world.sign_ins.pop(self.account, None)
        return await world.call(ROOT, "PATCH", f"/users/{world.accounts[self.account]}", body)


class Disable(AccountOperation):
    weight = 1.5
    heir: str | None

    def possible(self, model: Model, rules: Rules) -> bool:
        has_heir = self.heir is None or self.heir != self.account and can_manage(model, self.heir) and bool(owned_by(model, self.account))
        return has_heir and not model.accounts[self.account].disabled

    async def perform(self, world: World) -> Response:
        return await self.change(world, {"disabled": True, "transfer_to": self.heir and world.email(self.heir)})

    def apply(self, model: Model) -> None:
        model.accounts[self.account].disabled = True
        if self.heir:
            for stream in owned_by(model, self.account):
                transfer(model, stream, self.heir)


class Enable(AccountOperation):
    weight = 4

    def possible(self, model: Model, rules: Rules) -> bool:
        return model.accounts[self.account].disabled

    async def perform(self, world: World) -> Response:
        return await self.change(world, {"disabled": False})

    def apply(self, model: Model) -> None:
        model.accounts[self.account].disabled = False


class Demote(AccountOperation):
    weight = 1.5

    def possible(self, model: Model, rules: Rules) -> bool:
        return model.accounts[self.account].admin

    async def perform(self, world: World) -> Response:
        return await self.change(world, {"role": "user"})

    def apply(self, model: Model) -> None:
        model.accounts[self.account].admin = False


class Promote(AccountOperation):
    weight = 0.7

    def possible(self, model: Model, rules: Rules) -> bool:
        return not model.accounts[self.account].admin and not model.accounts[self.account].watch_only

    async def perform(self, world: World) -> Response:
        return await self.change(world, {"role": "admin"})

    def apply(self, model: Model) -> None:
        model.accounts[self.account].admin = True


class SetWatchOnly(AccountOperation):
    weight = 1
    on: bool

    def possible(self, model: Model, rules: Rules) -> bool:
        account = model.accounts[self.account]
        return account.watch_only != self.on and not account.admin

    def permitted(self, model: Model) -> bool:
        return not owned_by(model, self.account)

    async def perform(self, world: World) -> Response:
        return await self.change(world, {"watch_only": self.on})

    def apply(self, model: Model) -> None:
        model.accounts[self.account].watch_only = self.on
        for stream in model.streams.values():
            stream.managers.pop(self.account, None)
