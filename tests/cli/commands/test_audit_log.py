"""`history` lists each decision once, for one workload or all, also after a deletion."""

import json
import shutil
from datetime import UTC, datetime, timedelta

import pytest

from tests import gitrepo
from tests.cli.shell import create_team, run
from tests.cli.support.rollouts import CHAT, _roll_out, commit_change
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import World

pytestmark = pytest.mark.slow

ADA = "Ada <ada@example.test>"


def listed(team, *words, keys=("type", "what")):
    return [tuple(event[key] for key in keys) for event in team.json("history", *words)["events"]]


def flowed(result):
    return " ".join(result.out.split())


def test_a_merge_and_its_result_are_one_event(stable):
    gitrepo.commit_files(
        stable.source, "main", {"specs/chat.yaml": serving(image="engine:2", policy="steps")}, "Fix CVE-1"
    )
    stable.settle()
    gitrepo.merge(stable.output, "main", stable.gates()[0])
    stable.settle()
    assert stable("abort", *CHAT, "--reason", "slow").code == 0
    abort, approval, change, _publication = stable.json("history", "chat")["events"]
    assert (change["type"], change["who"], change["why"]) == ("source", f"{ADA} (source)", "Fix CVE-1")
    assert (approval["what"], approval["who"]) == ("approve gate 1", ADA)
    assert approval["effect"] == f"{change['revision']} at partition 3"
    assert (abort["type"], abort["why"], abort["stop"]["cause"]) == ("command", "slow", "abort")
    assert {event["description"].partition(",")[0] for event in (abort, approval, change)} == {
        f"{change['revision']} (engine:2"
    }


def test_a_deleted_workload_keeps_its_revisions_and_its_approvals(stable):
    stable.commit({"small.yaml": serving("small")})
    stable.settle()
    stable.commit({"small.yaml": None})
    stable.settle()
    while stable.gates():
        assert stable("gate", "approve", "small").code == 0
    expected = ["approval", "approval", "source", "source"]
    for name in (("small",), ("ms/small", "-n", "serving")):
        found = stable.json("history", *name)
        assert (found["deleted"], [event["type"] for event in found["events"]]) == (True, expected)
    assert "no longer published" in stable("history", "small").out
    assert "engine:1" in stable("history", "small", "--show", "1").out
    assert listed(stable, keys=["name"]) == [("small",)] * 4 + [("chat",)]
    assert stable("history", "smal").code == 2

    stable.commit({"small.yaml": serving("small", "engine:2")})
    stable.settle()
    found = stable.json("history", "small")
    assert (found["deleted"], [event["type"] for event in found["events"]]) == (False, ["source", *expected])


def test_one_commit_for_several_workloads_is_an_event_of_each(team):
    elsewhere = serving("lab").replace("namespace: serving", "namespace: lab")
    team.commit({"chat.yaml": serving(), "code.yaml": serving("code"), "lab.yaml": elsewhere})
    team.settle()
    assert listed(team, keys=["namespace", "name"]) == [
        ("lab", "lab"),
        ("serving", "chat"),
        ("serving", "code"),
    ]
    assert listed(team, "-n", "lab", keys=["name"]) == [("lab",)]
    assert "serving/code: publish" in flowed(team("history"))
    assert "no events in namespace lap" in team("history", "-n", "lap").out


def test_the_list_says_where_it_ends(team):
    assert "There are no events." in team("history").out
    _roll_out(team)
    count = len(listed(team, "--limit", "0"))
    assert "These are all events" in team("history", "--limit", count).out
    assert "There are older events" in team("history", "--limit", count - 1).out
    cut = team("history", "chat", "--limit", "1", "-o", "json")
    assert (len(cut.json["events"]), cut.json["olderEvents"], "older events" in cut.err) == (1, True, True)


def test_an_edit_is_listed_with_its_repair(stable):
    folder = [path for path in gitrepo.paths(stable.output) if path.startswith("rollouts/serving/chat/")]
    gitrepo.commit_files(stable.output, "main", dict.fromkeys(folder), "Tidy up")
    stable.settle()
    (edit, publication) = listed(stable, "chat", keys=["type", "who", "what", "effect"])
    assert (edit[:3], bool(edit[3]), publication[0]) == (("edit", ADA, "Tidy up"), True, "source")


def test_routine_commits_are_counted_and_listed_on_request(stable):
    stable.commit({"policy.yaml": policy(spec="{steps: [100%], revisionHistoryLimit: 1, rollbackWindow: 1}")})
    for tag in range(2, 6):
        commit_change(stable, f"engine:{tag}")
        stable.settle()
    decisions, everything = listed(stable), listed(stable, "--verbose")
    assert decisions == [event for event in everything if event[0] != "routine"]
    assert f"--verbose adds {len(everything) - len(decisions)} routine commit" in stable("history").out


def test_since_selects_a_period_although_a_merge_has_an_old_date(tmp_path):
    world = World(tmp_path, datetime.now(UTC) - timedelta(days=10))
    pipeline = {"source": {"url": str(world.source)}, "output": {"url": str(world.output)}, "kthena": "v1.1"}
    (tmp_path / "settings.yaml").write_text(
        json.dumps({"cache": str(tmp_path / "own"), "pipelines": [pipeline]})
    )

    def since(period):
        events = run("history", "--since", period, "-o", "json", "--config", tmp_path / "settings.yaml").json
        return [(event["name"], event["type"]) for event in events["events"]]

    world.commit({"specs/chat.yaml": serving()})
    world.settle()
    world.now += timedelta(days=7)
    world.commit({"specs/chat.yaml": serving(image="engine:2"), "specs/code.yaml": serving("code")})
    world.settle()
    gitrepo.commit_files(world.output, "main", {"rollouts/serving/code/notes.txt": "old"})  # dated long ago
    world.now += timedelta(days=2)
    gitrepo.merge(world.output, "main", world.gate("chat"))
    world.settle()
    assert since("5d")[-2:] == [("chat", "source"), ("code", "source")]
    assert since("2 weeks ago")[-1:] == [("chat", "source")]
    assert (len(since("2 weeks ago")) - len(since("5d")), since("1h")) == (1, [])


def test_pipelines_are_listed_together_and_an_unreadable_one_is_an_error(tmp_path):
    pipelines = []
    for name in ("staging", "production"):
        team = create_team(tmp_path / name)
        team.commit({"chat.yaml": serving()})
        team.settle()
        urls = {"source": {"url": str(team.source)}, "output": {"url": str(team.output)}}
        pipelines.append({"name": name, "kthena": "v1.1", **urls})
    (tmp_path / "settings.yaml").write_text(
        json.dumps({"cache": str(tmp_path / "own"), "pipelines": pipelines})
    )
    command = ("history", "--config", tmp_path / "settings.yaml")
    assert {event["pipeline"] for event in run(*command, "-o", "json").json["events"]} == {
        "staging",
        "production",
    }
    assert run(*command, "--limit", "1", "-o", "json").json["olderEvents"]
    shutil.rmtree(team.output)
    result = run(*command)
    assert (result.code, "[staging]" in result.out, "production are missing" in result.err) == (1, True, True)


@pytest.mark.parametrize(
    "words",
    ["--since soon", "--show 1", "chat --show 1 --since 1d", "chat --show 1 --diff 1 1", "--limit -1"],
)
def test_an_option_without_a_meaning_is_refused(team, words):
    assert team("history", *words.split()).code == 2
