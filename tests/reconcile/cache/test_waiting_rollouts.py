"""A rollout that waits at a gate is not planned again, and yet every pass equals one without a cache."""

from copy import deepcopy, replace
from datetime import timedelta
from threading import Barrier
from types import SimpleNamespace
from unittest.mock import patch

import pytest
from hypothesis import Phase, given
from hypothesis import strategies as st

from gitops_rollout.api.config_maps import ConfigMapMode
from gitops_rollout.api.errors import MetricsUnavailable, Refused
from gitops_rollout.api.hold import HoldKind
from gitops_rollout.cluster.client.batching import MAX_SINGLE_REQUESTS
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.infra.git.objects import ObjectReader
from gitops_rollout.infra.ports import Series
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.reconciler import Reconciler
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.reconcile.urgent import UrgentPass
from tests import gitrepo
from tests.drawn import drawn
from tests.reconcile.support.cached_passes import chat_of, converge, copy_of, poll
from tests.reconcile.support.observed import ObservedWorld
from tests.reconcile.support.specs import config, policy, routed, serving
from tests.reconcile.support.world import World, codes, key

pytestmark = pytest.mark.slow

STEPS = "steps: [1, 50%, 100%]"


def set_policy(world, fields=""):
    world.commit({"specs/steps.yaml": policy(spec=f"{{{STEPS}, {fields}}}")})


def set_freeze(world, start_minutes, end_minutes, name="freeze"):
    start, end = (world.now + timedelta(minutes=minutes) for minutes in (start_minutes, end_minutes))
    spec = f"spec: {{from: '{start.isoformat()}', until: '{end.isoformat()}'}}"
    head = f"apiVersion: gitops-rollout.io/v1alpha1\nkind: Freeze\nmetadata: {{name: {name}}}"
    world.commit({f"specs/{name}.yaml": f"{head}\n{spec}\n"})


def offer(world, names):
    world.commit({f"specs/{name}.yaml": serving(name, policy="steps") for name in names})
    set_policy(world)
    world.poll()
    converge(world)
    world.commit({f"specs/{name}.yaml": serving(name, "engine:2", policy="steps") for name in names})
    converge(world)


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    world = ObservedWorld(tmp_path_factory.mktemp("waiting"))
    offer(world, ["chat", "other"])
    world.merge()
    converge(world)
    world.later(minutes=10)
    return world


@pytest.fixture
def waiting(original, tmp_path):
    """`chat` runs one replica of its candidate and waits at its second gate. `other` waits at its first."""
    return copy_of(original, tmp_path)


def change_candidate_pod(world, *, ready=True, restarts=0):
    for (plural, _), pod in list(world.cluster.objects.items()):
        if plural == "pods" and pod["spec"]["containers"][0]["image"] == "engine:2":
            status = deepcopy(pod["status"])
            status["conditions"][0]["status"] = str(ready)
            status["containerStatuses"][0] |= {"ready": ready, "restartCount": restarts}
            world.cluster.write("pods", {**pod, "status": status})


def drift(world):
    live = deepcopy(world.cluster.objects["modelservings", "chat"])
    live["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]["containers"][0]["image"] = "by-hand"
    world.cluster.write("modelservings", live)


def on_gate(action):
    return lambda world: [action(world, gate) for gate in world.gates("chat/")[:1]]


def merge(world, gate):
    if not gitrepo.conflicts(world.output, "main", gate):
        world.merge(gate)


CHANGES_OF_CHAT = {
    "unready": lambda world: change_candidate_pod(world, ready=False),
    "crash loop": lambda world: change_candidate_pod(world, restarts=9),
    "drift": drift,
    "merged": on_gate(merge),
    "gate edited": on_gate(
        lambda world, gate: gitrepo.commit_files(world.output, gate, {"NOTES.md": "seen"})
    ),
    "gate deleted": on_gate(lambda world, gate: gitrepo.point(world.output, gate, None)),
    "new image": lambda world: world.commit({"specs/chat.yaml": serving(image="engine:3", policy="steps")}),
}


def test_waiting_rollouts_are_reported_without_being_planned(waiting):
    waiting.later(minutes=30)
    waiting.commit({"README.md": "unrelated"})
    report, planned = poll(waiting)
    assert planned == set()
    assert [status_of(workload).reason for workload in report.workloads] == ["WaitingForGate"] * 2


def reads_source(world):
    with patch.object(
        Reconciler, "read_snapshot", autospec=True, side_effect=Reconciler.read_snapshot
    ) as spy:
        world.poll()
    return spy.called


def test_a_pass_that_only_waits_reads_neither_repository(waiting):
    waiting.poll()
    assert not reads_source(waiting)
    assert chat_of(poll(waiting)[0]).gate_branch
    waiting.later(hours=1)
    assert reads_source(waiting)


def test_the_pass_that_plans_a_rollout_without_a_change_is_the_last_to_read_them(waiting):
    waiting.later(hours=1)
    assert [reads_source(waiting) for _ in range(2)] == [True, False]


def test_a_rollout_waits_for_another_output_branch_without_reading_it(tmp_path):
    staging = World(tmp_path)
    production = staging.beside("production", "production")
    production.configure(after=("test",))
    production.settings = replace(production.settings, pipelines=(staging.pipeline, production.pipeline))
    for image in ("engine:1", "engine:2"):
        staging.commit({"specs/chat.yaml": serving(image=image)})
        staging.poll()
        production.poll()
    production.poll()
    production.poll()
    assert not reads_source(production)
    assert chat_of(poll(production)[0]).hold.kind is HoldKind.ENVIRONMENT
    while staging.gates():
        staging.merge()
        staging.settle()
    assert chat_of(production.poll()).gate_branch


@pytest.mark.parametrize("change", CHANGES_OF_CHAT)
def test_a_change_is_noticed_in_the_next_pass_and_costs_one_plan(waiting, change):
    before = chat_of(waiting.poll())
    CHANGES_OF_CHAT[change](waiting)
    report, planned = poll(waiting)
    assert planned == {"chat"}
    assert chat_of(report) != before or report.gate_branch_updates


def test_a_command_is_carried_out(waiting):
    report, planned = poll(waiting, Command.DECLINE)
    assert (planned, chat_of(report).state.rejected.why, waiting.gates("chat/")) == ({"chat"}, "declined", [])


def test_an_unreachable_cluster_closes_the_gates_after_one_request(waiting):
    waiting.cluster.reachable = False
    waiting.cluster.requests.clear()
    report = waiting.poll()
    assert (waiting.gates(), len(waiting.cluster.requests)) == ([], 1)
    assert [failure.problem.code for failure in report.failures] == ["CLUSTER_UNAVAILABLE"]


def test_freezes_start_and_end_on_time(waiting):
    set_freeze(waiting, 10, 30)
    set_freeze(waiting, 20, 40, "second")
    poll(waiting)
    for minutes, gates, plans in (
        (9, 2, 0),
        (1, 0, 2),
        (9, 0, 0),
        (1, 0, 2),
        (10, 0, 2),
        (10, 2, 2),
        (1, 2, 0),
    ):
        waiting.later(minutes=minutes)
        _, planned = poll(waiting)
        assert (len(waiting.gates()), len(planned)) == (gates, plans)


def test_a_soak_ends_on_time_and_returns_if_the_clock_is_set_back(waiting):
    set_policy(waiting, "soak: 30m")
    converge(waiting)
    waiting.later(minutes=10)
    soak_end = chat_of(waiting.poll()).gate_from
    for seconds, gates, is_planned in ((-1, 0, False), (0, 1, True), (1, 1, False), (-1, 0, True)):
        waiting.now = soak_end + timedelta(seconds=seconds)
        _, planned = poll(waiting)
        assert (len(waiting.gates("chat/")), "chat" in planned) == (gates, is_planned)


def test_a_window_that_opens_during_a_soak_is_no_longer_a_reason_to_wait(waiting):
    opens = waiting.now.replace(second=0) + timedelta(minutes=10)
    window = f"{{cron: '{opens.minute} {opens.hour} * * *', duration: 4h, tz: UTC}}"
    set_policy(waiting, f"soak: 50m, windows: [{window}]")
    converge(waiting)
    assert "outside the windows" in chat_of(waiting.poll()).closed
    waiting.now = opens
    report = chat_of(poll(waiting)[0])
    assert (report.closed, report.gate_from > opens) == ("", True)


def test_a_moved_workload_stops_rolling_out_once_its_successor_is_published(waiting):
    successor = serving("talk", policy="steps, gitops-rollout.io/moved-from: ModelServing/chat")
    waiting.commit({"specs/chat.yaml": None, "specs/talk.yaml": successor})
    assert chat_of(poll(waiting)[0]).state.withdraw is None
    assert chat_of(poll(waiting)[0]).state.withdraw is not None


def test_other_objects_and_workloads_cost_no_plan(waiting):
    waiting.commit({"specs/notes.yaml": config(), "specs/third.yaml": serving("third")})
    assert poll(waiting)[1] == {"third"}
    assert poll(waiting)[1] <= {"third"}


def test_a_config_map_that_only_stable_uses_is_an_input(tmp_path):
    world = ObservedWorld(tmp_path)
    world.configure(config_maps=ConfigMapMode.UNVERSIONED)
    reader = serving(policy="steps") + "            envFrom: [{configMapRef: {name: notes}}]\n"
    world.commit({"specs/chat.yaml": reader, "specs/notes.yaml": config(), "specs/steps.yaml": policy()})
    world.poll()
    world.commit({"specs/chat.yaml": serving(policy="steps")})
    converge(world)
    report, planned = poll(world)
    assert (codes(report), planned) == (["CONFIG_UNVERSIONED"], set())
    opted_out = "annotations: {gitops-rollout.io/versioned: 'false'}, name: notes"
    world.commit({"specs/notes.yaml": config().replace("name: notes", opted_out)})
    assert chat_of(poll(world)[0]).notes == ()


def test_a_route_that_a_user_adds_to_the_output_closes_the_gate(tmp_path):
    world = World(tmp_path)
    world.commit({"specs/chat.yaml": serving(), "specs/rollout.yaml": routed()})
    world.poll()
    world.commit({"specs/chat.yaml": serving(image="engine:2")})
    for _ in range(4):
        if chat_of(world.poll()).state.candidate:
            break
        world.merge()
    world.settle()
    world.commit({"README.md": "unrelated"})
    assert (poll(world)[1], len(world.gates())) == (set(), 1)
    route = world.read("rollouts/serving/chat/traffic/httproute.yaml")
    world.edit({"rollouts/serving/_others/mine.yaml": route})
    assert ("ROUTE_NOT_OWNED" in codes(poll(world)[0]), world.gates()) == (True, [])


@pytest.mark.parametrize(("models", "is_same"), [("ba", True), ("a", False), ("ac", False)])
def test_a_frontend_changes_by_its_models_but_not_by_their_order_or_time(models, is_same):
    def observe(names, created):
        answer = {"data": [{"id": name, "created": created} for name in names]}
        return ClusterObserver(lambda: SimpleNamespace(said=lambda *_: answer))

    first, log = observe("ab", 1), []
    with first.recording(log):
        first.said({"metadata": {"namespace": "serving", "name": "frontend"}}, 8000, "/v1/models")
    assert bool(observe(models, 2).find_unchanged({key(): log})) is is_same


class Gauge:
    """A Prometheus whose every query has one value; None is an outage."""

    value = 0.0

    def at(self, _query, moments):
        if self.value is None:
            raise MetricsUnavailable("it does not answer")
        return (Series({}, tuple((moment.timestamp(), self.value) for moment in moments)),)


def test_checks_are_evaluated_in_every_pass_while_the_gate_is_open(waiting):
    waiting.metrics = Gauge()
    set_policy(waiting, "soak: 5m, checks: [{name: queue, query: 'max(queue)', max: 1, onFailure: Rollback}]")
    converge(waiting)
    waiting.later(minutes=10)
    waiting.poll()
    assert waiting.gates("chat/")
    waiting.metrics.value = 5.0
    report, planned = poll(waiting)
    assert (planned, waiting.gates("chat/")) == ({"chat"}, [])
    assert chat_of(report).state.rejected is not None, codes(report)


def start_soak(world, value, on_failure="Rollback"):
    world.metrics = Gauge()
    world.metrics.value = value
    check = f"{{name: queue, query: 'max(queue)', max: 1, onFailure: {on_failure}}}"
    set_policy(world, f"soak: 20m, timeouts: {{progress: 10m}}, checks: [{check}]")
    converge(world)
    world.later(minutes=6)
    world.poll()


def test_a_soaking_rollout_is_measured_in_every_pass_but_planned_only_for_a_new_answer(waiting):
    start_soak(waiting, 0.0)
    for value, planned, shown in (
        (0.25, set(), "0.25"),
        (None, {"chat"}, "it does not answer"),
        (None, set(), "it does not answer"),
        (0.5, {"chat"}, "0.5"),
        (0.75, set(), "0.75"),
    ):
        waiting.later(minutes=1)
        waiting.metrics.value = value
        report, names = poll(waiting)
        assert (names, bool(report.failures)) == (planned, value is None)
        assert shown in str(chat_of(report).metric_checks["queue"])
    waiting.later(minutes=10)
    assert chat_of(poll(waiting)[0]).gate_branch


def test_a_failed_check_makes_the_rollout_stuck_at_its_deadline(waiting):
    start_soak(waiting, 5.0, "Hold")
    for minutes, planned, is_stuck in ((15, {"chat"}, False), (1, set(), False), (9, {"chat"}, True)):
        waiting.later(minutes=minutes)
        report, names = poll(waiting)
        assert (names, bool(chat_of(report).stuck)) == (planned, is_stuck)


def test_a_check_without_an_answer_goes_to_a_person_at_its_deadline(waiting):
    start_soak(waiting, None, "Hold")
    for minutes, is_late in ((15, False), (1, False), (9, True)):
        waiting.later(minutes=minutes)
        assert ("CHECK_INCONCLUSIVE" in codes(poll(waiting)[0])) is is_late


def test_a_new_answer_is_not_queried_again_for_the_plan(waiting):
    start_soak(waiting, 0.0)
    waiting.later(minutes=1)
    waiting.metrics.value = 5.0
    with patch.object(waiting.metrics, "at", wraps=waiting.metrics.at) as query:
        assert chat_of(waiting.poll()).state.rejected is not None
    sent = [(call.args[0], tuple(call.args[1])) for call in query.call_args_list]
    assert len(sent) == len(set(sent)) > 0


def test_a_failed_check_rolls_back_before_a_new_source_commit_is_built(waiting):
    start_soak(waiting, 0.0)
    assert poll(waiting)[1] == set()
    waiting.metrics.value = 5.0
    waiting.commit({"specs/third.yaml": serving("third")})
    with patch.object(Reconciler, "reconcile", autospec=True, side_effect=Reconciler.reconcile) as spy:
        waiting.poll()
    assert chat_of(spy.call_args.args[0].urgent_report).state.rejected is not None


def test_the_presets_of_a_reused_plan_send_the_same_queries_side_by_side(waiting):
    sent, origins, both_in_flight = [], [], Barrier(2, timeout=30)

    def answer(query, moments):
        if query.startswith("max_over_time(up{"):  # one for each workload precedes its checks
            origins.append(query)
            return ()
        sent.append((query, tuple(moments)))
        both_in_flight.wait()
        return ()

    waiting.commit({"specs/other.yaml": serving("other", policy="steps")})  # an offer would ask for metrics
    converge(waiting)
    waiting.metrics = SimpleNamespace(at=answer)
    checks = "{preset: ttft, max: 1s, engine: vllm}, {preset: itl, max: 1s, engine: vllm}"
    set_policy(waiting, f"soak: 20m, checks: [{checks}]")
    converge(waiting)
    waiting.later(minutes=6)
    waiting.poll()
    waiting.later(minutes=1)
    sent.clear()
    origins.clear()
    assert poll(waiting)[1] == set()
    assert (len(sent), len(origins)) == (4, 2)
    assert set(sent[:2]) == set(sent[2:])


def test_a_waiting_rollout_keeps_its_slot(waiting):
    waiting.configure(max_concurrent=1)
    waiting.poll()
    waiting.poll()
    _, planned = poll(waiting)
    assert (planned, waiting.gates("other/")) == ({"other"}, [])


def test_a_damaged_cache_only_costs_plans(waiting):
    (database,) = waiting.cache.rglob("read.sqlite")
    database.write_bytes(database.read_bytes().replace(b"engine:2", b"engine:7"))
    assert poll(waiting)[1] == {"chat", "other"}


def test_many_waiting_rollouts_cost_a_few_lists_and_no_file_reads(tmp_path):
    world = ObservedWorld(tmp_path)
    names = [f"chat-{number}" for number in range(MAX_SINGLE_REQUESTS + 1)]
    world.commit({f"specs/{name}.yaml": serving(name, replicas=1) for name in names})
    world.poll()
    world.sync()
    world.commit({f"specs/{name}.yaml": serving(name, "engine:2", replicas=1) for name in names})
    world.poll()
    world.sync()
    world.poll()
    world.cluster.requests.clear()
    with patch.object(ObjectReader, "blob", autospec=True, side_effect=ObjectReader.blob) as blob:
        report = world.poll()
    assert [bool(workload.gate_branch) for workload in report.workloads] == [True] * len(names)
    assert len(world.cluster.requests) == len(set(world.cluster.requests)) <= 7
    assert blob.call_count < 10


EVENTS = {
    **CHANGES_OF_CHAT,
    "ready": change_candidate_pod,
    "synced": converge,
    "cluster away or back": lambda world: setattr(world.cluster, "reachable", not world.cluster.reachable),
    "first image": lambda world: world.commit({"specs/chat.yaml": serving(policy="steps")}),
    "unreadable": lambda world: world.commit({"specs/chat.yaml": "}{"}),
    "gone": lambda world: world.commit({"specs/chat.yaml": None}),
    "another object": lambda world: world.commit({"specs/notes.yaml": config(value=str(world.now))}),
    "output edited": lambda world: world.edit(
        {"rollouts/serving/chat/capacity/modelserving.yaml": "kind: A\n"}
    ),
    "soak": lambda world: set_policy(world, "soak: 30m"),
    "automatic": lambda world: set_policy(world, "soak: 10m, gate: Automatic"),
    "manual proof": lambda world: set_policy(world, "proof: Manual"),
    "suspended": lambda world: set_policy(world, "suspend: true"),
    "windows": lambda world: set_policy(world, "windows: [{cron: '0,30 * * * *', duration: 15m, tz: UTC}]"),
    "freeze": lambda world: set_freeze(world, 5, 45),
    "abort": lambda world: try_command(world, Command.ABORT),
    "retry": lambda world: try_command(world, Command.RETRY),
}


def try_command(world, command):
    try:
        poll(world, command)
    except Refused, LookupError:
        return


@drawn(8, phases=(Phase.explicit, Phase.reuse, Phase.generate))
@given(
    history=st.lists(
        st.tuples(
            st.sampled_from([*sorted(EVENTS), *["synced"] * 6]), st.sampled_from([0, 1, 6, 14, 31, -3])
        ),
        min_size=4,
        max_size=8,
    )
)
def test_every_pass_of_a_random_history_equals_one_without_a_cache(original, tmp_path_factory, history):
    world = copy_of(original, tmp_path_factory.mktemp("history"))
    # An urgent pass makes a commit of its own, which a preview does not.
    with patch.object(UrgentPass, "_attempt", return_value=None):
        for event, minutes in history:
            EVENTS[event](world)
            for _ in range(3):
                poll(world)
                world.later(minutes=minutes)


def test_a_new_revision_rollout_plans_only_its_own_workload(waiting):
    head = "apiVersion: gitops-rollout.io/v1alpha1\nkind: RevisionRollout\n"
    body = "metadata: {name: chat, namespace: serving}\nspec: {workload: ModelServing/chat, suspend: true}\n"
    waiting.commit({"specs/rollout.yaml": head + body})
    assert (poll(waiting)[1], waiting.gates("chat/")) == ({"chat"}, [])
