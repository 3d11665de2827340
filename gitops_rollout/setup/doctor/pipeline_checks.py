"""Run all checks of `doctor check` for one pipeline.

The connections come first: the source, the output repository, the forge and Prometheus, as far as the
settings name them. Then the metric checks of each workload are tried, fields without effect are listed, and
the cluster is examined. Every check yields a `Finding` (yes, no or unknown, with an explanation) under the
name that the table shows. An error becomes a finding too, so that one broken connection does not hide the
others.
"""

import copy
import time
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from dataclasses import replace
from datetime import UTC, datetime
from functools import cache, partial

from gitops_rollout.api.errors import BranchProtected, PushRejected, RolloutError
from gitops_rollout.api.policy.gateway import HTTP_ROUTE
from gitops_rollout.api.rbac import Permission
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings, ProbeTls
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.checks.probe.prober import load_probe_tls, read_key_file
from gitops_rollout.cluster.apply.messages import sanitize_cluster_text
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.forge.token_expiry import read_token_expiries, warn_of_expiries
from gitops_rollout.infra.git.rehearsal_ref import REHEARSAL_REF
from gitops_rollout.infra.ports import NewCommit, RefUpdate, Repository
from gitops_rollout.output.gates.blocking_branch import describe_blocking_branch
from gitops_rollout.output.listing import read_output
from gitops_rollout.output.manifests import read_manifests
from gitops_rollout.output.render.traffic import ROUTE
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.traffic import routing
from gitops_rollout.reconcile.guards.policy_guard import IS_LOST, PolicyCheck
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.service.pipeline.connections import MAX_CLUSTER_TIMEOUT, SYNC_CLUSTER_CACHE, connect_forge
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.service.pipeline.schemas import PipelineSchemas
from gitops_rollout.setup.doctor import cluster_checks
from gitops_rollout.setup.doctor.effect_checks import check_effects, describe_warnings
from gitops_rollout.setup.doctor.fleet import Fleet, read_fleet
from gitops_rollout.setup.doctor.forge_checks import check_branch_rules, check_forge_permissions
from gitops_rollout.setup.doctor.installation_checks import check_service_settings, check_sync_logins
from gitops_rollout.setup.doctor.metric_checks import check_connection, try_metric_checks
from gitops_rollout.setup.doctor.permissions import (
    ResourceLookup,
    check_permissions,
    check_room_permissions,
    check_wide_proxy,
    required_permissions,
)
from gitops_rollout.setup.doctor.sync_checks import check_sync_requests
from gitops_rollout.source.passthrough.attachments.findings import LivePolicies, check_attachments
from gitops_rollout.source.passthrough.attachments.successors import SuccessorFinder
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex, key_of, read_source_objects
from gitops_rollout.workloads.registry import workload_ref

_YES = Finding(Answer.YES)
_PROGRAMS = {"HELM_MISSING": "helm", "KUSTOMIZE_MISSING": "kustomize"}
_PROTECTED_MESSAGE = (
    "its protection rejects the service's commits, which blocks rollouts and rollbacks: allow the service's "
    "account to push to it (docs/guides/forges.md)"
)
_HIDDEN_RULE_MESSAGE = "a rule protects it; only administrators can see whether the service may push"

ConnectionCheck = Callable[[], Finding]
"""A check of one connection. It may raise RolloutError."""
_BRANCH = REHEARSAL_REF.removeprefix("refs/heads/")
_WORKS = "gates can be opened and closed"
_EXEMPT = "exempt the branches below gitops-rollout/gate from that rule (docs/guides/forges.md)"


def run_doctor_checks(runner: PipelineRunner) -> dict[str, Finding]:
    """Run every check that applies to the pipeline, and return the findings by name."""
    findings = {name: _run_check(check) for name, check in _connection_checks(runner)}
    findings.update(check_service_settings(runner.settings, runner.pipeline))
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
        findings.update(_check_attached_policies(runner, report) if report and report.source_commit else ())
        findings.update(
            check_effects(runner, report, datetime.now(UTC))
            if report and report.source_commit
            else describe_warnings(runner.pipeline.origin.warnings)
        )
    except RolloutError as error:
        findings["effects"] = Finding(Answer.UNKNOWN, f"the policies could not be checked: {error}")
    if runner.pipeline.forge is not None and findings["forge"].answer is not Answer.NO:
        findings.update(check_branch_rules(runner, runner.pipeline.forge, report))
        expiries = read_token_expiries(runner.pipeline, runner.connect_output_forge)
        if warnings := [warning.message for warning in warn_of_expiries(expiries, datetime.now(UTC))]:
            findings["token"] = Finding(Answer.UNKNOWN, "; ".join(warnings))
    findings.update(_check_schemas(runner.schemas, report) if runner.schemas else ())
    try:
        findings.update(_check_cluster(runner, fleet))
    except RolloutError as error:
        findings["cluster"] = _error_finding(error)
    try:
        if runner.cluster_observer and findings["cluster"].answer is Answer.YES:
            findings.update(check_sync_logins(runner.cluster_observer, runner.settings, runner.pipeline))
    except RolloutError as error:
        findings["sync: login"] = Finding(Answer.UNKNOWN, f"it could not be tested: {error}")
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
            yield (
                "rights: dry run",
                _check_dry_run_permissions(fleet, resource_name_of, access.has_permission),
            )
        yield from _check_sync_access(runner, runner.cluster_observer, fleet, access.has_permission)
        yield from cluster_checks.check_crds(
            runner.cluster_observer, runner.pipeline, fleet, resource_name_of
        )
    # The runner has the detected version. One that the settings name must match it.
    named = (own.kthena for own in runner.settings.pipelines if own.name == runner.pipeline.name)
    configured = copy.replace(runner.pipeline, kthena=next(named, None) or runner.pipeline.kthena)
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
        yield f"probe key: {key.namespace}/{key.workload or '*'}", partial(_check_probe_key, key.key_file)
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


# Rehearse the pushes of a gate: a new commit, its replacement, and the deletion of its branch. The commits
# have neither parents nor files, so they need no output branch, start no CI, and look like no gate.


def rehearse_gate(runner: PipelineRunner) -> Finding:
    output = runner.output
    # The first branch of a repository becomes its default one, which cannot be deleted.
    if not output.refs("refs/heads/*"):
        branch = runner.pipeline.output.branch
        return Finding(Answer.UNKNOWN, f"pushing is untested until the first pass creates branch {branch}")
    if remedy := describe_blocking_branch(output, REHEARSAL_REF):
        return Finding(Answer.NO, f"no gate can be opened: {remedy}")
    if _forbids_deletion(runner):
        return Finding(Answer.NO, f"a rule forbids deleting the branches of closed gates: {_EXEMPT}")
    try:
        _delete_branch(output)  # an earlier run may have left it
        try:
            return _push_and_replace(output)
        finally:
            _delete_branch(output)
    except BranchProtected as error:
        return Finding(
            Answer.NO, f"gates cannot be deleted: {error}; {_EXEMPT}. The next run deletes {_BRANCH}"
        )
    except PushRejected:
        return Finding(Answer.UNKNOWN, f"{_BRANCH} has moved, perhaps by another doctor: try again")


def _push_and_replace(output: Repository) -> Finding:
    first, second = output.write_each(
        [NewCommit((), {}, f"Rehearse a gate, {number} of 2\n", int(time.time())) for number in (1, 2)]
    )
    try:
        output.push([RefUpdate(REHEARSAL_REF, None, first)])
    except BranchProtected as error:
        remedy = f"if commits must be signed, set signing; otherwise {_EXEMPT}"
        return Finding(Answer.NO, f"no gate can be opened: {error} [{error.reason}]; {remedy}")
    try:
        output.push([RefUpdate(REHEARSAL_REF, first, second, fast_forward=False)])
    except BranchProtected:
        return Finding(Answer.YES, f"{_WORKS}; force-pushes are refused, so a rebuilt one gets a new branch")
    return Finding(Answer.YES, _WORKS)


def _delete_branch(output: Repository) -> None:
    refs = output.refs(REHEARSAL_REF)
    output.push([RefUpdate(ref, commit, None, fast_forward=False) for ref, commit in refs.items()])


def _forbids_deletion(runner: PipelineRunner) -> bool:
    """Ask the forge first, because the rehearsal would leave its branch behind."""
    settings = runner.pipeline.forge
    credentials = runner.pipeline.output.credentials
    if settings is None:
        return False
    if settings.kind is ForgeKind.GITHUB and credentials and credentials.password != settings.token:
        return False  # the account that pushes may bypass the rule
    with suppress(RolloutError), closing(connect_forge(settings, _BRANCH, runner.settings.timeout)) as forge:
        return forge.forbids_deletion()
    return False


def _check_attached_policies(runner: PipelineRunner, report: Report) -> Iterator[tuple[str, Finding]]:
    """Run the check of a pass on the state that `report` previews."""
    states = {}
    for workload in report.workloads:
        gateway = routing.effective_route(workload.state) if workload.state else None
        if workload.state and gateway and gateway.route_kind == HTTP_ROUTE and gateway.replaces:
            states[workload.key] = (workload.previous_state or workload.state, workload.state)
    if not states:
        return
    source = runner.read_source_after(report.output_commit, report.source_commit)
    written = ReferenceIndex(read_source_objects(source))
    branch = f"refs/heads/{runner.pipeline.output.branch}"
    refs = runner.output.refs(branch)
    runner.output.fetch(refs)
    output = read_output(runner.output, refs.get(branch), runner.pipeline.output.root)
    published = {
        key_of(manifest.value, manifest.name.namespace): manifest.value
        for folder in output.passthrough_folders()
        for manifest in read_manifests(output, folder)
    }
    on_branch = LivePolicies(ReferenceIndex(published))
    for key, (before, state) in states.items():
        route = dict(output.files(key.namespace, key.name, (ROUTE,))).get(ROUTE, b"")
        finder = SuccessorFinder(key, source.passthrough.neighbours(key.namespace), route)
        check = PolicyCheck(finder, state, written, runner.cluster_observer)
        yield f"policies: {workload_ref(key)}", _judge(check, before, on_branch)


def _judge(check: PolicyCheck, before: State, on_branch: LivePolicies) -> Finding:
    on_output = check_attachments(check.list_serving(before), check.written, on_branch).unattached
    lost = {key: replace(found, remedy="The next pass restores it") for key, found in on_output.items()}
    refused, unclear = check.check_take_over(before)
    lost |= refused | check.find_refused(before)
    lost |= check.check(check.list_serving(check.state)).unattached
    faults = [f"{found.cause}. {IS_LOST}. {found.remedy}" for found in lost.values()]
    coming = check.check_candidate() if check.state.candidate else check.check_wanted()
    for key, found in coming.unattached.items():
        if key not in lost and not found.awaits_sync:
            faults.append(f"{found.cause}. {found.remedy}")
    if faults:
        return Finding(Answer.NO, ". ".join(faults))
    if unclear:
        return Finding(Answer.UNKNOWN, f"the take-over needs a merge. Check {', and '.join(unclear)}")
    if check.live is None:
        return Finding(Answer.YES, "those in the source cover its generated route; no cluster is configured")
    if check.live.unreadable:
        return Finding(Answer.UNKNOWN, f"it cannot list {first_few(check.live.unreadable)}: grant that")
    return Finding(Answer.YES, "those of its route and backends also cover the generated ones")


def _check_schemas(schemas: PipelineSchemas, report: Report | None) -> Iterator[tuple[str, Finding]]:
    """Name the schema of each kind that the previewed pass has, or that a file defines."""
    for problem in schemas.problems:
        yield "schema", Finding(Answer.NO, str(problem))
    in_use = {workload.key.kind for workload in report.workloads} if report else set()
    for kind in sorted(in_use | {kind for kind, crd in schemas.installed.items() if crd.file}):
        crd, error = schemas.installed.get(kind), schemas.cluster_errors.get(kind)
        if crd is None:
            source = "the bundled schema"
        elif crd.file:
            source = f"the CRD in {crd.file}"
        else:
            source = "the cluster's CRD, as it was last read" if error else "the cluster's CRD"
        finding = Finding(Answer.UNKNOWN, f"{source}: {error}") if error else Finding(Answer.YES, source)
        yield f"schema: {kind}", finding


def _check_dry_run_permissions(
    fleet: Fleet, resource_name_of: ResourceLookup, has_permission: Callable[[Permission], bool]
) -> Finding:
    """Check the permissions for dry runs. They are optional, so their absence is no failure."""
    permissions = [
        Permission(version.rpartition("/")[0], resource, namespace, verb)
        for version, kind, namespace in fleet.workload_kinds()
        if (resource := resource_name_of(version, kind))
        for verb in ("get", "create", "patch")
    ]
    finding = check_permissions(permissions, has_permission)
    if finding.answer is Answer.YES:
        return finding
    return Finding(Answer.UNKNOWN, f"gates open without a dry run, because {finding.description}/dry-run")
