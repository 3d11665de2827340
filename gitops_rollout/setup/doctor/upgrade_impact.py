"""Predict which workloads an upgrade of Kthena or the Dynamo operator would restart, for `doctor upgrade`.

The prediction uses the live object if the pipeline has a cluster, and the published one otherwise. The rules
for each controller are passed in as an `UpgradePredictor`.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace

from gitops_rollout.api.errors import ClusterUnavailable, Refused
from gitops_rollout.api.json_values import Object, namespaced_name
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.output.listing import read_output, read_workload_kind
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.service.history.output_history import (
    OutputHistory,
    fetch_output_history,
    read_recorded_workload,
)
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.workloads.changes.controller_upgrade import UNREADABLE_WORKLOAD, UpgradeImpact
from gitops_rollout.workloads.modelserving.observation import unrecorded_pods
from gitops_rollout.workloads.protocol import Kind

UpgradePredictor = Callable[[Kind, Object], UpgradeImpact]
"""Predicts the effect of an upgrade on one object."""
_HISTORY_UNCHECKED = (
    "v1.1 cannot update the pods of a role that an earlier Kthena has updated. Only a cluster shows them: "
    "name one under `cluster:` in the settings, and run this again"
)


def predict_upgrade_impact(
    runner: PipelineRunner,
    predictors: Mapping[str, UpgradePredictor],
    upgraded: Mapping[str, Kind] | None = None,
) -> Iterator[tuple[WorkloadKey, UpgradeImpact]]:
    """Yield the prediction for each published workload object whose kind has an entry in `predictors`.

    `upgraded` has the kinds as they are after the upgrade, to check that rollouts can still be aborted.

    Raises ClusterUnavailable if the pipeline's cluster cannot be read. The published object is no substitute
    then, because a partition protects nothing until it is applied.
    """
    history = fetch_output_history(runner)
    if history is None:
        raise Refused("nothing is published yet; first run: gitops-rollout once")
    output = read_output(history.output, history.head, history.root)
    for namespace, name in sorted(output.workload_trees):
        if (kind := read_workload_kind(output, namespace, name) or "") in predictors:
            location = WorkloadLocation(
                runner.output, output.root, WorkloadKey(namespace, kind, name), runner.kinds[kind]
            )
            new_kind = (upgraded or {}).get(kind)
            stuck = _find_blocked_abort(history, location, new_kind)
            for key, impact in _predict_for_workload(
                runner, location, history.head, predictors[kind], new_kind
            ):
                yield key, replace(impact, breakage=(*stuck, *impact.breakage))


def _find_blocked_abort(
    history: OutputHistory, location: WorkloadLocation, upgraded: Kind | None
) -> tuple[str, ...]:
    """Warn if the new controller would reject the update that takes a running rollout back to stable."""
    file = location.version(history.head).file
    if upgraded is None or file is None or file.state.candidate is None:
        return ()
    published = read_recorded_workload(history, location.key)
    if published is None:
        return ()
    state = published.file.state
    stable, candidate = (published.history.get(revision) for revision in (state.stable, state.candidate))
    if stable is None or candidate is None:
        return ()
    controls = state.accepted.controls
    rollback = Spec(location.key, stable.text, controls)
    refused = upgraded.under(state.strategy).check_update(candidate.text, controls, rollback)
    return tuple(
        f"its rollout changes {finding.path}, so it could not be aborted after the upgrade: finish or abort "
        "it first"
        for finding in refused
    )


def _predict_for_workload(
    runner: PipelineRunner,
    location: WorkloadLocation,
    head: str,
    predict: UpgradePredictor,
    upgraded: Kind | None,
) -> Iterator[tuple[WorkloadKey, UpgradeImpact]]:
    file = location.version(head).file
    if file is None:
        yield location.key, UNREADABLE_WORKLOAD
        return
    kind = location.kind.under(file.state.strategy)
    for published in location.objects(location.version(head)).values():
        live = runner.cluster_observer.live(published) if runner.cluster_observer is not None else None
        if isinstance(live, Unreadable):
            raise ClusterUnavailable(live.why)
        impact = predict(kind, live or published)
        if impact.restarts != "no" and file.state.candidate is not None:
            impact = replace(impact, advice=f"finish or abort its rollout; {impact.advice}")
        if (
            upgraded
            and upgraded.under(file.state.strategy).guarantees(file.state.accepted.controls).needs_pod_history
        ):
            impact = _check_pod_history(runner, kind, live or published, impact)
        yield location.key, impact


def _check_pod_history(
    runner: PipelineRunner, kind: Kind, value: Object, impact: UpgradeImpact
) -> UpgradeImpact:
    """Add the pods that the new controller would not update. Raises ClusterUnavailable."""
    cluster, (namespace, name) = runner.cluster_observer, namespaced_name(value)
    if cluster is None:
        is_likely = not kind.observed.replica_spans_components(value)
        return replace(impact, notes=(*impact.notes, _HISTORY_UNCHECKED)) if is_likely else impact
    _, revisions = cluster.read_with_controller_revisions(kind, namespace, name)
    if isinstance(revisions, Unreadable):
        raise ClusterUnavailable(revisions.why)
    names = unrecorded_pods.list_unrecorded(
        value, cluster.pods(namespace, kind.observed.pods(name)), revisions
    )
    if not names:
        return impact
    repair = unrecorded_pods.advise_on_unrecorded(value, names)
    found = f"{unrecorded_pods.describe_unrecorded(names)}. On v1.1, between rollouts, {repair}"
    return replace(impact, breakage=(*impact.breakage, found))
