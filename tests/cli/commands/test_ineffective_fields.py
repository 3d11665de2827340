"""Every command that reads settings and policies names the fields that have no effect."""

import pytest

from tests.cli.shell import create_team, run
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import policy, serving

EXPECTED = (
    "settings.yaml: pipelines[0].secrets: with others: Ignore",
    "spec.timeouts.progress: ms/chat -n serving",
)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    team = create_team(tmp_path_factory.mktemp("ineffective"))
    specs = {"chat.yaml": serving(policy="steps"), "steps.yaml": policy(spec="{timeouts: {progress: 5m}}")}
    team.commit(specs)
    (team.folder / "specs").mkdir()
    for name, text in specs.items():
        (team.folder / "specs" / name).write_text(text, encoding="utf-8")
    (team.folder / "settings.yaml").write_text(
        f"""\
cache: {team.folder / "cache"}
notify: [{{name: team, urlFile: /unread}}]
pipelines:
- {{source: {{url: '{team.source}'}}, output: {{url: '{team.output}'}}, others: Ignore, secrets: true}}
""",
        encoding="utf-8",
    )
    return team.folder


@pytest.mark.parametrize("command", ["validate", "doctor", "plan", "status", "once"])
def test_the_command_warns_once_and_succeeds(folder, command):
    paths = [folder / "specs"] if command == "validate" else []
    result = run(command, *paths, "--config", folder / "settings.yaml")
    printed = " ".join((result.out + result.err).split())
    assert (result.code, [printed.count(warning) for warning in EXPECTED]) == (0, [1, 1])
    assert ("sends no notifications" in printed) is (command == "once")


def test_no_example_has_a_field_without_effect():
    folders = sorted((ROOT / "examples").glob("*/specs"))
    rendered = {
        path.parents[0]
        for name in ("kustomization.yaml", "Chart.yaml")
        for path in ROOT.glob(f"examples/**/{name}")
    }
    plain = [folder for folder in folders if not any(path.is_relative_to(folder) for path in rendered)]
    assert plain
    for folder in plain:
        warnings = run("validate", folder, "--kthena", "v1.1", "-o", "json").json["warnings"]
        assert [
            warning for warning in warnings if warning["code"] in ("FIELD_INEFFECTIVE", "POLICY_UNUSED")
        ] == []


def test_doctor_names_a_policy_that_does_not_exist(tmp_path):
    team = create_team(tmp_path)
    team.commit({"chat.yaml": serving(policy="stepz"), "steps.yaml": policy()})
    findings = " ".join(row["what"] for row in team.json("doctor")["checks"])
    assert "stepz (annotation) is not in the source" in findings
    assert "no workload uses steps" in findings


def test_each_pass_repeats_the_warning_until_the_field_is_removed(tmp_path):
    team = create_team(tmp_path)
    team.commit(
        {"chat.yaml": serving(policy="steps"), "steps.yaml": policy(spec="{timeouts: {progress: 5m}}")}
    )
    results = [team("once"), team("once")]
    team.commit({"steps.yaml": policy(spec="{soak: 5m}")})
    results.append(team("once"))
    assert ["spec.timeouts.progress" in result.out + result.err for result in results] == [True, True, False]
