"""The inputs for rendering a gate's text, and the "By merging you confirm" list that most gates share."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from gitops_rollout.api.impact import ComponentImpact, Impact, Verdict
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.attempts import AttemptRecord
from gitops_rollout.output.gates.text.rollback_notice import RollbackCause
from gitops_rollout.planner.state.external_checks import ExternalCheck
from gitops_rollout.planner.state.facts import EMPTY_OBSERVATION, Observation
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies.own_sizes import controls_of
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.planner.transitions import required_facts
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History

DETAILS_HEADING = "Details:"
STEP_HEADING = "In this step:"


class ChecklistHeading(str):
    """A line that begins a paragraph of things to check. A group gate repeats these paragraphs."""

    __slots__ = ()


class FactsHeading(ChecklistHeading):
    """The heading of a list of facts that, with `proof: Cluster`, the service checks instead."""

    __slots__ = ()


class DetailHeading(str):
    """A line that begins a paragraph which a pull request folds."""

    __slots__ = ()


class QueriesHeading(ChecklistHeading, DetailHeading):
    """The heading of a checklist that is folded, because the summary has its results."""

    __slots__ = ()


CONFIRM_HEADING = FactsHeading("By merging you confirm that:")


@dataclass(frozen=True, slots=True)
class GateContext:
    """Everything that is needed to render the text of one workload's gate."""

    state: State
    impact: Impact | None
    """The semantic diff of the revision: what changes and what restarts."""
    revision_description: str
    """A description of the revision for display."""
    cli_target: str
    """The workload as CLI arguments, such as `ms/chat -n serving`."""
    kind: Kind
    """The workload's kind, configured for its current strategy."""
    history: History
    """The workload's recorded revisions."""
    source_description: str = ""
    """The author and subject of the source commit that introduced the revision; empty if unavailable."""
    observation: Observation = EMPTY_OBSERVATION
    """The observations from the cluster and from metrics."""
    external_checks: tuple[ExternalCheck, ...] = ()
    needs_no_merge: bool = False
    """The gate needs no merge: it exists only to carry the commit statuses of external checks."""
    pipeline: str = ""
    """The pipeline's name if titles and commands have to show it, otherwise empty."""
    policy_weakenings: tuple[str, ...] = ()
    """The ways in which the policy is weaker than at the last rollout."""
    rollback_cause: RollbackCause = RollbackCause()  # noqa: RUF009  # frozen
    warnings: tuple[str, ...] = ()
    """The warnings of the pass that a reviewer has to see."""
    may_be_grouped: bool = False
    """Whether the message needs the summary from which a group gate is built."""
    targets: tuple[str, ...] = ()
    """The backends of each revision, if the user keeps their own route."""
    setbacks: tuple[AttemptRecord, ...] = ()
    """The earlier attempts with this revision that failed or were aborted, newest first."""

    def footprint(self, key: WorkloadKey, revision: str) -> Sequence[ComponentImpact]:
        """Return the pods and GPUs of a recorded revision at its full size."""
        text, controls = self.history[revision].text, controls_of(self.kind, self.state, revision)
        return self.kind.footprint(self.history.spec(key, text, controls), Verdict.NEW)


def is_checked_by_service(state: State, gate: Gate) -> bool:
    return state.accepted.parsed_policy.proof is Proof.CLUSTER and bool(required_facts(state, gate))


def describe_acceptance(state: State) -> str:
    """Describe the evidence that the workload's route is in effect."""
    return route_of(state, routing.effective_route(state)).acceptance


def step_section(state: State, gate: Gate, moves: Iterable[str]) -> list[str]:
    """List the replicas that a step moves within one object, and the candidate that it abandons."""
    lines = list(moves)
    if state.phase.abandons_candidate:
        lines.append(f"- {state.candidate} is abandoned: its pods restart")
    return [STEP_HEADING, *(lines or [f"- no pod moves: {gate.revision} continues from its current step"])]


def confirmation_lines(*facts: str, then: str = "") -> list[str]:
    """Format the facts that a reviewer confirms by merging, followed by the sentence `then`, if any."""
    last = len(facts) - 1
    listed = [f"- {fact}{'.' if index == last else ';'}" for index, fact in enumerate(facts)]
    return [CONFIRM_HEADING, *listed, *([then] if then else [])]
