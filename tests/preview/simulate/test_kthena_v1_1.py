"""Whole rollouts against the simulated Kthena v1.1, whose webhook checks everything that is published."""

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.preview.simulate.judge.runs import prepare_simulation, run_simulation
from tests.preview.simulate.support.policies import OBSERVED, PARALLEL, PLAIN, ROUTED

pytestmark = pytest.mark.slow

STEPS = ["1", "50pct", "100pct", "complete"]
BY_ROLE = "rolloutStrategy: {type: RoleRollingUpdate%s}"
COORDINATED = BY_ROLE % ", roleCoordination: {maxSkew: 10%}"
SURGING = "rolloutStrategy: {rollingUpdateConfiguration: {maxSurge: 1, maxUnavailable: 0}}"
IN_PLACE = "rolloutStrategy: {updateMethod: InPlace}"
BUDGETS = (
    "rolloutStrategy: {rollingUpdateConfiguration: {maxUnavailable: 3}, evictionStrategy: {minAvailable: 3}}"
)
HEADLESS = "plugins: [{name: headless-service, type: BuiltIn}]"


def manifest(image, spec, roles):
    listed = "".join(
        f"    - {{name: {name}, {fields}, workerReplicas: 0, entryTemplate: {{spec: {{containers: "
        f"[{{name: main, image: 'engine:{image}', ports: [{{containerPort: 8000}}]}}]}}}}}}\n"
        for name, fields in roles.items()
    )
    return (
        "apiVersion: workload.serving.volcano.sh/v1alpha1\nkind: ModelServing\n"
        f"metadata: {{name: chat, namespace: serving}}\nspec:\n  replicas: 4\n  {spec}\n"
        f"  template:\n    roles:\n{listed}"
    ).encode()


def source(spec="", policy=PLAIN, new_spec=None, **roles):
    roles = roles or {"decode": "replicas: 1"}
    manifests = {BEFORE: manifest("a", spec, roles), AFTER: manifest("b", new_spec or spec, roles)}
    names = {BEFORE: "before.yaml", AFTER: "after.yaml"}
    return SimulatedSource(manifests, names, {"policy.yaml": policy.encode()}, Kthena.V1_1)


@pytest.mark.parametrize(
    ("scenario", "gates"),
    [
        (source(), STEPS),
        (source(BY_ROLE % "", decode="replicas: 4"), STEPS),
        (source(SURGING), STEPS),
        (source(BY_ROLE % "", decode="replicas: 4, maxSurge: 1, maxUnavailable: 0"), STEPS),
        (source(IN_PLACE), STEPS),
        (source(IN_PLACE, OBSERVED), None),
        (source(IN_PLACE, ROUTED), None),
        (source(COORDINATED, prefill="replicas: 2", decode="replicas: 8"), ["all", "complete"]),
        (source(BUDGETS, PARALLEL), None),
        (source("", PARALLEL, HEADLESS), None),
    ],
    ids=[
        "groups",
        "one role",
        "surge",
        "role surge",
        "in place",
        "observed",
        "routed",
        "coordinated",
        "budgets",
        "plugin",
    ],
)
def test_a_rollout_ends_and_breaks_no_invariant(scenario, gates):
    run = run_simulation(scenario, Faults())
    merged = [row.merged_gate for row in run.timeline.rows if row.merged_gate]
    assert run.violations == ()
    assert merged == (gates or merged) != []


def test_surge_adds_a_group_and_keeps_all_four_ready():
    simulation = prepare_simulation(source(SURGING), Faults())
    ready, total = set(), set()
    for _ in simulation.snapshots():
        pods = simulation.world.controller.pods
        total.add(len(pods))
        if ready or sum(pod.ready for pod in pods) == 4:
            ready.add(sum(pod.ready for pod in pods))
    assert (min(ready), max(total)) == (4, 5)
