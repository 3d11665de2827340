"""The actions that PullRequestPlanner chooses for each state of a pull request, with and without its gate."""

from copy import replace

from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.pull_request import PullRequest, PullRequestContent, PullRequestState
from gitops_rollout.forge.pull_requests.planner import (
    Merge,
    Propose,
    PullRequestAction,
    PullRequestPlanner,
    Reopen,
    Revise,
    Withdraw,
)
from gitops_rollout.output.gates.metadata import GateBranch, parse_gate_metadata
from gitops_rollout.output.gates.text.pull_request_body import render_pull_request

OURS, THEIRS = "main:rollouts", "main:elsewhere"
LABELS, REVIEWERS = frozenset({"gitops-rollout"}), frozenset({"mel"})


def gate_branch(
    step: str = "50pct", name: str = "chat", output: str = OURS, attempt: int = 1, gate: str = ""
) -> GateBranch:
    message = f"""\
Let serving/{name} take {step}

- something moves

Merge this to approve.

Rollout-Workload: serving/ModelServing/{name}
Rollout-Revision: r0123456789
Rollout-Step: {step}
Rollout-Attempt: {attempt}
Rollout-Effect: 0123456789abcdef{gate}
Rollout-Output: {output}
Gate-Base: 0123456789012345678901234567890123456789
"""
    metadata = parse_gate_metadata(message)
    assert metadata is not None
    return GateBranch(
        f"gitops-rollout/gate/serving/ms-{name}/{attempt}-{step}-01234567", "c", metadata, message
    )


class InMemoryForge:
    """An in-memory forge that applies the planner's actions."""

    def __init__(self) -> None:
        self.requests: dict[int, PullRequest] = {}

    def acts(self, *gates: GateBranch) -> list[PullRequestAction]:
        latest = list(self.requests.values())
        shown = {
            request.branch: request
            for request in sorted(latest, key=lambda o: (o.state is PullRequestState.OPEN, o.number))
        }
        return list(PullRequestPlanner(OURS, gates, shown, latest, LABELS, REVIEWERS).plan_actions())

    def settle(self, *gates: GateBranch) -> None:
        """Apply the planner's actions until there are none left."""
        for _ in range(5):
            acts = self.acts(*gates)
            if not acts:
                return
            for act in acts:
                self.do(act)
        raise AssertionError(f"it comes to no end: {acts}")

    def do(self, act: PullRequestAction) -> None:
        match act:
            case Propose(branch, says):
                number = len(self.requests) + 1
                self.requests[number] = PullRequest(number, "", branch, "c", PullRequestState.OPEN, says)
            case Reopen(request, says):
                self.change(request.number, state=PullRequestState.OPEN, content=says)
            case Revise(request, says):
                self.change(request.number, content=says)
            case Withdraw(request):
                self.change(request.number, state=PullRequestState.CLOSED)

    def change(self, number: int, **to: object) -> None:
        self.requests[number] = replace(self.requests[number], **to)  # type: ignore[arg-type]

    def opened(self) -> list[str]:
        return [
            request.branch for request in self.requests.values() if request.state is PullRequestState.OPEN
        ]


def test_gate_gets_one_pull_request_and_keeps_it() -> None:
    forge = InMemoryForge()
    forge.settle(gate_branch())
    forge.settle(gate_branch())
    assert [request.number for request in forge.requests.values()] == [1]


def test_user_edits_to_title_and_body_are_reverted() -> None:
    forge = InMemoryForge()
    forge.settle(gate_branch())
    wanted = forge.requests[1].content
    forge.change(1, content=PullRequestContent("Mine", ""))
    forge.settle(gate_branch())
    assert forge.requests[1].content == wanted


def test_reviewers_are_asked_once_when_the_gate_is_ready() -> None:
    forge = InMemoryForge()
    forge.settle(replace(gate_branch(), draft=True))
    assert not forge.requests[1].content.reviewers
    forge.settle(gate_branch())
    assert forge.requests[1].content.reviewers == REVIEWERS
    forge.change(1, content=replace(forge.requests[1].content, reviewers=frozenset()))
    assert forge.acts(gate_branch()) == []


def test_pull_request_with_copied_gate_metadata_is_ignored() -> None:
    forge = InMemoryForge()
    forge.settle(gate_branch())
    copied = replace(forge.requests[1], number=2, branch="my/own")
    forge.requests[2] = copied
    forge.settle(gate_branch())
    assert forge.requests[2] == copied


def test_long_body_is_truncated_and_keeps_its_metadata() -> None:
    gates = gate_branch()
    long = gates.message.replace("- something moves\n", "- `something` moves\n" * 10_000)
    says = render_pull_request(replace(gates, message=long), 0)
    assert len(says.body) < 65_536  # GitHub's limit; the others take more
    assert "the commit message has the rest" in says.body
    assert parse_gate_metadata(says.body) == gates.metadata


def test_next_gate_closes_the_previous_one_and_links_both() -> None:
    forge = InMemoryForge()
    forge.settle(gate_branch())
    forge.settle(gate_branch("100pct"))
    assert forge.opened() == [gate_branch("100pct").branch]
    assert "Replaced by #2" in forge.requests[1].content.body
    assert "Previous gate: #1" in forge.requests[2].content.body


def test_pull_request_closed_without_a_decline_is_reopened() -> None:
    forge = InMemoryForge()
    forge.settle(gate_branch())
    forge.change(1, state=PullRequestState.CLOSED)
    forge.settle(gate_branch())
    assert (forge.opened(), len(forge.requests)) == ([gate_branch().branch], 1)


def test_gate_whose_merge_did_not_count_gets_a_new_pull_request() -> None:
    forge = InMemoryForge()
    forge.settle(gate_branch())
    forge.change(1, state=PullRequestState.MERGED)
    forge.settle(gate_branch())
    assert (forge.opened(), len(forge.requests)) == ([gate_branch().branch], 2)


def test_pull_requests_of_other_pipelines_and_of_users_are_left_alone() -> None:
    forge = InMemoryForge()
    theirs = gate_branch(output=THEIRS)
    content = PullRequestContent("Theirs", theirs.message)
    forge.do(Propose(theirs.branch, content))
    forge.do(Propose("a-branch-of-mel", PullRequestContent("A change", "by hand")))
    assert forge.acts() == []


AUTOMATIC = gate_branch(gate="\nRollout-Gate: Automatic")


def test_automatic_gate_is_merged_unless_moved_edited_or_a_draft() -> None:
    forge = InMemoryForge()
    forge.do(*forge.acts(AUTOMATIC))
    assert forge.acts(AUTOMATIC) == [Merge(forge.requests[1])]
    assert forge.acts(replace(AUTOMATIC, commit="another")) == []
    (revised,) = forge.acts(replace(AUTOMATIC, edited=True))
    assert isinstance(revised, Revise)
    assert revised.content.body.startswith("**Edited: ")
    assert Merge(forge.requests[1]) not in forge.acts(replace(AUTOMATIC, draft=True))


STEPS = st.sampled_from(["1", "50pct", "100pct", "complete"])
STATES = st.sampled_from(PullRequestState)


@given(st.lists(st.tuples(st.none() | STEPS, st.integers(1, 3), STATES), max_size=8))
def test_open_pull_requests_match_the_gates_after_any_history(
    history: list[tuple[str | None, int, PullRequestState]],
) -> None:
    forge = InMemoryForge()
    for step, attempt, becomes in history:
        gates = [gate_branch(step, attempt=attempt)] if step else []
        forge.settle(*gates)
        assert forge.opened() == [gate.branch for gate in gates]
        for request in list(forge.requests.values()):
            if request.state is PullRequestState.OPEN:
                forge.change(request.number, state=becomes)
