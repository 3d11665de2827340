"""Check that the policies of a replaced route and its backends apply to the generated ones."""

from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.policy.gateway import HTTP_ROUTE
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.kinds.registry import workload_ref
from gitops_rollout.output.listing import read_output
from gitops_rollout.output.manifests import read_manifests
from gitops_rollout.output.render.traffic import ROUTE
from gitops_rollout.passthrough.attachments.findings import LivePolicies, check_attachments
from gitops_rollout.passthrough.attachments.successors import SuccessorFinder
from gitops_rollout.passthrough.reference_index import ReferenceIndex, key_of, read_source_objects
from gitops_rollout.pipeline.runner import PipelineRunner
from gitops_rollout.reconcile.rules.policy_guard import IS_LOST, PolicyCheck
from gitops_rollout.report.pass_report import Report
from gitops_rollout.rollout.state.facts import Answer, Finding
from gitops_rollout.rollout.state.model import State
from gitops_rollout.rollout.traffic import routing


def check_attached_policies(runner: PipelineRunner, report: Report) -> Iterator[tuple[str, Finding]]:
    """Run the check of a pass on the state that `report` previews."""
    states = {}
    for workload in report.workloads:
        gateway = routing.effective_route(workload.state) if workload.state else None
        if workload.state and gateway and gateway.route_kind == HTTP_ROUTE and gateway.replaces:
            states[workload.key] = (workload.previous_state or workload.state, workload.state)
    if not states:
        return
    source = runner._read_source_after(report.output_commit, report.source_commit)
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
