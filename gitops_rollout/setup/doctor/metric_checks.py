"""Try the metric checks of every workload's policy against Prometheus.

A check without data holds a rollout, so it is better to find out before one starts. Each query runs against
the candidate revision while the rollout is heading for it. Otherwise it runs against stable: between
rollouts, before the first step is published, and during a rollback.
"""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime

from gitops_rollout.api.errors import NoAnswer
from gitops_rollout.api.json_values import Object, name_of
from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.api.metrics.scoping import MatchLabels, scope_query
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.policy import Policy, Proof
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.checks.metrics.observer import MetricsObserver
from gitops_rollout.checks.metrics.stored_labels import prefer_labels
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.infra.ports import Metrics
from gitops_rollout.output.own_commits import OwnCommits
from gitops_rollout.output.published_state import read_published_state
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.metric_subjects import subject_of
from gitops_rollout.planner.state.metric_window import metric_checks
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.service.pipeline.connections import commit_identity
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.setup.deploy.monitors import (
    MONITOR_KINDS,
    advise_on_labels,
    find_monitors,
    needs_labels,
)
from gitops_rollout.setup.doctor.fleet import Fleet
from gitops_rollout.setup.doctor.series_probe import SeriesProbe
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.workloads.registry import workload_ref

_NO_SERVER = "no Prometheus is configured: add one under `metrics:` in the settings"


def try_metric_checks(runner: PipelineRunner, fleet: Fleet, now: datetime) -> Iterator[tuple[str, Finding]]:
    """Yield a named finding per workload and check.

    Raises MetricsUnavailable if Prometheus stops answering.
    """
    root, commit = runner.pipeline.output.root, fleet.report.output_commit
    own_commits = OwnCommits(runner.output, root, str(commit_identity(runner.settings)), commit)
    observer = runner.build_metrics_observer()
    for workload in fleet.report.workloads:
        if workload.state is None or not (checks := _distinct_checks(workload.state.accepted.parsed_policy)):
            continue
        location = WorkloadLocation(runner.output, root, workload.key, runner.kinds[workload.key.kind])
        published = read_published_state(location, commit, None, own_commits)
        if isinstance(published, PublishedState) and published.history.get(published.file.state.stable):
            yield from _check_origin(runner, observer, location, published, now)
        for name, check in checks.items():
            if runner.metrics is None:
                # Under `proof: Cluster` the service waits for the result; under `Manual` it only shows it.
                blocks_rollout = workload.state.accepted.parsed_policy.proof is Proof.CLUSTER
                finding = Finding(Answer.NO if blocks_rollout else Answer.UNKNOWN, _NO_SERVER)
            elif (
                isinstance(published, PublishedState)
                and published.history.get(published.file.state.stable) is not None
            ):
                finding = _try_check(SeriesProbe(runner.metrics, now), location, published, check)
            else:
                finding = Finding(Answer.UNKNOWN, "its revisions cannot be read: see gitops-rollout status")
            yield f"check {name}: {workload_ref(workload.key)}", finding
        if (
            runner.metrics is not None
            and isinstance(published, PublishedState)
            and published.history.get(published.file.state.stable) is not None
            and needs_labels(workload.state.accepted.parsed_policy)
        ):
            subject = _tried_subject(location, published)
            finding = Finding(Answer.YES, "its series have the revision labels")
            if not SeriesProbe(runner.metrics, now).has_revision_labels(subject):
                spec = published.history[subject.revision].text
                finding = check_monitors(runner.cluster_observer, workload.key, spec)
            yield f"labels: {workload_ref(workload.key)}", finding


def check_connection(metrics: Metrics, match_labels: MatchLabels) -> Finding:
    """Check that Prometheus answers, and that `matchLabels` leaves some series."""
    now = [datetime.now(UTC)]
    if not metrics.at("vector(1)", now):
        return Finding(Answer.NO, "it responds, but returns a wrong result for a constant query")
    if not match_labels or metrics.at("count(up)", now):
        return Finding(Answer.YES)
    # A selector that names a label is not restricted by it.
    unrestricted = ",".join(f'{label}=~".*"' for label, _ in match_labels)
    return Finding(
        Answer.NO if metrics.at(f"count(up{{{unrestricted}}})", now) else Answer.UNKNOWN,
        f"metrics.matchLabels matches nothing: {scope_query('up', match_labels)} is empty. Correct it, or "
        "remove it for a cluster's own Prometheus, whose external labels are not on its local series",
    )


def _check_origin(
    runner: PipelineRunner,
    observer: MetricsObserver,
    location: WorkloadLocation,
    published: PublishedState,
    now: datetime,
) -> Iterator[tuple[str, Finding]]:
    """Yield a finding if a workload's series may be another cluster's."""
    state = published.file.state
    if runner.metrics is None or not any(
        location.kind.under(state.strategy).counts(state.accepted.controls).values()
    ):
        return
    cluster = runner.cluster_observer if runner.pipeline.observes else None
    pods = cluster.observation(location, published, now).pod_identifiers if cluster else {}
    with suppress(NoAnswer):  # the findings of its checks report that
        subject = prefer_labels(_tried_subject(location, published), runner.metrics.at, now)
        if doubt := observer.find_doubt(location.key, subject, pods, now, now):
            checks = _distinct_checks(state.accepted.parsed_policy).values()
            is_held = any(doubt.affects(check, subject) for check in checks)
            yield (
                f"series: {workload_ref(location.key)}",
                Finding(Answer.NO if is_held else Answer.UNKNOWN, str(doubt)),
            )


def _distinct_checks(policy: Policy) -> dict[str, Check]:
    """Return the distinct queries of a policy by name. If steps reuse a name, the step's name is added."""
    by_name: dict[str, Check] = {}
    seen = set()
    for step in policy.steps:
        for check in metric_checks(step):
            query = (check.name, check.query, check.preset, check.engine)
            if query not in seen:
                seen.add(query)
                by_name[f"{check.name} at {step.name}" if check.name in by_name else check.name] = check
    return by_name


def _try_check(
    probe: SeriesProbe, location: WorkloadLocation, published: PublishedState, check: Check
) -> Finding:
    """Run a check's query for the candidate or for stable, and add hints on how to read the result."""
    state = published.file.state
    # The variant of the kind that implements the workload's strategy.
    kind = location.kind.under(state.strategy)
    if not any(kind.counts(state.accepted.controls).values()):
        return Finding(Answer.UNKNOWN, "it is scaled to zero, so it exports no metrics")
    subject = _tried_subject(location, published)
    uses_candidate = subject.revision != state.stable
    try:
        subject = prefer_labels(subject, probe.metrics.at, probe.now)
        finding = probe.examine(check, subject)
        excess = (
            probe.describe_excess(check, subject.stable or subject) if finding.answer is Answer.YES else ""
        )
    except NoAnswer as error:
        finding = Finding(Answer.NO, f"Prometheus cannot answer its query: {error}")
        excess = ""
    message = f"{'candidate' if uses_candidate else 'stable'} {subject.revision}: {finding.description}"
    if uses_candidate and finding.answer is Answer.NO:
        message += ". If its pods are still starting, try again when they are Ready"
    return (
        Finding(Answer.UNKNOWN, f"{message}; {excess}") if excess else replace(finding, description=message)
    )


def _tried_subject(location: WorkloadLocation, published: PublishedState) -> QuerySubject:
    state = published.file.state
    candidate = published.history.get(state.candidate) if state.phase is RolloutPhase.ROLLING_OUT else None
    revision = candidate.id if candidate is not None else state.stable
    return subject_of(location.key, published.history, state, revision, location.kind.under(state.strategy))


# Check that Prometheus will store the revision labels, for the workloads whose checks need them. Pods get the
# labels with their first rollout. Until then, only the monitors that scrape them can tell.


def check_monitors(observer: ClusterObserver | None, key: WorkloadKey, spec: Object) -> Finding:
    if observer is None:
        return _untested("no cluster is configured")
    objects: list[Object] = [{**spec, "metadata": {"name": key.name, "namespace": key.namespace}}]
    lists = [("monitoring.coreos.com/v1", kind, "") for kind in MONITOR_KINDS]
    reason = "no PodMonitor or ServiceMonitor selects its pods"
    for api_version, kind, namespace in (*lists, ("v1", "Service", key.namespace)):
        listed = observer.list_if_allowed(api_version, kind, namespace)
        if isinstance(listed, Unreadable):
            reason = listed.why
        else:
            objects += listed
    monitors = find_monitors(ClusterFacts(tuple(objects)))
    if edits := [edit for monitor in monitors for edit in advise_on_labels(monitor)]:
        return Finding(Answer.NO, f"its checks could not tell the revisions apart. {' '.join(edits)}")
    if not monitors:
        return _untested(reason)
    return Finding(Answer.YES, f"the revision labels are kept by {first_few([*map(name_of, monitors)])}")


def _untested(reason: str) -> Finding:
    return Finding(
        Answer.UNKNOWN,
        f"untested: {reason}. See that Prometheus keeps the revision labels (docs/operate/alerts.md)",
    )
