"""CLI commands on a pipeline with a forge, run with a user's own token or under required reviews."""

from pathlib import Path

import pytest

from gitops_rollout.api.pull_request import PullRequestState
from tests import gitrepo
from tests.abort.forge_rollout import start_rollout
from tests.abort.installation import BAD, STABLE, Installation, workload_args
from tests.cli.shell import run
from tests.forge.support import gitea_testbed
from tests.forge.support.fake_testbeds import on_github, on_gitlab
from tests.forge.support.testbed import MEL, eventually
from tests.servers.gitea import GiteaServer

pytestmark = pytest.mark.slow

CHAT = workload_args("chat")


def published_step(site: Installation) -> str | None:
    published = site.read("chat", "rollout.yaml")["state"]["published"]
    return str(published["step"]) if published.get("step") else None


def test_status_without_the_services_cache_links_the_pull_request(tmp_path: Path) -> None:
    with on_github(tmp_path) as ground:
        site = start_rollout(ground, tmp_path)
        ground.server.tokens = {**ground.server.tokens, "mine": MEL}
        for words in (("status", *CHAT), ("gate", "list")):
            shown = site.as_person("mine", *words).out
            assert (site.gates("chat")[0].url in shown, "gate approve" in shown) == (True, False), shown


def test_a_persons_token_in_the_settings_never_touches_a_gate(tmp_path: Path) -> None:
    with on_github(tmp_path) as ground:
        site = start_rollout(ground, tmp_path)
        assert site.as_service("gate", "approve", *CHAT).code == 0
        ground.server.tokens = {**ground.server.tokens, "mine": MEL}
        (tmp_path / "mine").write_text("mine")
        ground.comment(MEL, site.gates("chat")[0].number, "/rollout nonsense")
        branches = gitrepo.branches(ground.bare)
        ground.speaker.asked.clear()
        ran = run("abort", *CHAT, "--config", site.settings("laptop", tmp_path / "mine"))
        assert (ran.code, site.is_restored("chat")) == (0, True)
        assert {**gitrepo.branches(ground.bare), "main": ""} == {**branches, "main": ""}
        assert [
            asked for asked in ground.speaker.asked if not asked.startswith(("GET", "POST /api/graphql"))
        ] == []


@pytest.mark.parametrize("apply", [False, True])
def test_an_abort_needs_no_credentials_for_the_cluster_or_prometheus(
    apply: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    with on_github(tmp_path) as ground:
        site = start_rollout(ground, tmp_path)
        assert site.as_service("gate", "approve", *CHAT).code == 0
        ground.server.tokens = {**ground.server.tokens, "mine": MEL}
        metrics = {"url": ground.terms.url, "caFile": "/run/secrets/ca", "tokenFile": "/run/secrets/token"}
        site.extra = {"cluster": {"inCluster": True}, "apply": apply, "metrics": metrics}
        ran = site.as_person("mine", "abort", *CHAT, "--timeout", "0s")
        # With `apply`, only the service can finish the abort, so it is forwarded and stays unconfirmed.
        assert (ran.code, site.is_restored("chat")) == (int(apply), True), ran
        assert ("The comment stays" in ran.err) is apply
        site.extra.pop("metrics")
        site.extra["apply"] = True
        assert site.serve().code == 2


@pytest.mark.parametrize("forge", [on_github, on_gitlab])
def test_promote_skips_gates_only_where_no_review_is_required(forge, tmp_path: Path) -> None:
    with forge(tmp_path) as ground:
        site = start_rollout(ground, tmp_path, "{steps: [1, 50%, 100%], soak: 9h}")
        ground.require_approvals(1)
        for words in (("gate", "approve"), ("promote", "--to", "1"), ("promote", "--to", "100%")):
            ran = site.as_service(*words, *CHAT)
            assert (ran.code, site.image("chat")) == (1, STABLE), ran
        ground.require_approvals(0)
        assert (site.as_service("promote", *CHAT, "--to", "100%").code, published_step(site)) == (0, "100pct")
        assert len(site.gates("chat", PullRequestState.MERGED)) == 1


def test_promote_never_overtakes_an_abort_that_waits_in_a_comment(tmp_path: Path) -> None:
    with on_github(tmp_path) as ground:
        site = start_rollout(ground, tmp_path)
        ground.comment(MEL, site.gates("chat")[0].number, "/rollout abort")
        ran = site.as_service("promote", *CHAT, "--to", "100%")
        assert (ran.code, site.is_restored("chat"), site.gates("chat", PullRequestState.MERGED)) == (
            1,
            True,
            [],
        )


def test_a_person_cannot_approve_an_edit_that_no_pass_has_seen(tmp_path: Path) -> None:
    with on_github(tmp_path) as ground:
        site = start_rollout(ground, tmp_path)
        ground.server.tokens = {**ground.server.tokens, "mine": MEL}
        gitrepo.commit_files(ground.bare, site.gates("chat")[0].branch, {"rollouts/extra.yaml": "a: 1\n"})
        ran = site.as_person("mine", "gate", "approve", *CHAT)
        assert (ran.code, "manual commits" in ran.err, site.image("chat")) == (1, True, STABLE)


def test_no_command_bypasses_an_independent_approval(tmp_path: Path) -> None:
    with on_github(tmp_path) as ground:
        site = start_rollout(ground, tmp_path)
        site.forge_extra = {"independentApproval": True}
        approved = site.as_service("gate", "approve", *CHAT)
        promoted = site.as_service("promote", *CHAT, "--to", "100%")
        assert (approved.code, promoted.code, site.image("chat")) == (1, 1, STABLE)
        assert "gitops-rollout/gate" in approved.err


@pytest.fixture
def protected(populated: GiteaServer, tmp_path: Path) -> tuple[Installation, str]:
    """Real Gitea: only the service pushes, a merge needs a review, and on-call writes through a team."""
    ground = gitea_testbed.create_testbed(populated, tmp_path)
    site, name = start_rollout(ground, tmp_path), f"oncall-{ground.name}"
    populated.account(name)
    team_settings = {
        "name": name,
        "units_map": {"repo.code": "write", "repo.pulls": "write", "repo.issues": "write"},
    }
    team = populated.ask("root", "POST", f"/orgs/{gitea_testbed.OWNER}/teams", team_settings)["id"]
    populated.ask("root", "PUT", f"/teams/{team}/members/{name}")
    populated.ask("root", "PUT", f"/teams/{team}/repos/{ground.repository}")
    rule = {"rule_name": "main", "required_approvals": 1, "block_on_rejected_reviews": True}
    rule |= {
        "enable_push": True,
        "enable_push_whitelist": True,
        "push_whitelist_usernames": [gitea_testbed.BOT],
    }
    populated.ask("root", "POST", f"/repos/{ground.repository}/branch_protections", rule)
    return site, populated.token(name, *gitea_testbed.SCOPES)


def review_open_gate(site: Installation) -> None:
    eventually(lambda: site.serve().code == 0 and bool(site.gates("chat", PullRequestState.OPEN)))
    site.ground.approve(MEL, site.gates("chat", PullRequestState.OPEN)[0].number)


def test_on_call_approves_aborts_and_retries_on_gitea(
    protected: tuple[Installation, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    site, token = protected
    for ran in (site.as_service("gate", "approve", *CHAT), site.as_person(token, "gate", "approve", *CHAT)):
        assert (ran.code, "approval" in ran.err.splitlines()[0], site.image("chat")) == (1, True, STABLE), ran
    assert "requires reviews" in site.as_service("promote", *CHAT, "--to", "100%").err
    review_open_gate(site)
    assert (site.as_person(token, "gate", "approve", *CHAT).code, site.image("chat")) == (0, BAD)

    # No gate is open now, and the service does not run.
    ran = site.as_person(token, "abort", *CHAT, "--timeout", "0s", "-o", "json")
    (merged,) = site.gates("chat", PullRequestState.MERGED)
    assert (ran.code, ran.json["result"]["pullRequest"], site.image("chat")) == (1, merged.url, BAD)
    site.serve()
    assert site.is_restored("chat")

    site.serve_while_commands_wait(monkeypatch)
    ran = site.as_person(token, "abort", *CHAT, signing={"sshKeyFile": "/run/secrets/missing-key"})
    assert (ran.code, ran.out.startswith("Already aborted")) == (0, True), ran
    ran = site.as_person(token, "gate", "retry", *CHAT, signing={"sshKeyFile": "/run/secrets/missing-key"})
    assert (ran.code, ran.out.startswith("Retried")) == (0, True), ran
    assert {gate.author for gate in site.gates("chat")} == {gitea_testbed.BOT}


def test_on_call_rolls_back_a_completed_rollout_on_gitea(
    protected: tuple[Installation, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    site, token = protected
    site.serve_while_commands_wait(monkeypatch)
    for _ in ("1", "100pct", "complete"):
        review_open_gate(site)
        ran = site.as_service("gate", "approve", *CHAT)
        assert ran.code == 0, ran
    assert len(site.gates("chat", PullRequestState.MERGED)) == 3
    assert "gitops-rollout rollback ms/chat" in site.as_person(token, "abort", *CHAT).err
    ran = site.as_person(token, "rollback", *CHAT, "--now", "--reason", "INC-1")
    assert (ran.code, site.image("chat")) == (0, STABLE), ran
    assert site.as_person(token, "resume", *CHAT).out.startswith("Resumed ms/chat")
