"""A published folder that no pipeline writes any more gets a warning."""

import json

import pytest

from gitops_rollout.infra.git.repository import GitRepository
from tests import gitrepo
from tests.cli.shell import create_team
from tests.reconcile.support.specs import config, serving

pytestmark = pytest.mark.slow
CODE = "ROOT_UNOWNED"
ROOTS = {"staging": "staging", "eu": "prod/eu", "us": "prod/us"}


def configure(team, roots, **output):
    pipelines = [
        {
            "name": name,
            "source": {"url": str(team.source)},
            "output": {"url": str(team.output), "root": root, **output},
            "kthena": "v1.1",
        }
        for name, root in roots.items()
    ]
    team.settings.write_text(json.dumps({"pipelines": pipelines}))


def remove_us(team, **output):
    configure(team, {"staging": "staging", "eu": "prod/eu"}, **output)


def list_warnings(team, *arguments):
    reports = team.json(*arguments)
    reports = reports if isinstance(reports, list) else [reports]
    warnings = (warning for report in reports for warning in report["warnings"])
    return [warning["message"] for warning in warnings if warning["code"] == CODE]


@pytest.fixture
def team(tmp_path):
    team = create_team(tmp_path)
    configure(team, ROOTS)
    team.commit({"chat.yaml": serving()})
    team.settle()
    return team


def test_each_command_names_a_removed_pipeline_once_with_its_rollout_and_its_gate(team):
    team.commit({"chat.yaml": serving(image="engine:2")})
    team("once", "--pipeline", "us")
    assert team("gate", "approve", "chat", "--pipeline", "us").code == 0
    (gate,) = team.gates()
    team.settle()
    assert list_warnings(team, "once") == []
    remove_us(team)
    for command in (["once"], ["once"], ["plan"], ["status"], ["status", "--pipeline", "eu"]):
        (message,) = list_warnings(team, *command)
        assert "folder prod/us of the branch main, which pipeline us published" in message
        assert f"a rollout in progress (serving/chat) and open gates ({gate})" in message
    for command in ("once", "status"):
        result = team(command)
        assert (result.code, result.err.count(CODE)) == (0, 1)


def test_the_warning_ends_once_the_folder_is_deleted_or_has_its_pipeline_back(team):
    remove_us(team)
    (message,) = list_warnings(team, "once")
    assert "no rollout in progress and no open gate" in message
    configure(team, ROOTS)
    assert list_warnings(team, "once") == []
    remove_us(team)
    paths = [path for path in gitrepo.paths(team.output) if path.startswith("prod/us/")]
    gitrepo.commit_files(team.output, "main", dict.fromkeys(paths))
    head = gitrepo.head(team.output)
    assert list_warnings(team, "once") == []
    assert gitrepo.head(team.output) == head


@pytest.mark.parametrize("root", ["elsewhere", "prod/us/new", "prod"])
def test_a_changed_root_leaves_the_former_one_unowned(team, root):
    configure(team, {"us": root}, foreignRoots=["staging", "prod/eu"])
    (message,) = list_warnings(team, "status")
    assert "folder prod/us of" in message


def test_a_folder_without_workloads_counts_too(tmp_path):
    team = create_team(tmp_path)
    configure(team, ROOTS)
    team.commit({"notes.yaml": config()})
    team.settle()
    remove_us(team)
    (message,) = list_warnings(team, "once")
    assert "folder prod/us of the branch main. It has no rollout" in message


def test_users_files_and_other_installations_get_no_warning(team):
    files = ["README.md", "apps/_capacity/kustomization.yaml", "apps/a/b/rollout.yaml", "apps/.gitattributes"]
    files += ["staging/docs/kustomization.yaml", "ä b/c", f"{'deep/' * 1_200}file"]
    gitrepo.commit_files(team.output, "main", dict.fromkeys(files, "resources: []\n"))
    remove_us(team, foreignRoots=["prod/us"])
    assert list_warnings(team, "once") == []
    team.settings.unlink()  # options name one pipeline, and say nothing about the others
    assert list_warnings(team, "status") == []


def test_a_search_reads_nothing_that_has_stayed_the_same(team, monkeypatch):
    gitrepo.commit_files(team.output, "main", {"apps/a/file": "1", "docs/file": "1"})
    team.settle()
    gitrepo.commit_files(team.output, "main", {"docs/file": "2"})
    listed = []
    list_folder = GitRepository.folder

    def record(repository, commit, path=""):
        listed.append(path)
        return list_folder(repository, commit, path)

    monkeypatch.setattr(GitRepository, "folder", record)
    team.settle()
    assert [path for path in listed if path.startswith(("apps", "docs"))] == ["docs"]
    team.settle()
    listed.clear()
    assert team.json("once")[0]["idle"]
    assert listed == []
