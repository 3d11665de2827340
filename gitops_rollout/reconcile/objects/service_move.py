"""Move the Services that follow a rollout from `_others` to `_services`, and keep their copies current.

Flux and Argo CD sync a folder as a whole. In `_others`, any refused object, dependency or hook would delay a
new selector, and each new selector would run the hooks again.

A Service must never be pruned or left without a sync. So a move takes three commits, and each waits until
the cluster shows the one before:

1. `_services` gets a sync check.
2. `_others` gives the Service prune protection.
3. `_others` leaves the Service out, and `_services` gets its copy.

A Service never moves back, because Argo CD would refuse all of `_others` for it.

Its other edits belong with those of the objects beside it, such as an Ingress that names its port. So while
`_others` is not applied, only its selector and its target ports change.
"""

import json
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cluster.observe.read_results import Live, Unreadable
from gitops_rollout.cluster.sync_tools.owners import TRACKING_ID, marks_of
from gitops_rollout.output.listing import Output
from gitops_rollout.output.render.kustomization import render_kustomization
from gitops_rollout.output.render.root import OTHERS, is_user_file, listed_resources, path_taken_problem
from gitops_rollout.output.render.services_folder import (
    MOVED,
    MOVING,
    SERVICES,
    SYNC_CHECK_FILE,
    MovePatches,
    SyncCheck,
    has_move_patches,
    render_copy,
    service_reference,
)
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp
from gitops_rollout.planner.traffic import routing
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.source.passthrough.edits.messages import EDIT_DEFERRED
from gitops_rollout.source.passthrough.edits.services import pair_ports
from gitops_rollout.workloads.autoscalers.targets import FOLLOWS, SOURCE_SPEC
from gitops_rollout.workloads.observation.ports import target_of
from gitops_rollout.workloads.values import without

Changes = dict[str, bytes | None]
_KUSTOMIZATION = "kustomization.yaml"
_PREFIX = "service-"
_SEARCHED_COMMITS = 100
_WARN_AFTER = timedelta(minutes=15)


def refresh_copies(output: Output, changes: Mapping[str, bytes]) -> dict[str, bytes]:
    """Return the copies of the Services among these changed files. An abort needs nothing more."""
    copies = {}
    for path, raw in changes.items():
        namespace, _, file = path.partition(f"/{OTHERS}/")
        if file.startswith(_PREFIX) and output.has_file(namespace, SERVICES, file):
            original, copy = (
                output.listing(f"{namespace}/{part}").files.get(file) for part in (OTHERS, SERVICES)
            )
            is_current = not (original and copy) or copy == render_copy(namespace, original, protect=True)
            wanted = raw if is_current else _with_routing(copy or b"", raw)
            copies[f"{namespace}/{SERVICES}/{file}"] = render_copy(namespace, wanted, protect=True)
    return copies


def _with_routing(applied: bytes, wanted: bytes) -> bytes:
    """Return the applied Service with the fields of the wanted one that choose its pods."""
    old = read_object(applied)
    new = read_object(wanted)
    if not sequence(at(old, "spec", "ports")):
        return wanted
    pairs = pair_ports(old, new)
    targets = {json.dumps(before): target_of(after) for before, after in pairs if before and after}
    ports: list[Json] = [
        port
        if (target := targets.get(json.dumps(port))) in (None, target_of(port))
        else {**port, "targetPort": target}
        for port in map(mapping, sequence(at(old, "spec", "ports")))
    ]
    service = with_at(
        with_at(old, ("spec", "ports"), ports), ("spec", "selector"), at(new, "spec", "selector")
    )
    records = {
        name: value for name in (FOLLOWS, SOURCE_SPEC) if (value := at(new, "metadata", "annotations", name))
    }
    annotations = without(mapping(at(old, "metadata", "annotations")), (FOLLOWS, SOURCE_SPEC)) | records
    return emit(with_at(service, ("metadata", "annotations"), annotations)).encode()


@dataclass
class ServiceMover:
    """Advances the moves in one pass."""

    snapshot: Snapshot
    read_live: Callable[[Object], Live] | None
    """None if no cluster is observed, or no sync tool applies the output."""
    now: datetime | None
    """Without it, no move begins."""
    warnings: list[Problem] = field(default_factory=list)
    awaits_sync: bool = False
    """Whether another pass is needed even if nothing changes in Git."""

    @property
    def output(self) -> Output:
        return self.snapshot.output

    def complete(self, changes: Changes, planned: Iterable[WorkloadReport]) -> Changes:
        """Return a pass's changes to pass-through objects, with those that the moves need."""
        wanted: dict[str, set[str]] = {}
        for report in planned:
            wanted.setdefault(report.key.namespace, set()).update(_list_followers(report))
        namespaces = {folder.rpartition("/")[0] for folder in self.output.passthrough_folders()}
        completed = dict(changes)
        for namespace in sorted((namespaces | wanted.keys()) - {""}):
            for path, raw in _Namespace(self, namespace, changes).render(wanted.get(namespace, ())).items():
                completed[path] = raw
                if raw == self.read(path):
                    del completed[path]
        return completed

    def read(self, path: str) -> bytes | None:
        output = self.output
        return output.repository.read(output.head, output.path(path)) if output.head else None


def _list_followers(report: WorkloadReport) -> set[str]:
    state = report.state
    if state is None or state.inherited.keeps_services_in_place:
        return set()
    route = routing.effective_route(state)
    return {*(route.services if route else ()), *(service.name for service in state.followed_services)}


@dataclass(frozen=True)
class _Namespace:
    mover: ServiceMover
    name: str
    changes: Changes

    def render(self, wanted: Iterable[str]) -> Changes:
        """Return all files of `_services`, and the kustomization of `_others`."""
        output = self.mover.output
        folder = f"{self.name}/{SERVICES}"
        listing = output.listing(folder)
        before = self._before(_KUSTOMIZATION)
        after = self._after(_KUSTOMIZATION)
        starting = {name for name in wanted if _file(name) not in listing.files and self._can_move(name)}
        services = _list_names(listed_resources(after))
        if self._may_have_lost_copies or (starting and listing.kustomization is None):
            lost = {name for name in services if MOVED in self._live_annotations(name)}
        else:
            lost = set()
        if is_user_file(after) or not (starting or lost or listing.kustomization or has_move_patches(before)):
            return {}
        if listing.is_user_owned or output.path_conflict(f"{folder}/{_KUSTOMIZATION}"):
            self.mover.warnings.append(path_taken_problem(output.path(folder, _KUSTOMIZATION)))
            return {}
        published = {file: listing.files[file] for file in listing.generated_names & listing.files.keys()}
        files: Changes = {f"{folder}/{file}": None for file in (*published, _KUSTOMIZATION)}
        if after is None:
            return files  # the objects of a removed folder stay in the cluster

        copied = _list_names(published) | lost
        patches = MovePatches.parse(before or b"")
        patches.by_name = {name: patch for name, patch in patches.by_name.items() if name in services}
        check = SyncCheck.parse(published.get(SYNC_CHECK_FILE, b""))
        moving = {*starting, *copied, *check.waiting, *patches.by_name} & services
        for name in sorted(moving):
            self._advance(name, patches, check)
        waiting = {name for name in moving if not patches.is_left_out(name)}

        resources = self._render_check(replace(check, waiting=waiting))
        for name in copied | (moving - waiting):
            if name in services and (original := self._after(_file(name))):
                resources[_file(name)] = self._render_copy(name, original, published.get(_file(name), b""))
            elif leaving := self._render_leaving(name, published.get(_file(name))):
                resources[_file(name)] = leaving
        resources[_KUSTOMIZATION] = render_kustomization(sorted(resources))
        files |= {f"{folder}/{file}": raw for file, raw in resources.items()}
        return files | {f"{self.name}/{OTHERS}/{_KUSTOMIZATION}": patches.add_to(after)}

    def _render_copy(self, name: str, original: bytes, published: bytes) -> bytes:
        """Render a Service without the edits that a blocked `_others` has not applied."""
        mover = self.mover
        output = mover.output
        folder = f"{self.name}/{OTHERS}"
        wanted = render_copy(self.name, original, protect=True)
        for syncer in mover.snapshot.syncers.of_folder(folder) if mover.read_live and published else ():
            commit = self._find_applied_commit(syncer.live)
            applied = output.repository.read(commit, output.path(folder, _file(name))) if commit else None
            if applied == original or (applied is None and published == wanted):
                continue
            deferred = render_copy(self.name, _with_routing(applied or published, original), protect=True)
            if deferred == render_copy(self.name, _with_routing(original, original), protect=True):
                continue
            mover.awaits_sync = True  # this commit may be the one that blocks the folder
            if syncer.error:
                message = f"the edit of Service {name} waits for the rest of this folder: {syncer.error}"
                mover.warnings.append(Problem(file=output.path(folder), code=EDIT_DEFERRED, message=message))
                return deferred
        return wanted

    def _find_applied_commit(self, syncer: Object) -> str:
        """Return the newest commit at which a sync tool had applied all of `_others`; empty if unknown."""
        output = self.mover.output
        status = mapping(syncer.get("status"))
        commit = text(status.get("lastAppliedRevision")).rpartition(":")[2]
        if at(status, "sync", "status") == "Synced":
            commit = text(at(status, "sync", "revision"))
        history = [] if commit else sequence(status.get("history"))
        if history:
            commit = text(at(history[-1], "revision"))
        if not re.fullmatch("[0-9a-f]{40,64}", commit) or not output.repository.has(commit):
            return ""
        if not history or not output.head:
            return commit
        # Argo CD records only its syncs, and starts none for a commit that changes only moved Services.
        synced = self._list_synced_files(commit)
        changes = output.repository.changed_on_first_parent(
            output.head, output.path(self.name, OTHERS), _SEARCHED_COMMITS
        )
        return next((change for change in changes if self._list_synced_files(change) == synced), "")

    def _list_synced_files(self, commit: str) -> dict[str, str]:
        """Return the id of each object's file in `_others`, without the Services that have moved since."""
        output = self.mover.output
        skipped = {_KUSTOMIZATION, *output.listing(f"{self.name}/{SERVICES}").files}
        entries = output.repository.folder(commit, output.path(self.name, OTHERS))
        return {entry.path: entry.oid for entry in entries if entry.path.rpartition("/")[2] not in skipped}

    @property
    def _may_have_lost_copies(self) -> bool:
        snapshot = self.mover.snapshot
        is_untouched = snapshot.own_commits.is_untouched(snapshot.output.path(self.name, SERVICES))
        return bool(snapshot.force_push_warnings) or not is_untouched

    def _can_move(self, name: str) -> bool:
        """Return whether a sync tool applies the Service, and need not decrypt it or fill in variables."""
        raw = self._after(_file(name))
        if raw is None or b"${" in raw or b"ENC[" in raw or self.mover.now is None:
            return False
        live = self._live(name)
        marks = marks_of(live) if isinstance(live, dict) else ()
        return any(mark.name.endswith("others") for mark in marks) or MOVED in self._live_annotations(name)

    def _advance(self, name: str, patches: MovePatches, check: SyncCheck) -> None:
        if patches.is_left_out(name):
            return
        live = self._live_annotations(name)
        commit = patches.protected_at(name)
        # After a move was undone in Git, Argo CD applies nothing of `_others` until it is made again.
        is_shared = MOVED in live and TRACKING_ID in live
        if is_shared or (commit and live.get(MOVING) == commit):
            patches.leave_out(name)
        elif not commit and self._has_arrived(check):
            patches.protect(name, self.mover.output.head or "")

    def _has_arrived(self, check: SyncCheck) -> bool:
        return bool(check.name) and isinstance(self._live(check.name), dict)

    def _render_check(self, check: SyncCheck) -> dict[str, bytes]:
        mover = self.mover
        if not check.waiting:
            return {}
        mover.awaits_sync = mover.read_live is not None
        if not check.name and mover.now and mover.output.head:
            name = f"gitops-rollout-sync-check-{mover.output.head[:10]}"
            check = replace(check, name=name, since=format_timestamp(mover.now))
        with suppress(ValueError):  # a manual edit
            if mover.read_live and mover.now and mover.now - parse_timestamp(check.since) > _WARN_AFTER:
                self._warn_if_missing(check)
        return {SYNC_CHECK_FILE: check.render(self.name)} if check.name else {}

    def _warn_if_missing(self, check: SyncCheck) -> None:
        if self._live(check.name) is None:
            message = (
                f"this folder is not synced, so Service {first_few(sorted(check.waiting))} stays in "
                f"{OTHERS}, where any other object can delay an abort. With Argo CD, apply "
                "deploy/argocd/services.yaml. Otherwise run: gitops-rollout doctor"
            )
            path = self.mover.output.path(self.name, SERVICES)
            self.mover.warnings.append(Problem(file=path, code="SERVICES_NOT_SYNCED", message=message))

    def _render_leaving(self, name: str, published: bytes | None) -> bytes | None:
        """Return the copy of a deleted Service, which stays until the cluster has dropped its protection."""
        if original := self._before(_file(name)):
            return render_copy(self.name, original, protect=False)
        if isinstance(self._live(name), Unreadable) or MOVED in self._live_annotations(name):
            self.mover.awaits_sync = True
            return published
        return None

    def _before(self, file: str) -> bytes | None:
        return self.mover.read(f"{self.name}/{OTHERS}/{file}")

    def _after(self, file: str) -> bytes | None:
        path = f"{self.name}/{OTHERS}/{file}"
        return self.changes[path] if path in self.changes else self._before(file)

    def _live(self, name: str) -> Live:
        read = self.mover.read_live
        return read(service_reference(self.name, name)) if read else None

    def _live_annotations(self, name: str) -> Object:
        live = self._live(name)
        return mapping(at(live, "metadata", "annotations")) if isinstance(live, dict) else {}


def _file(name: str) -> str:
    return f"{_PREFIX}{name}.yaml"


def _list_names(files: Iterable[str]) -> set[str]:
    return {file.removeprefix(_PREFIX).removesuffix(".yaml") for file in files if file.startswith(_PREFIX)}
