"""The kinds of caller, and how each stands to a stream."""

from dataclasses import dataclass, field
from urllib.parse import parse_qsl, urlencode, urlsplit

from model import NOTHING, ROOT, Model, Relation, overlap
from wire import Response
from world import World

GIVES = {"play": Relation.TOKEN, "link": Relation.TOKEN, "invitation": Relation.TOKEN, "preview": Relation.MANAGER}
PUBLISHERS = ("main key", "key", "publish")
# These use the API with a bearer. "joined" is an account with the token that it takes just now, and "join" a token that it took earlier.
ACCOUNTS = ("sign-in", "API key")
# These open some recorded media and nothing else.
EXCERPTS = ("clip", "download")


@dataclass(frozen=True)
class Caller:
    kind: str
    # An account or a credential.
    name: str
    stream: str
    # There, a preview token counts as any other.
    in_api: bool = field(default=False, compare=False)

    def __str__(self) -> str:
        return f"{self.kind} {self.name}".strip()

    def relations(self, model: Model) -> tuple[Relation, Relation]:
        """The least and the most that it gets. They differ where an invalid credential may be either refused or ignored."""
        invalid = (Relation.NOBODY, Relation.PUBLIC)
        if self.kind == "anonymous":
            return Relation.PUBLIC, Relation.PUBLIC
        if self.kind in (*ACCOUNTS, "joined"):
            relation = model.relation(self.name, self.stream)
            if model.accounts[self.name].disabled:
                return invalid
            if self.kind in ACCOUNTS:
                return relation, relation
            relation = min(relation, Relation.TOKEN)
            return (Relation.NOBODY if self.name in model.streams[self.stream].blocked else relation), relation
        credential = model.credentials.get(self.name)
        if credential is None or credential.ended:
            return invalid
        if self.kind == "join":
            relation = min(model.relation(credential.maker, self.stream), Relation.TOKEN)
            # It may have been revoked when its account lost a right.
            return (relation if credential.lowest >= credential.taken_as == relation else Relation.NOBODY), relation
        if self.kind not in GIVES:
            return invalid
        relation = Relation.TOKEN if self.in_api else GIVES[self.kind]
        return relation, relation

    def recorded(self, model: Model, recording: str) -> tuple[range, list[range]]:
        """The frames of a recording that it must get, and those that it may get."""
        least, most = self.relations(model)
        may = [model.recorded(most, recording)]
        if self.kind in EXCERPTS:
            return NOTHING, [*may, self.excerpt(model, recording)]
        return model.recorded(least, recording), may

    def excerpt(self, model: Model, recording: str) -> range:
        credential = model.credentials.get(self.name)
        if credential is None or credential.ended:
            return NOTHING
        return overlap(credential.frames, model.recorded(Relation.MANAGER, recording))

    def standing(self, model: Model) -> str:
        """Callers of one kind and standing are interchangeable."""
        stream = model.streams.get(self.stream)
        if stream is None:
            return ""
        if credential := model.credentials.get(self.name):
            if credential.ended:
                return "ended"
            return self.relations(model)[1].name.lower() if self.kind == "join" else "valid"
        account = model.accounts.get(self.name)
        if account is None:
            return ""
        states = {
            "disabled": account.disabled,
            "owner": self.name == stream.owner,
            "pending manager": stream.managers.get(self.name) is False,
            "manager": self.name in stream.managers,
            "administrator": account.admin,
            "blocked": self.name in stream.blocked,
            "member": model.is_member(self.name, self.stream),
        }
        return next((state for state, applies in states.items() if applies), "stranger")

    def key(self, purpose: str) -> tuple[str, str, str]:
        return str(self), self.stream, purpose

    def query(self, world: World) -> str | None:
        """The credential for its URLs. None if it has never been given one."""
        if self.kind in ("anonymous", *ACCOUNTS):
            return ""
        if self.kind == "download":
            return str(world.made[self.name]["query"])
        if self.kind == "clip":
            opened = world.kept.get(self.key("opened"))
            return opened and urlencode([pair for pair in parse_qsl(urlsplit(opened["hls"]).query) if pair[0] not in ("from", "to")])
        issued = world.kept.get(self.key("opened")) if self.kind in ("joined", "link", "invitation") else world.made[self.name]
        return f"token={issued['token']}" if issued else None

    async def bearer(self, world: World) -> str:
        if self.kind == "sign-in":
            return await world.sign_in(self.name)
        return world.api_keys[self.name] if self.kind == "API key" else ""

    def url(self, world: World, path: str, parameters: str) -> str:
        query = "&".join(filter(None, [parameters, self.query(world)]))
        return f"{path}?{query}" if query else path

    async def api(self, world: World, path: str, parameters: str = "") -> Response:
        return await world.stage.api.request("GET", self.url(world, f"/v1{path}", parameters), world.client, await self.bearer(world))

    async def edge(self, world: World, path: str, parameters: str = "") -> Response:
        return await world.stage.edge.request("GET", self.url(world, f"/live/{world.streams[self.stream]}{path}", parameters), world.client)


def callers(model: Model, stream: str) -> list[Caller]:
    found = [Caller("anonymous", "", stream)]
    for name, account in model.accounts.items():
        if name != ROOT:
            found += [Caller(kind, name, stream) for kind in (*ACCOUNTS, "joined") if kind != "sign-in" or not account.disabled]
    return found + [Caller(credential.kind, name, stream) for name, credential in model.credentials.items() if credential.stream == stream]
