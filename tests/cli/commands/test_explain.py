"""Test `explain`, and check that it knows every state and alert."""

import re

import pytest
import yaml

from docs.generators.codes import ALERTS_DATA, render_alerts
from gitops_rollout.api.codes import load_explanations, load_topics
from gitops_rollout.reconcile.report.reasons import Reason
from tests.cli.shell import Team, run
from tests.project.checkout import ROOT


def explained(*words):
    return list(run("explain", *words, "-o", "json").json)


def test_alerts_match_their_page():
    assert ALERTS_DATA.read_text(encoding="utf-8") == render_alerts(), "run make codes"


def test_only_alerts_have_no_effect_on_pods_listed():
    known = load_explanations()
    empty = {(name, key) for name, entry in known.items() for key, value in entry.items() if not value}
    assert empty == {(name, "pods") for name in known if name.startswith("Rollout")}


def test_explain_accepts_a_code_in_brackets_as_printed(team: Team):
    team.commit({"chat.yaml": "a: [\n"})
    (code,) = re.findall(r"\[[A-Z_]+\]", team("once").err)
    output = run("explain", code).out
    assert output.startswith("UNREADABLE\n  meaning     The file is not valid YAML.")
    assert "\n  pods        No pod changes." in output
    assert "\n  what to do  Fix the line" in output


@pytest.mark.parametrize(
    ("words", "names"),
    [
        (["check_failed"], ["CHECK_FAILED"]),
        (["check-failed"], ["CHECK_FAILED"]),
        (["CheckFailed"], ["CHECK_FAILED"]),
        (["[CHECK_FAILED]."], ["CHECK_FAILED"]),
        (["check", "failed"], ["CHECK_FAILED"]),
        (["waiting for gate"], ["WaitingForGate"]),
        (["ROLLOUT_STUCK"], ["RolloutStuck"]),
        (["soaking", "limit"], ["Soaking", "LIMIT"]),
        (["KEPT"], ["KEPT"]),
        (["[KEPT]"], ["KEPT"]),
        (["Kept"], ["Kept"]),
        (["kept"], ["Kept", "KEPT"]),
    ],
)
def test_any_spelling_finds_the_name(words, names):
    assert explained(*words) == names


def test_refused_is_explained_as_a_state_and_as_an_error():
    meaning = run("explain", "Refused", "-o", "json").json["Refused"]["what"]
    assert "As a state" in meaning
    assert "As an error" in meaning


def test_every_explanation_fits_80_columns_and_keeps_commands_on_one_line():
    lines = run("explain", *load_explanations()).out.splitlines()
    assert [line for line in lines if line[:1].strip()] == list(load_explanations())
    assert [line for line in lines if len(line) > 80 or line.count("`") % 2] == []


def test_only_the_codes_of_a_rollback_say_that_the_pods_return_to_stable():
    returning = {name for name, entry in load_explanations().items() if "return to stable" in entry["pods"]}
    assert returning == {"ABORTED_BY_HAND", "CANDIDATE_UNHEALTHY", "CHECK_FAILED", "PROGRESS_DEADLINE"}


def test_pages_that_explanations_name_exist():
    pages = set(re.findall(r"\((\S+\.md)\)", str(load_explanations())))
    assert "docs/operate/recovery.md" in pages
    assert [page for page in pages if not (ROOT / page).is_file()] == []


@pytest.mark.parametrize(
    ("words", "hint"),
    [
        (["CHEK_FAILED"], "did you mean CHECK_FAILED?"),
        (["chek", "failed"], "did you mean CHECK_FAILED?"),
        (["Soaking", "Blokced"], "did you mean Blocked?"),
        (["stuck"], "did you mean ROLLBACK_STUCK or RolloutStuck?"),
        (["zzzz"], "a message ends with its code"),
        ([""], "a message ends with its code"),
    ],
)
def test_unknown_name_exits_2_with_a_hint(words, hint):
    result = run("explain", *words)
    assert (result.code, result.out) == (2, "")
    assert hint in result.err


def test_every_state_is_explained_with_one_command():
    entries = load_topics()[0].entries
    assert entries.keys() == set(Reason)
    assert {name for name, entry in entries.items() if entry["do"].count("`gitops-rollout ") != 1} == set()


def test_every_alert_is_explained_with_one_command():
    (rule,) = yaml.safe_load_all((ROOT / "deploy/monitoring/alerts.yaml").read_text(encoding="utf-8"))
    alerts = {name: entry for name, entry in load_explanations().items() if name.startswith("Rollout")}
    assert list(alerts) == [alert["alert"] for group in rule["spec"]["groups"] for alert in group["rules"]]
    assert {name for name, entry in alerts.items() if entry["do"].count("`") != 2} == set()
