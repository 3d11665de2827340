"""The preview comment and commit status that show what merging a source pull request would do."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from gitops_rollout.api.config_maps import ConfigMapMode
from gitops_rollout.preview.simulate.actors.actions import Actors
from tests import gitrepo
from tests.forge.support.fake_testbeds import GitHubTestbed, on_github
from tests.forge.support.fakes.http_server import ApiResponse
from tests.forge.support.testbed import MEL, STRANGER
from tests.programs import program
from tests.reconcile.support import specs
from tests.reconcile.support.world import Files, World

pytestmark = pytest.mark.slow

BRANCH = "change"


@dataclass
class SourceOnForge(World):
    """A pipeline whose source repository is on the fake GitHub."""

    forge: GitHubTestbed | None = None

    @property
    def on(self) -> GitHubTestbed:
        assert self.forge is not None
        return self.forge

    @property
    def source(self) -> Path:
        return self.on.bare

    def want(self, image: str, **more: str) -> dict[str, str | bytes | None]:
        """Return chat's spec file with the given image."""
        return {"specs/chat.yaml": specs.serving(image=image, policy="steps", **more)}  # type: ignore[arg-type]

    def asked(self, files: Files, *, fork: bool = False) -> int:
        """Open a pull request with these changes."""
        gitrepo.point(self.source, BRANCH, gitrepo.head(self.source))
        gitrepo.commit_files(self.source, BRANCH, files)
        return self.on.propose(STRANGER if fork else MEL, BRANCH, fork=fork)

    def notice(self, number: int) -> str:
        """Run a pass, and return the pull request's only comment, or "" if it has none."""
        assert not self.poll().warnings
        notes = self.on.hosted.requests[number].notes
        assert len(notes) <= 1
        return notes[0].body if notes else ""

    def status(self, number: int) -> tuple[str, str]:
        """Return the state and description of the preview's commit status."""
        return self.on.hosted.statuses[self.on.hosted.requests[number].commit, "gitops-rollout/test"]


@pytest.fixture
def team(tmp_path: Path) -> Iterator[SourceOnForge]:
    """A team with chat on `engine:1` and three steps."""
    with on_github(tmp_path) as forge:
        gitrepo.make_bare(tmp_path / "output.git")
        created = SourceOnForge(tmp_path, forge=forge)
        created.configure(previews=forge.terms)
        created.commit({"specs/policy.yaml": specs.policy(), **created.want("engine:1")})
        created.settle()
        yield created


def test_preview_shows_restarts_and_the_simulated_rollout(team: SourceOnForge) -> None:
    number = team.asked(team.want("engine:2"))
    preview = team.notice(number)
    assert "**Merging this restarts 4 pods.**" in preview
    assert (
        "with Kthena v1.1, it takes 4 merges (`1`, `50pct`, `100pct`, `complete`); at least 3 of 4" in preview
    )
    assert "line [4, 3, 3, 2, 2, 1, 0, 0]\n    line [0, 0, 1, 1, 2, 2, 3, 4]" in preview
    assert "engine:1 → engine:2" in preview
    assert "it does not finish" not in preview
    assert team.status(number) == ("success", "restarts 4 pods")


def test_preview_says_when_the_simulated_rollout_does_not_finish(team, monkeypatch):
    monkeypatch.setattr(Actors, "merge", lambda _actors: "")
    assert "it does not finish" in team.notice(team.asked(team.want("engine:2")))


def test_preview_starts_with_the_rollout_that_a_merge_would_abandon(team: SourceOnForge) -> None:
    team.commit(team.want("engine:2"))
    team.settle()
    team.merge()
    team.settle()
    preview = team.notice(team.asked(team.want("engine:3")))
    first = preview.splitlines()[2]
    assert first.startswith("**Merging this abandons the rollout of `ms/chat -n serving` to r")
    assert "(engine:2, commit" in first
    assert "at step 1/3.** The workload continues with r" in first


def test_invalid_spec_is_reported_with_its_line_even_from_a_fork(team: SourceOnForge) -> None:
    number = team.asked(team.want("engine:2", extra="  bad: 1\n"), fork=True)
    assert "- `specs/chat.yaml:9` `spec.bad`: " in team.notice(number)
    assert team.status(number) == ("failure", "restarts nothing, and introduces 1 problem")


def test_single_preview_comment_is_updated_as_the_pull_request_changes(team: SourceOnForge) -> None:
    number = team.asked(team.want("engine:2"))
    team.notice(number)
    before = len(team.on.speaker.asked)
    team.notice(number)
    assert [call for call in team.on.speaker.asked[before:] if not call.startswith("GET")] == []
    gitrepo.commit_files(team.source, BRANCH, team.want("engine:3"))
    assert "engine:1 → engine:3" in team.notice(number)
    team.commit(team.want("engine:4"))
    assert "conflicts with its base branch" in team.notice(number)


def test_preview_shows_the_lines_of_a_versioned_config_map(team: SourceOnForge) -> None:
    team.configure(config_maps=ConfigMapMode.VERSIONED)
    reads = specs.serving("talk", policy="steps") + "            envFrom: [{configMapRef: {name: notes}}]\n"
    team.commit({"specs/talk.yaml": reads, "specs/notes.yaml": specs.config()})
    team.settle()
    number = team.asked({"specs/notes.yaml": specs.config(value="two")})
    preview = team.notice(number)
    assert "`ConfigMap[notes]/a: one → two`" in preview
    assert "4 merges" in preview
    assert team.status(number) == ("success", "restarts 4 pods")


def test_preview_names_a_changed_chart_that_is_not_rendered(team: SourceOnForge) -> None:
    number = team.asked({"specs/llm/Chart.yaml": "name: llm\n", "specs/llm/values.yaml": "tag: a\n"})
    assert "(CHART_SKIPPED)" in team.notice(number)
    assert team.status(number) == ("success", "restarts nothing, changes files that are not read")


def test_change_to_a_base_outside_the_paths_is_previewed(team: SourceOnForge) -> None:
    program("kustomize")
    overlay = {"specs/prod/kustomization.yaml": "resources: [../../base]\n"}
    team.commit(
        {**overlay, "base/kustomization.yaml": "resources: [a.yaml]\n", "base/a.yaml": specs.serving("talk")}
    )
    team.settle()
    assert "engine:1 → engine:2" in team.notice(
        team.asked({"base/a.yaml": specs.serving("talk", "engine:2")})
    )


def test_no_preview_when_no_spec_changes(team: SourceOnForge) -> None:
    assert team.notice(team.asked({"docs/operate/dashboard.md": "words\n"})) == ""


def test_spec_content_cannot_inject_mentions_or_links(team: SourceOnForge) -> None:
    preview = team.notice(team.asked(team.want('"x`@mel</details>![](http://a.example.test/b) | #1"')))
    assert "`" not in re.sub(r"(`+).*?\1", "", preview)
    assert not re.search(r"@mel|a\.example|#1", re.sub(r"(`+).*?\1", "", preview))


def test_a_weakened_policy_is_the_first_line(team: SourceOnForge) -> None:
    number = team.asked({"specs/chat.yaml": specs.serving(image="engine:2")})
    assert team.notice(number).splitlines()[2] == "**Policy weakened** for `ms/chat -n serving`: 3 steps → 1."
    assert team.status(number) == ("success", "weakens a policy, restarts 4 pods")


def test_a_policy_weakened_by_an_earlier_commit_leads_the_preview_of_the_next_revision(
    team: SourceOnForge,
) -> None:
    shorter = {"specs/policy.yaml": specs.policy(spec="{steps: [1, 100%]}")}
    number = team.asked(shorter)
    assert team.notice(number).splitlines()[2].endswith(": 3 steps → 2.")
    team.on.merge(MEL, number)
    team.settle()
    assert team.notice(team.asked(team.want("engine:2"))).splitlines()[2].endswith(": 3 steps → 2.")


def test_other_objects_are_listed_without_their_credentials(team: SourceOnForge) -> None:
    secret = "hf_abcdefghijklmnopqrstuvwxyz"
    team.commit({"specs/old.yaml": specs.config("old"), "specs/notes.yaml": specs.config()})
    notes = specs.config().replace("{a: 'one'}", f"{{HF_TOKEN: {secret}}}")
    number = team.asked({"specs/old.yaml": None, "specs/notes.yaml": notes})
    text = team.notice(number)
    assert "- removed: `ConfigMap/old -n serving`" in text
    assert "HF_TOKEN" in text
    assert secret not in text
    assert team.status(number) == (
        "success",
        "restarts nothing, removes 1 other object, changes 1 other object",
    )


def test_a_locked_pull_request_stops_no_other_preview(team: SourceOnForge) -> None:
    numbers = []
    for branch in ("first", "locked", "last"):
        gitrepo.point(team.source, branch, gitrepo.head(team.source))
        gitrepo.commit_files(team.source, branch, {f"specs/{branch}.yaml": specs.config(branch)})
        numbers.append(team.on.propose(MEL, branch))
    answer, attempts = team.on.speaker.answer, []

    def refuse_comments(method, target, headers, raw):
        if method == "POST" and target.endswith(f"/issues/{numbers[1]}/comments"):
            attempts.append(target)
            return ApiResponse({"message": "Unable to create comment because issue is locked."}, 403)
        return answer(method, target, headers, raw)

    team.on.speaker.answer = refuse_comments
    for _ in range(4):
        (warning,) = team.poll().warnings
        assert (warning.code, f"/{numbers[1]} has no preview" in warning.message) == ("FORGE_REFUSED", True)
    assert [len(team.on.hosted.requests[number].notes) for number in numbers] == [1, 0, 1]
    assert len(attempts) == 3
    team.on.speaker.answer = answer
    assert "ConfigMap/locked" in team.notice(numbers[1])
