"""Withhold an object with Flux's variables from a sync that would apply them as text.

Such a sync would write `${TOKEN}` over the value in a live Secret. The pass may not see the sync, and cannot
withdraw a published object without pruning it. So each such object also gets an annotation whose name is
valid only after a substitution, and without one the API server refuses the object.
"""

from dataclasses import dataclass, field, replace

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.flux_variables import OPEN_VARIABLES, list_open_variables
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cluster.sync_tools.syncers import KUSTOMIZATION
from gitops_rollout.output.render.root import PassThroughObject
from gitops_rollout.reconcile.objects.passthrough import PassThrough
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.source.passthrough.post_build import may_substitute
from gitops_rollout.workloads.rendering.prune_protection import with_annotations

_REMEDY = "Sync it with Flux and the source's postBuild (docs/guides/argocd-and-flux.md)"
_GUARD = "gitops-rollout.io/${NEEDS_FLUX_POSTBUILD:=substituted}"


@dataclass
class VariableGuard:
    """Checks the objects of one pass. It reads the cluster only if one of them has such variables."""

    snapshot: Snapshot
    warnings: list[Problem] = field(default_factory=list)
    awaits_sync: bool = False
    """Whether another pass is needed even if nothing changes in Git."""

    def hold(self, passthrough: PassThrough) -> PassThrough:
        desired = dict(passthrough.desired)
        kept = set(passthrough.refused_files)
        for folder, listing in passthrough.listings.items():
            for wanted in passthrough.desired.get(folder, ()):
                if not _read_variables(wanted.raw):
                    continue
                is_held = self._must_hold(wanted, listing.files.get(wanted.filename, b""))
                guarded = () if is_held else (_add_guard(wanted),)
                index = desired[folder].index(wanted)
                desired[folder] = (*desired[folder][:index], *guarded, *desired[folder][index + 1 :])
                if is_held:
                    kept.add(f"{folder}/{wanted.filename}")
        return replace(passthrough, desired=desired, refused_files=frozenset(kept))

    def _must_hold(self, wanted: PassThroughObject, published: bytes) -> bool:
        variables = _read_variables(wanted.raw)
        names = first_few(sorted(variables))
        adds_variables = bool(variables - _read_variables(published))
        syncers = self.snapshot.syncers.of_folder(wanted.folder)
        lacking = [str(syncer.name) for syncer in syncers if not may_substitute(syncer.live, variables)]
        read_error = self.snapshot.read_sync_tools().unreadable.get(KUSTOMIZATION)
        if lacking:
            cause = f"{first_few(lacking)} does not substitute {names}. {_REMEDY}"
        elif adds_variables and read_error:
            cause = f"only Flux can substitute {names}, and its Kustomizations cannot be listed: {read_error}"
        else:
            if adds_variables and not syncers:
                self._warn(wanted, f"is published without the value of {names}. {_REMEDY}")
            return False
        self.awaits_sync = True
        self._warn(wanted, f"{'is held' if adds_variables else 'cannot be applied'}, because {cause}")
        return adds_variables

    def _warn(self, wanted: PassThroughObject, what: str) -> None:
        file = self.snapshot.output.path(wanted.folder, wanted.filename)
        self.warnings.append(
            Problem(file=file, code="PLACEHOLDER", message=f"{wanted.kind} {wanted.name} {what}")
        )


def _add_guard(wanted: PassThroughObject) -> PassThroughObject:
    value = read_object(wanted.raw)
    return (
        wanted
        if is_encrypted(value)
        else replace(wanted, raw=emit(with_annotations(value, {_GUARD: "true"})).encode())
    )


def _read_variables(raw: bytes) -> set[str]:
    return set(list_open_variables(read_object(raw))) if OPEN_VARIABLES.encode() in raw else set()
