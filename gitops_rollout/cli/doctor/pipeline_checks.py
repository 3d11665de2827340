"""Run all checks of `doctor check` for one pipeline.

The connections come first: the source, the output repository, the forge and Prometheus, as far as the
settings name them. Then the metric checks of each workload are tried, fields without effect are listed, and
the cluster is examined. Every check yields a `Finding` (yes, no or unknown, with an explanation) under the
name that the table shows. An error becomes a finding too, so that one broken connection does not hide the
others.
"""

from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime
from functools import cache, partial

from gitops_rollout.api.rbac import Permission
from gitops_rollout.api.settings.settings import ForgeSettings, ProbeTls
from gitops_rollout.cli.doctor import cluster_checks
from gitops_rollout.cli.doctor.effect_checks import check_effects, describe_warnings
from gitops_rollout.cli.doctor.fleet import Fleet, read_fleet
from gitops_rollout.cli.doctor.forge_checks import check_branch_rules, check_forge_permissions
from gitops_rollout.cli.doctor.gate_rehearsal import rehearse_gate
from gitops_rollout.cli.doctor.metric_checks import check_connection, try_metric_checks
from gitops_rollout.cli.doctor.permissions import (
    check_permissions,
    check_room_permissions,
    check_wide_proxy,
    required_permissions,
)
from gitops_rollout.cli.doctor.policy_checks import check_attached_policies
from gitops_rollout.cli.doctor.schema_checks import check_dry_run_permissions, check_schemas
from gitops_rollout.cli.doctor.sync_checks import check_sync_requests
from gitops_rollout.cluster.apply.messages import sanitize_cluster_text
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.errors import RolloutError
from gitops_rollout.forge.token_expiry import read_token_expiries, warn_of_expiries
from gitops_rollout.pipeline.connections import MAX_CLUSTER_TIMEOUT, SYNC_CLUSTER_CACHE, connect_forge
from gitops_rollout.pipeline.runner import PipelineRunner
from gitops_rollout.probe.prober import load_probe_tls, read_key_file
from gitops_rollout.report.pass_report import Report
from gitops_rollout.rollout.state.facts import Answer, Finding

_YES = Finding(Answer.YES)
_PROGRAMS = {"HELM_MISSING": "helm", "KUSTOMIZE_MISSING": "kustomize"}
_PROTECTED_MESSAGE = (
    "its protection rejects the service's commits, which blocks rollouts and rollbacks: allow the service's "
    "account to push to it (docs/guides/forges.md)"
)
_HIDDEN_RULE_MESSAGE = "a rule protects it; only administrators can see whether the service may push"

ConnectionCheck = Callable[[], Finding]
"""A check of one connection. It may raise RolloutError."""


def run_doctor_checks(runner: PipelineRunner) -> dict[str, Finding]:
    """Run every check that applies to the pipeline, and return the findings by name."""
    findings = {name: _run_check(check) for name, check in _connection_checks(runner)}
    runner.refresh_schemas()
    fleet, report = cache(partial(read_fleet, runner)), None
    reachable = all(
        findings.get(name, _YES).answer is not Answer.NO for name in ("source", "output", "metrics")
    )
    try:
        findings.update(try_metric_checks(runner, fleet(), datetime.now(UTC)) if reachable else ())
    except RolloutError as error:
        findings["checks"] = Finding(Answer.UNKNOWN, f"not all of them could be tried: {error}")
    try:
        has_repositories = all(findings[name].answer is not Answer.NO for name in ("source", "output"))
        report = fleet().report if has_repositories else None
        if report and report.refused:
            findings["refused input"] = Finding(Answer.UNKNOWN, "it is untested: see gitops-rollout validate")
        findings.update(check_programs(report) if report else ())
        findings.update(check_attached_policies(runner, report) if report and report.source_commit else ())
        findings.update(
            check_effects(runner, report, datetime.now(UTC))
            if report and report.source_commit
            else describe_warnings(runner.pipeline.origin.warnings)
        )
    except RolloutError as error:
        findings["effects"] = Finding(Answer.UNKNOWN, f"the policies could not be checked: {error}")
    if runner.pipeline.forge is not None and findings["forge"].answer is not Answer.NO:
        findings.update(check_branch_rules(runner, runner.pipeline.forge, report))
        expiries = read_token_expiries(runner.pipeline, runner._connect_output_forge)
        if warnings := [warning.message for warning in warn_of_expiries(expiries, datetime.now(UTC))]:
            findings["token"] = Finding(Answer.UNKNOWN, "; ".join(warnings))
    findings.update(check_schemas(runner.schemas, report) if runner.schemas else ())
    try:
        findings.update(_check_cluster(runner, fleet))
    except RolloutError as error:
        findings["cluster"] = _error_finding(error)
    return findings


def _check_cluster(runner: PipelineRunner, load_fleet: Callable[[], Fleet]) -> Iterator[tuple[str, Finding]]:
    """Yield the findings about the cluster; none if the pipeline has no cluster."""
    cluster_settings = runner.pipeline.cluster
    if cluster_settings is None or runner.cluster_observer is None:
        return
    # Imported lazily: the Kubernetes client is slow to load.
    from gitops_rollout.cluster.client.permissions import KubernetesAccess  # noqa: PLC0415

    with closing(
        KubernetesAccess(cluster_settings, runner.pass_cache_file.parent / "cluster", MAX_CLUSTER_TIMEOUT)
    ) as access:
        version, server_time = access.version()
        yield "cluster", Finding(Answer.YES, f"Kubernetes {sanitize_cluster_text(version)}")
        yield "clock", cluster_checks.check_clock(datetime.now(UTC), server_time)
        try:
            fleet = load_fleet()
        except RolloutError as error:
            yield "rights", Finding(Answer.UNKNOWN, f"they depend on the workloads: {error}")
            return
        resource_name_of = cache(access.resource_name)
        for purpose, permissions in required_permissions(
            runner.settings, runner.pipeline, fleet, resource_name_of
        ):
            yield f"rights: {purpose}", check_permissions(permissions, access.has_permission)
        yield "rights: room", check_room_permissions(resource_name_of, access.has_permission)
        yield from check_wide_proxy(access.has_permission)
        if runner.pipeline.makes_dry_runs:
            yield "rights: dry run", check_dry_run_permissions(fleet, resource_name_of, access.has_permission)
        yield from _check_sync_access(runner, runner.cluster_observer, fleet, access.has_permission)
        yield from cluster_checks.check_crds(
            runner.cluster_observer, runner.pipeline, fleet, resource_name_of
        )
    # The runner has the detected version. One that the settings name must match it.
    named = (own.kthena for own in runner.settings.pipelines if own.name == runner.pipeline.name)
    configured = replace(runner.pipeline, kthena=next(named, None) or runner.pipeline.kthena)
    yield from cluster_checks.check_controllers(
        runner.cluster_observer, runner.kinds.values(), configured, fleet
    )
    yield from cluster_checks.check_gateways(runner.cluster_observer, fleet, runner.pipeline.kthena)


def _check_sync_access(
    runner: PipelineRunner,
    observer: ClusterObserver,
    fleet: Fleet,
    has_permission: Callable[[Permission], bool],
) -> Iterator[tuple[str, Finding]]:
    """Yield the findings about access to Flux or Argo CD. `has_permission` asks the workloads' cluster."""
    from gitops_rollout.cluster.client.permissions import KubernetesAccess  # noqa: PLC0415

    if (central := runner.pipeline.separate_sync_cluster) is None:
        yield from check_sync_requests(observer, runner.pipeline, fleet, has_permission)
        return
    folder = runner.pass_cache_file.parent / SYNC_CLUSTER_CACHE
    try:
        with closing(KubernetesAccess(central, folder, MAX_CLUSTER_TIMEOUT)) as access:
            version, _ = access.version()
            yield "sync cluster", Finding(Answer.YES, f"Kubernetes {sanitize_cluster_text(version)}")
            yield from check_sync_requests(observer, runner.pipeline, fleet, access.has_permission)
    except RolloutError as error:
        yield "sync cluster", _error_finding(error)


def _error_finding(error: RolloutError) -> Finding:
    return Finding(Answer.NO, f"{error} [{error.reason}]")


def _run_check(check: ConnectionCheck) -> Finding:
    """Run a check, and turn an error into a negative finding."""
    try:
        return check()
    except RolloutError as error:
        return _error_finding(error)


def _connection_checks(runner: PipelineRunner) -> Iterator[tuple[str, ConnectionCheck]]:
    """Yield a named check for each connection that the settings configure."""
    yield "source", partial(_check_source, runner)
    yield "output", partial(rehearse_gate, runner)
    if runner.pipeline.forge is not None:
        yield "forge", partial(_check_forge, runner, runner.pipeline.forge)
        yield "rights: forge", partial(check_forge_permissions, runner, runner.pipeline.forge)
    if runner.metrics is not None and runner.pipeline.metrics is not None:
        yield "metrics", partial(check_connection, runner.metrics, runner.pipeline.metrics.match_labels)
    for key in runner.pipeline.cluster.probe_keys if runner.pipeline.cluster else ():
        yield f"probe key: {key.namespace}/{key.workload or '*'}", partial(_check_probe_key, key.file)
    for tls in runner.pipeline.cluster.probe_tls if runner.pipeline.cluster else ():
        yield f"probe TLS: {tls.namespace}/{tls.workload or '*'}", partial(_check_probe_tls, tls)


def _check_probe_tls(tls: ProbeTls) -> Finding:
    load_probe_tls(tls)
    return Finding(Answer.YES, "its authorities are readable")


def _check_probe_key(file: str) -> Finding:
    read_key_file(file)
    return Finding(Answer.YES, "its file is readable")


def _check_source(runner: PipelineRunner) -> Finding:
    branch = runner.pipeline.source.branch
    if runner.source.refs(f"refs/heads/{branch}"):
        return _YES
    return Finding(Answer.NO, f"it has no branch {branch}: push it, or set source.branch")


def _check_forge(runner: PipelineRunner, forge_settings: ForgeSettings) -> Finding:
    """Check that pull requests are readable and that branch protection lets the service push the output."""
    with closing(
        connect_forge(forge_settings, runner.pipeline.output.branch, runner.settings.timeout)
    ) as forge:
        forge.latest()
        may_publish = forge.may_publish()
    if may_publish is None and not runner.output.refs(f"refs/heads/{runner.pipeline.output.branch}"):
        return Finding(
            Answer.UNKNOWN, "the right to publish is untested until the first pass creates the branch"
        )
    if may_publish is None:
        return Finding(Answer.UNKNOWN, f"pull requests are readable; output branch: {_HIDDEN_RULE_MESSAGE}")
    return _YES if may_publish else Finding(Answer.NO, f"the output branch: {_PROTECTED_MESSAGE}")


def check_programs(report: Report) -> Iterator[tuple[str, Finding]]:
    """Yield a finding for each program that a preview of the next pass found missing."""
    for code, name in _PROGRAMS.items():
        if problem := next((problem for problem in report.problems if problem.code == code), None):
            yield name, Finding(Answer.NO, str(problem))
