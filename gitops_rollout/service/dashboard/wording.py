"""Phrases that the dashboard, its API and the notifications share."""

from gitops_rollout.api.failures import Component
from gitops_rollout.api.policy.policy import Step
from gitops_rollout.api.text.wording import plural
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX
from gitops_rollout.reconcile.report.reasons import Health
from gitops_rollout.service.dashboard.rows import Row

_ACTIVITIES = {
    Component.PASS: "reconciling",
    Component.SOURCE: "reading the source",
    Component.FORGE: "access to the forge",
    Component.APPLY: "applying the output",
    Component.CLUSTER: "access to the cluster",
    Component.METRICS: "querying Prometheus",
    Component.NOTIFICATION: "sending notifications",
    Component.HAND_OVER: "the hand-over from the old owners",
}
APPROVE, ABORT = "Approve", "Abort"
_COMMAND_LABELS = {
    "gitops-rollout gate approve": APPROVE,
    "gitops-rollout gate retry": "Retry",
    "gitops-rollout abort": ABORT,
    "gitops-rollout resume": "Resume",
    "gitops-rollout check pass": "Pass the check",
    "gitops-rollout once": "Run a pass",
    "gitops-rollout": "Run",
    "kubectl get": "Inspect",
    "kubectl": "Run",
}
"""By the first words of a command. The first match wins."""


def describe_failing(component: Component, *, recovered: bool = False) -> str:
    """Describe a failure or its end: `querying Prometheus is failing`."""
    return f"{_ACTIVITIES[component]} {'works again' if recovered else 'is failing'}"


def describe_replicas(step: Step) -> str:
    """Describe the replicas that a step gives the candidate."""
    replicas = step.replicas
    return f"{replicas} of the replicas" if replicas.percent else plural(int(replicas.number), "replica")


def describe_traffic(step: Step) -> str:
    """Describe the traffic that a step sends to the candidate; empty without a route."""
    if step.traffic is None:
        return ""
    header = ["requests with the canary header"] if step.traffic.header else []
    weight = [f"{step.traffic.weight}% of the traffic"] if step.traffic.weight else []
    return " and ".join([*weight, *header])


def describe_step_size(step: Step) -> str:
    """Describe both the replicas and the traffic of a step."""
    return ", ".join(filter(None, (describe_replicas(step), describe_traffic(step))))


def describe_decision(row: Row) -> str:
    """Describe an abort or a rollback with its author and reason; empty if there is none."""
    if (decision := row.decision) is None:
        return ""
    action = "rollback to" if decision.command == "rollback" else "abort of"
    revision = describe_images(decision.revision) or decision.revision
    by = f" by {decision.by}" if decision.by else ""
    return f"{action} {revision}{by}{f': {decision.reason}' if decision.reason else ''}"


def describe_images(label: str) -> str:
    """Return the images in a label such as `r4f… (vllm:0.10.2, commit 8a…)`."""
    return label.partition(" (")[2].removesuffix(")").split(", commit ")[0]


def describe_open_gate(row: Row) -> str:
    """Describe the effect of a step's open gate; empty for any other gate."""
    steps = [step.name for step in row.position.steps] if row.position else []
    name = row.open_gate.removesuffix(TRAFFIC_SUFFIX)
    if name not in steps or row.health is not Health.NEEDS_APPROVAL:
        return ""
    action = "starts" if name == row.open_gate else "moves the traffic of"
    return f"approving {action} step {steps.index(name) + 1}"


def list_commands(row: Row) -> list[tuple[str, str]]:
    """Return the commands that end or inspect a workload's wait, each with a label; the abort comes last."""
    if row.due_rollback is not None:
        return [(step.purpose, step.command) for step in row.due_rollback.steps]
    texts = (row.waiting.command, row.waiting.how, row.waiting.back) if row.waiting is not None else ()
    labelled = [(label, text) for text in dict.fromkeys(texts) if (label := _command_label(text))]
    return sorted(labelled, key=lambda pair: pair[0] == ABORT)


def describe_next_action(row: Row) -> str:
    """Return the advice for ending a wait, unless it is a command or just the pull request's link."""
    how = row.waiting.how if row.waiting is not None else ""
    return "" if _command_label(how) or (row.link and row.link in how) else how


def _command_label(text: str) -> str:
    return next((label for start, label in _COMMAND_LABELS.items() if text.startswith(f"{start} ")), "")
