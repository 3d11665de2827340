"""One module writes the candidate's traffic, and two know how an abort is stored."""

import ast
import re
from pathlib import Path

import gitops_rollout
from docs.generators.abort import PAGE, render_page

PACKAGE = Path(gitops_rollout.__file__).parent
WRITE = re.compile(r"(with_published\(|replace\((\w+\.)*published,)[^)]*\b(weight|split|header)=")
ABORT_KEYS = {
    "since": {"drain", "unsynced"},
    "published": {"emptied", "failing", "awaitsPods"},
    "state": {"superseded", "forced", "selectedAlone"},
}


def test_one_module_writes_the_weight():
    writers = [path for path in (PACKAGE / "planner").rglob("*.py") if WRITE.search(path.read_text("utf-8"))]
    assert writers == [PACKAGE / "planner/allocation/publish.py"]


def uses_abort_key(node):
    if isinstance(node, ast.Name):
        return node.id == "RESTORING_STEP"
    if isinstance(node, ast.Attribute):
        return node.attr in ABORT_KEYS.get(ast.unparse(node.value).rpartition(".")[2], ())
    if isinstance(node, ast.Call) and re.search("replace|with_state|with_published", ast.unparse(node.func)):
        return any(keyword.arg in keys for keyword in node.keywords for keys in ABORT_KEYS.values())
    return False


def test_one_module_reads_the_keys_of_an_abort_and_one_writes_them():
    """The simulator's invariants read the keys themselves, so that a wrong reading cannot move the judge."""
    names = re.compile(
        "|".join(rf"\.{key}\b|\b{key}=" for keys in ABORT_KEYS.values() for key in keys) + "|RESTORING_"
    )
    texts = {path: path.read_text("utf-8") for path in PACKAGE.rglob("*.py") if "simulate" not in path.parts}
    users = [
        path
        for path, text in texts.items()
        if names.search(text) and any(map(uses_abort_key, ast.walk(ast.parse(text))))
    ]
    assert sorted(users) == [PACKAGE / "planner/abort/record.py", PACKAGE / "planner/state/abort.py"]


def test_the_diagram_of_an_abort_is_up_to_date():
    assert "RECORDED --> RESTORING" in PAGE.read_text("utf-8") == render_page()
