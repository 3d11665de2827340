"""Test that a credential in a spec is masked in the dashboard, command output and commit messages, but not in
manifests.
"""

import json

import pytest

from tests import gitrepo
from tests.cli.shell import create_team, run
from tests.reconcile.support.specs import serving
from tests.service.dashboard_server import serve_dashboard


def spec(version, *more_args):
    secret = f"hunter{version}"
    args = [f"--hf-token={secret}a", f"model{version}", "--api-key", f"{secret}b", *more_args]
    container = {
        "env": [{"name": "HF_TOKEN", "value": f"{secret}c"}],
        "command": [
            "sh",
            "-c",
            f"export S3_SECRET={secret}d; exec vllm --max-num-batched-tokens {version}024",
        ],
        "args": args,
    }
    return serving() + "".join(
        f"            {key}: {json.dumps(value)}\n" for key, value in container.items()
    )


OLD, NEW = spec(1), spec(2, "--password", "hunter2e")


@pytest.fixture(scope="module")
def team(tmp_path_factory):
    team = create_team(tmp_path_factory.mktemp("masked"))
    for name, text in (("old.yaml", OLD), ("new.yaml", NEW)):
        (team.folder / name).write_text(text)
        team.commit({"chat.yaml": text})
        result = team("once")
        assert (result.code, "hunter" in result.out + result.err) == (0, False)
    return team


def assert_masked(text):
    assert "hunter" not in text
    assert all(shown in text for shown in ("HF_TOKEN", "***(before)", "***(after)", "tokens 2024", "model2"))


@pytest.mark.slow
@pytest.mark.parametrize("form", ["text", "markdown", "json"])
def test_diff_masks_credentials(team, form):
    assert_masked(run("diff", team.folder / "old.yaml", team.folder / "new.yaml", "-o", form).out)


@pytest.mark.parametrize("form", ["text", "json"])
def test_status_masks_credentials(team, form):
    assert_masked(team("status", "chat", "--verbose", "-o", form).out)
    assert "hunter" not in team("status", "chat", "-o", form).out


def test_gate_commits_mask_credentials(team):
    assert_masked(gitrepo.git(team.output, "log", "--all", "--format=%B"))


def test_dashboard_and_api_mask_credentials(team):
    with serve_dashboard(team) as page:
        for root in ("/rollouts", "/api/v1/rollouts"):
            assert_masked(page(f"{root}/default/serving/ms/chat").text)


def test_manifests_and_patches_stay_exact(team):
    assert "hunter1c" in team.published()
    assert "hunter1c" in team("render", "ms/chat", "-n", "serving").out
    assert (
        "hunter2c" in run("diff", team.folder / "old.yaml", team.folder / "new.yaml", "-o", "jsonpatch").out
    )
