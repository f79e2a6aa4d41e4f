"""Steps that affect the whole cluster. Each waits for the other sequences of its batch."""

import copy

from model import Model
from operation import Operation, Rules
from world import World


class ClusterOperation(Operation):
    def possible(self, model: Model, rules: Rules) -> bool:
        """Another sequence's restart can come first, and would cut off an encoder."""
        return not any(stream.source for stream in model.streams.values())


class Restart(ClusterOperation):
    weight = 0.4

    async def perform(self, world: World) -> None:
        await world.barrier("restart")


class BackUp(ClusterOperation):
    weight = 0.6

    def possible(self, model: Model, rules: Rules) -> bool:
        return super().possible(model, rules) and bool(model.recordings) and not model.backup and not model.was_restored

    async def perform(self, world: World) -> None:
        await world.barrier("backup")
        world.backup = copy.deepcopy(world.kept)

    def apply(self, model: Model) -> None:
        model.backup = copy.deepcopy(model)


class Restore(ClusterOperation):
    weight = 6

    def possible(self, model: Model, rules: Rules) -> bool:
        return super().possible(model, rules) and model.backup is not None

    async def perform(self, world: World) -> None:
        await world.barrier("restore")
        world.sign_ins.clear()
        # The manual does not say what becomes of credentials that are newer than the backup.
        world.kept = world.backup

    def apply(self, model: Model) -> None:
        replaced = copy.copy(model)
        vars(model).update(vars(model.backup))
        model.keep_revocations(replaced)
        model.was_restored = True
        model.expiry_paused = True


class ResumeExpiry(ClusterOperation):
    weight = 3

    def possible(self, model: Model, rules: Rules) -> bool:
        return model.expiry_paused

    async def perform(self, world: World) -> None:
        await world.barrier("resume")

    def apply(self, model: Model) -> None:
        model.expiry_paused = False
