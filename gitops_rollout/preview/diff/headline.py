"""Sum up a comparison in one line: which model, what changes, how many pods and GPUs, and whether it is down.

For example: `chat` restarts for a change of `image` (4 pods, 8 GPUs). It is down meanwhile
"""

from collections.abc import Iterator, Sequence
from enum import Enum

from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.text.markdown import code_span
from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.preview.diff.comparison import Comparison
from gitops_rollout.preview.diff.objects import Action, ObjectChange
from gitops_rollout.preview.diff.without_policy.pod_sets import (
    HARMLESS_FIELDS,
    POD_FIELD,
    Downtime,
    list_field_names,
)
from gitops_rollout.preview.diff.workloads import WorkloadComparison


class _Effect(Enum):
    """The words for one server and for several, from the worst effect to the mildest."""

    STOPS = ("is scaled to zero and stops serving", "are scaled to zero and stop serving")
    REMOVED = ("is removed", "are removed")
    RESTARTS = ("restarts", "restart")
    MAY_RESTART = ("may restart", "may restart")
    ADDED = ("is added", "are added")
    SCALED = ("is scaled", "are scaled")


_DOWNTIMES = {
    Downtime.NONE: "No downtime",
    Downtime.NEEDS_SPARE_GPUS: "No downtime, but the update needs spare GPUs",
    Downtime.UNKNOWN: "Downtime is possible",
}


def write_headline(result: Comparison) -> str:
    """Return Markdown, with the user's names in code spans."""
    by_effect: dict[_Effect | None, list[WorkloadComparison]] = {}
    for workload in result.workloads:
        by_effect.setdefault(_classify(workload), []).append(workload)
    sentences = {effect: _describe(effect, by_effect[effect]) for effect in _Effect if effect in by_effect}
    mild = [sentences.pop(effect) for effect in (_Effect.ADDED, _Effect.SCALED) if effect in sentences]
    alarms = [*sentences.values()]
    if cut_off := _list_names([workload for workload in result.workloads if workload.is_cut_off]):
        alarms.insert(0, f"Requests may no longer reach {first_few(cut_off)}")
    if needed := [change for change in result.disruptive_objects if change.concerns_model]:
        alarms.append(f"A model server may restart or fail: {_describe_objects(needed)}")
    if result.not_compared and not alarms:
        files = [*dict.fromkeys(code_span(problem.file) for problem in result.not_compared)]
        alarms.append(f"A model server may restart: the change to {first_few(files)} could not be compared")
    if result.errors:
        alarms.insert(0, f"The change has {plural(len(result.errors), 'error')}")
    return ". ".join([*(alarms or [_write_all_clear(result)]), *mild])


def _write_all_clear(result: Comparison) -> str:
    sentence = "No model server restarts"
    skipped = [code_span(warning.file) for warning in result.warnings if warning.code == "FILE_SKIPPED"]
    if skipped:
        sentence += f", unless you deploy {first_few(skipped)}"
    if result.disruptive_objects:
        sentence += f". Other pods may, or lose an object: {_describe_objects(result.disruptive_objects)}"
    return sentence


def _classify(workload: WorkloadComparison) -> _Effect | None:
    if workload.downtime is Downtime.STOPPED:
        return _Effect.STOPS
    if workload.impact.verdict is Verdict.DELETED:
        return _Effect.REMOVED
    if workload.impact.restarts:
        return _Effect.RESTARTS if workload.is_certain else _Effect.MAY_RESTART
    return {Verdict.NEW: _Effect.ADDED, Verdict.SCALE_ONLY: _Effect.SCALED}.get(workload.impact.verdict)


def _describe(effect: _Effect, workloads: Sequence[WorkloadComparison]) -> str:
    names = _list_names(workloads)
    sentence = f"{first_few(names)} {effect.value[len(names) > 1]}{_count_places(workloads, workloads)}"
    restarts = effect in (_Effect.RESTARTS, _Effect.MAY_RESTART)
    fields = dict.fromkeys(_list_causes(workloads))
    if restarts and fields:
        sentence += f" for a change of {first_few([*map(code_span, fields)])}"
    if counts := ", ".join(_count_pods(effect, workloads)):
        sentence += f" ({counts})"
    return f"{sentence}. {_describe_downtime(workloads)}" if effect is _Effect.RESTARTS else sentence


def _list_names(workloads: Sequence[WorkloadComparison]) -> list[str]:
    return [*dict.fromkeys(code_span(workload.key.name) for workload in workloads)]


def _list_causes(workloads: Sequence[WorkloadComparison]) -> Iterator[str]:
    """Yield a word for each change that shapes pods: the pod's field, or else the end of its path."""
    for workload in workloads:
        for change in workload.impact.changes:
            names = list_field_names(change.path)
            if set(names).isdisjoint(HARMLESS_FIELDS):
                yield next(filter(POD_FIELD.fullmatch, names), names[-1])


def _count_pods(effect: _Effect, workloads: Sequence[WorkloadComparison]) -> Iterator[str]:
    parts = [part for workload in workloads for part in workload.impact.components]
    if effect in (_Effect.RESTARTS, _Effect.MAY_RESTART):
        parts = [part for part in parts if part.verdict is not Verdict.SCALE_ONLY]
    for count, noun in ((sum(part.pods for part in parts), "pod"), (sum(part.gpus for part in parts), "GPU")):
        if count:
            sign = f"{count:+}"[0] if effect is _Effect.SCALED else ""
            yield sign + plural(abs(count), noun)


def _describe_downtime(workloads: Sequence[WorkloadComparison]) -> str:
    own_updates = [workload for workload in workloads if workload.site]
    if not own_updates:
        return "Downtime depends on the rollout strategy"
    down = [workload for workload in own_updates if workload.downtime is Downtime.DURING_UPDATE]
    if not down:
        return _DOWNTIMES[max(workload.downtime for workload in workloads)]
    if len(down) < len(workloads):
        return f"Down meanwhile: {first_few(_list_names(down))}{_count_places(down, workloads)}"
    return "It is down meanwhile" if len(_list_names(down)) == 1 else "They are down meanwhile"


def _count_places(some: Sequence[WorkloadComparison], workloads: Sequence[WorkloadComparison]) -> str:
    """Return the number of places of `some` workloads, if their names do not identify them."""
    if len(_list_names(workloads)) == len(workloads):
        return ""
    return f" in {plural(len({workload.site or workload.pipeline for workload in some}), 'place')}"


def _describe_objects(changes: Sequence[ObjectChange]) -> str:
    clauses = (
        f"{code_span(f'{change.key.kind}/{change.key.name}')} "
        + ("is removed" if change.action is Action.REMOVED else "changes")
        for change in changes
    )
    return first_few([*dict.fromkeys(clauses)])
