"""`validate` judges its arguments together, and keeps unrelated YAML from burying the workloads."""

from pathlib import Path

import pytest

from tests.cli.shell import run
from tests.reconcile.support.specs import config, policy, routed, serving
from tests.setup.specs import AUTOSCALER, MODEL_ROUTE, MODEL_SERVER


def rollout(fields):
    head = "apiVersion: gitops-rollout.io/v1alpha1\nkind: RevisionRollout\n"
    return f"{head}metadata: {{name: chat, namespace: serving}}\nspec: {{workload: ms/chat, {fields}}}\n"


@pytest.fixture
def write(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def write_files(files):
        for name, content in files.items():
            Path(name).parent.mkdir(parents=True, exist_ok=True)
            Path(name).write_text(content)
        return list(files)

    return write_files


@pytest.mark.parametrize(
    ("documents", "code"),
    [
        ([serving(), rollout("strategy: Whole")], 3),
        ([serving(), rollout("steps: [1, 100%]")], 0),
        ([serving(), serving()], 3),
        ([serving(), config(), config()], 3),
        ([serving(), policy(), policy()], 3),
        ([serving(), AUTOSCALER], 0),
        ([serving(), routed(), serving("talk"), routed("talk")], 3),
        ([serving(), rollout("route: ModelRoute/chat, strategy: Parallel"), MODEL_ROUTE], 3),
        ([serving(), MODEL_ROUTE, MODEL_SERVER], 0),
    ],
)
@pytest.mark.parametrize("layout", ["{}.yaml", "part-{}/file.yaml"])
def test_files_get_the_verdict_of_their_folder(write, documents, code, layout):
    files = write({layout.format(number): document for number, document in enumerate(documents)})
    together, folder = run("validate", *files, "-o", "json"), run("validate", ".", "-o", "json")
    assert (together.code, together.json) == (code, folder.json)


def test_folders_and_files_are_judged_together_and_read_once(write):
    write({"models/chat.yaml": serving(), "policies/chat.yaml": rollout("strategy: Whole")})
    for arguments in ("policies", "policies/chat.yaml", "policies policies/chat.yaml models/chat.yaml"):
        result = run("validate", "models", *arguments.split(), "-o", "json").json
        assert [error["file"] for error in result["errors"]] == ["policies/chat.yaml"]
        assert (len(result["workloads"]), result["warnings"]) == (1, [])


def test_environments_stay_apart_and_share_the_other_files(write):
    own = {"staging/chat.yaml": serving(), "prod/chat.yaml": serving(), "dev/talk.yaml": serving("talk")}
    files = write({**own, "all/embed.yaml": serving("embed"), "all/chat.yaml": rollout("soak: 1m")})
    result = run("validate", *files, "-o", "json").json
    assert (len(result["workloads"]), result["errors"], result["warnings"]) == (4, [], [])
    write({"all/chat.yaml": rollout("strategy: Whole")})
    assert run("validate", *files).code == 3


def test_unrelated_problems_are_counted_after_those_of_workloads(write):
    write({f"docs/{number}.yaml": "title: a page\n" for number in range(30)})
    write({"models/chat.yaml": serving(replicas=-1)})
    result = run("validate", ".")
    first, *summary = result.err.splitlines()
    assert (result.code, "models/chat.yaml" in first, len(summary)) == (3, True, 2)
    assert "30 files" in summary[1]
    assert len(run("validate", ".", "--all").err.splitlines()) == 31
    errors = run("validate", ".", "-o", "json").json["errors"]
    assert (len(errors), errors[0]["file"]) == (31, "models/chat.yaml")
