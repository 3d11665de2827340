"""The ports that an old revision needs in a policy of Istio or Linkerd. These name the pods' own ports."""

from collections.abc import Iterator, Mapping, Sequence

from gitops_rollout.api.json_values import Json, Object, mapping, sequence
from gitops_rollout.api.semantics.paths import find_fields
from gitops_rollout.planner.state.kept_fields import Keeping
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.edits.pods import Need, Transition
from gitops_rollout.source.passthrough.pod_selectors import read_selectors
from gitops_rollout.workloads.observation.ports import PodPorts

_PORT_LISTS = ("ports", "notPorts")


def find_port_needs(
    transition: Transition, key: ObjectKey, before: Object, after: Object, moved: Sequence[tuple[Json, int]]
) -> Iterator[Need]:
    """Treat each port of the old pods as the source treats its counterpart on the new ones."""
    old = mapping(before.get("spec"))
    new = mapping(after.get("spec"))
    is_for_old_pods = all(
        each.selects(transition.old.labels) for each in read_selectors(key, before or after)
    )
    if not is_for_old_pods or new.keys() & {"targetRef", "targetRefs"}:
        return
    counterparts = {str(port): str(counterpart) for port, counterpart in moved}
    if key.kind == "AuthorizationPolicy":
        listed = {str(port) for _, ports in find_fields(old, _PORT_LISTS) for port in sequence(ports)}
        # No port opens that the policy had closed.
        known = {port: other for port, other in counterparts.items() if other in listed or not listed}
        if (rules := _add_ports(new.get("rules"), known)) != new.get("rules"):
            yield Need("rules", Keeping.SHARED, rules)
    elif key.kind == "PeerAuthentication":
        modes = mapping(new.get("portLevelMtls"))
        lost = mapping(old.get("portLevelMtls")).keys() - modes.keys()
        if added := {counterparts[port]: modes[port] for port in modes if counterparts.get(port) in lost}:
            yield Need("portLevelMtls", Keeping.SHARED, modes | added)
    elif key.kind == "Server" and old:
        number = PodPorts.of(transition.old.spec, None).resolve(old.get("port"))
        if (new.get("port"), number) in moved:
            yield Need("port", Keeping.EXCLUSIVE, old.get("port"))


def _add_ports(value: Json, counterparts: Mapping[str, str], field: str = "") -> Json:
    if isinstance(value, dict):
        return {name: _add_ports(member, counterparts, name) for name, member in value.items()}
    if not isinstance(value, list):
        return value
    if field not in _PORT_LISTS:
        return [_add_ports(member, counterparts) for member in value]
    return [*value, *(old for new, old in counterparts.items() if new in value and old not in value)]
