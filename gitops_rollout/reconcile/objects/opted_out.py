"""Hand a workload back to the pass-through objects, once no RevisionRollout names it.

Its object is still in the source, so nothing is deleted. The source's manifest is published only if it is the
object that runs. Until then the workload's folder stays as it is.
"""

from collections.abc import Iterable
from dataclasses import replace
from typing import TYPE_CHECKING

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.argocd_tracking import tracking_application, untrack_command
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.planner.state.inputs import Desired, PublishedState
from gitops_rollout.planner.traffic import routing
from gitops_rollout.source.opt_in import object_key_of
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.workloads.chart_labels import list_version_labels
from gitops_rollout.workloads.protocol import Kind

if TYPE_CHECKING:
    from gitops_rollout.cluster.observe.observer import ClusterObserver

_RESTORE = "Restore the RevisionRollout"


def find_opted_out(source: Source, published: Iterable[WorkloadKey]) -> dict[WorkloadKey, ObjectKey]:
    """Return the published workloads that the source has as pass-through objects."""
    kinds = source.kinds
    objects = {key: object_key_of(key, kinds[key.kind]) for key in published if kinds[key.kind].needs_opt_in}
    return {
        key: found
        for key, found in objects.items()
        if found in source.passthrough or found in source.refused_objects
    }


def check_opt_out(source: Source, key: WorkloadKey, published: PublishedState) -> Problem | None:
    """Return why a workload cannot become a pass-through object now."""
    found = object_key_of(key, source.kinds[key.kind])
    if found in source.refused_objects or source.partly_unreadable or source.may_hide("RevisionRollout"):
        why = "a part of the source is refused or unreadable. Correct that"
    elif not (why := _find_difference(source, key, found, published)):
        return None
    file = source.passthrough.file(found) if found in source.passthrough else ""
    message = f"no RevisionRollout names {key.kind} {key.name}, but it stays a workload and ignores its spec"
    return Problem(file=file, code="OPT_OUT_HELD", message=f"{message}: {why}")


def check_tracking(desired: Desired, kind: Kind, key: WorkloadKey, cluster: ClusterObserver) -> Desired:
    """Hold an object that has another Application's mark, for which Argo CD would refuse all of `_others`."""
    metadata: Object = {"name": key.name, "namespace": key.namespace}
    live = cluster.live({"apiVersion": kind.api_versions[0], "kind": key.kind, "metadata": metadata})
    is_tracked = None
    if isinstance(live, Unreadable):
        why = f"the cluster can be read ({live.why})"
    else:
        application = tracking_application(live)
        is_tracked = application.endswith(f"{key.name}.capacity")
        if not is_tracked:
            return desired
        why = (
            f"Argo CD lets go of it. Once Application {application} shows it as OutOfSync, run "
            f"{untrack_command(live)}"
        )
    message = f"{key.kind} {key.name} has opted out, but its spec is not published until {why}"
    return replace(desired, is_tracked=is_tracked, problems=(Problem(code="OPT_OUT_HELD", message=message),))


def _find_difference(source: Source, key: WorkloadKey, found: ObjectKey, published: PublishedState) -> str:
    state = published.file.state
    running = state.graph(state.stable)
    if running is not None and running.name != key.name:
        return (
            f"it runs as {running.name}, so the source's manifest would start a second set of pods. "
            f"{_RESTORE}. To leave, use `gitops-rollout export`, or first roll out a revision with "
            "strategy: Recreate"
        )
    if state.offered is not None or state.candidate is not None or len(state.graphs) > 1:
        return f"a rollout is in progress. {_RESTORE}, or abort the rollout"
    if (route := routing.published_route(state)) is not None and not route.services:
        return f"its route is generated. {_RESTORE}, and first remove only its `route` or `gateway`"
    return _find_manifest_difference(source, key, found, published)


def _find_manifest_difference(
    source: Source, key: WorkloadKey, found: ObjectKey, published: PublishedState
) -> str:
    kind = source.kinds[key.kind]
    state = published.file.state
    spec = kind.check(source.passthrough[found].value, key.namespace).spec
    stable = published.history.get(state.stable)
    if copied := [version.name for version in (stable.config_maps if stable else ()) if version.uses_copy]:
        return (
            f"its pods use a copy of ConfigMap {copied[0]}, so they would restart. {_RESTORE}, annotate the "
            'ConfigMap with gitops-rollout.io/versioned: "false", and let that rollout finish'
        )
    if (
        spec is None
        or stable is None
        or not forms_equal(kind.canonical(spec.text), kind.canonical(stable.text))
    ):
        return (
            f"its pod template is not the one that runs, so its pods would restart. {_RESTORE}, or revert it"
        )
    if not stable.injection.labels and list_version_labels(spec.text) != list_version_labels(stable.text):
        return (
            "its pods have the labels of another chart version, so they would restart. "
            f"{_RESTORE}, or go back to that version"
        )
    if kind.written_counts(spec.controls) != kind.written_counts(state.accepted.controls):
        return f"its `replicas` is not as published. {_RESTORE}, or change that afterwards"
    return ""
