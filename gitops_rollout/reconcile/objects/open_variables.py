"""Withhold an object with Flux's variables from a sync that would apply them as text.

Such a sync would write `${TOKEN}` over the value in a live Secret. An object whose variables are already
published is only reported: removing its file would prune it.
"""

from dataclasses import dataclass, field, replace

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cluster.sync_tools.syncers import KUSTOMIZATION
from gitops_rollout.output.render.root import PassThroughObject
from gitops_rollout.passthrough.post_build import may_substitute
from gitops_rollout.reconcile.objects.passthrough import PassThrough, read_object
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.semantics.flux_variables import OPEN_VARIABLES, list_open_variables

_REMEDY = "Sync it with Flux and the source's postBuild (docs/guides/argocd-and-flux.md)"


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
                if self._must_hold(wanted, listing.files.get(wanted.filename, b"")):
                    desired[folder] = tuple(other for other in desired[folder] if other is not wanted)
                    kept.add(f"{folder}/{wanted.filename}")
        return replace(passthrough, desired=desired, refused_files=frozenset(kept))

    def _must_hold(self, wanted: PassThroughObject, published: bytes) -> bool:
        variables = _read_variables(wanted.raw)
        if not variables:
            return False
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
        self._warn(wanted, f"{'is held' if adds_variables else 'gets wrong values'}, because {cause}")
        return adds_variables

    def _warn(self, wanted: PassThroughObject, what: str) -> None:
        file = self.snapshot.output.path(wanted.folder, wanted.filename)
        self.warnings.append(
            Problem(file=file, code="PLACEHOLDER", message=f"{wanted.kind} {wanted.name} {what}")
        )


def _read_variables(raw: bytes) -> set[str]:
    return set(list_open_variables(read_object(raw))) if OPEN_VARIABLES.encode() in raw else set()
