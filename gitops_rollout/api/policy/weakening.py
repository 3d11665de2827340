"""Find the ways in which one rollout policy protects less than another.

Examples are fewer steps, a shorter soak (the wait at a step) or a looser check. Reviewers are shown these, so
that a change cannot relax its own safeguards unnoticed.

These changes count:

- Steps: fewer of them, more replicas or traffic, a shorter soak, `gate: Automatic`, or no traffic steps.
- Checks: a removed check, a looser limit, another query, a longer `warmup`, a lower `minRequests`,
  `onFailure: Hold`, or no `beforeTraffic`.
- Wider or no `windows`, a higher `capacity.maxUnavailable`, or newly accepted downtime.
- For every other field, the change that its declaration in `policy` names.
"""

import copy
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from typing import Any

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.policy.calendar import Window
from gitops_rollout.api.policy.checks import Check, LowTraffic, OnFailure
from gitops_rollout.api.policy.derivation import Derivation
from gitops_rollout.api.policy.fields import Fields, Ranking, Weaker, reorder
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY, POLICY_FIELDS, TIMEOUT_FIELDS, Policy, Step
from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.api.policy.soak import format_soak
from gitops_rollout.api.policy.steps import Share
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import Thresholds

_REPORTED_FIELDS = reorder(
    {attribute: field for attribute, field in POLICY_FIELDS.items() if attribute != "steps"},
    first="proof deletion windows gateway parking capacity failure_threshold rollback_window "
    "timeouts retire_delay",
)
_REPORTED_TIMEOUTS = reorder(TIMEOUT_FIELDS, first="progress settle")
_SAMPLED_FROM, _SAMPLED_OPENINGS = datetime(2025, 1, 1, tzinfo=UTC), 100
"""Two cron schedules are compared on a sample: this many openings from this date on."""
_DEFAULT_WARMUP, _DEFAULT_REQUESTS = 60, 20
"""The largest warmup and the smallest minRequests that a preset gets when it names none."""


def find_weakenings(earlier: Iterable[Policy], new: Policy, counts: Thresholds) -> tuple[str, ...]:
    """Describe each protection that `new` lacks against any of the `earlier` policies.

    `counts` are the workload's replicas, needed to compare a step written as a count with a percentage.
    """
    replicas = max([1, *counts.values()])
    phrases = (
        phrase
        for old in earlier
        if old != new
        for phrase in (*_compare_steps(old, new, replicas), *_compare_fields(_REPORTED_FIELDS, old, new))
    )
    return tuple(dict.fromkeys(phrases))


def align_defaults(old: Policy, stored: Derivation | None, new: Policy, derived: Derivation | None) -> Policy:
    """Return `old` with the capacity and steps of `new`, if only their derived defaults differ.

    Such a difference comes from the cluster or the workload's size, so it is not reported as a weakening.
    """
    if derived is None:
        return old
    was_derived = stored.fields if stored is not None else {}
    if "capacity" in derived.fields and (
        "capacity" in was_derived or old.capacity == BUILT_IN_POLICY.capacity
    ):
        old = copy.replace(old, capacity=new.capacity)
    had_no_defaults = not (stored and stored.complete) and old.steps == BUILT_IN_POLICY.steps
    if "gate" in derived.fields and (had_no_defaults or (stored and stored.basis == derived.basis)):
        old = copy.replace(old, steps=new.steps)
    return old


def _compare_steps(old: Policy, new: Policy, replicas: int) -> Iterator[str]:
    fewer = len(new.steps) < len(old.steps)
    if fewer:
        yield f"{plural(len(old.steps), 'step')} → {len(new.steps)}"
    pairs = [(step, _successor(step, old.steps, new.steps, replicas)) for step in old.steps]
    affected: dict[str, list[str]] = {}
    for before, after in pairs:
        growth = () if fewer and new.step(before.name) is None else _compare_size(before, after, replicas)
        for phrase in (*growth, *_compare_step(before, after)):
            affected.setdefault(phrase, []).append(before.name)
    if new.steps[0].gate.strictness < old.steps[0].gate.strictness:
        affected.setdefault(f"gate {old.steps[0].gate} → {new.steps[0].gate}", [new.steps[0].name])
    for phrase, names in affected.items():
        yield phrase if len(names) == len(old.steps) else f"{phrase} at step {', '.join(names)}"


def _successor(step: Step, old: Sequence[Step], new: Sequence[Step], replicas: int) -> Step:
    """Return the new step that takes an old one's place: by position, by name, or else by size."""
    if len(old) == len(new):
        return new[old.index(step)]
    same_name = [other for other in new if other.name == step.name]
    no_larger = [other for other in new if not _is_larger(other.replicas, step.replicas, replicas)]
    return (same_name or no_larger or [new[0]])[-1]


def _is_larger(share: Share, other: Share, replicas: int) -> bool:
    if share.percent == other.percent:
        return share.number > other.number
    return share.count_out_of(replicas) > other.count_out_of(replicas)


def _compare_size(old: Step, new: Step, replicas: int) -> Iterator[str]:
    if _is_larger(new.replicas, old.replicas, replicas):
        yield f"replicas {old.replicas} → {new.replicas}"
    if old.traffic is not None and new.traffic is not None and old.traffic != new.traffic:
        before, after = _weight(old, replicas), _weight(new, replicas)
        if after > before:
            yield f"traffic {before}% → {after}%"


def _weight(step: Step, replicas: int) -> int:
    if step.traffic is not None and step.traffic.weight is not None:
        return step.traffic.weight
    return 100 * step.replicas.count_out_of(replicas) // replicas


def _compare_step(old: Step, new: Step) -> Iterator[str]:
    if new.soak < old.soak or new.shortest_soak < old.shortest_soak:
        yield f"soak {format_soak(old.written_soak)} → {format_soak(new.written_soak)}"
    if new.gate.strictness < old.gate.strictness:
        yield f"gate {old.gate} → {new.gate}"
    by_name = {check.name: check for check in new.checks}
    for check in old.checks:
        if check.name in by_name:
            yield from (
                f"check {check.name} {phrase}" for phrase in _compare_check(check, by_name[check.name])
            )
        elif not any(copy.replace(other, name=check.name) == check for other in new.checks):
            yield f"check {check.name} removed"


def _compare_check(old: Check, new: Check) -> Iterator[str]:
    if (old.query, old.preset, old.external, not old.probe) != (
        new.query,
        new.preset,
        new.external,
        not new.probe,
    ):
        yield "measures something else"
    if old.probe and new.probe:
        yield from _compare_probe(old.probe, new.probe)
    # The last item is 1 if a higher limit is looser, and -1 if a lower one is.
    limits = (
        ("max", old.maximum, new.maximum, 1),
        ("maxRatio", old.max_ratio, new.max_ratio, 1),
        ("min", old.minimum, new.minimum, -1),
    )
    for name, before, after, looser_sign in limits:
        if before is not None and after is None:
            yield f"{name} removed"
        elif before is not None and after is not None and (after - before) * looser_sign > 0:
            yield f"{name} {before:g} → {after:g}"
    yield from _compare_check_options(old, new)


def _compare_check_options(old: Check, new: Check) -> Iterator[str]:
    if old.on_failure is OnFailure.ROLLBACK and new.on_failure is OnFailure.HOLD:
        yield "onFailure Rollback → Hold"
    if old.low_traffic is LowTraffic.HOLD and new.low_traffic is LowTraffic.PASS:
        yield "lowTraffic Hold → Pass"
    if old.before_traffic and not new.before_traffic:
        yield "beforeTraffic removed"
    if _warmup(new) > _warmup(old):
        yield f"warmup {format_duration(_warmup(old))} → {format_duration(_warmup(new))}"
    if _min_requests(new) < _min_requests(old):
        yield f"minRequests {_min_requests(old)} → {_min_requests(new)}"


def _compare_probe(old: Probe, new: Probe) -> Iterator[str]:
    if not {*old.requests} <= {*new.requests}:
        yield "requests changed or removed"
    if not {*new.ignored_models} <= {*old.ignored_models}:
        yield "ignores more models"
    if new.vector_length not in (0, old.vector_length):
        yield f"accepts vectors of length {new.vector_length}"
    if old.load_test and not new.load_test:
        yield "loadTest removed"
    if old.compare_answers and not new.compare_answers:
        yield "compareAnswers removed"
    if new.context_length and not 0 < old.context_length <= new.context_length:
        yield f"accepts a context of {new.context_length} tokens"
    if added := [change for change in new.answer_changes if change not in old.answer_changes]:
        yield f"accepts answers with {', '.join(added)}"
    if new.max_ratio > old.max_ratio:
        yield f"maxRatio {old.max_ratio:g} → {new.max_ratio:g}"


def _warmup(check: Check) -> int:
    return (_DEFAULT_WARMUP if check.preset else 0) if check.warmup is None else check.warmup


def _min_requests(check: Check) -> int:
    return (_DEFAULT_REQUESTS if check.preset else 0) if check.min_requests is None else check.min_requests


def _compare_fields(fields: Fields, old: object, new: object, prefix: str = "") -> Iterator[str]:
    for attribute, field in fields.items():
        before, after, weaker = getattr(old, attribute), getattr(new, attribute), field.weaker
        if weaker is Weaker.CUSTOM:
            yield from _CUSTOM[attribute](before, after)
        elif weaker is Weaker.REMOVED and before and not after:
            yield f"{prefix}{field.key} removed"
        elif (
            (weaker is Weaker.HIGHER and after > before)
            or (weaker is Weaker.LOWER and after < before)
            or (isinstance(weaker, Ranking) and weaker.choices.index(after) < weaker.choices.index(before))
        ):
            yield f"{prefix}{field.key} {field.codec.show(before)} → {field.codec.show(after)}"


def _compare_windows(old: Sequence[Window], new: Sequence[Window]) -> Iterator[str]:
    if old and not new:
        yield "windows removed"
    elif old and not all(_is_within(window, old) for window in new):
        yield "windows open at other times"


def _compare_capacity(old: Capacity, new: Capacity) -> Iterator[str]:
    before, after = old.max_unavailable, new.max_unavailable
    if after.number > before.number or (after.number and after.percent != before.percent):
        yield f"capacity.maxUnavailable {before} → {after}"
    if new.accepts_downtime and not old.accepts_downtime:
        yield "capacity.downtime is accepted"


def _is_within(window: Window, others: Sequence[Window]) -> bool:
    """Return whether each of a sample of a window's openings lies inside one of `others`."""
    if window in others:
        return True
    start: datetime | None = _SAMPLED_FROM
    for _ in range(_SAMPLED_OPENINGS):
        start = window.next_start(start) if start is not None else None
        if start is None:
            break
        ends = (other.end(start) for other in others)
        if not any(end and end >= start + timedelta(seconds=window.duration) for end in ends):
            return False
    return True


_CUSTOM: Mapping[str, Callable[[Any, Any], Iterable[str]]] = {
    "windows": _compare_windows,
    "gateway": lambda old, new: ["traffic steps removed"] if old and not new else [],
    "capacity": _compare_capacity,
    "timeouts": lambda old, new: _compare_fields(_REPORTED_TIMEOUTS, old, new, "timeouts."),
}
