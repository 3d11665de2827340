"""Review a hand-over from Flux or Argo CD: each old owner's fields, dependants and other applications.

`init`, `validate`, `adopt` and `doctor` all show this result.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from dataclasses import field as dataclass_field
from fnmatch import fnmatchcase
from functools import cached_property

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.policy.policy import ReplicasFrom
from gitops_rollout.api.semantics.flux_variables import has_expressions
from gitops_rollout.api.settings.locations import same_repository
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.source.lint.manifests.ignore_rules import ignores_replicas
from gitops_rollout.source.lint.manifests.sync_fields import (
    DESTINATION_FIELDS,
    RENDERED_FIELDS,
    Scope,
    SyncField,
    Treatment,
    classify_fields,
)
from gitops_rollout.source.lint.manifests.sync_objects import find_repository
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.dependencies import Dependencies
from gitops_rollout.source.passthrough.post_build import check_variables
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex, key_of
from gitops_rollout.source.passthrough.references import Ref
from gitops_rollout.source.passthrough.workload_needs import summarize_needs
from gitops_rollout.source.sync_overlays import list_reproduced
from gitops_rollout.workloads.revisions.record import NO_INJECTION

APPLICATION_KINDS = frozenset({"Deployment", "StatefulSet", "DaemonSet", "CronJob", "HelmRelease"})
"""The kinds by which another application is recognised."""
_ACCESS_FIELDS = ("serviceAccountName", "decryption", "project")
"""The carried fields that grant or limit access. All sync objects of one output share their values."""
_EVENT_KINDS = ("Alert", "Receiver")


@dataclass(frozen=True, slots=True)
class SyncHold:
    """One reason not to take objects from an old owner."""

    origin: ObjectKey
    field: str
    remedy: str
    can_accept: bool = True
    _awaited: str = ""
    """The name of the owner, if the hold is for a reference to it."""

    @property
    def id(self) -> str:
        """Its name for `adopt --accept`."""
        return f"{self.origin.kind}/{self.origin.name}:{self.field}"

    def __str__(self) -> str:
        origin = self.origin
        line = f"{origin.kind}/{origin.name} -n {origin.namespace}, {self.field}: {self.remedy}."
        return "".join(letter if letter.isprintable() else "?" for letter in line)


@dataclass(frozen=True, slots=True)
class Destination:
    """The cluster that a sync object deploys to. The default stands for the tool's own."""

    fields: Object = dataclass_field(default_factory=dict)
    """By path below `spec`."""
    namespace: str = ""
    """The namespace in which Flux looks up the kubeconfig."""

    def __str__(self) -> str:
        return ", ".join(f"`{path}: {json.dumps(value)}`" for path, value in self.fields.items())


@dataclass(frozen=True, slots=True)
class Transfer:
    """The objects of the source that move from one old owner to the pipeline."""

    owner: Object
    objects: frozenset[ObjectKey]
    is_shared: bool = False
    """Whether the owner also applies other objects, and keeps running for them."""


@dataclass(frozen=True)
class SyncReview:
    """The hand-over to one pipeline."""

    pipeline: Pipeline
    source: Source
    tool_objects: Sequence[Object]
    transfers: Sequence[Transfer]
    successors: Sequence[Object] = ()
    """The Kustomizations and Applications that already sync the output."""

    def find_holds(self, transfer: Transfer) -> list[SyncHold]:
        owner = transfer.owner
        manifests = [self._manifests[key] for key in sorted(transfer.objects & self._manifests.keys())]
        scope = Scope(manifests, self.pipeline.source, transfer.is_shared, self._scaled)
        reproduced = set(list_reproduced(owner, self.source.overlays))
        holds = [
            SyncHold(key_of(value), field.path, field.rule.remedy)
            for value in filter(None, (owner, find_repository(owner, self.tool_objects)))
            for field in classify_fields(value, scope)
            if field.rule.treatment is Treatment.HOLDS and field.path not in reproduced
        ]
        holds = self._review_rendered(owner, holds)
        holds += self._check_variables(transfer)
        for field in list_carried(owner):
            if field.path in _ACCESS_FIELDS and (remedy := self._check_access(owner, field)):
                holds.append(SyncHold(key_of(owner), field.path, remedy))
        holds += self._check_cluster(owner)
        holds += self._check_project(owner)
        if not transfer.is_shared:
            holds += self.find_dependants(owner)
        if unrelated := sorted(f"{key.kind}/{key.name}" for key in transfer.objects & self._unrelated):
            remedy = (
                f"no workload uses {first_few(unrelated, 10)}, which would then be deployed only through "
                "gitops-rollout. To prevent that, name only the workloads' own folders in `source.paths`"
            )
            holds.append(SyncHold(key_of(owner), "unrelated", remedy))
        return holds

    def _review_rendered(self, owner: Object, holds: list[SyncHold]) -> list[SyncHold]:
        """Drop the holds for the fields that the pipeline renders as the cluster has them."""
        origin = self.source.find_rendered_origin(key_of(owner))
        if origin is None or not origin.objects:
            return holds
        live, written = (
            {field.path: field.value for field in classify_fields(value, Scope())}
            for value in (owner, origin.manifest)
        )
        remedy = "it has entries that its file lacks, perhaps from a parent's patch. Add them to the file"
        return [
            replace(hold, remedy=remedy) if hold.field in RENDERED_FIELDS else hold
            for hold in holds
            if hold.field not in RENDERED_FIELDS
            or not _has_fields(written.get(hold.field), live.get(hold.field))
        ]

    def _check_variables(self, transfer: Transfer) -> Iterator[SyncHold]:
        manifests = {key: self._manifests[key] for key in sorted(transfer.objects & self._manifests.keys())}
        syncers = ([other.owner for other in self.transfers], self.successors)
        if remedy := check_variables(transfer.owner, manifests, syncers, self.pipeline, self.source):
            yield SyncHold(key_of(transfer.owner), "postBuild", remedy)

    @cached_property
    def _manifests(self) -> Mapping[ObjectKey, Object]:
        return _read_source_manifests(self.source)

    @cached_property
    def _scaled(self) -> list[Object]:
        return [
            self._manifests[key_of_workload(spec)]
            for key, spec in self.source.specs.items()
            if self.source.policy(key).policy.replicas_from is ReplicasFrom.CLUSTER
        ]

    def _is_count_ignored(self, workload: WorkloadKey) -> bool:
        """Return whether an old owner leaves a workload's replicas to an autoscaler or to people."""
        key = key_of_workload(self.source.specs[workload])
        owners = [transfer.owner for transfer in self.transfers if key in transfer.objects]
        owners += [
            origin.manifest for origin in self.source.rendered_origins.values() if key in origin.objects
        ]
        return any(ignores_replicas(owner, self._manifests[key]) for owner in owners)

    @cached_property
    def _index(self) -> ReferenceIndex:
        return ReferenceIndex.of(self.tool_objects)

    @cached_property
    def _unrelated(self) -> set[ObjectKey]:
        objects = {key: value for key, value in self._manifests.items() if key in self.source.passthrough}
        unrelated = {key for key in objects if key.kind in APPLICATION_KINDS}
        unrelated.difference_update(*(origin.objects for origin in self.source.rendered_origins.values()))
        graph = Dependencies(objects, leaving=objects)
        for key, spec in self.source.specs.items() if unrelated else ():
            needs = summarize_needs(key, {"": (spec.text, NO_INJECTION)}, None)
            unrelated.difference_update(graph.needed_by(key, needs, departing=True))
        return unrelated

    def _check_access(self, owner: Object, field: SyncField) -> str:
        """Return the remedy if a field cannot be carried over, or has not been."""
        if self.pipeline.apply:
            return "`apply: true` has the service's rights, and decrypts nothing. Sync with the tool instead"
        peers = [transfer.owner for transfer in self.transfers if transfer.owner["kind"] == owner["kind"]]
        successors = self.successors
        if field.path == "decryption":  # it only concerns the folders with Secrets
            peers = [peer for peer in peers if at(peer, "spec", field.path)]
            successors = [
                value for value in successors if text(at(value, "spec", "path")).endswith("/_others")
            ]

        def list_differing(values: Sequence[Object]) -> list[str]:
            return [
                key_of(value).name
                for value in values
                if (key_of(value).namespace, at(value, "spec", field.path))
                != (key_of(owner).namespace, field.value)
            ]

        if names := list_differing(peers):
            return f"it differs from that of {first_few(names)}. Give their folders separate pipelines"
        if names := list_differing(successors):
            return (
                f"the output is synced without it, by {first_few(names)}. Set it there, in the same namespace"
            )
        return ""

    @cached_property
    def deployers(self) -> list[Object]:
        """The owners that choose the objects' cluster. Not so one that only creates a remote HelmRelease."""
        owners = [transfer.owner for transfer in self.transfers]
        origins = {key: origin for key, origin in self.source.rendered_origins.items() if origin.objects}
        releases = [owner for owner in owners if owner["kind"] == "HelmRelease"] or [
            self._manifests[key] for key in origins if key.kind == "HelmRelease"
        ]
        if not any(at(release, "spec", "kubeConfig") for release in releases):
            return owners
        plain = set(map(key_of_workload, self.source.specs.values()))
        plain.difference_update(*(origin.objects for origin in origins.values()))
        return [*releases, *(transfer.owner for transfer in self.transfers if transfer.objects & plain)]

    def _check_cluster(self, owner: Object) -> Iterator[SyncHold]:
        """Hold unless the output goes to the owner's cluster. Anything else starts the models elsewhere."""
        if self.pipeline.apply or owner not in self.deployers:
            return
        own = find_destination(owner)
        # The Kustomization of `_flux` only creates the others, beside Flux.
        successors = [
            value for value in self.successors if not text(at(value, "spec", "path")).endswith("/_flux")
        ]
        for others, remedy in (
            (self.deployers, "Give each cluster a folder and a pipeline of its own"),
            (successors, "Write the output's sync objects again, with `init --deploy`"),
        ):
            if names := [key_of(value).name for value in others if find_destination(value) != own]:
                cause = f"it deploys to another cluster than {first_few(names)}"
                path = next(iter(own.fields), "destination")
                yield SyncHold(key_of(owner), path, f"{cause}. {remedy}", can_accept=False)
                return

    def find_dependants(self, owner: Object) -> Iterator[SyncHold]:
        """Yield a hold for each reference that breaks when the owner is stopped."""
        key = key_of(owner)
        stopping = {key_of(transfer.owner) for transfer in self.transfers if not transfer.is_shared}
        for reference in self._index.to(*_identify(owner)):
            # The target of a parent's patch only selects among the objects that still exist.
            if reference.origin in stopping or {"patches", "ignore", "ignoreDifferences"} & {*reference.path}:
                continue
            if reference.selector is not None:
                # Labels are carried over.
                if not self.successors or any(reference.selects(*_identify(new)) for new in self.successors):
                    continue
                remedy = f"it selects {key.name}, but no sync object of the output. Give them those labels"
            elif reference.origin.kind in _EVENT_KINDS:
                remedy = (
                    f"it would lose its effect when {key.name} stops. Name the output's sync objects instead"
                )
            else:
                remedy = (
                    f"it would wait for ever once {key.name} is stopped or removed. Remove that entry in "
                    "Git, and wait for its sync or accept this. Later it can name the output's Kustomizations"
                )
            field = ".".join(step for step in reference.path[1:] if isinstance(step, str))
            yield SyncHold(reference.origin, field, remedy, _awaited=key.name)

    def _check_project(self, owner: Object) -> Iterator[SyncHold]:
        """Check that an Application's AppProject treats the output's Applications as it treats this one."""
        for project in self.tool_objects:
            key = key_of(project)
            if (key.kind, key.name) != ("AppProject", at(owner, "spec", "project")):
                continue
            spec = mapping(project.get("spec"))
            if any(
                _limits_by_name(window, key_of(owner).name) for window in sequence(spec.get("syncWindows"))
            ):
                remedy = (
                    f"a window names {key_of(owner).name}, and may not cover the output. Declare a Freeze in "
                    "the source instead, which lets aborts through"
                )
                yield SyncHold(key, "syncWindows", remedy)
            if not self.pipeline.apply:
                yield from (SyncHold(key, *found) for found in _find_refusals(spec, self.pipeline))
                yield from self._check_destinations(key, spec)

    def _check_destinations(self, key: ObjectKey, project: Object) -> Iterator[SyncHold]:
        namespaces = {name.namespace for transfer in self.transfers for name in transfer.objects} - {""}
        if refused := sorted(name for name in namespaces if not _allows_namespace(project, name)):
            yield SyncHold(key, "destinations", f"the output has objects in {first_few(refused)}. Allow that")
        for value in self.tool_objects:
            spec = at(value, "spec", "template", "spec") or value.get("spec")
            namespace = text(at(spec, "destination", "namespace"))
            is_ours = at(spec, "project") == key.name and (
                value in self.successors or _generates_output(value)
            )
            if is_ours and "{{" not in namespace and not _allows_namespace(project, namespace):
                remedy = f"AppProject {key.name} does not allow it. Set it as `init --deploy` does"
                yield SyncHold(key_of(value), "destination.namespace", remedy)


def list_carried(owner: Object) -> list[SyncField]:
    """Return the fields of an old owner that the output's sync objects need too."""
    return [field for field in classify_fields(owner, Scope()) if field.rule.treatment is Treatment.CARRIED]


def find_destination(syncer: Object) -> Destination:
    fields = {field.path: field.value for field in list_carried(syncer) if field.path in DESTINATION_FIELDS}
    if "destination.name" in fields:  # Argo CD refuses both, but may add the server that it has looked up
        fields.pop("destination.server", None)
    return Destination(fields, key_of(syncer).namespace if "kubeConfig" in fields else "")


def key_of_workload(spec: Spec) -> ObjectKey:
    return ObjectKey(spec.key.namespace, key_of(spec.text).group, spec.key.kind, spec.key.name)


def _read_source_manifests(source: Source) -> dict[ObjectKey, Object]:
    """Return the values of the workloads and the other objects, each with its name and namespace."""
    manifests = {key: found.value for key, found in source.passthrough.items()}
    manifests |= {key: origin.manifest for key, origin in source.rendered_origins.items() if origin.objects}
    for spec in source.specs.values():
        manifests[key_of_workload(spec)] = {
            **spec.text,
            "metadata": {"name": spec.key.name},
            "controls": spec.controls,
        }
    return {key: with_at(value, ("metadata", "namespace"), key.namespace) for key, value in manifests.items()}


def _has_fields(written: Json, live: Json) -> bool:
    """Compare only the structure. A dry run shows other values, but no field that is missing."""
    if isinstance(live, list):
        return len(sequence(written)) >= len(live) and all(map(_has_fields, sequence(written), live))
    if isinstance(live, dict):
        return has_expressions([*mapping(written)]) or all(
            _has_fields(at(written, name), live[name]) for name in live
        )
    return written is not None or live is None


def _identify(value: Object) -> tuple[Ref, Object]:
    key = key_of(value)
    return Ref(key.kind, key.namespace, key.name), mapping(at(value, "metadata", "labels"))


def _limits_by_name(window: Json, application: str) -> bool:
    is_hand_over = (at(window, "kind"), at(window, "schedule")) == ("deny", "* * * * *")
    patterns = [text(pattern) for pattern in sequence(at(window, "applications"))]
    return (
        not is_hand_over and "*" not in patterns and any(fnmatchcase(application, name) for name in patterns)
    )


def _allows_namespace(project: Object, namespace: str) -> bool:
    patterns = [text(at(entry, "namespace")) for entry in sequence(project.get("destinations"))]
    denied = [pattern[1:] for pattern in patterns if pattern.startswith("!")]
    if denied or not patterns:  # a global project may list them
        return not any(fnmatchcase(namespace, pattern) for pattern in denied)
    return any(fnmatchcase(namespace, pattern) for pattern in patterns)


def _generates_output(application_set: Object) -> bool:
    return any(
        text(at(directory, "path")).endswith("/_others")
        for generator in sequence(at(application_set, "spec", "generators"))
        for directory in sequence(at(generator, "git", "directories"))
    )


def _find_refusals(project: Object, pipeline: Pipeline) -> Iterator[tuple[str, str]]:
    """Yield the fields by which an AppProject would refuse to sync the output, each with its remedy."""
    url = pipeline.output.url
    patterns = [text(pattern) for pattern in sequence(project.get("sourceRepos"))]
    is_allowed = any(fnmatchcase(url, pattern) or same_repository(url, pattern) for pattern in patterns)
    if not is_allowed and not same_repository(url, pipeline.source.url):
        yield "sourceRepos", "it lacks the output repository. Add that"
    if project.get("signatureKeys"):
        yield "signatureKeys", "the output's commits need such a signature too. Arrange that, and accept it"

    def lists_revisions(field: str) -> bool:
        return any(
            fnmatchcase("apps", text(at(entry, "group")))
            and fnmatchcase("ControllerRevision", text(at(entry, "kind")))
            for entry in sequence(project.get(field))
        )

    remedy = "the output has ControllerRevisions, of the group apps. Allow them"
    if project.get("namespaceResourceWhitelist") and not lists_revisions("namespaceResourceWhitelist"):
        yield "namespaceResourceWhitelist", remedy
    if lists_revisions("namespaceResourceBlacklist"):
        yield "namespaceResourceBlacklist", remedy
