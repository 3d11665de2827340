"""Policies in the source follow the requests to the generated objects, whichever folder syncs first."""

from itertools import pairwise

import pytest

from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.setup.doctor.pipeline_checks import run_doctor_checks
from tests import gitrepo
from tests.cli.shell import run
from tests.reconcile.support.routes import ROUTE, copy_world, merge_steps
from tests.reconcile.support.world import World, codes
from tests.takeover.gateway_model import treatments
from tests.takeover.team import (
    CANARY,
    files,
    guard,
    manifest,
    merge_all,
    model,
    published,
    rollout,
    route,
    rule,
    service,
    target,
)

pytestmark = pytest.mark.slow

PAID = rule("chat", "/v1", name="paid")
FREE = rule("chat", "/health", name="free")
BASE = (model("chat"), service("chat"), route(PAID, FREE), rollout("chat"))
KEYS = guard("keys", targetRefs=[target(sectionName="paid")])
LIMIT = guard("limit", targetRef=target())
HEALTH = guard("health", targetRef=target("chat", "Service"))
SELECTED = guard("logs", targetSelectors=[{"kind": "HTTPRoute", "matchLabels": {"route": "models"}}])
POLICIES = (KEYS, LIMIT, HEALTH, SELECTED)
ALL = frozenset({"keys", "limit", "health", "logs"})


@pytest.fixture(scope="module")
def prepared(tmp_path_factory):
    world = World(tmp_path_factory.mktemp("prepared"))
    world.commit(files(*BASE, *POLICIES))
    merge_all(world)
    assert [v["metadata"]["name"] for v in published(world).values() if v["kind"] == "HTTPRoute"] == [
        "chat-rollout"
    ]
    return world.folder


@pytest.fixture
def world(prepared, tmp_path):
    return copy_world(prepared, tmp_path)


def policies_of(objects, path="/v1"):
    return {found.policies for headers in ({}, CANARY) for found in treatments(list(objects), path, headers)}


def assert_always_covered(world):
    """Check each commit, also with the policies of the one before it and of the one after it."""
    commits = gitrepo.git(world.output, "rev-list", "--first-parent", "--reverse", "main").split()
    for pair in pairwise(commits):
        for of_policies, of_routes in (pair, pair[::-1], pair[1:] * 2):
            objects = [value for value in published(world, of_policies).values() if value["kind"] == "Guard"]
            objects += [value for value in published(world, of_routes).values() if value["kind"] != "Guard"]
            assert policies_of(objects) <= {ALL}, (world.log(of_policies)[0], world.log(of_routes)[0])
            assert policies_of(objects, "/health") <= {ALL - {"keys"}}


def test_policies_apply_through_an_abort_a_rollout_and_a_detach(world):
    world.commit(files(model("chat", 2)))
    merge_all(world, 3)
    world.poll(Command.ABORT)
    merge_all(world)
    world.commit(files(model("chat", 3)))
    merge_all(world)
    assert policies_of(published(world).values()) == {ALL}
    detached = {"workload": "ms/chat", "strategy": "Parallel", "renames": "Accepted"}
    world.commit(files({**rollout("chat"), "spec": detached}))
    merge_all(world)
    assert_always_covered(world)

    world.commit(files(model("chat", 4)))
    assert codes(merge_all(world)) == []
    assert files(*(v for v in published(world).values() if v["kind"] == "Guard")) == files(*POLICIES)


def test_a_change_of_strategy_keeps_the_backends_policy(world):
    world.commit(files(model("chat", 2)))
    merge_all(world)
    world.commit(dict.fromkeys(files(rollout("chat"))))
    merge_all(world)
    assert_always_covered(world)


def test_an_edit_and_a_removal_reach_the_generated_objects_in_one_pass(world):
    world.settle()
    edited = guard("limit", targetRef=target(), effect="strict")
    moved = guard("keys", targetRefs=[target(sectionName="free")])
    world.commit({**files(edited, moved), **dict.fromkeys(files(HEALTH))})
    world.poll()
    assert policies_of(published(world).values()) == {frozenset({"strict", "logs"})}
    assert policies_of(published(world).values(), "/health") == {frozenset({"strict", "logs", "keys"})}
    assert world.gates() == []


def test_reordered_rules_keep_their_own_policies(world):
    world.commit(files(route(rule("chat", "/new"), FREE, PAID)))
    merge_all(world)
    assert_always_covered(world)
    assert policies_of(published(world).values(), "/new") == {ALL - {"keys"}}


@pytest.mark.parametrize(
    "change",
    [
        {**files(route(FREE)), **dict.fromkeys(files(KEYS))},
        files(route(FREE), guard("keys", targetRefs=[target("unrelated")])),
        dict.fromkeys(files(route(), KEYS, SELECTED)),
        dict.fromkeys(files(KEYS, LIMIT, HEALTH), "kind: Guard\nspec: ["),
    ],
    ids=["rule and policy", "rule and target", "route and policies", "broken files"],
)
def test_a_policy_stays_while_the_generated_rule_serves(world, change):
    world.commit(change)
    world.settle()
    assert policies_of(published(world).values()) == {ALL}


def test_a_rollback_without_the_source_gets_the_backends_policy(world):
    for version in (2, 3):
        world.commit(files(model("chat", version)))
        merge_all(world)
    gitrepo.point(world.source, "main", None)
    world.poll(Command(CommandKind.ROLLBACK, "1"))
    merge_all(world)
    (running,) = (path for path in world.tree() if "/capacity/" in path and "modelserving" in path)
    assert "chat:1" in world.read(running)
    assert_always_covered(world)


def test_a_full_list_of_targets_is_not_extended(world):
    world.commit(files(guard("many", targetRefs=[target(), *(target(f"r{n}") for n in range(15))])))
    world.settle()
    objects = published(world).values()
    assert policies_of(objects) == {ALL | {"many"}}
    assert max(len(value["spec"].get("targetRefs", ())) for value in objects) == 16


def test_a_destination_rule_follows_the_host_and_the_port(world):
    settings = {"portLevelSettings": [{"port": {"number": 80}, "tls": {"mode": "SIMPLE"}}]}
    spec = {"host": "chat.serving.svc.cluster.local", "trafficPolicy": settings}
    world.commit(files(manifest("networking.istio.io/v1", "DestinationRule", "tls", spec, namespace="mesh")))
    world.settle()
    objects = published(world)
    (pool,) = (value for path, value in objects.items() if "/traffic/service" in path)
    (copy,) = (value["spec"] for path, value in objects.items() if "tls-rollout" in path)
    assert copy["host"] == f"{pool['metadata']['name']}.serving.svc.cluster.local"
    assert copy["trafficPolicy"]["portLevelSettings"][0]["port"] == {"number": 8000}


def test_doctor_fails_on_a_lost_policy_until_a_pass_restores_it(world):
    def diagnose():
        with world.open() as runner:
            return run_doctor_checks(runner)["policies: ms/chat -n serving"]

    (as_written,) = files(KEYS).values()
    world.edit({"rollouts/serving/_others/guard.example.com-keys.yaml": as_written})
    assert diagnose().answer is Answer.NO
    assert "POLICY_NOT_ATTACHED" in codes(world.poll())
    assert policies_of(published(world).values()) == {ALL}
    assert diagnose().answer is Answer.YES

    labelled = route(PAID, FREE)
    labelled["metadata"]["labels"]["tier"] = "paid"
    selector = {"kind": "HTTPRoute", "matchLabels": {"tier": "paid"}}
    world.commit(files(labelled, guard("tier", targetSelectors=[selector])))
    assert diagnose().answer is Answer.NO
    assert codes(world.poll()) == []
    assert diagnose().answer is Answer.YES


@pytest.mark.parametrize(
    ("extra", "remedy"),
    [
        ([guard(protects={"routes": [target()]})], "Let it refer to HTTPRoute chat-rollout too"),
        ([route({"backendRefs": [target()]}, name="parent")], "Let it refer to HTTPRoute chat-rollout too"),
        ([HEALTH, rollout("chat", gateway={"implementation": {"weightedPools": True}})], "backend: Service"),
    ],
)
def test_a_reference_that_cannot_follow_holds_the_take_over(tmp_path, extra, remedy):
    world = World(tmp_path)
    source = files(*BASE, *extra)
    world.commit(source)
    (report,) = world.settle().workloads
    assert world.gates() == []
    assert remedy in report.closed
    (tmp_path / "all.yaml").write_text("---\n".join(source.values()))
    result = run("validate", tmp_path / "all.yaml")
    assert remedy in " ".join((result.out + result.err).split())


def test_without_a_cluster_the_gate_says_what_to_check(tmp_path):
    world = World(tmp_path)
    world.commit(files(*BASE, KEYS))
    world.settle()
    body = " ".join(gitrepo.git(world.output, "log", "-1", "--format=%B", world.gate()).split())
    assert "the output branch's version of Guard serving/keys" in body
    assert "no policy outside the source" in body


@pytest.mark.parametrize("breaks_source", [False, True])
def test_a_route_starts_idle_on_a_gateway_that_loads_its_policies_late(tmp_path, breaks_source):
    world = World(tmp_path)
    world.commit(files(*BASE, {**KEYS, "apiVersion": "agentgateway.dev/v1alpha1"}))
    world.settle()
    world.merge()
    if breaks_source:
        world.commit(dict.fromkeys(files(rollout("chat")), "kind: RevisionRollout\nspec: ["))
    world.settle()
    assert treatments([published(world)[ROUTE]], "/v1") == set()
    merge_steps(world, "attach", "attach-traffic")
    assert policies_of(published(world).values()) == {frozenset({"keys"})}
    assert world.gates() == []


def test_a_target_group_configuration_follows_its_service(world):
    spec = {"targetReference": {"name": "chat"}, "defaultConfiguration": {"targetType": "ip"}}
    world.commit(files(manifest("gateway.k8s.aws/v1", "TargetGroupConfiguration", "targets", spec)))
    world.settle()
    objects = published(world)
    (pool,) = (value for path, value in objects.items() if "/traffic/service" in path)
    (copy,) = (value["spec"] for path, value in objects.items() if "targets-rollout" in path)
    assert copy == {**spec, "targetReference": {"name": pool["metadata"]["name"]}}


def test_a_policy_that_nginx_would_refuse_holds_only_a_take_over(tmp_path):
    def with_neighbour(path):
        match = {"path": {"value": path}, "headers": [{"name": "x-model", "value": "other"}]}
        return files(route(PAID, FREE, rule("other", matches=[match])))

    world = World(tmp_path)
    world.commit(files(*BASE, {**LIMIT, "apiVersion": "gateway.nginx.org/v1alpha1"}) | with_neighbour("/v1"))
    (report,) = world.settle().workloads
    assert world.gates() == []
    assert "NGINX would refuse a copy" in report.closed
    world.commit(with_neighbour("/v2"))
    merge_all(world)
    assert ROUTE in published(world)
    world.commit(with_neighbour("/v1") | files(model("chat", 2)))
    merge_all(world, limit=4)
    assert "chat:2" in "".join(world.read(path) for path in world.tree() if "/capacity/" in path)
