import pytest
import yaml

from gitops_rollout.source.passthrough.reference_index import ReferenceIndex
from gitops_rollout.source.passthrough.references import Ref

ROUTE = Ref("HTTPRoute", "serving", "chat")


def find_places(kind, spec, target=ROUTE, namespace="serving"):
    value = {"kind": kind, "metadata": {"name": "x", "namespace": namespace}, "spec": yaml.safe_load(spec)}
    return [found.place for found in ReferenceIndex.of([value]).to(target, {"tier": "paid"})]


@pytest.mark.parametrize(
    ("spec", "places"),
    [
        ("targetRef: {kind: HTTPRoute, name: chat}", ["spec.targetRef"]),
        ("targetRefs: [{kind: Gateway, name: chat}, {kind: HTTPRoute, name: chat}]", ["spec.targetRefs[1]"]),
        ("targetSelectors: [{kind: HTTPRoute, matchLabels: {tier: paid}}]", ["spec.targetSelectors[0]"]),
        ("targetSelectors: [{kind: HTTPRoute, matchLabels: {tier: free}}]", []),
        ("targetRefs: [{kind: HTTPRoute, selector: {matchLabels: {tier: paid}}}]", ["spec.targetRefs[0]"]),
        ("guards: {routes: [{kind: HTTPRoute, name: '*'}]}", ["spec.guards.routes[0]"]),
        ("allowedRoutes: {kinds: [{kind: HTTPRoute}]}", []),
        ("targetRef: {kind: HTTPRoute, name: chat, namespace: other}", []),
        ("targetRefs: [7, null, [], {kind: 3}]", []),
    ],
)
def test_references_are_found_by_name_and_by_selector(spec, places):
    assert find_places("Guard", spec) == places


@pytest.mark.parametrize(
    ("kind", "spec", "target"),
    [
        ("Kustomization", "dependsOn: [{name: chat, namespace: serving}]", "Kustomization"),
        ("HTTPRoute", "rules: [{backendRefs: [{name: chat, namespace: serving}]}]", "Service"),
        ("DestinationRule", "host: chat.serving.svc.cluster.local", "Service"),
        ("EnvoyPatchPolicy", "jsonPatches: [{name: httproute/serving/chat/rule/0}]", "HTTPRoute"),
    ],
)
def test_references_cross_namespaces(kind, spec, target):
    assert len(find_places(kind, spec, Ref(target, "serving", "chat"), "platform")) == 1
    assert find_places(kind, spec, Ref(target, "platform", "chat"), "platform") == []
