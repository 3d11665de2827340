"""Compare model servers that no policy governs, as Flux, Argo CD or kubectl will update them.

The same name may occur in several environments, so objects are compared within their `Site`. No I/O.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import NamedTuple

from gitops_rollout.api.config_maps import GENERATOR_SUFFIX
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.preview.diff.objects import (
    Action,
    ObjectChange,
    hide_values,
    list_changed_fields,
    shapes_pods,
)
from gitops_rollout.preview.diff.without_policy.chart_values import compare_releases
from gitops_rollout.preview.diff.without_policy.own_updates import (
    ServerVersion,
    compare_server,
    create_note,
    describe_lone_server,
)
from gitops_rollout.preview.diff.without_policy.pod_sets import RUNTIME_KINDS
from gitops_rollout.preview.diff.without_policy.related_objects import is_related
from gitops_rollout.preview.diff.workloads import WorkloadComparison
from gitops_rollout.source.model_servers import runs_model
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.survey.site import Site
from gitops_rollout.workloads.changes.references import produced_object
from gitops_rollout.workloads.protocol import Kind

DEPLOYING_KINDS = ("Application", "ApplicationSet", "HelmRelease", "Kustomization", "ResourceSet")
_CONFIG_KINDS = ("ConfigMap", "Secret")
_MAY_FILL_SECRET = re.compile(
    r"values|parameters|patch|substitute|postRenderers|generators|env|resources", re.IGNORECASE
)
_HARMLESS_VALUE = re.compile(r"/(image|tag|version|repository|replicas|replicaCount)$")


class _Placed(NamedTuple):
    site: Site
    key: ObjectKey

    @property
    def value(self) -> Object:
        return self.site.objects[self.key]

    @property
    def stem(self) -> ObjectKey:
        """Its key without the hash that kustomize's generators append."""
        is_config = self.key.kind in _CONFIG_KINDS
        return replace(self.key, name=GENERATOR_SUFFIX.sub("", self.key.name)) if is_config else self.key


@dataclass(slots=True)
class SiteChanges:
    workloads: list[WorkloadComparison] = field(default_factory=list)
    objects: list[ObjectChange] = field(default_factory=list)
    errors: list[Problem] = field(default_factory=list)
    unknown: list[Problem] = field(default_factory=list)


type _Pair = tuple[_Placed | None, _Placed | None]


@dataclass(frozen=True)
class _Side:
    """The sites of one version."""

    sites: Sequence[Site]
    _neighbours: dict[tuple[tuple[str, ...], ObjectKey], dict[ObjectKey, Object]] = field(
        default_factory=dict
    )

    @cached_property
    def _runtimes(self) -> list[_Placed]:
        return [
            _Placed(site, key) for site in self.sites for key in site.objects if key.kind in RUNTIME_KINDS
        ]

    def list_neighbours(self, server: _Placed) -> Mapping[ObjectKey, Object]:
        """Return the objects that may be in a server's cluster. Those of its own site come first."""
        identity = server.site.identity
        if (place := (identity, server.key)) not in self._neighbours:
            # A site with the same server is another environment.
            others = (
                site for site in self.sites if site.identity == identity or server.key not in site.objects
            )
            near = (site for site in others if _may_share_cluster(_Placed(site, server.key), server))
            ordered = sorted(near, key=lambda site: site.identity == identity)
            self._neighbours[place] = {key: value for site in ordered for key, value in site.objects.items()}
        return self._neighbours[place]

    def serves(self, other: _Placed | None, server: _Placed) -> bool:
        if other is None or not _is_beside(other, server):
            return False
        return is_related(other.key, other.value, server.key, server.value, self.list_neighbours(server))

    def read_server(self, server: _Placed, configs: Sequence[_Placed]) -> ServerVersion:
        return ServerVersion(
            server.key,
            server.value,
            neighbours=self.list_neighbours(server),
            runtimes=[runtime.value for runtime in self._runtimes if self.serves(runtime, server)],
            edited_configs=[produced_object(each.value) for each in configs if self.serves(each, server)],
        )


def compare_sites(
    before: Sequence[Site], after: Sequence[Site], kinds: Mapping[tuple[str, str], Kind]
) -> SiteChanges:
    result = SiteChanges()
    servers: list[tuple[_Placed, _Pair]] = []
    edits: list[tuple[ObjectChange, _Pair]] = []
    for old, new in _pair_objects(before, after):
        present = [side for side in (new, old) if side]
        key = present[0].key
        kind = kinds.get((key.group, key.kind))
        is_workload = present[0].site.unrendered or (kind and not kind.needs_opt_in)
        if is_workload or any(runs_model(key, side.value) for side in present):
            servers.append((present[0], (old, new)))
        elif change := _compare_object(old, new, present[0]):
            edits.append((change, (old, new)))
    old_side, side = _Side(before), _Side(after)
    remaining = [new for _, (_, new) in servers if new]
    result.objects = [_relate(change, pair, remaining, old_side, side) for change, pair in edits]
    configs = [
        new for change, (old, new) in edits if old and new and old.key == new.key and _has_new_data(change)
    ]
    for placed, (old, new) in servers:
        if placed.site.unrendered:
            workload = compare_releases(placed.key, old.value if old else None, new.value if new else None)
        else:
            kind = kinds.get((placed.key.group, placed.key.kind))
            server = (side if new else old_side).read_server(placed, configs)
            if old and new:
                workload, errors = compare_server(kind, old_side.read_server(old, ()), server)
            else:
                workload, errors = describe_lone_server(kind, server, Verdict.NEW if new else Verdict.DELETED)
            result.errors += [problem.within(placed.site.title, 0) for problem in errors]
        if (cause := placed.site.unrendered) and not workload.is_certain:
            message = f"the effect on {placed.site.title} is not known: {cause.message}"
            result.unknown.append(replace(cause, message=message))
        notes = map(create_note, _describe_place(workload, placed, old))
        impact = replace(workload.impact, notes=(*workload.impact.notes, *notes))
        result.workloads.append(replace(workload, impact=impact, site=placed.site.title))
    return result


def _pair_objects(before: Sequence[Site], after: Sequence[Site]) -> Iterator[_Pair]:
    """Pair the objects within each site, and then those that have moved to another one."""
    old, new = (
        {(site.identity, key): _Placed(site, key) for site in side for key in sorted(site.objects)}
        for side in (before, after)
    )
    gone = [placed for place, placed in old.items() if place not in new]
    for place, placed in new.items():
        if place in old:
            yield old[place], placed
            continue
        origins = [other for other in gone if other.stem == placed.stem and _may_share_cluster(other, placed)]
        origins.sort(key=lambda other: (other.site.identity != place[0], other.value != placed.value))
        if origins:
            gone.remove(origins[0])
        yield next(iter(origins), None), placed
    yield from ((placed, None) for placed in gone)


def _may_share_cluster(first: _Placed, second: _Placed) -> bool:
    one, other = first.site, second.site
    # An unknown environment may be any, and `prod` is `production`.
    short, long = sorted((one.environment, other.environment), key=len)
    is_alike = not short or (long.startswith(short) and long.isalpha()) or short == long
    has_one_cluster = len({one.destination, other.destination} - {""}) < 2
    return one.identity == other.identity or (is_alike and has_one_cluster)


def _compare_object(old: _Placed | None, new: _Placed | None, placed: _Placed) -> ObjectChange | None:
    key = placed.key
    if old is None or new is None:
        return ObjectChange(key, Action.ADDED if new else Action.REMOVED, site=placed.site.title)
    fields = list_changed_fields(key, old.value, new.value) if old.value != new.value else ()
    if not fields:
        return None
    change = ObjectChange(key, Action.CHANGED, fields, site=placed.site.title, values=(old.value, new.value))
    if shapes_pods(change, old.value, new.value):
        return replace(change, note="its pods may restart", may_restart=True)
    return hide_chart_values(change)


def hide_chart_values(change: ObjectChange) -> ObjectChange:
    """A chart or a patch may put any value into a Secret, whatever its name."""
    if change.key.kind not in DEPLOYING_KINDS:
        return change
    fields = []
    for edit in change.fields:
        is_scalar = not any(isinstance(side, dict | list) for side in (edit.old, edit.new))
        is_shown = is_scalar and (_HARMLESS_VALUE.search(edit.path) or not _MAY_FILL_SECRET.search(edit.path))
        fields.append(edit if is_shown else hide_values(edit))
    return replace(change, fields=tuple(fields), values=None)


def _has_new_data(change: ObjectChange) -> bool:
    return any(not edit.path.startswith(("metadata", "sops")) for edit in change.fields)


def _is_beside(other: _Placed, server: _Placed) -> bool:
    """Return whether an object may be in a server's cluster. The server's own site comes first."""
    is_foreign = other.key not in server.site.objects and _may_share_cluster(other, server)
    return other.site.identity == server.site.identity or is_foreign


def _relate(
    change: ObjectChange, pair: _Pair, servers: Sequence[_Placed], before: _Side, after: _Side
) -> ObjectChange:
    """Mark the change of an object that a server uses, and warn if a remaining server loses that object."""
    old, new = pair
    users = [server for server in servers if after.serves(new, server)]
    losers = [server.key.name for server in servers if before.serves(old, server) and server not in users]
    if old and losers and not (new is None and _is_replaced(old, after.sites)):
        return replace(change, note=f"needed by {first_few(losers)}", may_restart=True, concerns_model=True)
    if change.key.kind in RUNTIME_KINDS and old and not users and (new is None or _has_new_data(change)):
        # KServe also chooses a runtime by the model's format, and models are often created outside Git.
        return replace(
            change, note="the models that use it may restart", may_restart=True, concerns_model=True
        )
    return replace(change, concerns_model=bool(users))


def _is_replaced(old: _Placed, after: Sequence[Site]) -> bool:
    """Return whether another kind now produces the same object, as an ExternalSecret may."""
    others = (
        _Placed(site, key) for site in after for key in site.objects if key.namespace == old.key.namespace
    )
    return any(
        produced_object(other.value) == produced_object(old.value) and _may_share_cluster(other, old)
        for other in others
        if other.key.kind != old.key.kind
    )


def _describe_place(workload: WorkloadComparison, placed: _Placed, old: _Placed | None) -> Iterator[str]:
    verdict = workload.impact.verdict
    if (cause := placed.site.unrendered) and workload.is_certain and verdict is not Verdict.NO_CHANGE:
        yield f"Only its values were compared, so its pods are not counted: {cause.message}."
    if verdict is Verdict.DELETED:
        yield "Its pods stop if the tool that applies it prunes; otherwise they keep running."
    if old and old.site.identity != placed.site.identity:
        yield f"It moves here from {old.site.title}. If that prunes it first, its pods restart."
    if verdict in (Verdict.NO_CHANGE, Verdict.CONTROL_ONLY):
        return
    if placed.site.is_assumed:
        yield "No sync object is known to deploy it, so it is compared as it is written."
    if placed.site.unapplied:
        yield f"No sync object applies {placed.site.unapplied}, so this happens only if you apply that file."
