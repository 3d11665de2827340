"""The dashboard agrees with `status` and `history`: its problems, its order, its ages and its past."""

import html
import re
import shlex
from copy import replace
from datetime import UTC, datetime, timedelta
from operator import itemgetter

import pytest

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.parsing import settings_from_urls
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.service.dashboard.freshness import read_freshness
from gitops_rollout.service.dashboard.rollout_page import RolloutPage
from gitops_rollout.service.dashboard.status_board import StatusBoard
from tests.cli.shell import create_team
from tests.cli.support.rollouts import CHAT, _roll_out, commit_change
from tests.reconcile.support.specs import serving
from tests.service.dashboard_server import team_settings
from tests.service.in_process import ANY_PORT, run_service

PAGE = "/rollouts/default/serving/ms/chat"
MISTYPED = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: caht, namespace: serving}
spec: {workload: ModelServing/caht}
"""


@pytest.fixture
def team(tmp_path):
    """A team that has rolled `chat` out from engine:1 to engine:2."""
    team = create_team(tmp_path)
    _roll_out(team)
    return team


@pytest.fixture
def service(team, caplog):
    with run_service(replace(team_settings(team), listen=ANY_PORT), caplog) as service:
        yield service


def read(service, path):
    """Run a pass, and return the text of a page."""
    service.tick()
    return " ".join(html.unescape(re.sub(r"<[^>]*>", "", service.get(path).text)).split())


def printed(service, verb):
    service.tick()
    (command,) = re.findall(rf"<code>gitops-rollout ({verb} [^<]*)", service.get(PAGE).text)
    return shlex.split(html.unescape(command))


def approve_all(team):
    team.settle()
    while team.gates():
        assert team("gate", "approve", *CHAT).code == 0


def abort_engine_3(team):
    commit_change(team, "engine:3")
    team.settle()
    assert team("gate", "approve", *CHAT).code == 0
    assert team("abort", *CHAT, "--reason", "p99 <is> 9s").code == 0
    approve_all(team)


@pytest.mark.slow
@pytest.mark.parametrize("content", ["{", MISTYPED], ids=["broken", "mistyped"])
def test_every_problem_of_status_is_shown_until_it_is_fixed(team, service, caplog, content):
    files = {"broken.yaml": content, "bad.yaml": serving("bad", replicas=-1)}
    for path, text in files.items():
        team.commit({path: text})
        service.tick()
    status = team.json("status")
    problems = [*status["errors"], *status["warnings"]]
    problems += [problem for row in status["workloads"] for problem in (*row["errors"], *row["notes"])]
    assert {problem["file"] for problem in problems} >= {f"specs/{path}" for path in files}

    def list_missing(service):
        text = read(service, "/")
        return [problem for problem in problems if problem["message"].replace("`", "") not in text]

    assert [list_missing(service) for _idle_pass in range(3)] == [[]] * 3
    assert "specs/broken.yaml" in read(service, PAGE)
    with run_service(service.passes.active_settings.settings, caplog) as restarted:
        assert list_missing(restarted) == []
        listed = restarted.get("/api/v1/rollouts").json()
        for key in ("errors", "warnings"):
            assert [found["code"] for found in listed[key]] == [
                found["code"] for found in sorted(status[key], key=itemgetter("file"))
            ]
        team.commit(dict.fromkeys(files))
        assert list_missing(restarted) == problems


def test_an_idle_pass_keeps_the_problems_of_the_source_and_renews_its_own():
    broken, expiring = Problem(code="BAD_YAML"), Problem(code="TOKEN_EXPIRING")
    board, shown = StatusBoard(), []
    for report in (
        Report("default", "a", "b", (), (broken,), (expiring,)),
        Report("default", "a", "b", (), (), (expiring,), idle=True),
        Report("default", "a", "b", (), idle=True),
        Report("default", "", "b", (), watched_commit_at=datetime.now(UTC)),
        Report("default", "c", "b", ()),
    ):
        board.record_pass(report)
        shown.append([notice.problem for notice in board.current_notices()["default"]])
    assert shown == [[broken, expiring], [broken, expiring], [broken], [broken], []]


def test_a_pipeline_lags_before_its_first_pass_and_while_one_hangs():
    settings, board = settings_from_urls("/specs.git", "/output.git", {}), StatusBoard()

    def read_after(**delay):
        return read_freshness(board, settings, "", datetime.now(UTC) + timedelta(**delay))

    assert [lag.since for lag in read_after().lags] == [""]
    board.record_pass(Report("default", "a", "b", (), idle=True))
    assert (read_after().lags, [lag.pipeline for lag in read_after(minutes=2).lags]) == ((), ["default"])
    assert read_after().stamp != read_after(minutes=2).stamp


@pytest.mark.slow
def test_the_list_has_the_order_of_status_and_its_text_can_be_searched(team, service):
    names = ("zeta", "alpha", "mid")
    team.commit({f"{name}.yaml": serving(name) for name in (*names, "calm")})
    for name in names:
        service.tick()
        team.commit({f"{name}.yaml": serving(name, "engine:7")})
    service.tick()

    def rows(query=""):
        return re.findall(r'id="row-default/serving/ms/([\w-]+)', service.get("/", params={"q": query}).text)

    assert rows() == re.findall(r"^\S ms/([\w-]+)", team("status").out, re.MULTILINE)
    assert rows("engine 1 → 7") == rows("Needs approval") == sorted(names)
    assert (rows("Not observed"), rows("serving/calm")) == (["calm", "chat"], ["calm"])


@pytest.mark.slow
def test_an_abort_keeps_its_author_and_its_steps_but_lends_no_other_fault_its_age(team, service):
    abort_engine_3(team)
    for path in ("/", PAGE):
        assert re.search(r"(?i)abort of engine:3 by \S.*?: p99 <is> 9s", read(service, path))
    commit_change(team, "engine:3", replicas=-1)
    assert "Spec refused" in read(service, "/")
    assert "<time" not in service.get("/").text

    commit_change(team, "engine:2")
    text = read(service, PAGE)
    assert "Last rollout: stopped at step 1 of 3 engine:3" in text
    assert re.search(r"\(engine:3\) was aborted by .*p99 <is> 9s", text)
    assert "Abort serving/chat (stops engine:3): p99 <is> 9s" in text
    assert service.get(f"/api/v1{PAGE}").json()["revisions"][0]["role"] == "aborted"


@pytest.mark.slow
def test_a_rollback_names_its_target_and_older_events_can_be_found(team, service):
    abort_engine_3(team)
    commit_change(team, "engine:2")
    assert "Roll back to engine:1" in read(service, PAGE)
    *words, reason = printed(service, "rollback")
    assert (words[-3], words[-1], reason) == ("--to", "--reason", "")
    assert team(*words, "INC-7").code == 0
    assert re.search(r"Rollback to engine:1 by \S.*?: INC-7", read(service, PAGE))
    approve_all(team)
    assert re.search(r"Rollback to engine:1 by \S.*?: INC-7", read(service, PAGE))

    few = service.get(f"{PAGE}?events=2").text
    assert ("There are older events" in few, "Abort serving/chat" in few) == (True, False)
    (more,) = re.findall(r'href="([^"]*)">Show more', few)
    assert "Abort serving/chat" in read(service, PAGE + more)
    assert "These are all decisions" in read(service, PAGE)
    assert service.get(f"/api/v1{PAGE}?events=2").json()["olderEvents"]


@pytest.mark.slow
def test_a_retry_names_its_revision(team, service):
    abort_engine_3(team)
    words = printed(service, "gate retry")
    assert ("--revision" in words, team(*words).code) == (True, 0)


@pytest.mark.slow
def test_with_a_forge_no_command_approves_even_if_the_link_is_unknown(page):
    row = page.board.rows["default/serving/ms/chat"]
    with_forge = RolloutPage(row, pull_requests_url="https://git.example.test/team/rollouts/pulls")
    assert [[*dict(each.commands)] for each in (RolloutPage(row), with_forge)] == [
        ["Approve", "Abort"],
        ["Abort"],
    ]
