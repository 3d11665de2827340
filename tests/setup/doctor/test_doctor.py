"""Test `doctor`, which checks a pipeline's access without leaving changes behind, and `doctor upgrade`."""

from datetime import timedelta

import pytest

from gitops_rollout.setup.doctor.cluster_checks import check_clock
from tests import gitrepo
from tests.cli.shell import Team, run
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import NOON

pytestmark = pytest.mark.slow


def test_healthy_pipeline_passes_and_no_probe_branch_remains(stable: Team) -> None:
    before = gitrepo.git(stable.output, "for-each-ref")
    assert (stable("doctor").code, gitrepo.git(stable.output, "for-each-ref")) == (0, before)


def test_server_that_rejects_gate_branches_is_reported(stable: Team) -> None:
    hook = stable.output / "hooks" / "update"
    hook.parent.mkdir(exist_ok=True)
    hook.write_text(
        "#!/bin/sh\ncase $1 in refs/heads/gitops-rollout/*) echo no gates here >&2; exit 1;; esac\n"
    )
    hook.chmod(0o755)
    result = stable("doctor", "-o", "json")
    fine = {row["check"]: row["fine"] for row in result.json["checks"]}
    assert (result.code, fine) == (3, {"source": "yes", "output": "no"})


def test_missing_source_branch_is_named(stable: Team) -> None:
    result = stable("doctor", "--source-branch", "trunk")
    assert (result.code, "it has no branch trunk" in result.out) == (3, True)


@pytest.mark.parametrize(
    ("ahead", "said"), [(2, "within 5 s"), (90, "drains end early"), (-90, "drains end late")]
)
def test_clock_skew_is_reported_with_its_effect_on_drains(ahead: int, said: str) -> None:
    assert said in check_clock(NOON + timedelta(seconds=ahead), NOON).description


def run_doctor_upgrade(team: Team, *words: str) -> tuple[int, str, int, str]:
    result = run("doctor", "upgrade", *words, *team.where[:6], "-o", "json")
    (workload,) = result.json["workloads"]
    return result.code, workload["restarts"], workload["pods"], workload["advice"]


@pytest.mark.parametrize(
    ("old", "new", "outcome", "advice"),
    [
        ("v0.4", "v1.0", (4, "maybe", 4), "parking is not known to prevent restarts"),
        ("v1.0", "v1.0.0", (0, "no", 0), "runs already"),
        ("v1.0", "v1.1", (0, "no", 0), "by meaning"),
    ],
)
def test_an_upgrade_is_judged_by_both_versions(
    stable: Team, old: str, new: str, outcome: tuple[int, str, int], advice: str
) -> None:
    assessment = run_doctor_upgrade(stable, "--from", old, "--kthena", new)
    assert (assessment[:3], advice in assessment[3]) == (outcome, True)


def test_in_mid_rollout_the_advice_is_to_end_it_first(stable: Team) -> None:
    stable.commit({"chat.yaml": serving(image="engine:2", policy="steps")})
    stable("once")
    stable("gate", "approve", "ms/chat", "-n", "serving")
    *_, pods, advice = run_doctor_upgrade(stable, "--from", "v0.4", "--kthena", "v1.0")
    assert (pods, advice.startswith("finish or abort")) == (4, True)


def test_dynamo_upgrade_is_reported_as_a_possible_restart(team: Team) -> None:
    team.copy(ROOT / "examples/06-graph-by-requests/specs")
    team("once")
    assert run_doctor_upgrade(team, "--dynamo", "1.5.0")[:3] == (4, "maybe", 8)
