"""Check the documentation against the program: run its command lines, parse its YAML and resolve
its links.
"""

import ast
import re
import shlex
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from gitops_rollout.api.policy.freezes import read_freeze
from gitops_rollout.api.policy.parsing import read_policy, read_rollout
from gitops_rollout.api.policy.probe_requests import read_probe_requests
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.cli.app import COMMANDS as TABLE
from gitops_rollout.source.helm.release import read_release
from gitops_rollout.source.items import ItemCategory, SourceItem
from tests.cli.shell import Team, run
from tests.cli.support import json_keys
from tests.project.checkout import ROOT, checkout_files, path_id
from tests.reconcile.support.specs import policy, serving

PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
LINKED = [page for page in checkout_files("*.md") if not page.is_relative_to(ROOT / "tests")]
COMMANDS = (ROOT / "docs/reference/cli.md").read_text(encoding="utf-8")
GROUPS = ("check", "gate", "router")


def code_blocks(page: Path, language: str) -> list[str]:
    """Return the fenced code blocks of one language in a page."""
    matches = re.findall(rf"^```{language}\n(.*?)^```", page.read_text(encoding="utf-8"), re.M | re.S)
    return [str(block) for block in matches]


def yaml_examples() -> list[dict[str, Any]]:
    """Parse the YAML examples of all pages, except those with a `…` placeholder."""
    texts = [text for page in PAGES for block in code_blocks(page, "yaml") for text in block.split("\n---\n")]
    return [yaml.safe_load(text) for text in texts if "…" not in text]


def command_names() -> set[str]:
    """Return the names of all visible commands, with subcommands as in `gate approve`."""
    visible = {"doctor"}  # alone it is `doctor check`
    for entry in (command for command in TABLE if not command.hidden):
        inner = getattr(entry.real_command, "commands", None)
        visible |= {f"{entry.name} {name}" for name in inner} if inner else {entry.name}
    return visible


def test_example_session_in_the_command_reference_runs(
    team: Team, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    team.commit({"policy.yaml": policy(), "chat.yaml": serving(policy="steps")})
    team("once")
    team.commit({"chat.yaml": serving(image="engine:2", policy="steps")})
    checkout = tmp_path / "local"
    subprocess.run(["git", "clone", "-q", team.source, checkout], check=True)
    monkeypatch.chdir(checkout)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "xdg"))
    run("init", team.source, team.output, "--kthena", "v1.1")
    (day,) = code_blocks(ROOT / "docs/reference/cli.md", "sh")
    lines = day.splitlines()
    assert {line: run(*shlex.split(line)[1:]).code for line in lines} == dict.fromkeys(lines, 0)


def test_every_command_is_documented_and_has_help() -> None:
    for name in command_names():
        assert f"| `{name}" in COMMANDS
        assert run(*name.split(), "--help").code == 0


def test_every_command_used_in_the_docs_exists() -> None:
    inline = [
        line for page in PAGES for line in re.findall(r"`(gitops-rollout [^`]*)`", page.read_text("utf-8"))
    ]
    lines = [line for page in PAGES for block in code_blocks(page, "sh") for line in block.splitlines()]
    words = [line.split()[1:3] for line in [*inline, *lines] if line.startswith("gitops-rollout ")]
    typed = {" ".join(pair) if pair[0] in GROUPS else pair[0] for pair in words}
    assert {"once", "gate approve", "diff"} <= typed
    assert typed - command_names() <= {"--version"}


def suggested_commands() -> set[str]:
    """Return the commands that the program's messages suggest."""
    sources = (path.read_text(encoding="utf-8") for path in checkout_files("gitops_rollout/*.py"))
    nodes = [
        node for source in sources if "gitops-rollout " in source for node in ast.walk(ast.parse(source))
    ]
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    values = (node.value for node in nodes if isinstance(node, ast.Constant) and node not in docstrings)
    texts = (value for value in values if isinstance(value, str))
    return {
        command for text in texts for command in re.findall(r"gitops-rollout ((?:gate )?[a-z][a-z-]*)", text)
    }


def test_every_command_suggested_by_a_message_exists() -> None:
    assert {"abort", "gate retry", "once"} <= suggested_commands()
    assert suggested_commands() - command_names() - {"check"} == set()


def test_documented_settings_are_valid() -> None:
    shown = [document for document in yaml_examples() if "pipelines" in document]
    assert shown
    assert [len(read_settings(document).pipelines) for document in shown] == [
        len(document["pipelines"]) for document in shown
    ]


def test_every_setting_is_documented() -> None:
    schema = Settings.model_json_schema()
    parts = [schema, *schema["$defs"].values()]
    known = {name for part in parts for name in part.get("properties", {})}
    documented = set(re.findall(r"\w+", "\n".join(page.read_text("utf-8") for page in PAGES)))
    assert {"sshKeyFile", "confirmDeletion"} <= known
    assert known - documented == set()


KINDS = {"modelserving": "ModelServing", "dgd": "DynamoGraphDeployment", "deployment": "Deployment"}
READERS: dict[str, Callable[[dict[str, Any]], tuple[object, tuple[Problem, ...]]]] = {
    "RolloutPolicy": read_policy,
    "RevisionRollout": lambda document: read_rollout(document, "default", KINDS),
    "Freeze": read_freeze,
    "ProbeRequests": read_probe_requests,
    "ChartRelease": lambda document: (
        read_release(SourceItem(ItemCategory.RELEASE, 0, file="specs/production/a.yaml", value=document)),
        (),  # an invalid one raises
    ),
}


def test_documented_policies_are_valid() -> None:
    shown = [
        document
        for document in yaml_examples()
        if str(document.get("apiVersion")).startswith("gitops-rollout.io/")
    ]
    assert {document["kind"] for document in shown} == set(READERS)
    assert [problems for document in shown for problems in READERS[document["kind"]](document)[1:]] == [
        ()
    ] * len(shown)


def test_every_documented_policy_field_is_accepted(tmp_path: Path) -> None:
    spec = (
        "{steps: [{name: one, replicas: 1, soak: 90s, gate: Merge}, 100%], soak: 1h30m, gate: Merge, "
        "proof: Manual, suspend: false, deletion: Keep, revisionHistoryLimit: 10, rollbackWindow: 3, "
        "onNewRevision: Wait, replicasFrom: Source, checks: [ttft], timeouts: {drain: 5m, settle: 5s}, "
        "strategy: Parallel, renames: Accepted, capacity: {maxSurge: 25%}, retireDelay: 30m, "
        "parking: true, failureThreshold: 3, "
        "windows: [{cron: '0 9 * * 1-5', duration: 8h, tz: UTC}]}"
    )
    (tmp_path / "policy.yaml").write_text(policy(spec=spec))
    assert run("validate", tmp_path).code == 0


def test_every_json_key_is_documented() -> None:
    keys = json_keys.PASS | json_keys.WORKLOAD | json_keys.GATE | json_keys.WAITING | json_keys.REVISION
    assert {key for key in keys if f"`{key}`" not in COMMANDS} == set()
    shown = code_blocks(ROOT / "docs/reference/cli.md", "json")[0]
    more = json_keys.IMPACT | json_keys.COMPONENT | json_keys.CHANGE | json_keys.PROBLEM
    assert {key for key in more if f'"{key}"' not in shown} == set()


def anchors(page: Path) -> set[str]:
    """Return the link anchors that a forge generates for a page's headings."""
    headings = re.findall(r"^#+ (.*)$", page.read_text(encoding="utf-8"), re.M)
    plain = (re.sub(r"[^\w\- ]", "", heading.lower()) for heading in headings)
    return {heading.replace(" ", "-") for heading in plain}


@pytest.mark.parametrize("page", LINKED, ids=path_id)
def test_relative_links_and_anchors_resolve(page: Path) -> None:
    links = re.findall(r"\]\((?!https?:)([^)#]*)#?([^)]*)\)", page.read_text(encoding="utf-8"))
    places = [((page.parent / path).resolve() if path else page, anchor) for path, anchor in links]
    assert [str(place) for place, _ in places if not place.exists()] == []
    assert [(place.name, anchor) for place, anchor in places if anchor and anchor not in anchors(place)] == []


def test_every_page_is_in_the_index() -> None:
    index = ROOT / "docs/README.md"
    linked = {
        (index.parent / link).resolve() for link in re.findall(r"\]\(([^)#:]+)", index.read_text("utf-8"))
    }
    assert {*checkout_files("docs/*.md")} - linked - {index} == set()


def test_users_manual_stays_within_its_word_limit() -> None:
    """Count as `wc -w` does, without the internals, the experimental pages and the generated codes."""
    parts = (".", "start", "guides", "operate", "reference")
    pages = [page for part in parts for page in (ROOT / "docs" / part).glob("*.md")]
    words = sum(len(page.read_text("utf-8").split()) for page in pages if page.name != "codes.md")
    assert words <= 42_000
