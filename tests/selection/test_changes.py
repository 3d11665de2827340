"""The tests of changed packages."""

import subprocess

import pytest

from tests import gitrepo
from tests.project.checkout import ROOT
from tests.selection.changes import find_tests, list_changed_files

PACKAGES = sorted(path.name for path in (ROOT / "gitops_rollout").iterdir() if path.name != "__pycache__")


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


@pytest.mark.parametrize("package", [name for name in PACKAGES if name != "py.typed"])
def test_every_package_has_tests(package):
    assert find_tests(ROOT, [f"gitops_rollout/{package}"])


def test_every_folder_of_long_tests_belongs_to_a_package_or_to_the_manual():
    found = find_tests(ROOT, ["README.md", *(f"gitops_rollout/{package}" for package in PACKAGES)])
    folders = {path.relative_to(ROOT).parts[1] for path in (ROOT / "tests").glob("*/**/test_*.py")}
    others = folders - {path.split("/")[1] for path in found}
    assert others <= {"bench", "e2e", "fuzz", "node", "peer", "selection", "servers", "trial", "upstream"}


def test_a_change_to_the_planner_runs_the_simulations_but_not_the_forges():
    found = find_tests(ROOT, ["gitops_rollout/planner/plan.py"])
    assert {"tests/planner", "tests/preview/simulate", "tests/upgrade"} <= set(found)
    assert "tests/forge" not in found


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        (["tests/a/test_one.py", "tests/a/test_deleted.py"], ["tests/a/test_one.py"]),
        (["tests/server.py"], ["tests/a/test_one.py", "tests/b"]),
        (["tests/a/data.yaml", "tests/a/test_one.py"], ["tests/a"]),
        (["tests/a/test_one.py", "pyproject.toml"], ["tests"]),
        ([], []),
    ],
)
def test_a_change_under_tests_runs_the_tests_that_use_it(tmp_path, changed, expected):
    files = {
        "tests/server.py": "",
        "tests/a/support.py": "from tests import (\n    keys,\n    server,\n)",
        "tests/a/test_one.py": "from tests.a.support import start",
        "tests/a/test_two.py": "from tests.servers import gitea",
        "tests/b/conftest.py": "import tests.server",
    }
    write(tmp_path, files)
    assert find_tests(tmp_path, changed) == expected


def test_committed_uncommitted_new_and_moved_files_have_changed(tmp_path):
    gitrepo.git(tmp_path, "init", "--quiet")
    write(tmp_path, {name: name for name in ("same", "committed", "edited", "before")})
    gitrepo.git(tmp_path, "add", ".")
    gitrepo.git(tmp_path, "commit", "--message=First")
    write(tmp_path, {"committed": "changed"})
    gitrepo.git(tmp_path, "mv", "before", "after")
    gitrepo.git(tmp_path, "commit", "--all", "--message=Second")
    write(tmp_path, {"edited": "changed", "new file": ""})
    assert list_changed_files(tmp_path, "HEAD~") == ["after", "before", "committed", "edited", "new file"]
    with pytest.raises(subprocess.CalledProcessError):
        list_changed_files(tmp_path, "")
