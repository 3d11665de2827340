"""Let the probe allow the changes that a gate has predicted, and that a person has accepted by its merge."""

import glob
from dataclasses import dataclass, fields, replace

from gitops_rollout.api.policy.policy import GateMode
from gitops_rollout.api.policy.probe import AnswerChange, Probe
from gitops_rollout.kinds.revision.client_changes import predict_client_changes
from gitops_rollout.kinds.revision.model_weights import list_weights
from gitops_rollout.revision.history import History
from gitops_rollout.rollout.state.model import State


@dataclass(frozen=True, slots=True)
class _RelaxedProbe(Probe):
    accepted: tuple[AnswerChange, ...] = ()
    """Kept apart from `answer_changes`, which messages ask the user to edit."""

    def allows(self, change: AnswerChange | None) -> bool:
        return change in (*self.answer_changes, *self.accepted)


def allow_accepted_changes(probe: Probe, history: History, state: State) -> Probe:
    if state.candidate is None or state.affectsClients != state.candidate:
        return probe
    changes = predict_client_changes(history[state.stable].text, history[state.candidate].text)
    lost = [(name, change.successor) for change in changes for name in change.lost_names]
    contexts = (probe.context_length, *(change.context for change in changes))
    return replace(
        _RelaxedProbe(*(getattr(probe, field.name) for field in fields(Probe))),
        renamed_models=(*probe.renamed_models, *(pair for pair in lost if pair[1])),
        ignored_models=(*probe.ignored_models, *(glob.escape(name) for name, new in lost if not new)),
        context_length=min(filter(None, contexts), default=0),
        accepted=tuple(answer for change in changes for answer in change.answer_changes),
    )


def has_approved_model(history: History, state: State) -> bool:
    """Return whether the candidate's spec names other weights, and only a person can have started it."""
    if state.candidate is None:
        return False
    steps = state.accepted.parsed_policy.steps
    is_approved = (
        any(step.gate is not GateMode.AUTOMATIC for step in steps[: None if state.runs_without_stable else 1])
        or state.approvals.promotion is not None
        or (state.affectsClients == state.candidate and not state.brokenStable)
    )
    old, new = (list_weights(history[revision].text) for revision in (state.stable, state.candidate))
    # A revision that only adds a model says nothing about the others.
    return is_approved and bool(old - new)
