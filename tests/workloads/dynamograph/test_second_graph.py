"""Strategy Parallel for graphs with gangs, long names and references to themselves."""

from copy import replace

import pytest

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.policy.strategy import Contract, Strategy
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH, DynamoGraphKind
from gitops_rollout.workloads.dynamograph.observation.pod_labels import COMPONENT_LABEL, GRAPH_LABEL
from gitops_rollout.workloads.dynamograph.rendering.own_name import with_own_name
from gitops_rollout.workloads.dynamograph.rendering.strategies import PARALLEL
from gitops_rollout.workloads.protocol import TextWithContracts
from gitops_rollout.workloads.validation.names import may_be_revision_object
from gitops_rollout.workloads.validation.upstream import DEFAULT_RULES
from tests.workloads.dynamograph.manifests import (
    accepted,
    alpha_graph,
    annotated,
    component,
    frontend,
    graph,
    service,
)
from tests.workloads.dynamograph.policies import AT_WORKERS, NEW_GRAPH, policy_problems

NODES = {"nodeCount": 2}
MULTINODE = graph(frontend(), component(multinode=NODES))


def kind_of(mode=None, version=None):
    return DynamoGraphKind(mode, upstream=replace(DEFAULT_RULES, version=version))


@pytest.mark.parametrize(
    ("namespace", "name", "worker", "length"),
    [
        ("serving", "c" * 35, component(), 47),  # fits exactly
        ("serving", "c" * 36, component(), 47),
        ("serving", "c" * 34 + "-x", component(), 46),
        ("n" * 40, "c" * 20, component(), 22),
        ("serving", "c" * 30, component(multinode=NODES), 29),  # Grove's limit
        ("serving", "c" * 30, component("d", multinode=NODES), 36),  # a LeaderWorkerSet's
        ("serving", "chat", component("VllmDecodeWorker", multinode=NODES), 11),
    ],
)
def test_name_is_cut_only_as_far_as_needed_and_stays_unique(namespace, name, worker, length):
    key, text = WorkloadKey(namespace, DYNAMO_GRAPH.kind, name), graph(frontend(), worker)
    chosen = PARALLEL.name(key, "digest", (), text)
    assert chosen == PARALLEL.name(key, "digest", ())[:length]
    assert chosen != PARALLEL.name(replace(key, name=f"{name}2"), "digest", (), text)
    assert may_be_revision_object(chosen, name)


OWNS_CLAIM = alpha_graph(
    {"router": service("frontend"), "decode": service()},
    pvcs=[
        {
            "name": "cache",
            "create": True,
            "size": "1Gi",
            "storageClass": "s",
            "volumeAccessMode": "ReadWriteMany",
        }
    ],
)


def with_ingress(**fields):
    ingress = {"enabled": True, "host": "chat", **fields}
    return alpha_graph({"router": service("frontend", ingress=ingress), "decode": service()})


@pytest.mark.parametrize(
    "fields", [{}, {"useVirtualService": True}, {"enabled": False, "ingressControllerClassName": "traefik"}]
)
def test_ingress_from_which_the_operator_creates_nothing_is_accepted(fields):
    assert not policy_problems(NEW_GRAPH, with_ingress(**fields))


@pytest.mark.parametrize(
    ("policy", "value", "words"),
    [
        (NEW_GRAPH, with_ingress(ingressControllerClassName="traefik"), "its own Ingress"),
        (NEW_GRAPH, with_ingress(ingressControllerClassName="traefik"), "route: Service/chat-router"),
        (NEW_GRAPH, with_ingress(useVirtualService=True, virtualServiceGateway="a"), "own VirtualService"),
        (NEW_GRAPH, OWNS_CLAIM, "cache, which would be deleted"),
        (NEW_GRAPH, annotated(MULTINODE, enable_disaggregatedset="true"), "DisaggregatedSet"),
        (replace(NEW_GRAPH, gateway=AT_WORKERS), MULTINODE, "only its leaders answer"),
    ],
)
def test_graph_that_cannot_run_twice_is_refused(policy, value, words):
    (problem,) = policy_problems(policy, value)
    assert words in problem.message


@pytest.mark.parametrize(
    ("mode", "version", "faults"),
    [(Dynamo.GROVE, "v1.2", 1), (Dynamo.GROVE, "v1.3", 0), (Dynamo.LWS, "v1.2", 0)],
)
def test_grove_needs_an_operator_that_scales_to_zero(mode, version, faults):
    assert len(list(kind_of(mode, version).check_policy(accepted(MULTINODE), NEW_GRAPH))) == faults


@pytest.mark.parametrize(("field", "is_lost"), [("ingress", True), ("dynamoNamespace", False)])
def test_ingress_in_the_conversion_annotation_is_named(field, is_lost):
    value = graph()
    value["metadata"]["annotations"] = {"nvidia.com/dgd-spec": f'{{"services":{{"a":{{"{field}":{{}}}}}}}}'}
    (warning,) = accepted(value).warnings
    assert ("lacks the ingress" in warning.message) is is_lost


def test_provider_of_the_running_graph_cannot_be_switched():
    old, new = (accepted(annotated(MULTINODE, workload_provider=name)) for name in ("grove", "component"))
    (problem,) = DYNAMO_GRAPH.under(Strategy.PARALLEL).check_update(old.text, old.controls, new)
    assert problem.code == "IMMUTABLE"


@pytest.mark.parametrize(("mode", "alone"), [(Dynamo.LWS, {"router"}), (Dynamo.GROVE, set()), (None, set())])
def test_new_routers_do_not_borrow_the_workers_of_a_gang(mode, alone):
    changed = graph({**frontend(), "sharedMemorySize": "1Gi"}, component(multinode=NODES))
    contracts = (Contract.between("router", "worker", "v1"),)
    old, new = (TextWithContracts(accepted(value).text, contracts) for value in (MULTINODE, changed))
    assert (
        kind_of(mode)
        .under(Strategy.PARALLEL)
        .parallel.plan_router_only_update(old, new, {}, "router")
        .components
        == alone
    )


def test_weight_server_and_standby_engines_belong_to_their_engines_replica():
    features = {"gpuMemoryService": {"mode": "InterPod"}, "failover": {"mode": "InterPod", "numShadows": 2}}
    value, group = graph(component(experimental=features)), "grove.io/podcliquescalinggroup"
    labels = {COMPONENT_LABEL: "decode", group: "chat-0-decode", f"{group}-replica-index": "0"}
    pods = [{"metadata": {"name": name, "labels": labels}} for name in ("engine", "weights")]
    assert len({DYNAMO_GRAPH.observed.member(pod, value) for pod in pods}) == 1
    assert DYNAMO_GRAPH.observed.pods_per_replica(value, value) == {"decode": 4}


@pytest.mark.parametrize(
    ("version", "is_abrupt", "asks"), [("v1.4", True, False), ("v1.5", False, False), (None, True, True)]
)
def test_advice_for_aborting_a_whole_graph_follows_the_release(version, is_abrupt, asks):
    old, new = (accepted(graph(component(sharedMemorySize=size))) for size in ("1Gi", "2Gi"))
    advice = kind_of(version=version).mid_update_effects(old.key, old.text, new.text, {}).rollback_effect
    assert ("at once" in advice, "dynamoVersion" in advice) == (is_abrupt, asks)


def test_only_references_to_the_graph_itself_follow_its_name():
    def naming(name):
        own = ["--namespace", f"serving-{name}", f"--endpoint=dyn://$(POD_NAMESPACE)-{name}.backend.generate"]
        own += [f"http://{name}-router:8000", f"http://{name}-router.serving.svc"]
        others = [
            "--model",
            "serving-chat",
            "--namespace=serving-chat-2",
            "http://chat-router.test",
            "http://chat-db",
        ]
        env = [{"name": "DYN_NAMESPACE", "value": f"serving-{name}"}, {"name": "MODEL", "value": "chat"}]
        selector = {
            "matchLabels": {GRAPH_LABEL: name, "app": "chat"},
            "matchExpressions": [
                {"key": GRAPH_LABEL, "values": [name, "embed"]},
                {"key": "app", "values": ["chat"]},
            ],
        }
        pod = {
            "containers": [{"args": own + others, "env": env}],
            "topologySpreadConstraints": [{"labelSelector": selector}],
        }
        return graph(frontend(), {**component(), "podTemplate": {"spec": pod}})

    assert with_own_name(naming("chat"), "serving", "chat", "r1-chat") == naming("r1-chat")
