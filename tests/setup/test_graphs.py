"""From a graph that a user wrote to its canary: the frontend, shared objects and the new graph's name."""

import json
from unittest.mock import Mock

import pytest
import yaml

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.source.passthrough import selectors
from gitops_rollout.workloads.dynamograph.observation.pod_labels import GRAPH_LABEL
from tests import gitrepo
from tests.setup.proposals import finish_and_abort, with_new_variable

pytestmark = pytest.mark.slow

GATEWAY = ("--gateway", "gateways/edge", "--gateway-implementation", "istio")
LONG_NAME = "chat-with-a-name-that-leaves-no-room-at-all"


def part(name, kind, *args, pod=None, **fields):
    template = {
        "spec": {"containers": [{"name": "main", "image": "vllm:1.5.0", "args": [*args]}], **(pod or {})}
    }
    return {"name": name, **({"type": kind} if kind else {}), "podTemplate": template, **fields}


def manifest(api_version, kind, name, **spec):
    return {
        "apiVersion": api_version,
        "kind": kind,
        "metadata": {"name": name, "namespace": "serving"},
        "spec": spec,
    }


def graph(*components, name="chat"):
    return manifest("nvidia.com/v1beta1", "DynamoGraphDeployment", name, components=[*components])


def files(*values):
    return {f"specs/{value['metadata']['name']}.yaml": json.dumps(value) for value in values}


FRONTEND, WORKER = part("Frontend", "frontend"), part("Decode", "decode", replicas=4)


def test_frontend_without_a_type_is_found_among_routers_and_a_planner(user):
    routers = part("Router", "", "-m", "dynamo.router"), part("Api", "", "-m", "dynamo.frontend")
    user.has(files(graph(*routers, part("Planner", "planner"), WORKER)))
    gateway = user.policy(*user.init(*GATEWAY)["workloads"])["gateway"]
    assert (gateway["component"], gateway["backend"], gateway.get("targetPort")) == ("Api", "Service", None)


@pytest.mark.parametrize(
    ("frontend", "is_advised"),
    [(FRONTEND, True), (part("Frontend", "frontend", "--migration-limit=2"), False)],
)
def test_request_migration_is_advised_unless_it_is_set(user, frontend, is_advised):
    user.has(files(graph(frontend, WORKER)))
    (workload,) = user.init("--dry-run", *GATEWAY)["workloads"]
    assert ("`DYN_MIGRATION_LIMIT=3` on Frontend" in str(workload["notes"])) == is_advised


def test_several_frontends_need_one_option(user):
    user.has(files(graph(FRONTEND, part("Internal", "frontend"), WORKER)))
    (workload,) = user.init("--dry-run", *GATEWAY)["workloads"]
    assert workload["notes"][0] == "Frontend and Internal accept requests. Choose one with --frontend NAME"
    proposal = user.init("--frontend", "Internal", "--frontend", "Typo", *GATEWAY)
    assert user.policy(*proposal["workloads"])["gateway"]["component"] == "Internal"
    assert "--frontend Typo has no effect" in str(proposal)


@pytest.mark.parametrize("mode", ["grove", "managed"])
def test_component_without_replicas_matters_only_in_a_gang(user, mode):
    user.has(files(graph(FRONTEND, WORKER, part("Spare", "worker", replicas=0))))
    assert ("Spare has no replicas" in str(user.init("--dynamo", mode, *GATEWAY))) == (mode == "grove")


def test_shared_objects_are_named_with_their_remedy(user):
    pod = {
        "resourceClaims": [
            {"name": "a", "resourceClaimTemplateName": "link"},
            {"name": "b", "resourceClaimName": "gpus"},
        ],
        "volumes": [
            {"name": name, "persistentVolumeClaim": {"claimName": name}} for name in ("cache", "models")
        ],
    }
    channel = {"resourceClaimTemplate": {"name": "link"}}
    user.has(
        files(
            graph(FRONTEND, part("Decode", "decode", "--namespace", "all", pod=pod)),
            manifest("resource.nvidia.com/v1beta1", "ComputeDomain", "rack", numNodes=4, channel=channel),
            manifest("v1", "PersistentVolumeClaim", "cache", accessModes=["ReadWriteOnce"]),
            manifest("v1", "PersistentVolumeClaim", "models", accessModes=["ReadWriteMany"]),
        )
    )
    proposal = user.init(*GATEWAY, "--no-accept-downtime")
    for report in (str(proposal["workloads"]), user("validate", "specs", "-o", "json").out):
        for words in ("ComputeDomain rack", "ResourceClaim gpus", "Claim cache", "fixed Dynamo namespace"):
            assert words in report
        assert "Claim models" not in report


def test_graph_that_other_planners_address_keeps_its_name(user):
    local = part("Planner", "planner", '{"global_planner_namespace": "serving-chat"}')
    user.has(files(graph(FRONTEND, part("Global", "planner"), WORKER), graph(local, WORKER, name="pool")))
    chat, pool = user.init(*GATEWAY)["workloads"]
    assert (chat["canary"], pool["canary"]) == (False, False)
    assert "addresses it by its Dynamo namespace" in str(chat)
    assert "it has no frontend" in str(pool)


@pytest.mark.parametrize("options", [GATEWAY, []], ids=["gateway", "service"])
def test_a_pool_of_prefill_workers_is_told_that_it_has_no_frontend(user, options):
    user.has(files(graph(part("Prefill", "prefill", "python3 -m dynamo.vllm"))))
    (pool,) = user.init(*options)["workloads"]
    assert not pool["canary"]
    assert "it has no frontend" in pool["notes"][0]


def gangs(**fields):
    term = {"labelSelector": {"matchLabels": {GRAPH_LABEL: LONG_NAME}}, "topologyKey": "zone"}
    pod = {"affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}
    decode = part("Decode", "decode", pod=pod, replicas=4, multinode={"nodeCount": 2}, **fields)
    return graph(FRONTEND, part("Prefill", "prefill", replicas=4), decode, name=LONG_NAME)


@pytest.mark.parametrize(
    "minimum",
    [
        {"minAvailable": 3},
        {"providerOverride": {"apiVersion": "grove.io/v1alpha1", "value": {"minAvailable": 3}}},
    ],
    ids=["own", "override"],
)
def test_first_gate_starts_a_whole_gang_under_a_shorter_name(user, minimum):
    value = gangs(**minimum)
    user.has(files(value))
    user.init("--commit", "--dynamo", "grove", *GATEWAY)
    assert "podAffinity" not in user("validate", "specs", "-o", "json").out
    user("once")
    user.has(files(with_new_variable(value)))
    user("once")
    for step in ("attach", "canary"):
        user("gate", "approve", LONG_NAME, "--step", step)
    user("once")
    paths = gitrepo.git(user.origin, "ls-tree", "-r", "--name-only", "rollouts").split()
    published = [
        yaml.safe_load(gitrepo.read(user.origin, "rollouts", path))
        for path in paths
        if "capacity/dgd" in path
    ]
    decode = {found["metadata"]["name"]: found["spec"]["components"][2] for found in published}
    assert {len(name): found["replicas"] for name, found in decode.items()} == {len(LONG_NAME): 4, 28: 3}
    for name, found in decode.items():
        assert {
            field: found[field] for field in found.keys() & {"minAvailable", "providerOverride"}
        } == minimum
        assert json.dumps({GRAPH_LABEL: name}) in json.dumps(found)
        assert LONG_NAME in user("status", name).out


PICKER = part(
    "Epp", "epp", eppConfig={"configMapRef": {"name": "epp", "key": "config"}}, runtimeVersionOverride="1.4.0"
)


@pytest.mark.parametrize(
    ("value", "mode", "settings"),
    [
        (
            gangs(minAvailable=3),
            Dynamo.GROVE,
            {"proof": "Cluster", "gate": "Automatic", "renames": "Accepted"},
        ),
        (gangs(), Dynamo.LWS, {"proof": "Cluster", "capacity": {"maxSurge": 1, "maxUnavailable": "100%"}}),
        (graph(PICKER, part("Prefill", "prefill"), WORKER), Dynamo.MANAGED, {}),
        (graph(FRONTEND, part("Engine", "", "-m", "dynamo.vllm")), Dynamo.MANAGED, {}),
    ],
    ids=["grove", "lws", "picker", "untyped"],
)
def test_proposed_canary_finishes_and_aborts(user, value, mode, settings):
    user.has(files(value))
    (workload,) = user.init("--dynamo", mode.value, *GATEWAY)["workloads"]
    policy = yaml.safe_load((user.checkout / workload["file"]).read_bytes())
    policy["spec"] |= settings
    assert finish_and_abort(value, policy, mode) == {}


def test_init_indexes_the_source_once_for_all_graphs(user, monkeypatch):
    index_source = Mock(wraps=selectors.index_source)
    monkeypatch.setattr(selectors, "index_source", index_source)
    user.has(files(*(graph(FRONTEND, WORKER, name=name) for name in ("chat", "code", "math"))))
    assert [bool(workload["canary"]) for workload in user.init()["workloads"]] == [True] * 3
    assert index_source.call_count == 1
