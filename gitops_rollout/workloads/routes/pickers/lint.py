"""Find pool settings that a gateway cannot serve, and objects that do not apply to a copied picker."""

from collections.abc import Iterator

from gitops_rollout.api.gateway_profiles import GatewayProfile
from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.api.policy.gateway import Backend, Gateway, Picker
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.observation.pod_labels import ANY_VALUE, PodLabels
from gitops_rollout.workloads.routes.neighbours import Neighbours
from gitops_rollout.workloads.routes.pickers.render import POOL_LABEL
from gitops_rollout.workloads.routes.pickers.template import pod_labels
from gitops_rollout.workloads.routes.route_input import RouteInput

POOL_UNSERVABLE = "POOL_UNSERVABLE"
"""An error in `validate`. A pass only warns, because earlier releases published such policies."""
NOT_COPIED = "PICKER_NOT_COVERED"
_PATH = "gateway.endpointPicker"
_REMEDY = (
    "write endpointPicker: {template: NAME} with the name of your picker's Deployment, or backend: Service"
)
_SELECTOR_FIELDS = {
    "NetworkPolicy": "podSelector",
    "PodDisruptionBudget": "selector",
    "PodMonitor": "selector",
}


def lint_pools(route_input: RouteInput, gateway: Gateway, profile: GatewayProfile) -> Iterator[Problem]:
    """Yield the findings about a route's InferencePools and their pickers."""
    if gateway.backend is not Backend.POOL:
        return
    if profile.pools_removed:
        message = (
            f"{profile.pools_removed}; write backend: Service, or for an older version, "
            "implementation: {pools: true}"
        )
        yield Problem(path="gateway.backend", code=POOL_UNSERVABLE, message=message)
    elif route_input.generates_pools and (why := why_unservable(gateway.picker, profile)):
        yield Problem(path=_PATH, code=POOL_UNSERVABLE, message=why)
    if gateway.picker is None or gateway.picker.template is None:
        return
    if not profile.calls_picker:
        message = "this gateway chooses pods itself, and never calls the published pickers; remove template"
        yield Problem(path=_PATH, code="FIELD_INEFFECTIVE", message=message)
    original = route_input.neighbours.get("Deployment", gateway.picker.name)
    for message in _lost_selectors(original, gateway.picker.template.objects[0], route_input.neighbours):
        yield Problem(path=_PATH, code=NOT_COPIED, message=message)


def why_unservable(picker: Picker | None, profile: GatewayProfile) -> str:
    """Explain why a gateway cannot serve generated pools with this picker setting; empty if it can."""
    if picker is None and profile.needs_picker:
        return f"this gateway fails the requests to an InferencePool without an endpoint picker; {_REMEDY}"
    if picker and profile.calls_picker and picker.template is None and "{revision}" not in picker.name:
        return f"all revisions would share the picker {picker.name}, which serves only one pool; {_REMEDY}"
    return ""


def _lost_selectors(original: Object, copy: Object, neighbours: Neighbours) -> Iterator[str]:
    before, after = PodLabels(pod_labels(original)), PodLabels(pod_labels(copy), {POOL_LABEL: ANY_VALUE})
    for kind, field in _SELECTOR_FIELDS.items():
        for name, value in neighbours.of_kind(kind):
            selectors = [mapping(at(value, "spec", field)), *_peer_selectors(value)]
            if sum(map(before.may_match, selectors)) > sum(map(after.may_match, selectors)):
                yield (
                    f"{kind} {name} selects the picker by a label that its copies lack. Give its pods "
                    "a label that neither its Deployment nor a Service selects by, and select that"
                )


def _peer_selectors(policy: Object) -> Iterator[Object]:
    for direction, field in (("ingress", "from"), ("egress", "to")):
        for rule in sequence(at(policy, "spec", direction)):
            yield from (mapping(at(peer, "podSelector")) for peer in sequence(at(rule, field)))
