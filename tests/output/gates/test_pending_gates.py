"""With a forge, the next gate opens early as a draft. It changes no file and approves nothing."""

import pytest

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.reconcile.gate_approval import Approver, GateToMerge, merge_gate
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from tests import gitrepo
from tests.prepared import committed_once
from tests.reconcile.support import specs
from tests.reconcile.support.observed import ObservedWorld
from tests.reconcile.support.world import World, key, partition

UNREACHABLE_FORGE = ForgeSettings(
    url="https://127.0.0.1:1",
    repository="platform/rollouts",
    token=Secret(env="PATH"),
    kind=ForgeKind.GITEA,
    labels=(),
    remind_after=0,
)


@pytest.fixture
def soaking(world: World) -> World:
    """A world in which the first step of `chat` is soaking. Its forge is unreachable."""
    world.configure(forge=UNREACHABLE_FORGE)
    _take_a_step(world)
    return world


@committed_once
def _take_a_step(world: World) -> None:
    world.commit({"specs/policy.yaml": specs.policy(spec="{steps: [1, 50%, 100%], soak: 30m}")})
    world.commit({"specs/chat.yaml": specs.serving(image="vllm:1", policy="steps")})
    world.poll()
    world.commit({"specs/chat.yaml": specs.serving(image="vllm:2", policy="steps")})
    world.poll()
    world.merge()
    world.settle()


def changed_files(world: World, gate: str) -> str:
    return gitrepo.git(world.output, "diff", "--name-only", "main", gate)


@pytest.mark.slow
def test_the_next_gate_is_an_empty_draft_while_the_step_soaks(soaking: World) -> None:
    message = gitrepo.git(soaking.output, "log", "-1", "--format=%B", soaking.gate())
    assert "- Waiting: step 1 soaks until 2026-05-01T12:30:00Z" in message
    assert changed_files(soaking, soaking.gate()) == ""


@pytest.mark.slow
def test_a_draft_names_what_the_cluster_must_show_in_plain_words(tmp_path) -> None:
    world = ObservedWorld(tmp_path)
    world.configure(forge=UNREACHABLE_FORGE)
    world.commit({"specs/policy.yaml": specs.policy(spec="{steps: [1, 100%], proof: Cluster}")})
    for image in ("vllm:1", "vllm:2"):
        world.commit({"specs/chat.yaml": specs.serving(image=image, policy="steps")})
        world.settle()
    message = " ".join(gitrepo.git(world.output, "log", "-1", "--format=%B", world.gate()).split())
    assert "Waiting: the next step needs the cluster to sync" in message


def test_a_draft_is_not_rewritten_until_the_soak_ends(soaking: World) -> None:
    draft = soaking.refs()
    soaking.later(minutes=20)
    assert soaking.settle().had_nothing_to_push
    assert soaking.refs() == draft
    soaking.later(minutes=20)
    soaking.settle()
    assert "capacity/modelserving.yaml" in changed_files(soaking, soaking.gate())


@pytest.mark.slow
def test_a_draft_that_is_merged_approves_nothing(soaking: World) -> None:
    before = partition(soaking)
    soaking.merge()
    soaking.settle()
    soaking.later(minutes=40)
    soaking.settle()
    assert (partition(soaking), len(soaking.gates())) == (before, 1)
    soaking.merge()
    soaking.settle()
    assert partition(soaking) != before


def test_a_command_does_not_approve_a_draft(soaking: World) -> None:
    report = WorkloadReport(key(), gate_branch=soaking.gate())
    with soaking.open() as pipeline, pytest.raises(Refused, match="draft"):
        merge_gate(
            pipeline.output,
            pipeline.pipeline,
            GateToMerge(report.gate_branch, [report.key]),
            pipeline.committer,
            Approver("mel", soaking.now),
        )


def test_status_does_not_show_a_draft_as_an_open_gate(soaking: World) -> None:
    soaking.later(minutes=40)
    with soaking.open() as pipeline:
        (chat,) = pipeline.status(soaking.now).workloads
    assert chat.gate_branch == ""


def test_without_a_forge_no_draft_is_opened(soaking: World) -> None:
    soaking.configure(forge=None)
    soaking.settle()
    assert soaking.gates() == []
