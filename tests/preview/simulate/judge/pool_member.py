"""A workload's share of a pool of GPUs."""

from dataclasses import dataclass

from gitops_rollout.preview.simulate.cluster.scheduler import Scheduler


@dataclass
class PoolMember(Scheduler):
    takes_turns: bool = True
    """False under Manual proof, where the workload is an outsider to the others."""
    size: int = 0
    """The GPUs that the old spec held."""

    @property
    def surplus(self) -> int:
        """The GPUs that it holds beyond `size`. Negative if it holds fewer."""
        return sum(replica.gpus for replica in (self.placed | self.partly_placed).values()) - self.size

    def limit_to(self, pool, controller, now):
        super().limit_to(pool, controller, now)
        self.size = sum(replica.gpus for replica in self.placed.values())
