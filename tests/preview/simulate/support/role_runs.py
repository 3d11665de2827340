"""Simulation scenarios for a ModelServing that updates by role, in which one or both roles change."""

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.engine import Simulation
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.policies import PLAIN, ROUTED

_ROLE = """\
    - name: %s
      replicas: %d
      maxUnavailable: %d
      workerReplicas: 0
      entryTemplate: {spec: {containers: [{name: main, image: "engine:%s", ports: [{containerPort: 8000}]}]}}
"""
Shape = dict[str, tuple[int, int]]
"""Replicas and maxUnavailable by role."""
PAIR: Shape = {"prefill": (2, 1), "decode": (4, 2)}
ALONE: Shape = {"decode": (4, 1)}


def workload(shape: Shape, images: dict[str, str], groups: int = 1, by_role: bool = True) -> bytes:
    """Build a manifest. A role that is missing from `images` runs engine:a."""
    listed = "".join(_ROLE % (name, *sizes, images.get(name, "a")) for name, sizes in shape.items())
    strategy = "RoleRollingUpdate" if by_role else "ServingGroupRollingUpdate"
    return f"""\
apiVersion: workload.serving.volcano.sh/v1alpha1
kind: ModelServing
metadata: {{name: chat, namespace: serving}}
spec:
  replicas: {groups}
  rolloutStrategy: {{type: {strategy}}}
  template:
    roles:
{listed}""".encode()


def role_source(
    shape: Shape,
    changed: tuple[str, ...],
    groups: int = 1,
    policy: str = PLAIN,
    kthena: Kthena = Kthena.V1_1,
) -> SimulatedSource:
    after = workload(shape, dict.fromkeys(changed, "b"), groups)
    manifests = {BEFORE: workload(shape, {}, groups), AFTER: after}
    names = {BEFORE: "before.yaml", AFTER: "after.yaml"}
    return SimulatedSource(manifests, names, {"policy.yaml": policy.encode()}, kthena)


ROLE_SCENARIOS = {
    "decode": role_source(PAIR, ("decode",)),
    "both": role_source(PAIR, ("prefill", "decode")),
    "both in three groups": role_source(PAIR, ("prefill", "decode"), 3),
    "routed": role_source(ALONE, ("decode",), policy=ROUTED),
    "routed in two groups": role_source(ALONE, ("decode",), 2, ROUTED),
}


def run(name: str, faults: str = "none", seed: int = 0, chaos: int = 400) -> Simulation:
    """Simulate the named scenario to its end."""
    simulation = prepare_simulation(ROLE_SCENARIOS[name], Faults.parse(faults), seed)
    simulation.chaos_steps = chaos
    for _ in simulation.snapshots():
        pass
    return simulation
