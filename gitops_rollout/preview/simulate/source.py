"""The simulated source repository, which holds the input of a simulation.

The user supplies two manifests, `before` and `after`, and optionally policies and routes. Faults derive
further states from them: other replica counts, mistakes, and a `third` revision, which is `after` with
different images. Every state is committed to an in-memory repository and read by the production code, so the
planner gets the input that it would get in a real pass.
"""

from collections.abc import Callable, Mapping
from copy import copy
from dataclasses import dataclass, field, replace
from functools import cached_property

from gitops_rollout.api.controllers import Dynamo, Kthena
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import OutputSettings, Pipeline, SourceSettings
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.infra.cache.content_cache import MemoryCache
from gitops_rollout.infra.ports import NewCommit
from gitops_rollout.planner.state.inputs import Desired
from gitops_rollout.planner.state.model import State
from gitops_rollout.preview.simulate.cluster.nodes import Node, build_nodes
from gitops_rollout.preview.simulate.mistakes import Mistake, with_mistake
from gitops_rollout.preview.simulate.repository import MemoryRepository
from gitops_rollout.preview.simulate.source_edits import SourceEdits, with_unmatched_selector
from gitops_rollout.reconcile.desired_state import DesiredState, build_desired_state
from gitops_rollout.source.cached_parser import CachedParser
from gitops_rollout.source.classify.classification import ParseOptions
from gitops_rollout.source.config_maps import bind_spec, find_config_map
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.derivation.subject import NO_CLUSTER
from gitops_rollout.source.parsed_source import Source, unreachable_source
from gitops_rollout.source.reader import SourceReader
from gitops_rollout.source.unversioned_config import warn_of_unversioned_config
from gitops_rollout.workloads.deployment.kind import DEPLOYMENT
from gitops_rollout.workloads.dynamograph import schema as dynamograph
from gitops_rollout.workloads.modelserving import schema as modelserving
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import KINDS, UpstreamSettings, kind_of, known_kinds
from gitops_rollout.workloads.values import read_count

BEFORE, AFTER, THIRD = "before", "after", "third"
SIMULATED_KINDS = {kind.kind: kind for kind in (*KINDS.values(), DEPLOYMENT)}
_PIPELINE = Pipeline(
    name="simulated", source=SourceSettings(url="source"), output=OutputSettings(url="output")
)
_NO_OTHER_OBJECTS = replace(unreachable_source("", SIMULATED_KINDS), warnings=(), partly_unreadable=False)


class NotPlayable(Exception):
    """The input cannot be simulated, for the reasons in `problems`."""

    def __init__(self, *problems: Problem) -> None:
        super().__init__("; ".join(map(str, problems)))
        self.problems = problems


@dataclass(frozen=True, slots=True)
class SourceState:
    """One state of the source."""

    name: str
    """BEFORE, AFTER or THIRD."""
    commit: str
    desired: Desired
    """The workload's spec, and its policy as far as it can be derived without a cluster."""
    replicas: int | None = None
    """A replica count that overrides the manifest's, if any."""
    parsed: Source = field(default_factory=lambda: _NO_OTHER_OBJECTS, compare=False, repr=False)
    """The whole source, with the objects besides the workload."""
    mistake: Mistake | None = None
    _kept: dict[str, Desired] = field(default_factory=dict, init=False, compare=False, repr=False)

    def desired_for(self, state: State | None) -> Desired:
        """Return `desired` with the derived fields that a pass finds in `state`."""
        if self.desired.derivation is None or self.desired.spec is None:
            return self.desired
        inputs = repr(state and (state.accepted, state.offered, state.candidate, state.needs_take_over))
        if inputs not in self._kept:
            self._kept[inputs] = self._with_spec(
                self._desired_state.for_workload(self.desired.spec.key, state)
            )
        return self._kept[inputs]

    def derive(self, state: State, cluster: ClusterFacts | None) -> Desired:
        if self.desired.derivation is None or self.desired.spec is None:
            return self.desired
        return self._with_spec(self._desired_state.for_new_revision(self.desired.spec.key, state, cluster))

    @property
    def _desired_state(self) -> DesiredState:
        return build_desired_state(self.parsed, _PIPELINE, self.parsed.specs, {})

    def _with_spec(self, desired: Desired) -> Desired:
        own = self.desired
        return replace(desired, spec=own.spec, holds=own.holds, freezes=own.freezes)

    def __str__(self) -> str:
        name = self.name if self.replicas is None else f"{self.name} with {plural(self.replicas, 'replica')}"
        return f"{name}, and {self.mistake}" if self.mistake else name


@dataclass
class SimulatedSource:
    """The inputs of a simulation. It builds and caches the states of the source on demand."""

    manifests: Mapping[str, bytes]
    """The contents of the BEFORE and AFTER manifests."""
    file_names: Mapping[str, str]
    """Their file names, for messages."""
    attachments: Mapping[str, bytes] = field(default_factory=dict)
    """Further files by name: policies and routes."""
    kthena: Kthena | None = None
    """The Kthena version that the planner assumes; None if not configured."""
    controller_version: str | None = None
    """The controller version to simulate; None for the one that the planner assumes."""
    dynamo: Dynamo | None = None
    """The Dynamo operator mode that the planner assumes; None if not configured."""
    extra_crd_fields: tuple[str, ...] = ()
    """Additional spec fields that the installed CRDs have."""
    states: dict[tuple[str, int | None], SourceState] = field(default_factory=dict)
    """The parsed states by name and replica count. A caller that supplies both needs no manifests."""
    versions_config_maps: bool = False
    """Whether the manifests' ConfigMaps are part of their revisions. BEFORE then runs on copies already."""
    upstream: UpstreamSettings = field(default_factory=UpstreamSettings)
    limits: Limits = field(default_factory=Limits)
    lacks_cluster: bool = False
    """Whether the pipeline is known to observe no cluster."""
    observes: bool = False
    """Whether it is known to observe one, which decides the defaults of a policy."""
    has_metrics: bool | None = None
    warnings: tuple[Problem, ...] = field(init=False, default=())
    """The warning that the simulation leaves the workload's ConfigMaps out, if it does."""
    key: WorkloadKey = field(init=False)
    kind: Kind = field(init=False)
    _mistaken_states: dict[tuple[str, int | None, Mistake], SourceState] = field(
        init=False, default_factory=dict
    )
    edits: SourceEdits = field(init=False, default=SourceEdits())

    def __post_init__(self) -> None:
        self.key, self.kind = self._identity()
        for name in (BEFORE, AFTER):
            self.state(name)

    def with_edits(self, edits: SourceEdits) -> SimulatedSource:
        """Return a copy whose states have these edits."""
        edited = copy(self)
        edited.edits = edits
        edited.states = {}
        edited._mistaken_states = {}
        if self.versions_config_maps:
            edited.state(BEFORE)  # the others are bound to its copies
        return edited

    def state(self, name: str, replicas: int | None = None, mistake: Mistake | None = None) -> SourceState:
        """Return a state of the source. Raise NotPlayable if it is invalid without a mistake."""
        if mistake is not None:
            return self._mistaken_state(name, replicas, mistake)
        if (name, replicas) not in self.states:
            source = self._read(name, replicas)
            self._require_valid(source)
            desired = self._desired(source)
            if name == AFTER and not self.versions_config_maps:
                self.warnings = _warn_of_unsimulated_config(source, self.key)
            self.states[name, replicas] = SourceState(name, source.commit, desired, replicas, source)
        return self.states[name, replicas]

    @cached_property
    def routed_picker(self) -> str:
        """The graph's own endpoint picker if the route leads to its pool, or else an empty string."""
        desired = self.state(AFTER).desired
        if desired.spec is None or desired.policy is None or desired.policy.gateway is None:
            return ""
        component = desired.policy.gateway.component
        endpoint = self.kind.under(desired.policy.strategy).endpoint(
            desired.spec.text, self.key.name, component
        )
        return component if endpoint is not None and endpoint.pool else ""

    @cached_property
    def nodes(self) -> tuple[Node, ...]:
        return build_nodes(filter(None, (self.state(name).desired.spec for name in (BEFORE, AFTER))))

    def _mistaken_state(self, name: str, replicas: int | None, mistake: Mistake) -> SourceState:
        key = (name, replicas, mistake)
        if key not in self._mistaken_states:
            source = self._read(*key)
            desired = self._desired(source)
            self._mistaken_states[key] = SourceState(name, source.commit, desired, replicas, source, mistake)
        return self._mistaken_states[key]

    def _require_valid(self, source: Source) -> None:
        problems = (*source.problems, *source.refused.get(self.key, ()))
        if problems or self.key not in source.specs:
            raise NotPlayable(
                *problems or (_problem("NOT_THE_SAME", f"the file does not contain {self.key}"),)
            )
        explained = source.policy(self.key)
        if explained.problems:
            raise NotPlayable(*explained.problems)

    def _desired(self, source: Source) -> Desired:
        desired = build_desired_state(source, _PIPELINE, (self.key,), {}).for_new_revision(
            self.key, None, NO_CLUSTER
        )
        if self.versions_config_maps and desired.spec is not None:
            return replace(desired, spec=self._bind_config_maps(source))
        return desired

    def _bind_config_maps(self, source: Source) -> Spec:
        found = (
            find_config_map(source, self.key.namespace, name) for name in source.specs.config_maps(self.key)
        )
        if problems := [config_map.problem for config_map in found if config_map.problem is not None]:
            raise NotPlayable(*problems)
        before = self.states.get((BEFORE, None))
        running = [before.desired.spec] if before and before.desired.spec else []
        return bind_spec(source, self.key, running)

    def _kinds(self) -> Mapping[tuple[str, str], Kind]:
        return known_kinds(self.kthena, self.dynamo, self.extra_crd_fields, self.upstream)

    def _identity(self) -> tuple[WorkloadKey, Kind]:
        """Return the key and kind of the single workload in the BEFORE manifest."""
        if (cached := self.states.get((BEFORE, None))) is not None and cached.desired.spec is not None:
            key = cached.desired.spec.key
            return key, next(kind for kind in self._kinds().values() if kind.kind == key.kind)
        keys = sorted(self._read(BEFORE, None).specs)
        problems = self._read(BEFORE, None).problems
        if problems:
            raise NotPlayable(*problems)
        kinds = {kind.kind: kind for kind in self._kinds().values()}
        kind = kinds.get(keys[0].kind) if len(keys) == 1 else None
        if kind is None:
            message = f"{self.file_names[BEFORE]} contains {len(keys)} workloads; simulate one at a time"
            raise NotPlayable(_problem("NOT_ONE_WORKLOAD", message))
        return keys[0], kind

    def _read(self, name: str, replicas: int | None, mistake: Mistake | None = None) -> Source:
        """Commit one state to a scratch repository and read it with the production source reader."""
        tree = MemoryRepository()
        file = self.file_names[AFTER if name == THIRD else name]
        files = {**self.attachments, file: self._manifest(name, replicas)}
        if self.edits != SourceEdits():
            files = self.edits.edit_policies(files, self.key, self.limits)
        if mistake is not None:
            files = with_mistake(files, mistake, self.key, self.limits)
        commit = tree.write(NewCommit((), files, "", 0))
        options = ParseOptions(self._kinds())
        source = SourceReader(
            CachedParser(tree, options, MemoryCache(), self.limits),
            ("",),
            allows_cluster_proof=True,
            defaults_to_cluster_proof=self.observes,
            has_metrics=self.has_metrics,
        ).read(commit)
        variant = name if replicas is None else f"{name}-{replicas}"
        variant += self.edits.suffix
        return replace(source, commit=f"{variant}-{mistake.name.lower()}" if mistake else variant)

    def _manifest(self, name: str, replicas: int | None) -> bytes:
        raw = self.manifests[AFTER if name == THIRD else name]
        if name != THIRD and replicas is None and not self.edits.unmatched_selector:
            return raw
        values = [mapping(document.value) for document in load(raw, self.limits)]
        return b"---\n".join(emit(self._altered(value, name, replicas)).encode() for value in values)

    def _altered(self, value: Object, name: str, replicas: int | None) -> Object:
        is_named = (value.get("kind"), at(value, "metadata", "name")) == (self.key.kind, self.key.name)
        if kind_of(value) is None and not is_named:
            return value
        spec = mapping(value.get("spec"))
        if replicas is not None:
            spec = _SCALERS[self.kind.kind](spec, replicas)
        if name != BEFORE and self.edits.unmatched_selector:
            spec = mapping(with_unmatched_selector(spec))
        return {**value, "spec": _with_other_images(spec) if name == THIRD else spec}


def _warn_of_unsimulated_config(source: Source, key: WorkloadKey) -> tuple[Problem, ...]:
    return tuple(
        replace(warning, message=f"{warning.message}, and leave out --config-maps")
        for warning in warn_of_unversioned_config(source, key.namespace, source.specs[key].text)
    )


def _scale_groups(spec: Object, replicas: int) -> Object:
    return {**spec, "replicas": replicas}


def _scale_components(spec: Object, replicas: int) -> Object:
    """Set the replicas of every component of a graph spec, as far as the operator accepts that."""

    def scale(component: Object) -> Object:
        if "epp" in (component.get("type"), component.get("componentType")):
            return component
        return {
            **component,
            "replicas": replicas and max(replicas, read_count(component.get("minAvailable"), 1)),
        }

    listed: list[Json] = [scale(mapping(component)) for component in sequence(spec.get("components"))]
    named: Object = {name: scale(mapping(service)) for name, service in mapping(spec.get("services")).items()}
    return {**spec, **({"components": listed} if listed else {}), **({"services": named} if named else {})}


_SCALERS: Mapping[str, Callable[[Object, int], Object]] = {
    modelserving.KIND: _scale_groups,
    DEPLOYMENT.kind: _scale_groups,
    dynamograph.KIND: _scale_components,
}


def _with_other_images(value: Json) -> Json:
    """Return a copy with `-third` appended to every image, which makes a third revision."""
    if isinstance(value, dict):
        return {
            name: f"{text(part)}-third"
            if name == "image" and isinstance(part, str)
            else _with_other_images(part)
            for name, part in value.items()
        }
    return [_with_other_images(item) for item in value] if isinstance(value, list) else value


def _problem(code: str, message: str) -> Problem:
    return Problem(code=code, message=message)
