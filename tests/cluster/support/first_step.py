"""Bring a rollout on a real API server to its first step."""

from tests.cluster.support.stage import Stage

OLD, NEW = "registry.example.com/vllm:0.10.1", "registry.example.com/vllm:0.10.2"


def run_first_step(groups: Stage) -> Stage:
    """Merge the first step, so that one of four groups runs the candidate."""
    groups.until("Stable")
    groups.change("0.10.1", "0.10.2")
    groups.until("WaitingForGate", merges=1)
    return groups
