"""Input that one command accepts under the configured limits is read by all of them."""

import pytest

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.single_document import load_single_or_none
from tests import gitrepo
from tests.cli.shell import create_team, run
from tests.reconcile.support.specs import serving

pytestmark = pytest.mark.slow

THING = "---\napiVersion: example.com/v1\nkind: Thing\nmetadata: {name: thing, namespace: serving}\nspec: "


def nested(depth):
    return "{a: " * depth + "1" + "}" * depth


def deep(depth):
    plugins = f"  plugins: [{{name: demo-pod-tweaks, type: BuiltIn, config: {nested(depth - 4)}}}]\n"
    return f"{serving(extra=plugins)}{THING}{{image: engine:1, deep: {nested(depth - 2)}}}\n"


SOURCES = {
    "{}": deep(64),
    "{depth: 300}": deep(300),
    "{fileBytes: 8000000}": f"{serving()}{THING}[engine:1, &text {'x' * 10**6}{', *text' * 5}]\n",
}


@pytest.mark.parametrize("limits", SOURCES)
def test_accepted_input_is_compared_rolled_out_and_aborted(tmp_path, monkeypatch, limits):
    team, old, new = create_team(tmp_path), tmp_path / "old.yaml", tmp_path / "new.yaml"
    team.configure("")
    team.settings.write_text(f"{team.settings.read_text()}limits: {limits}\n")
    monkeypatch.setenv("GITOPS_ROLLOUT_CONFIG", str(team.settings))
    for file, image in ((old, "engine:1"), (new, "engine:2")):
        file.write_text(SOURCES[limits].replace("engine:1", image))
        team.commit({"chat.yaml": file.read_text()})
        team.settle()
    assert "CHANGED" in run("diff", old, new, "-o", "json").out
    assert [run("validate", new).code, run("simulate", old, new).code] == [0, 0]
    gitrepo.git(team.output, "update-ref", "refs/heads/main", *team.gates())
    team.settle()
    assert [team(command, "chat").code for command in ("status", "history", "render")] == [0, 0, 0]

    team.settings.unlink()
    assert team("abort", "chat").code == 0
    assert "engine:1" in team.published()


def test_aliases_in_a_published_file_stay_bounded():
    raw = f"[&text {'x' * 10**6}{', *text' * 9}]".encode()
    assert load(raw, Limits(file_bytes=10**8))
    assert load_single_or_none(raw) is None
