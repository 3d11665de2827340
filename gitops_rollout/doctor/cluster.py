"""Whether a cluster is what the pipeline takes it for: its clock, CRDs, controllers and gateways."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime

from gitops_rollout.api.controllers import RELEASED
from gitops_rollout.api.gateway import Gateway
from gitops_rollout.api.policy import Policy
from gitops_rollout.api.profiles import DOMAINS, PROFILES
from gitops_rollout.api.settings import Pipeline
from gitops_rollout.api.values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.apply.words import clean
from gitops_rollout.doctor.fleet import Fleet
from gitops_rollout.doctor.rights import Plural
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.kinds.registry import typed
from gitops_rollout.kinds.written import without
from gitops_rollout.observe.accepted import Parent, Place
from gitops_rollout.observe.unseen import Unseen
from gitops_rollout.reconcile.observed import ClusterObserver
from gitops_rollout.rollout.state.facts import Answer, Finding
from gitops_rollout.rollout.state.file import API_VERSION
from gitops_rollout.traffic.refusals import backend_faults
from gitops_rollout.traffic.steps import traffic_faults

Checks = Iterator[tuple[str, Finding]]
SKEW = 5
"""So many seconds clocks may differ: half of the shortest wait that a policy has by default."""
_FEW = 3


def clock(ours: datetime, theirs: datetime) -> Finding:
    """Compare clocks: a drain is counted from an instant that the server wrote."""
    ahead = round((ours - theirs).total_seconds())
    if abs(ahead) <= SKEW:
        return Finding(Answer.YES, f"within {SKEW} s of the API server's")
    how, drains = ("ahead of", "early") if ahead > 0 else ("behind", "late")
    return Finding(
        Answer.NO, f"{abs(ahead)} s {how} the API server's, so drains end {drains}: set both by NTP"
    )


def definitions(look: ClusterObserver, pipeline: Pipeline, fleet: Fleet, plural: Plural) -> Checks:
    """Check that each custom kind is served in the version that is published, with all its fields."""
    written: dict[tuple[str, str], list[Object]] = {(version, kind): [] for version, kind, _ in fleet.kinds()}
    for one in fleet.objects:
        written[text(one["apiVersion"]), text(one["kind"])].append(one)
    if pipeline.cluster is not None and pipeline.cluster.status:
        written[API_VERSION, "RevisionRollout"] = [{"status": {"phase": ""}}]
    for (api_version, kind), values in sorted(written.items()):
        (group, _, version), resource = api_version.rpartition("/"), plural(api_version, kind)
        check = f"CRD: {kind} {version}"
        if not resource:
            yield check, Finding(Answer.NO, f"the cluster serves no {kind} of {api_version}: install its CRD")
        elif "." in group and (live := look.definition(f"{resource}.{group}")) is not None:
            yield check, _fields(live, version, values)


def _fields(definition: Object | Unseen, version: str, values: Sequence[Object]) -> Finding:
    if isinstance(definition, Unseen):
        return Finding(Answer.UNKNOWN, definition.why)
    versions = sequence(at(definition, "spec", "versions"))
    schema = next(
        (at(one, "schema", "openAPIV3Schema") for one in versions if at(one, "name") == version), {}
    )
    bodies = (without(one, ("apiVersion", "kind", "metadata")) for one in values)
    unknown = sorted({path[1:] for body in bodies for path in _unknown(body, mapping(schema), "")})
    if unknown:
        return Finding(
            Answer.NO, f"it does not know {first_few(unknown, _FEW)}: upgrade the CRD, or leave the field out"
        )
    return Finding(Answer.YES, "it knows every field that is published")


def _unknown(value: Json, schema: Object, path: str) -> Iterator[str]:
    """Name the fields that a structural schema prunes, and that server-side apply refuses."""
    for item in sequence(value) if "items" in schema else ():
        yield from _unknown(item, mapping(schema["items"]), f"{path}[]")
    for name, part in mapping(value).items():
        below = at(schema, "properties", name) or schema.get("additionalProperties")
        if isinstance(below, dict):
            yield from _unknown(part, below, f"{path}.{name}")
        elif not below and not schema.get("x-kubernetes-preserve-unknown-fields"):
            yield f"{path}.{name}"


def controllers(look: ClusterObserver, kinds: Iterable[Kind], pipeline: Pipeline, fleet: Fleet) -> Checks:
    """Say which controller runs, where its CRD tells; of the others, whether one works at all."""
    for kind in kinds:
        published = [one for one in fleet.objects if one["kind"] == kind.kind]
        definition = look.definition(kind.observed.definition) if published else None
        if definition is None or isinstance(definition, Unseen):
            continue  # its CRD's own check has said why
        versions = kind.observed.versions(definition)
        found = _version(versions, pipeline.kthena or RELEASED) if versions else _works(look, published)
        yield f"controller: {kind.kind}", found


def _version(possible: Sequence[str], planned: str) -> Finding:
    if planned in possible:
        return Finding(Answer.YES, f"its CRD fits Kthena {planned}")
    said = f"its CRD belongs to Kthena {possible[0]}, not {planned}: write `kthena: {possible[0]}`"
    return Finding(Answer.NO, said)


def _works(look: ClusterObserver, published: Sequence[Object]) -> Finding:
    if any(isinstance(one, dict) and one.get("status") for one in map(look.live, published)):
        return Finding(Answer.YES, "it has written a status; its CRD shows no version")
    return Finding(Answer.UNKNOWN, "no workload has a status yet, and its CRD shows no version")


def gateways(look: ClusterObserver, fleet: Fleet) -> Checks:
    """Check each policy against the gateway that really runs, whichever one it names."""
    users: dict[Place, list[tuple[WorkloadKey, Policy, Gateway]]] = {}
    for key, policy, gateway in fleet.routed():
        parents = (Parent.read(one, key.namespace) for one in gateway.parents)
        for place in {one.place for one in parents if one.is_gateway}:
            users.setdefault(place, []).append((key, policy, gateway))
    for place in sorted(users):
        yield f"gateway: {'/'.join(place)}", _gateway(look.controller(place), users[place])


def _gateway(controller: str | Unseen, users: Iterable[tuple[WorkloadKey, Policy, Gateway]]) -> Finding:
    if isinstance(controller, Unseen):
        return Finding(Answer.NO, f"{controller.why}; no route there counts as accepted")
    name = DOMAINS.get(controller.partition("/")[0])
    if name is None:
        return Finding(
            Answer.UNKNOWN, f"there is no profile for {clean(controller)}: the settings of each policy apply"
        )
    profile, faults = PROFILES[name], []
    for key, policy, gateway in users:
        found = [one.message for one in backend_faults(gateway.backend, profile)]
        found += [why for _, why in traffic_faults(policy.steps, gateway.backend, profile)]
        faults += [f"{typed(key)}: {why}" for why in found[:1]]
    return Finding(
        Answer.NO if faults else Answer.YES, f"it is {name}: {first_few(faults, _FEW) or profile.words}"
    )
