"""Steps about viewer limits (docs/limits.md)."""

import asyncio
from typing import Literal

from model import Model, Relation
from operation import Operation, Rules
from wire import Unexpected
from world import World

CROWD = 5


class SetSeats(Operation):
    """Gives the stream's owner a quota of no viewers, or of more than ever come."""

    weight = 1
    stream: str
    seats: Literal[0, 10_000]

    def possible(self, model: Model, rules: Rules) -> bool:
        return rules.live

    async def perform(self, world: World) -> None:
        owner = world.accounts[world.model.streams[self.stream].owner]
        await world.stage.administer("PUT", f"/users/{owner}/quota", {"max_viewers": self.seats})

    def apply(self, model: Model) -> None:
        model.accounts[model.streams[self.stream].owner].has_seats = self.seats > 0


class ShareToken(Operation):
    """Several clients at one address use a token with a limit at once."""

    weight = 1
    stream: str
    limit: Literal[1, 3]

    def possible(self, model: Model, rules: Rules) -> bool:
        return rules.live and bool(model.streams[self.stream].source)

    async def perform(self, world: World) -> None:
        issued = await world.administer("POST", f"{world.path(self.stream)}/tokens", {"action": "play", "max_viewers": self.limit})
        url = f"/live/{world.streams[self.stream]}.m3u8?token={issued['token']}"
        responses = await asyncio.gather(*(world.stage.edge.request("GET", url, world.client) for _ in range(CROWD)))
        is_open = world.model.live(Relation.TOKEN, self.stream) and world.model.has_seat(Relation.TOKEN, self.stream)
        if sum(response.ok for response in responses) != (self.limit if is_open else 0):
            raise Unexpected(f"a token admits the wrong number of viewers: {[response.status for response in responses]}")
