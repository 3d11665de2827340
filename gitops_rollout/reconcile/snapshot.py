"""The inputs of one pass: the refs of both remotes, and the source and output at those refs.

A pass first lists the refs (`RemoteRefs`), which is enough to notice that nothing has changed. Otherwise it
reads a `Snapshot`. All workloads are planned against that snapshot, so a push that arrives in the meantime
cannot give them inconsistent views.

The rollout file, `rollout.yaml`, holds a workload's state; its `installation` field names the pipeline that
writes it, and its sequence number rises with each commit for the workload. A branch is "rewound" if its head
no longer descends from the one that the last pass saw. A fingerprint is a hash of inputs, which the next pass
compares to skip unchanged work.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property

from pydantic import TypeAdapter

from gitops_rollout import __version__
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.sync_tools.syncers import OutputSyncers, SyncTools
from gitops_rollout.infra.cache.content_cache import Cache
from gitops_rollout.output.lineage import parse_state
from gitops_rollout.output.listing import Output, read_workload_kind
from gitops_rollout.output.own_commits import OwnCommits
from gitops_rollout.output.published_state import (
    Unpublished,
    catch_up_with_cluster,
    read_published_state,
    recover_after_rewind,
)
from gitops_rollout.output.render.root import path_taken_problem
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.phases.waking import has_fixed_workers
from gitops_rollout.planner.state.format_version import FORMAT
from gitops_rollout.planner.state.gate import gate_ref_prefix
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.rollout_file import NAME
from gitops_rollout.reconcile.desired_state import DesiredState
from gitops_rollout.reconcile.objects.config_maps import PassConfigMaps
from gitops_rollout.reconcile.objects.passthrough import PassThrough
from gitops_rollout.reconcile.objects.plain_name_cache import PlainNameCache
from gitops_rollout.reconcile.objects.published_senders import index_senders
from gitops_rollout.reconcile.objects.written_references import index_written_objects
from gitops_rollout.reconcile.pass_cache import fingerprint
from gitops_rollout.source.change_search import ChangeSearch
from gitops_rollout.source.derivation.subject import list_written_autoscalers
from gitops_rollout.source.ineffective import lint_source
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.pod_selectors import (
    PodSelector,
    may_select_pods,
    read_source_selectors,
)
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex
from gitops_rollout.source.passthrough.selectors import SENDING_KINDS, sender_keys_by_namespace
from gitops_rollout.source.passthrough.ways_in import SenderIndex
from gitops_rollout.workloads.dynamograph.schema import KIND as GRAPH
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.worker_counts import has_no_workers


@dataclass(frozen=True, slots=True)
class RemoteRefs:
    """The refs of the source and output remotes at the start of a pass."""

    source_refs: Mapping[str, str]
    """The source branch's ref, mapped to `source_commit`."""
    source_commit: str
    """The head of the source branch; empty if the source cannot be read."""
    output_refs: Mapping[str, str]
    """The output branch and all gate branches, mapped to their commits."""
    output_ref: str
    """The full ref name of the output branch."""
    source_error: str = ""
    """Why the source cannot be read; empty if it can."""
    markers: tuple[str, ...] = ()
    """The refs that mark the output as published. `lost_branch` describes them."""

    @property
    def output_head(self) -> str | None:
        """Return the head of the output branch, or None if the branch does not exist."""
        return self.output_refs.get(self.output_ref)

    @property
    def fingerprint(self) -> str:
        """Return a fingerprint that changes when any of the refs moves, and with an upgrade."""
        return fingerprint(FORMAT, self.source_commit, sorted(self.output_refs.items()))


@dataclass(frozen=True)
class Snapshot:
    """The source, the output and the gate branches as one pass read them."""

    source: Source
    output: Output
    own_commits: OwnCommits
    gate_refs: Mapping[str, Mapping[str, str]]
    """The gate branches (ref to commit), grouped by the ref prefix of their workload."""
    workload_kinds: Mapping[WorkloadKey, Kind]
    """Every workload in the source or the output, with its kind."""
    deleted_rollout_files: Mapping[str, str]
    """Maps the path of a deleted rollout file to the newest commit that deleted it."""
    passthrough: PassThrough
    desired_state: DesiredState
    problems: tuple[Problem, ...] = ()
    force_push_warnings: tuple[Problem, ...] = ()
    """Warnings about branches that were force-pushed since the last pass."""
    head_before_rewind: str | None = None
    """The previous head of the output branch, if the branch has been rewound since."""
    read_live_seq: Callable[[PublishedState], int] | None = None
    """Returns the highest sequence number on a workload's objects in the cluster.

    None if no cluster is observed, or if the output branch has only advanced since the last pass, in which
    case the cluster cannot be ahead of it.
    """
    plain_name_cache: PlainNameCache | None = None
    read_sync_tools: Callable[[], SyncTools] = lambda: SyncTools({})
    """Returns the objects of Flux and Argo CD, if a cluster is observed. They are listed on first use."""
    unknown_workloads: tuple[WorkloadKey, ...] = ()
    """The published workloads whose kind this build lacks."""
    change_search: ChangeSearch | None = None
    """None if the source cannot be read."""
    lint_cache: Cache | None = None

    @cached_property
    def is_new_output(self) -> bool:
        """Whether nothing is published below the output root, also not in its history or the cache."""
        output = self.output
        if self.head_before_rewind or self.deleted_rollout_files:
            return False
        has_workloads = any(output.has_file(*folder, NAME) for folder in output.workload_trees)
        return not has_workloads and not output.passthrough_folders()

    @cached_property
    def _parks_workload(self) -> bool:
        """Whether the source scales a workload to zero that the output still runs."""
        for key, spec in self.source.specs.items():
            kind = self.workload_kinds.get(key)
            if kind is None or not has_no_workers(kind, spec.text, spec.controls):
                continue
            raw = dict(self.output.files(key.namespace, key.name, (NAME,))).get(NAME)
            state = parse_state(key, raw) if raw else None
            if state is not None and has_fixed_workers(kind, state, spec.text):
                return True
        return False

    @cached_property
    def sync_tools(self) -> SyncTools:
        return self.read_sync_tools()

    @cached_property
    def syncers(self) -> OutputSyncers:
        return OutputSyncers(self.sync_tools, self.output.root, self.desired_state.pipeline.output.branch)

    @cached_property
    def owned_routes(self) -> Mapping[ObjectKey, Sequence[WorkloadKey]]:
        """Map each generated route to the workloads that ask for a route of that name."""
        owners: dict[ObjectKey, list[WorkloadKey]] = {}
        for key in self.source.policies.revision_rollouts:
            for route_key in self.source.generated_route_keys(key):
                owners.setdefault(route_key, []).append(key)
        return owners

    @cached_property
    def config_maps(self) -> PassConfigMaps:
        """Return the ConfigMaps of the source and the output, as versioning sees them."""
        sides = (self.desired_state.pipeline, self.source, self.output, self.passthrough)
        return PassConfigMaps(*sides, self.workload_kinds, self.read_published_state, self.plain_name_cache)

    @cached_property
    def sender_keys(self) -> Mapping[str, Sequence[ObjectKey]]:
        """The source's Services, pools and routes by namespace. Their selectors can hold a rollout."""
        return sender_keys_by_namespace(self.source)

    @cached_property
    def _sender_digests(self) -> Mapping[str, str]:
        digest = self.source.passthrough.digest
        return {namespace: fingerprint([*map(digest, keys)]) for namespace, keys in self.sender_keys.items()}

    @cached_property
    def _edit_digests(self) -> Mapping[str, str]:
        digest = self.source.passthrough.digest
        return {
            namespace: fingerprint(digests)
            for namespace, edits in self.passthrough.edits.items()
            if (digests := sorted(digest(key) for key in edits if key.kind not in SENDING_KINDS))
        }

    @cached_property
    def references(self) -> ReferenceIndex:
        """The references of the source's other objects, in all namespaces."""
        return index_written_objects(self.source, self.passthrough)

    @cached_property
    def senders(self) -> SenderIndex:
        return index_senders(self.source, self.output, self.passthrough, self.references)

    @cached_property
    def pod_selectors(self) -> Sequence[PodSelector]:
        """The selectors of the source's network policies, budgets and monitors, in all namespaces."""
        return tuple(read_source_selectors(self.source))

    @cached_property
    def _pod_selectors_digest(self) -> str:
        objects = self.source.passthrough
        selecting = sorted(objects.digest(key) for key in objects if may_select_pods(key.kind))
        return fingerprint(selecting, sorted(self._sender_digests.items()))  # routes cross namespaces

    def fingerprint_of(self, key: WorkloadKey) -> str:
        """Return a hash of the inputs to a workload's plan that come from Git.

        The time, the cluster and metrics are not covered. A workload that depends on them is never skipped;
        see `WorkloadReport.is_skippable`.
        """
        source, specs = self.source, self.source.specs
        annotations, gates = source.annotations.get(key), self.gates_of(key)
        return fingerprint(
            self._shared_fingerprint,
            self.output.tree(key),
            (sorted(gates.items()), self._pod_selectors_digest) if gates else None,
            (specs.digest(key), specs.file(key))
            if key in specs
            else source.refused_specs.get(key, key in source.refused),
            sorted(annotations.items()) if annotations else None,
            (
                key in source.policies.revision_rollouts and self._rollout_inputs(key),
                self._derivation_inputs(key),
            ),
            self.config_maps.digests_for(key),
            self._sender_digests.get(key.namespace),
            self._edit_digests.get(key.namespace),
            self._address_inputs(key, has_gates=bool(gates)),
            key in self.desired_state.opted_out and self._objects_digest,
            bool(self.desired_state.removal_hold_reason) and key not in self.desired_state.exempt_from_hold,
        )

    def _derivation_inputs(self, key: WorkloadKey) -> list[object]:
        """Return its autoscalers, and the objects that a derived route may have copied or must allow for."""
        inputs: list[object] = [*list_written_autoscalers(self.source, key)]
        if (key.namespace, key.name) in self._routed_workloads and not self.source.generated_route_key(key):
            inputs += [self._pod_selectors_digest, self._pod_owner_digests.get(key.namespace)]
            inputs.append(self.source.passthrough.picker_companion_digests.get(key.namespace))
            inputs.append(self._deployment_digests.get(key.namespace))
        return inputs

    @cached_property
    def _routed_workloads(self) -> Collection[tuple[str, str]]:
        return self.output.routed_workloads()

    @cached_property
    def _deployment_digests(self) -> Mapping[str, list[str]]:
        objects = self.source.passthrough
        digests: dict[str, list[str]] = {}
        for key in sorted(key for key in objects if key.kind == "Deployment"):
            digests.setdefault(key.namespace, []).append(objects.digest(key))
        return digests

    def _address_inputs(self, key: WorkloadKey, *, has_gates: bool) -> str | None:
        """Hash what may mention a graph's address, or share the pod labels that a Service route selects."""
        rollout = self.source.policies.revision_rollouts.get(key)
        routing = rollout.routing if rollout else None
        names_services = routing is not None and bool(routing.services)
        if has_gates and (names_services or key.kind == GRAPH):
            return self._objects_digest + self.specs_digest
        if names_services or self.workload_kinds[key].needs_opt_in:
            return self._pod_owner_digests.get(key.namespace)
        return self._objects_digest if routing is not None and key.kind == GRAPH else None

    @cached_property
    def _objects_digest(self) -> str:
        return fingerprint(sorted(map(self.source.passthrough.digest, self.source.passthrough)))

    @cached_property
    def _pod_owner_digests(self) -> Mapping[str, str]:
        """By namespace, a hash of the names of the workloads and of the other objects."""
        names: dict[str, list[tuple[str, str]]] = {}
        keys: list[WorkloadKey | ObjectKey] = [*self.source.specs, *self.source.passthrough]
        for key in keys:
            if key.kind != "ConfigMap":
                names.setdefault(key.namespace, []).append((key.kind, key.name))
        return {namespace: fingerprint(sorted(found)) for namespace, found in names.items()}

    @cached_property
    def specs_digest(self) -> str:
        return fingerprint(sorted(map(self.source.specs.digest, self.source.specs)))

    def gates_of(self, key: WorkloadKey) -> Mapping[str, str]:
        """Return a workload's gate branches, with their commits."""
        return self.gate_refs.get(gate_ref_prefix(key, self.workload_kinds[key].short), {})

    def _rollout_inputs(self, key: WorkloadKey) -> list[object]:
        """Return a workload's RevisionRollout, those that compete for its route, and routes' digests.

        These are the source's routes that the generated ones replace, and those that have their names.
        """
        policies, others = self.source.policies, self.source.passthrough
        generated = self.source.generated_route_keys(key)
        routes = (*self.source.replaced_route_keys(key), *generated)
        owners = [owner for route in generated for owner in self.owned_routes.get(route, ())]
        return [
            policies.revision_rollouts[key],
            policies.sharing_route.get(key),
            self.source.picker_inputs(key),
            generated and self._pod_selectors_digest,  # it covers the policies of gateways too
            [policies.revision_rollouts[owner].file for owner in owners],
            [others.digest(route) if route in others else "" for route in routes],
        ]

    @property
    def warnings(self) -> tuple[Problem, ...]:
        """Return the warnings about the source, held removals and force pushes."""
        return (*self.source.warnings, *self.desired_state.warnings, *self.force_push_warnings, *self._lint())

    def _lint(self) -> list[Problem]:
        """Lint the source, unless the result is cached. It takes long if each workload has a policy."""
        source = self.source
        pipeline = self.desired_state.pipeline
        if self.lint_cache is None:
            return lint_source(source, pipeline)
        # A failed build or a dropped folder changes the documents of a commit.
        documents = (self.specs_digest, source.problems, sorted(self.passthrough.dropped_folders or ()))
        inputs = (__version__, pipeline, source.commit, self._shared_fingerprint, documents)
        key, adapter = f"lint/{fingerprint(inputs)}", TypeAdapter(list[Problem])
        if stored := self.lint_cache.get(key):
            return adapter.validate_json(stored)
        warnings = lint_source(source, pipeline)
        with suppress(ValueError):  # a file name that is not Unicode
            self.lint_cache.put(key, adapter.dump_json(warnings))
        return warnings

    @cached_property
    def _shared_fingerprint(self) -> str:
        """Return a fingerprint of the inputs that all workloads share."""
        policies, others = self.source.policies, self.source.passthrough
        return fingerprint(
            [(str(key), others.digest(key)) for key in others.router_keys],
            policies.rollout_policies,
            policies.freezes,
            self.source.partly_unreadable,
            self.source.suspects,
            self.desired_state.pipeline.versions_config_maps,
        )

    def read_published_state(
        self, location: WorkloadLocation, pipeline_name: str
    ) -> PublishedState | Unpublished | Problem:
        """Read the published state from which a workload is planned.

        A Problem means that the workload is blocked: no version of
        its rollout file can be trusted, another pipeline owns it, or a user's file occupies a generated path.
        """
        commit = self.output.head
        published = read_published_state(
            location, commit, self.deleted_rollout_files.get(f"{location.folder}/{NAME}"), self.own_commits
        )
        if self.head_before_rewind is not None and not isinstance(published, Problem):
            published = recover_after_rewind(location, published, self.head_before_rewind, commit)
        if isinstance(published, Problem):
            return published
        if isinstance(published, PublishedState) and self.read_live_seq is not None:
            published = catch_up_with_cluster(published, self.read_live_seq(published))
        if isinstance(published, PublishedState) and published.file.state.installation != pipeline_name:
            return other_pipeline_problem(location, published.file.state.installation)
        untouched = isinstance(published, PublishedState) and published.is_untouched
        conflict = location.path_conflict(commit) if commit is not None and not untouched else None
        return published if conflict is None else path_taken_problem(conflict)


def history_rewritten_warning(side: str, old: str, new: str, *, has_old_head: bool = False) -> Problem:
    """Build the warning that the branch of `side` (source or output) was force-pushed from `old` to `new`.

    `has_old_head` means that the clone still has the old head, so rollouts can continue from it.
    """
    consequence = (
        "rollouts continue from their newest known records; a restored stable revision stays. To start over "
        "on purpose, stop the service and remove its cache (`cache` in the settings) first"
        if has_old_head
        else "it is followed"
    )
    message = f"the {side} branch was rewritten: it was at {old[:10]} and is at {new[:10]}; {consequence}"
    return Problem(code="HISTORY_REWRITTEN", message=message)


def other_pipeline_problem(location: WorkloadLocation, pipeline_name: str) -> Problem:
    """Build the problem for a workload whose rollout file belongs to another pipeline."""
    message = (
        f"pipeline {pipeline_name!r} writes this rollout; two writers would undo each other. If this is that "
        f"pipeline, name it {pipeline_name} in the settings, or add --pipeline {pipeline_name} to --source "
        "and --output"
    )
    return Problem(file=f"{location.folder}/{NAME}", code="OTHER_INSTALLATION", message=message)


def unknown_kind_problem(output: Output, namespace: str, name: str) -> Problem:
    """Build the problem for a rollout file that does not name a known workload kind."""
    if kind := read_workload_kind(output, namespace, name):
        message = (
            f"this build lacks the kind {kind}, so it leaves {name}, its gates and its pods alone, and "
            "cannot abort it. Run the build that published it, or a newer one"
        )
        return Problem(file=output.path(namespace, name, NAME), code="NEWER_FORMAT", message=message)
    return Problem(
        file=output.path(namespace, name, NAME),
        code="RECORD_TAMPERED",
        message="it does not name its workload; restore the file by hand",
    )


def list_workloads(
    kinds: Mapping[str, Kind], source: Source, output: Output
) -> tuple[dict[WorkloadKey, Kind], tuple[Problem, ...]]:
    """Return every workload in the source or the output with its kind, and any problems."""
    keys = {key: kinds[key.kind] for key in [*source.specs, *source.refused] if key.kind in kinds}
    source_folders = {(key.namespace, key.name) for key in keys}
    problems = []
    for namespace, name in sorted(output.workload_trees.keys() - source_folders):
        kind_name = read_workload_kind(output, namespace, name)
        if kind_name is None:
            continue  # no rollout file, so the folder belongs to a user
        kind = kinds.get(kind_name)
        if kind is None:
            problems.append(unknown_kind_problem(output, namespace, name))
        else:
            keys[WorkloadKey(namespace, kind.kind, name)] = kind
    return keys, tuple(problems)
