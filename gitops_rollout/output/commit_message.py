"""Build the messages of the commits that a pass pushes directly to the output branch.

Each changed workload gets a one-line description, found by comparing its rollout state before and after the
commit. In that state, a new revision is first `offered` for approval, is the `candidate` while it rolls out,
and ends as `stable`. Trailers record the source commit and any user command, and `read_trailers` reads them
back.

Other fields of the state that the descriptions read:
- `partition`: how many replicas stay on stable, by component.
- `accepted`: the last valid policy and controls, which are the spec's fields outside a revision, such as
  replicas.
- `rejected`: a revision that was declined, was aborted or failed.
- `routed`: the generated route and its pools. `terms` is the route's configuration. `stage` is "beside" while
  the source's route is published too, "alone" after that, and "leaving" before its removal.
- `graphs`: the workload's objects under the Parallel strategy, one per revision.
- `routerPolicy`: the version of the list of workers that each revision's routers may use.
- `verdicts`: the results of external checks.
- `since.drain`: when the wait for requests in flight began. `since.proven`: when the step's soak, its waiting
  time, began. `since.paused`: when the soak was paused.
- `withdraw.stage`: a deletion goes from "delete" to "unprotected" (prune protection is off) to "remove".
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import mapping
from gitops_rollout.api.text.controls import replace_controls, single_line
from gitops_rollout.api.text.markdown import break_autolinks, break_closing_keywords
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import WHOLE, Thresholds, WorkloadKey
from gitops_rollout.output.change_summary import RESTART_SUFFIX, ChangeSummary, Wording, read_summary
from gitops_rollout.output.render.diff_text import component_display_name
from gitops_rollout.planner.state.inconclusive import Inconclusive
from gitops_rollout.planner.state.inputs import Command, PublishedState
from gitops_rollout.planner.state.model import Health, State, encode_partition
from gitops_rollout.planner.state.quiet_steps import describe_quiet_steps
from gitops_rollout.planner.traffic.route_kinds import published_share
from gitops_rollout.workloads.autoscalers.counts import observed_counts

_Summary = ChangeSummary | Wording | str


def summarize_transition(
    published: PublishedState | None, after: State, *, all_at_once: bool = False
) -> ChangeSummary:
    """Describe in a few words what a commit does to one workload. The first matching row wins.

    `all_at_once` means that the workload updates without a partition.
    """
    if published is None:
        return ChangeSummary.of(f"publish {after.stable}")
    before = published.file.state
    # Each row: (whether it applies, description).
    rows: tuple[tuple[bool, _Summary], ...] = (
        (
            before.stable != after.stable and not before.is_replacing_load,
            f"complete: {after.stable} is stable",
        ),
        (after.is_unjudged > before.is_unjudged, f"postpone {before.candidate}: no verdict"),
        (after.is_postponed > before.is_postponed, f"postpone {before.candidate}: no room"),
        (
            before.candidate is not None and after.candidate is None,
            Wording.BACK_ON_STABLE.format(revision=after.stable),
        ),
        (
            before.candidate != after.candidate,
            Wording.UPDATE_ALL.format(revision=after.candidate) if all_at_once else _describe_start(after),
        ),
        (_describe_traffic(before) != _describe_traffic(after), _describe_traffic(after)),
        (_route_settings(before) != _route_settings(after), _describe_route(after)),
        (_describe_route_stage(before) != _describe_route_stage(after), _describe_route_stage(after)),
        (bool(_describe_totals(before, after)), _describe_totals(before, after)),
        (bool(after.partition) and before.partition != after.partition, _describe_step(after)),
        (before.is_replacing_load and after.offered == after.candidate, f"continue with {after.candidate}"),
        (
            before.offered != after.offered and after.offered is not None,
            Wording.OFFER.format(revision=after.offered),
        ),
        (
            before.offered != after.offered and before.candidate is not None,
            Wording.TAKE_BACK.format(
                revision=before.candidate if before.is_replacing_load else before.offered
            ),
        ),
        (before.offered != after.offered, Wording.DROP_OFFER.format(revision=before.offered)),
        (before.rejected != after.rejected and after.rejected is not None, _describe_rejection(after)),
        (before.rejected != after.rejected, _describe_cleared_rejection(before, after)),
        (bool(_describe_new_verdicts(before, after)), _describe_new_verdicts(before, after)),
        (after.quietSteps not in ((), before.quietSteps), describe_quiet_steps(after.quietSteps[-1:])),
        (
            after.promoted not in (None, before.promoted),
            f"promote to {after.promoted and after.promoted.step}",
        ),
        # `withdraw` tracks the workload's deletion.
        (before.withdraw != after.withdraw, _describe_deletion(after)),
        (before.is_draining and not after.is_draining, Wording.DRAINED),
        (bool(_describe_autoscaling(before, after)), _describe_autoscaling(before, after)),
        (_hands_over_replicas(before, after), Wording.HAND_OVER),
        (before.accepted.controls != after.accepted.controls, Wording.CONTROLS),
        (before.is_waking and not after.is_waking, f"start stable {after.stable}: nothing runs"),
        (before.accepted.policy != after.accepted.policy, Wording.POLICY),
        (_list_faults(before) != _list_faults(after), _describe_stable_health(after)),
        (before.routerPolicy != after.routerPolicy, _describe_router_policy(after)),
        (bool(_describe_parallel_objects(before, after)), _describe_parallel_objects(before, after)),
        (before.since.proven != after.since.proven, _describe_proof(after)),
        (
            before.since.paused != after.since.paused,
            f"{'pause' if after.since.paused else 'resume'} its soak",
        ),
        (before.planned != after.planned, _describe_planned(before, after)),
        # Any other change to the managed traffic (`routed`) or to a Parallel rollout's objects (`graphs`).
        (_changes_only_services(before, after), "update the Services that follow it"),
        (before.routed != after.routed, "update its pools"),
        (before.graphs != after.graphs, "update its parallel objects"),
    )
    description = next(
        (description for applies, description in rows if applies), ""
    ) or _describe_bookkeeping(published, after)
    restart = RESTART_SUFFIX if _requests_restart(before, after) else ""
    return ChangeSummary.of(description).followed_by(_failure_suffix(before, after) + restart)


def _describe_bookkeeping(published: PublishedState, after: State) -> _Summary:
    """Describe a commit that does not move the rollout. A manual edit is blamed only if there was one.

    The first matching row wins. The rows compare these fields of the state:

    - `held`: the target of a `rollback` command, which overrides the source.
    - `baselines`: revisions imported from the history of the workload's own controller.
    - `stables`: the former stable revisions.
    - `orphans`: objects that appeared on the output branch without approval and are being removed.
    """
    before = published.file.state
    # The approval on the branch now, and the one in the service's last commit.
    merged, approved = published.file.approved, published.last_written.approved
    vetoed = [veto.revision for veto in after.vetoes if not (veto.completed or before.veto_of(veto.revision))]
    rows: tuple[tuple[bool, _Summary], ...] = (
        (before.held != after.held and after.held is None, Wording.FOLLOW_SOURCE),
        (
            before.held != after.held,
            Wording.HOLD_ROLLBACK.format(revision=after.held and after.held.revision),
        ),
        (bool(vetoed), f"reject the changes of {' and '.join(vetoed)}"),
        (len(before.vetoes) > len(after.vetoes), "accept the rejected changes again"),
        (len(before.baselines) < len(after.baselines), "import its history"),
        (before.baselines != after.baselines, "unpin its imported baselines"),
        (len(after.approvals.unaccepted) > len(before.approvals.unaccepted), "leave a check to a person"),
        (before.inconclusive != after.inconclusive, "update its inconclusive checks"),
        (bool(after.waiting_since) > bool(before.waiting_since), "wait for room"),
        (before.postponed != after.postponed, "update its wait for room"),
        (after.since.clearSeconds > before.since.clearSeconds, "end its soak: every check is clear"),
        (bool(after.since.idle) > bool(before.since.idle), "start its retireDelay"),
        (after.abort.unsynced_at != before.abort.unsynced_at, _describe_route_sync(after)),
        (after.abort.is_failing > before.abort.is_failing, "force the abort"),
        (after.abort.awaits_pods > before.abort.awaits_pods, "wait for the pods of stable"),
        (after.immediate not in (None, before.immediate), "roll back without further merges"),
        (
            None not in (before.workload.uid, after.workload.uid) and before.workload != after.workload,
            _RECREATED,
        ),
        (before.published.step != after.published.step, read_summary(f"step {after.published.step}")),
        (before.unparked != after.unparked, Wording.END_PARKING if after.unparked else "park it"),
        (before.stables != after.stables, Wording.FORMER_STABLES),
        (before.orphans != after.orphans, f"retire {', '.join(after.orphans or before.orphans)}"),
        (bool(published.recovery_reason), Wording.RESTORE),
        (
            merged is None and approved is not None,
            f"the approval of {approved.step if approved else ''} was reverted",
        ),
        (merged != approved, "a merge that approves nothing"),
        (
            published.file.files == published.last_written.files and bool(published.stale_files),
            "a merge or an edit was reverted",
        ),
        (published.is_untouched and before.health != after.health, _describe_health(before, after)),
        (published.is_untouched and published.needs_commit, "record what happened while Git was unavailable"),
        (published.is_untouched, Wording.BOOKKEEPING),
    )
    return next((description for applies, description in rows if applies), "revert a manual edit")


_RECREATED = "its object was re-created"


def _describe_cleared_rejection(before: State, after: State) -> _Summary:
    """Tell a retry from a source that has moved on. During a rollback, their states are the same."""
    if before.rejected is None or after.offered is not None:
        return Wording.RETRY
    if after.candidate is None and before.accepted.commit != after.accepted.commit:
        return f"the source is reverted to stable {after.stable}"
    return f"clear the rejection of {before.rejected.revision}"


def _describe_route_sync(state: State) -> str:
    return (
        "keep its pods until its route is synced" if state.abort.unsynced_at else "its route is synced: drain"
    )


def _requests_restart(before: State, after: State) -> bool:
    """Check whether the commit publishes a new `restart` control, which restarts pods at once."""
    old_request, new_request = (state.accepted.controls.get("restart") for state in (before, after))
    return new_request is not None and old_request != new_request


def _describe_autoscaling(before: State, after: State) -> _Summary:
    """Describe how the commit follows or moves the autoscaler of a parallel rollout; empty if it does not."""
    old, new = before.autoscaling, after.autoscaling
    if new is None:
        return ""
    totals = observed_counts(after.accepted.controls)
    if totals != observed_counts(before.accepted.controls):
        return Wording.RESIZE.format(counts=_format_counts(totals, after.workload.kind))
    if old is not None and old.stage != new.stage:
        return {
            "pinned": f"return its autoscaler to {after.stable}",
            "unpinned": f"release {after.candidate} for its autoscaler",
            "moved": f"move its autoscaler to {after.candidate}",
        }[new.stage]
    was_capped, capped = (
        [graph.name for graph in state.graphs if graph.isCapped] for state in (before, after)
    )
    if was_capped != capped:
        return f"cap {capped[0]} to make room" if capped else f"let {was_capped[0]} scale again"
    return Wording.AUTOSCALER if old != new else ""


def _describe_totals(before: State, after: State) -> _Summary:
    """Describe how the commit follows the planners, if it takes no step."""
    totals = observed_counts(after.accepted.controls)
    is_same_step = (before.offered, before.published.step) == (after.offered, after.published.step)
    is_resized = after.planned and is_same_step and totals != observed_counts(before.accepted.controls)
    return Wording.RESIZE.format(counts=_format_counts(totals, after.workload.kind)) if is_resized else ""


def _describe_planned(before: State, after: State) -> str:
    """Describe the first change in how the workers of a planner are published."""
    for holder, records in after.planned.items():
        earlier = before.planned.get(holder, {})
        changed = {name: record for name, record in records.items() if record != earlier.get(name)}
        targets = {name: record.target for name, record in changed.items() if record.target is not None}
        if targets:
            return f"resize {holder} to {_format_counts(targets)}"
        if any(name in earlier and not earlier[name].is_settled for name in changed):
            return f"hand the workers of {holder} over to its planner"
    return "record its planner's counts"


def _hands_over_replicas(before: State, after: State) -> bool:
    """Check whether the commit stops writing replica counts because the cluster now owns them."""
    # `released` lists the components whose replica counts are left out because a scaling adapter owns them.
    released_before, released_after = (
        {*state.released, *(name for graph in state.graphs for name in graph.released)}
        for state in (before, after)
    )
    cluster_owns = (
        after.accepted.policy.get("replicasFrom") == before.accepted.policy.get("replicasFrom") == "Cluster"
    )
    return bool(released_after - released_before) or (
        cluster_owns and _count_replica_fields(before) > _count_replica_fields(after)
    )


def _count_replica_fields(state: State) -> int:
    """Count the `replicas` fields that are written for a workload and its components."""
    controls = state.accepted.controls
    parts = [controls, *map(mapping, mapping(controls.get("components")).values())]
    return sum("replicas" in part for part in parts)


def _changes_only_services(before: State, after: State) -> bool:
    pools = [state.routed.known_pools if state.routed else () for state in (before, after)]
    return before.followed_services != after.followed_services and [*pools[0]] == [*pools[1]]


def _describe_traffic(state: State) -> _Summary:
    """Describe the traffic that reaches the candidate."""
    if state.candidate is None:
        return "route all traffic to stable"
    published = state.published
    if published.header:
        wording = Wording.HEADER_AND_WEIGHT if published.weight else Wording.HEADER
    else:
        wording = Wording.WEIGHT if published.weight else Wording.NO_TRAFFIC
    return wording.format(weight=published_share(state), revision=state.candidate)


def _describe_parallel_objects(before: State, after: State) -> str:
    """Describe the changes to the objects of a Parallel rollout; empty if there are none."""
    previous = {graph.revision: graph for graph in before.graphs}
    descriptions = []
    for graph in after.graphs:
        old = previous.get(graph.revision)
        if old is None or old == graph:
            continue
        # At the stage "leaving", an object has lost its prune protection and is about to be removed.
        leaves = graph.stage == "leaving" and old.stage != "leaving"
        sizes = _format_counts(graph.replicas or {}, after.workload.kind)
        if after.shares_object:
            descriptions.append(f"retire {graph.revision}" if leaves else f"{graph.revision} at {sizes}")
        else:
            descriptions.append(
                f"remove the prune protection of {graph.name}" if leaves else f"{graph.name} at {sizes}"
            )
    return " and ".join(descriptions)


def _route_settings(state: State) -> object:
    return state.routed.terms if state.routed else None


def _describe_route(state: State) -> str:
    return "publish its route" if _route_settings(state) is not None else "remove its route"


def _describe_route_stage(state: State) -> str:
    stage = state.routed.stage if state.routed else "alone"
    return {"beside": "publish its route next to the source's route", "alone": "its route takes over"}.get(
        stage, "remove the prune protection of its route"
    )


def _describe_router_policy(state: State) -> str:
    version = state.routerPolicy.version if state.routerPolicy is not None else 0
    return f"publish router policy version {version}"


def _describe_start(state: State) -> _Summary:
    """Describe the candidate's size: the replicas of its own object, or else the partition."""
    graph = state.graph(state.candidate)
    if graph is None:
        return Wording.START.format(revision=state.candidate, counts=_format_partition(state))
    if graph.replicas is None:
        return f"{state.candidate} with all of its replicas"
    if WHOLE in graph.replicas:
        count = graph.replicas[WHOLE]
        return f"{state.candidate} with {count} {'replica' if count == 1 else 'replicas'}"
    return f"{state.candidate} with {_format_counts(graph.replicas, state.workload.kind)}"


def _describe_step(state: State) -> _Summary:
    if state.graph(state.candidate) is not None:
        return _describe_start(state)
    return Wording.PARTITION.format(counts=_format_partition(state))


def _format_partition(state: State) -> str:
    shown = encode_partition(state.partition)
    return _format_counts(shown) if isinstance(shown, dict) else str(shown)


def _format_counts(by_component: Thresholds, kind: str = "") -> str:
    return ", ".join(
        f"{component_display_name(name, kind)} {number}" for name, number in sorted(by_component.items())
    )


def _describe_new_verdicts(before: State, after: State) -> str:
    asked = [record for record in after.approvals.unaccepted if record not in before.inconclusive]
    changed = [record.check for record in asked if record.cause is Inconclusive.CHANGED_ANSWERS]
    new = (
        f"check {verdict.check} {verdict.result}"
        + (" (vectors not comparable with stable's)" if verdict.vectorsChanged else "")
        + (" (answers differ from stable's)" if verdict.check in changed else "")
        for verdict in after.verdicts
        if verdict not in before.verdicts
    )
    unknown = (f"check {found.check} unknown" for found in after.undecided if found not in before.undecided)
    recorded = (
        f"check {answers.check} {'recorded stable' if answers.replies else 'has no record of stable'}"
        for answers in after.stableAnswers
        if answers not in before.stableAnswers
    )
    early = sorted(after.earlyTraffic.items() - before.earlyTraffic.items())
    sound = (f"check {name} has its first sound answers" for name, _ in early)
    return ", ".join((*new, *unknown, *recorded, *sound))


def _describe_rejection(state: State) -> str:
    return f"{state.rejected.revision} {state.rejected.why}" if state.rejected else ""


def _failure_suffix(before: State, after: State) -> str:
    """Return the reason why a candidate was just rejected, as a suffix; empty if there is none."""
    if after.rejected is None or after.rejected == before.rejected:
        return ""
    # `said` is the failed check with its measurements.
    why = f"it {after.rejected.unhealthy}" if after.rejected.unhealthy else after.rejected.said
    return f": {why}" if why else ""


def _describe_health(before: State, after: State) -> str:
    """Describe a change in the candidate's recorded health.

    `interruptions` are the times at which it lost a ready pod. `notServingSince` is set while its replicas
    are starting or failing, and `unobservedSince` if meanwhile the cluster is unreadable or not yet synced.
    """
    old, new = before.health or Health(), after.health or Health()
    if old.interruptions != new.interruptions:
        return f"a pod of {after.candidate} lost readiness"
    if new.unobservedSince:
        return f"{after.candidate} waits for the cluster"
    return f"{after.candidate} {'waits for pods' if new.notServingSince else 'is serving'}"


def _describe_proof(state: State) -> _Summary:
    return Wording.PROVEN if state.since.proven else Wording.UNPROVEN


def _describe_deletion(state: State) -> _Summary:
    if state.withdraw is None:
        return Wording.SPEC_BACK
    if state.withdraw.stage == "delete":
        return Wording.SPEC_GONE
    if state.withdraw.stage == "release":
        return "no RevisionRollout names it any more"
    return "remove its prune protection" if state.withdraw.stage == "unprotected" else "removal approved"


SOURCE_TRAILER = "Source-Commit:"
"""Every commit of a pass has this trailer, and no gate does."""
_LINK_TRAILER = "Order-Link"
"""The only trailer that is never shortened, because that would break the URL."""


CHANGED_BY = "Changed-By"
"""The trailer that names a workload, and the author of its change in the source."""
_TRAILER = re.compile(r"^([A-Z][A-Za-z-]+): (.*)$", re.MULTILINE)
"""Matches a Git trailer line, such as `Ordered-By: alice`. In trailers, a command is called an order."""


@dataclass(frozen=True, slots=True)
class CommitOrigin:
    """The cause of an output commit: the source commit, its author, and trailers such as a command's."""

    commit: str
    author: str
    command_trailers: tuple[str, ...] = ()


def commit_message(
    changes: Sequence[tuple[WorkloadKey, str]], changed_objects: int, origin: CommitOrigin
) -> str:
    """Build the message of a pass's commit to the output branch.

    `changes` has a short description for each changed workload. `changed_objects` counts the pass-through
    objects. If there are neither, the commit only regenerates the files that aggregate all workloads.
    """
    lines = [f"{key.namespace}/{key.name}: {description}" for key, description in changes]
    if changed_objects:
        lines.append(f"other objects: {changed_objects} changed")
    if not lines:
        lines = ["aggregates: regenerate from the workloads"]
    totals = [(len(changes), "workload"), (changed_objects, "other object")]
    counts = " and ".join(plural(count, word) for count, word in totals if count)
    return _format_message(lines[0] if len(lines) == 1 else f"Update {counts}", lines, origin)


def cleanup_message(keys: Sequence[WorkloadKey], origin: CommitOrigin) -> str:
    """Build the message of the commit that prunes revision history. Reverting it restores the files."""
    names = [f"{key.namespace}/{key.name}" for key in keys]
    subject = f"Prune the history of {names[0]}" if len(names) == 1 else f"Prune {len(names)} histories"
    return _format_message(subject, names, origin)


def _format_message(subject: str, lines: Sequence[str], origin: CommitOrigin) -> str:
    body = [] if len(lines) == 1 else [*map(break_closing_keywords, lines), ""]
    return "\n".join(map(single_line, [shorten_line(subject), "", *body, *_origin_trailers(origin)])) + "\n"


def _origin_trailers(origin: CommitOrigin) -> list[str]:
    author = [f"Source-Author: {shorten_line(origin.author)}"] if origin.author else []
    source = f"{SOURCE_TRAILER} {origin.commit or 'unknown: it could not be read'}"
    return [
        source,
        *author,
        *(line if line.startswith(_LINK_TRAILER) else shorten_line(line) for line in origin.command_trailers),
    ]


def command_trailers(key: WorkloadKey, command: Command) -> tuple[str, ...]:
    """Return the trailers that record a user's command, who issued it and why."""
    verdict, subject, reason = command.verdict, command.revision or command.step, command.reason
    if command.force:
        subject = "--force"
    if verdict is not None:
        subject = f"{verdict.check} {verdict.result} for {verdict.revision}, attempt {verdict.attempt}"
        reason = break_autolinks(verdict.reason)
    rows = (
        ("Order", f"{command.kind} {key.namespace}/{key.name} {subject}".rstrip()),
        ("Ordered-By", command.by),
        ("Order-Reason", reason),
        (_LINK_TRAILER, break_closing_keywords(verdict.link) if verdict is not None else ""),
    )
    return tuple(f"{name}: {value}" for name, value in rows if value)


def read_trailers(message: str, key: WorkloadKey) -> dict[str, str]:
    """Read a commit's trailers, skipping those about other workloads."""
    trailers, for_other_workload = {}, False
    for name, value in _TRAILER.findall(message):
        if name == "Order":
            for_other_workload = f"{key.namespace}/{key.name}" not in value.split()
        if name == CHANGED_BY:
            workload, _, author = value.partition(" ")
            if workload == f"{key.namespace}/{key.name}":
                trailers[name] = author
        elif not (for_other_workload and name.startswith("Order")):
            trailers[name] = value
    return trailers


def shorten_line(line: str) -> str:
    """Collapse text into one line of about 200 characters at most, with issue-closing keywords disabled."""
    return break_closing_keywords(replace_controls(" ".join(line.split())[:200]))


def _list_faults(state: State) -> tuple[object, ...]:
    return state.lostStable, state.hungStable, state.unplacedStable


def _describe_stable_health(state: State) -> str:
    if state.lostStable:
        return "stable cannot start: the last step comes next"
    if state.unplacedStable:
        return "raise maxUnavailable: stable's pending pods need the candidate's GPUs"
    return "stable has hung pods" if state.hungStable else "stable's pods no longer limit the rollout"
