"""A rollout without a cluster meets mistakes in the source, and tells people why it holds."""

from datetime import UTC, datetime

import pytest

from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.forge.results.wording import describe_obstacle
from gitops_rollout.planner.phases.output_branch.orphans import has_no_replicas
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.model import Accepted, Identity, Since, State
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.service.metrics.workload_metrics import workload_metrics_of
from gitops_rollout.setup.export import _describe_unfinished, plan_export
from gitops_rollout.workloads.registry import kind_named
from tests import gitrepo
from tests.reconcile.support.specs import serving
from tests.workloads.routes.kthena.files import EXAMPLE, NEW, OLD

pytestmark = pytest.mark.slow

POLICY = EXAMPLE["rollout.yaml"].partition("  steps:")[0] + "  cleanup: Deadline\n"
SPEC = EXAMPLE["chat.yaml"].replace(OLD, NEW)


def commit(world, files):
    world.commit({f"specs/{name}": text for name, text in files.items()})


def wait(world):
    """Let several deadlines pass, and return the workload's last report."""
    reports = []
    for _ in range(4):
        world.later(minutes=11)
        reports += world.poll().workloads
    return reports[-1]


def give_all_traffic(world):
    for files in ({**EXAMPLE, "rollout.yaml": POLICY}, {"chat.yaml": SPEC}):
        commit(world, files)
        world.settle()
        while world.gates():
            world.merge()
            world.settle()


def finish(world):
    """Confirm the route, and let the deadlines do the rest."""
    wait(world)
    assert "-drained-" in world.gate()
    world.merge()
    return wait(world)


@pytest.mark.parametrize(
    ("file", "text"),
    [
        ("rollout.yaml", POLICY + "  suspended: true\n"),
        ("rollout.yaml", POLICY + "  steps: [\n"),
        ("chat.yaml", EXAMPLE["chat.yaml"] + "  replica: 4\n"),
        ("chat.yaml", SPEC + "  replicas: [\n"),
    ],
    ids=["refused-policy", "broken-policy", "refused-revert", "broken-spec"],
)
def test_stable_keeps_its_pods_until_the_named_file_is_fixed(world, file, text):
    give_all_traffic(world)
    head = world.head()
    commit(world, {file: text})
    report = wait(world)
    assert (world.head(), world.gates()) == (head, [])
    assert file in status_of(report).message
    assert file in describe_obstacle(report)
    assert workload_metrics_of("test", report).blocked

    commit(world, {"rollout.yaml": POLICY, "chat.yaml": SPEC, "values.yaml": "replicaCount: 2\n"})
    assert finish(world).state.stable == report.state.candidate


def test_unconfirmed_rollback_asks_for_a_merge(world):
    give_all_traffic(world)
    finish(world)
    world.poll(Command(CommandKind.ROLLBACK, immediate=True))
    report = wait(world)
    assert workload_metrics_of("test", report).blocked == ("ROLLBACK_UNCONFIRMED",)
    assert "automatically" not in str(status_of(report).waiting)
    assert "nothing has confirmed" in gitrepo.git(world.output, "log", "-1", "--format=%B", world.gate())


def test_unknown_policy_never_opens_the_default_gate(world):
    commit(world, {**EXAMPLE, "rollout.yaml": POLICY + "  steps: [\n"})
    world.settle()
    for spec in (SPEC, SPEC + "  replica: 4\n", SPEC + "  replicas: [\n"):
        commit(world, {"chat.yaml": spec})
        assert (wait(world).hold.kind, world.gates()) == ("PolicyUnreadable", [])


def test_open_default_gate_outlasts_a_refused_spec_but_not_an_unknown_policy(world):
    for image in (OLD, NEW):
        commit(world, {"chat.yaml": serving(image=f"engine:{image}")})
        world.settle()
    for mistake, gates in (({"extra": "  replica: 4\n"}, 1), ({"policy": "gone"}, 0)):
        commit(world, {"chat.yaml": serving(image=f"engine:{NEW}", **mistake)})
        wait(world)
        assert len(world.gates()) == gates


def test_an_export_leaves_out_the_empty_object_that_awaits_the_next_merge(world):
    give_all_traffic(world)
    state = finish(world).state
    assert [*state.orphans] == ["chat"]
    with world.open() as runner:
        export = plan_export(runner)
    exported = [each.name.name for each in export.objects if each.name.kind == "ModelServing"]
    assert (export.obstacles, exported) == ([], [state.graph(state.stable).name])


@pytest.mark.parametrize(("kind_of_component", "is_empty"), [("worker", True), ("epp", False)])
def test_a_graph_whose_endpoint_picker_runs_is_not_empty(kind_of_component, is_empty):
    kind = kind_named("DynamoGraphDeployment").under(Strategy.NEW_GRAPH)
    graph = {
        "apiVersion": "nvidia.com/v1alpha1",
        "kind": "DynamoGraphDeployment",
        "spec": {"services": {"Only": {"componentType": kind_of_component, "replicas": 1}}},
    }
    orphan = kind.parallel.scale_to_zero(graph)
    assert has_no_replicas(kind, orphan) is is_empty

    accepted = Accepted("", {}, {"strategy": Strategy.NEW_GRAPH.value})
    state = State(
        seq=2,
        workload=Identity(graph["kind"]),
        accepted=accepted,
        stable="r1",
        since=Since(datetime(2026, 1, 5, tzinfo=UTC)),
        installation="test",
        orphans={"chat": orphan},
    )
    obstacle = _describe_unfinished(kind, state, "chat")
    assert obstacle == "" if is_empty else "the removal of an old object" in obstacle
