"""Short phrases about a step, for titles and summaries.

They give the step's position (`2/3`), a readable version name (`vllm 0.10.2`), the pods that restart (`4 pods
with 8 GPUs`), and the gate that comes next.
"""

from collections.abc import Sequence

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.images import Image
from gitops_rollout.api.impact import ComponentImpact, Impact, Surge, Verdict
from gitops_rollout.api.policy.policy import GateMode
from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.output.gates.text.changed_settings import describe_changed_field, describe_changed_setting
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.next_merge import needs_merge
from gitops_rollout.planner.state.gate import COMPLETE, DRAINED, Gate, rollout_steps
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.traffic import routing
from gitops_rollout.workloads.revisions.describe import list_images

COMPLETE_COMES_NEXT = f"the gate `{COMPLETE}` ends the rollout"
_MAX_TITLE_CHARS = 72
"""The preferred limit for a commit subject. A long workload name may exceed it."""


def step_position(context: GateContext, gate: Gate) -> str:
    """Return the step's position, such as `2/3`; empty if the gate is not for a step."""
    return position_of_step(context, gate.base_step)


def position_of_step(context: GateContext, name: str) -> str:
    """Return the position of the step with this name; empty if the rollout has none."""
    names = [step.name for step in rollout_steps(context.kind, context.state)]
    if name not in names:
        return ""
    # A kind that does not `split` is updated all at once, whatever steps the policy lists.
    return f"{names.index(name) + 1}/{len(names)}" if context.kind.splits else "1/1"


def version_names(context: GateContext, revision: str) -> list[str]:
    """Return display names for a revision, the most descriptive first: `vllm 0.10.2`, `0.10.2`, its own name.

    If no image distinguishes it from the other revision, a changed flag, variable or field is used.
    """
    state, history = context.state, context.history
    other = state.stable if revision != state.stable else state.candidate or state.offered
    record, other_record = history.get(revision), history.get(other)
    all_images = [*dict.fromkeys(list_images(record.text))] if record is not None else []
    new_images = [
        image for image in all_images if other_record is None or image not in list_images(other_record.text)
    ]
    if not new_images:
        setting = describe_changed_setting(record.text, other_record.text) if record and other_record else ""
        if not setting and context.impact is not None and context.impact.changes:
            change = context.impact.changes[0]
            setting = describe_changed_field(change.path, change.new if revision == state.offered else None)
        return [f"{revision} ({setting})", setting] if setting else [revision]
    name, tag = _split_image(new_images[0])
    more = f" and {len(new_images) - 1} more" if len(new_images) > 1 else ""
    return [f"{name} {tag}{more}", f"{tag}{more}", revision]


def _split_image(image: str) -> tuple[str, str]:
    """Return an image's short name, and its tag or else the first digits of its digest."""
    name, tag, digest = Image.parse(image)
    return name, tag or digest.removeprefix("sha256:")[:10] or "latest"


def fit_title(prefix: str, endings: list[str]) -> str:
    """Append to `prefix` the first of `endings` that fits the title length, or the shortest if none fits."""
    lines = [f"{prefix}{ending}" for ending in endings]
    return next((line for line in lines if len(line) <= _MAX_TITLE_CHARS), min(lines, key=len))


def fit_version_title(prefixes: Sequence[str], versions: list[str]) -> str:
    """Like `fit_title`, but shorten the prefix before the version gives way to the revision's name."""
    titles = (fit_title(prefix, versions[:-1] or versions) for prefix in prefixes)
    fitting = next((title for title in titles if len(title) <= _MAX_TITLE_CHARS), None)
    return fitting or fit_title(prefixes[-1], versions)


def describe_pod_update(state: State, impact: Impact | None) -> str:
    """Describe what a rollout does to the pods. `status` and the gate both use these words."""
    verb = "replace" if is_parallel(state.strategy) else "update"
    changing = [component.name for component in restarting_components(impact)]
    components = impact.components if impact is not None else ()
    if changing and any(component.verdict is Verdict.NO_CHANGE for component in components):
        return f"{verb} the pods of {first_few(changing)}"
    return f"{verb} all pods"


def later_approved_steps(context: GateContext, gate: Gate) -> list[str]:
    """Return the later steps that this merge also approves, each with its traffic or else its replicas."""
    if not gate.approves_rest:
        return []
    steps = rollout_steps(context.kind, context.state)
    names = [step.name for step in steps]
    later = steps[names.index(gate.base_step) + 1 :] if gate.base_step in names else steps
    return [
        f"`{step.name}` ({step.traffic.weight}% of traffic)"
        if step.traffic and step.traffic.weight and not routing.wants_service_route(context.state)
        else f"`{step.name}` ({step.replicas} of the replicas)"
        for step in later
        if step.gate is GateMode.ONCE
    ]


def describe_next_gate(context: GateContext, gate: Gate) -> str:
    """Describe how long a step soaks (runs before the next gate opens), and the gate that comes next."""
    steps = rollout_steps(context.kind, context.state)
    names = [step.name for step in steps]
    index = names.index(gate.base_step) if gate.base_step in names else len(names) - 1
    is_last = index == len(names) - 1 or not context.kind.splits
    promoted = context.state.approvals.promotion
    is_skipped = promoted is not None and promoted.step in (*names[index + 1 :], COMPLETE)
    soak = 0 if is_skipped else steps[index].soak
    soak_phrase = f"this step soaks for {format_duration(soak)}, then " if soak else ""
    if soak and steps[index].may_end_early(context.state.accepted.parsed_policy.proof):
        soak_phrase = "this step soaks until its checks have enough evidence, then "
    if is_last:
        return soak_phrase + _describe_ending(context, gate)
    next_step = f"step {index + 2} (`{names[index + 1]}`)"
    if needs_merge(context, gate, names[index + 1], adds_replicas=True):
        return f"{soak_phrase}{next_step} gets its own gate"
    return f"{soak_phrase}{next_step} follows automatically"


def _describe_ending(context: GateContext, gate: Gate) -> str:
    if needs_merge(context, gate, COMPLETE):
        return COMPLETE_COMES_NEXT
    if context.state.has_route and gate.step != DRAINED and needs_merge(context, gate, DRAINED):
        return f"the gate `{DRAINED}` stops the old pods, and the rollout completes"
    return "the rollout completes automatically"


def describe_step_restarts(context: GateContext, gate: Gate) -> str:
    """Describe the pods and GPUs that this step alone restarts; empty if none can be attributed to it."""
    state, after = context.state, gate.partition or {}
    replaces_candidate = state.phase.abandons_candidate
    # A partition is the number of replicas that stay on stable. Without one, all of them do.
    current = (state.partition or {}) if state.candidate == gate.revision else {}
    pods, gpus, exact, moves_all = 0, 0, True, True
    for component in restarting_components(context.impact):
        # If the rollout counts whole groups, all components share the count under WHOLE.
        name = component.name if component.name in gate.counts else WHOLE
        count = gate.counts.get(name, 0)
        moved = min(current.get(name, count), count) - after.get(name, count) + gate.renumbered.get(name, 0)
        if count and moved > 0:
            # Add the fraction moved/count of the component's pods and GPUs, rounded up.
            pods += -(-component.pods * moved // count)
            gpus += -(-component.gpus * moved // count)
            exact = exact and component.pods * moved % count == 0
            moves_all = moves_all and moved == count
    if not pods:
        return ""
    qualifier = "" if exact else "about "
    if replaces_candidate and not moves_all:
        qualifier = "at least "  # the abandoned candidate's pods restart too
    return f"{qualifier}{format_pods_and_gpus(pods, gpus)}"


def restarting_components(impact: Impact | None) -> list[ComponentImpact]:
    """Return the components whose pods are replaced or added by a new revision."""
    components = impact.components if impact is not None else ()
    return [
        component
        for component in components
        if component.pods and component.verdict in (Verdict.RESTART, Verdict.TOPOLOGY)
    ]


def sum_pods_and_gpus(components: Sequence[ComponentImpact]) -> tuple[int, int]:
    return sum(part.pods for part in components), sum(part.gpus for part in components)


def format_pods_and_gpus(pods: int, gpus: int) -> str:
    """Format a phrase such as `4 pods with 8 GPUs`."""
    with_gpus = f" with {plural(gpus, 'GPU')}" if gpus else ""
    return f"{plural(pods, 'pod')}{with_gpus}"


def describe_surge(surge: Surge) -> str:
    """Describe the spare capacity that a rollout needs: in GPUs, or in pods if it adds no GPU."""
    amount = plural(surge.gpus, "extra GPU") if surge.gpus else plural(surge.pods, "extra pod")
    return f"the whole rollout peaks at {amount}"
