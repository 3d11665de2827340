"""Objects that a workload needs stay published after they leave the source.

The tests use `diff`, which runs the same dependency search as a pass and notes each object that stays.
"""

import pytest

from tests.reconcile.support.specs import config, routed, serving
from tests.shared import shared
from tests.source.passthrough.manifests import GATEWAY, KTHENA, RBAC, manifest, route, service

POOL = "inference.networking.k8s.io/v1"
NETWORKING = "networking.k8s.io/v1"
CHAT = serving()
GRAPH = manifest(
    "nvidia.com/v1beta1",
    "DynamoGraphDeployment",
    "chat",
    """spec:
  labels: {team: a}
  components:
  - {name: Frontend, type: frontend, podTemplate: {spec: {containers: [{name: main, image: "f:1"}]}}}
  - {name: Worker, type: worker, podTemplate: {spec: {containers: [{name: main, image: "w:1"}]}}}""",
)


@pytest.fixture
def held(diff):
    """A function that returns the objects that stay when the source goes from kept + removed to
    kept + added.
    """

    def names(kept, removed, added=""):
        result = diff(kept + removed, kept + added, "-o", "json").json
        assert result["errors"] == []
        return {f"{o['kind']}/{o['name']}" for o in result["objects"] if "stays published" in o["note"]}

    return names


def with_pod(fields, container=""):
    return (
        serving().replace("          containers:", f"          {fields}\n          containers:") + container
    )


def deployment(name, app, pod=""):
    template = f"metadata: {{labels: {{app: {app}}}}}, spec: {{containers: [{{name: a, image: a}}], {pod}}}"
    return manifest("apps/v1", "Deployment", name, f"spec: {{template: {{{template}}}}}")


def binding(name, account, role="reader"):
    subjects = f"subjects: [{{kind: ServiceAccount, name: {account}}}]"
    return manifest(RBAC, "RoleBinding", name, f"roleRef: {{kind: Role, name: {role}}}\n{subjects}")


@pytest.mark.parametrize(
    ("workload", "selector", "selects"),
    [
        (CHAT, "modelserving.volcano.sh/name: chat, modelserving.volcano.sh/entry: 'true'", True),
        (CHAT, "modelserving.volcano.sh/role: decode", True),
        (CHAT, "modelserving.volcano.sh/group-name: chat-0, modelserving.volcano.sh/role-id: decode-0", True),
        (CHAT, "modelserving.volcano.sh/group-name: chat-large-0", False),
        (CHAT, "modelserving.volcano.sh/name: chat, modelserving.volcano.sh/role: prefill", False),
        (CHAT, "app: chat", False),
        (CHAT, "", False),
        (
            GRAPH,
            "nvidia.com/dynamo-namespace: serving-chat, nvidia.com/dynamo-component-type: frontend",
            True,
        ),
        (GRAPH, "nvidia.com/dynamo-graph-deployment-name: chat, nvidia.com/dynamo-component: Frontend", True),
        (GRAPH, "nvidia.com/selector: chat-frontend", True),
        (GRAPH, "team: a", True),
        (GRAPH, "nvidia.com/selector: other-frontend", False),
        (GRAPH, "nvidia.com/dynamo-component-type: planner", False),
    ],
    ids={CHAT: "kthena", GRAPH: "dynamo"}.get,
)
def test_a_service_is_needed_if_it_selects_the_pods(held, workload, selector, selects):
    assert held(workload, service(selector=selector)) == ({"Service/chat"} if selects else set())


def test_routes_to_a_service_that_the_operator_generates_are_needed(held):
    backend = "{service: {name: chat-frontend, port: {number: 8000}}}"
    ingress = manifest(NETWORKING, "Ingress", "chat", f"spec: {{defaultBackend: {backend}}}")
    removed = route(backend="name: chat-frontend") + ingress + route("other", "name: other-frontend")
    assert held(GRAPH, removed) == {"HTTPRoute/chat", "Ingress/chat"}


def test_a_model_route_and_its_server_are_needed(held):
    selector = "workloadSelector: {matchLabels: {modelserving.volcano.sh/name: chat}}"
    rules = "modelName: m, rules: [{targetModels: [{modelServerName: server}]}]"
    removed = manifest(KTHENA, "ModelServer", "server", f"spec: {{{selector}}}")
    removed += manifest(KTHENA, "ModelRoute", "m", f"spec: {{{rules}}}")
    assert held(CHAT, removed) == {"ModelServer/server", "ModelRoute/m"}


def test_a_pool_keeps_its_endpoint_picker_and_the_picker_its_permissions(held):
    spec = "selector: {matchLabels: {modelserving.volcano.sh/name: chat}}, endpointPickerRef: {name: picker}"
    needed = {
        "InferencePool/pool": manifest(POOL, "InferencePool", "pool", f"spec: {{{spec}}}"),
        "HTTPRoute/chat": route(backend="kind: InferencePool, name: pool"),
        "Service/picker": service("picker", "app: picker"),
        "Deployment/picker": deployment("picker", "picker", "serviceAccountName: picker"),
        "ServiceAccount/picker": manifest("v1", "ServiceAccount", "picker"),
        "RoleBinding/picker": binding("picker", "picker"),
        "Role/reader": manifest(RBAC, "Role", "reader"),
    }
    unrelated = binding("other", "other") + deployment("other", "other") + "---\n" + config()
    assert held(CHAT, "".join(needed.values()) + unrelated) == needed.keys()


def test_a_route_in_another_namespace_keeps_its_gateway_and_grant(held):
    def grant(name, namespace):
        spec = f"from: [{{kind: HTTPRoute, namespace: {namespace}}}], to: [{{kind: Service}}]"
        return manifest(GATEWAY, "ReferenceGrant", name, f"spec: {{{spec}}}")

    kept = CHAT + service() + route(backend="name: chat, namespace: serving", namespace="edge")
    removed = manifest(GATEWAY, "Gateway", "edge", "spec: {gatewayClassName: istio}", "edge")
    removed += manifest(GATEWAY, "GatewayClass", "istio", namespace="") + manifest(
        GATEWAY, "Gateway", "edge2"
    )
    removed += grant("edge", "edge") + grant("other", "other")
    assert held(kept, removed) == {"Gateway/edge", "GatewayClass/istio", "ReferenceGrant/edge"}


def test_a_generated_route_keeps_its_gateway(held):
    assert held(f"{CHAT}---\n{routed()}", manifest(GATEWAY, "Gateway", "edge")) == {"Gateway/edge"}


def test_a_claim_keeps_the_storage_class_and_the_secret_of_its_volume(held):
    workload = with_pod("volumes: [{name: w, persistentVolumeClaim: {claimName: weights}}]")
    volume = "claimRef: {namespace: serving, name: weights}, storageClassName: fast"
    kept = workload + manifest("v1", "PersistentVolumeClaim", "weights")
    removed = manifest("v1", "PersistentVolume", "disk", f"spec: {{{volume}}}", "")
    removed += "".join(
        manifest("storage.k8s.io/v1", "StorageClass", name, "", "") for name in ("fast", "slow")
    )
    assert held(kept, removed) == {"PersistentVolume/disk", "StorageClass/fast"}


def test_a_service_that_the_pods_call_is_needed_with_its_deployment(held):
    workload = CHAT + "            env: [{name: CACHE, value: 'redis://cache:6379'}]\n"
    removed = service("cache", "app: cache") + deployment("cache", "cache") + service("engine", "app: engine")
    assert held(workload, removed) == {"Service/cache", "Deployment/cache"}


def test_the_other_backends_of_a_shared_route_are_not_needed(held):
    kept = CHAT + service() + route(backend="name: chat}, {name: legacy")
    assert held(kept, service("legacy", "app: legacy")) == set()


def test_a_deployment_that_shares_the_service_is_not_needed(held):
    workload = CHAT.replace(
        "      entryTemplate:\n", "      entryTemplate:\n        metadata: {labels: {app: a}}\n"
    )
    assert held(workload + service(selector="app: a"), deployment("legacy", "a")) == set()


def test_a_held_route_keeps_its_policy(held):
    policy = manifest(
        "example.com/v1", "SecurityPolicy", "auth", "spec: {targetRef: {kind: HTTPRoute, name: chat}}"
    )
    assert held(CHAT + service(), route() + policy) == {"HTTPRoute/chat", "SecurityPolicy/auth"}
    assert held(CHAT + service() + route(), policy) == set()


def test_a_network_policy_stays_only_while_its_workload_awaits_deletion(held):
    selector = "matchExpressions: [{key: modelserving.volcano.sh/name, operator: In, values: [chat]}]"
    policy = manifest(NETWORKING, "NetworkPolicy", "allow", f"spec: {{podSelector: {{{selector}}}}}")
    assert held(config(), f"---\n{CHAT}{policy}") == {"NetworkPolicy/allow"}
    assert held(CHAT, policy) == set()


@pytest.mark.parametrize(
    ("added", "expected"),
    [
        (service("new") + route("new", "name: new"), set()),
        (service("new") + route("chat", "name: new"), set()),
        (service() + route("new"), set()),
        (service("new") + route(), {"Service/chat"}),
        (service("new", extra="type: LoadBalancer") + route("chat", "name: new"), {"Service/chat"}),
        (service("new") + route("new", "name: new", "other.example.com"), {"HTTPRoute/chat", "Service/chat"}),
        (service("new", "app: typo") + route("new", "name: new"), {"HTTPRoute/chat", "Service/chat"}),
    ],
    ids=["both", "service", "route", "still referenced", "other type", "other host", "other pods"],
)
def test_a_renamed_object_goes_if_its_successor_takes_the_same_requests(held, added, expected):
    assert held(CHAT, service() + route(), added) == expected


def test_a_renamed_binding_goes_unless_it_grants_another_role(held):
    workload = with_pod("serviceAccountName: engine")
    assert held(workload, binding("old", "engine"), binding("new", "engine")) == set()
    assert held(workload, binding("old", "engine"), binding("new", "engine", "writer")) == {"RoleBinding/old"}


def test_an_edit_that_cuts_off_a_workload_is_pointed_out(diff):
    ran = diff(CHAT + service() + route(), CHAT + service() + route(backend="name: other"))
    assert "HTTPRoute/chat -n serving: CHANGED (stops sending requests to ms/chat -n serving" in ran.out


def test_malformed_objects_and_cycles_are_harmless(held):
    odd = manifest(GATEWAY, "HTTPRoute", "odd", "spec: {parentRefs: 3, rules: [{backendRefs: [null, 7, x]}]}")
    odd += manifest("v1", "Service", "odd", "spec: {selector: [a], ports: 1}")
    odd += manifest("v1", "Service", "loop", "spec: {externalName: loop}")
    assert held(CHAT, odd + service()) == {"Service/chat"}


@pytest.mark.parametrize(
    ("workload", "routing", "expected"),
    [
        (
            "kthena/examples/models/deepseek-v4-flash/modelserving.yaml",
            "kthena/examples/models/deepseek-v4-flash/router.yaml",
            {"ModelRoute/deepseek-v4", "ModelServer/deepseekv4-pd"},
        ),
        (
            "dynamo/dgd/recipes__qwen3-0.6b__vllm__agg__gaie__deploy.yaml",
            "dynamo/gateway/recipes__qwen3-0.6b__vllm__agg__gaie__httproute.yaml",
            {"HTTPRoute/qwen3-0-6b-agg"},
        ),
    ],
    ids=["kthena", "dynamo"],
)
def test_the_routes_of_upstream_examples_are_needed(held, workload, routing, expected):
    kept, removed = (shared("data", path).read_text() for path in (workload, routing))
    assert held(kept, f"\n---\n{removed}") == expected
