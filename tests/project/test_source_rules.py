"""Rules about the repository's files that neither ruff nor the import contracts can express."""

import ast
import re

import pytest

from tests.project.checkout import ROOT, checkout_files, path_id

# Written so that this file does not match itself.
MACHINE_PATH = re.compile(r"(?<![\w.$}])/wor[k]/")
# Only these packages may ask a kind which strategy it follows.
STRATEGY_PACKAGES = (
    "gitops_rollout/workloads/",
    "gitops_rollout/planner/strategies/",
    "gitops_rollout/preview/simulate/",
)
MAX_POSITIONAL_ARGUMENTS = 12


def strategy_lookups(source):
    """Return the lines that read a kind's strategy directly."""
    return [
        node.lineno
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Attribute)
        and node.attr in {"parallel", "component_partitions"}
        and ast.unparse(node.value).endswith("kind")
    ]


def test_strategies_are_reached_only_through_their_protocol():
    assert strategy_lookups("if kind.parallel:\n    inputs.kind.component_partitions\n") == [1, 2]
    others = (
        path
        for path in checkout_files("gitops_rollout/*.py")
        if not path_id(path).startswith(STRATEGY_PACKAGES)
    )
    assert [path for path in others if strategy_lookups(path.read_text("utf-8"))] == []


def long_positional_calls(source):
    """Return the lines of the calls that pass too many arguments by position."""
    return [
        node.lineno
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Call) and len(node.args) > MAX_POSITIONAL_ARGUMENTS
    ]


def test_no_call_passes_more_than_twelve_arguments_by_position():
    twelve = "0, " * 12
    assert long_positional_calls(f"Row({twelve}name=0)\nRow({twelve}0)\n") == [2]
    found = [
        f"{path_id(path)}:{line}"
        for path in checkout_files("gitops_rollout/*.py")
        for line in long_positional_calls(path.read_text("utf-8"))
    ]
    assert found == [], "name the arguments"


def private_imports(source):
    """Return the private names that a module imports, or reads from an imported name."""
    nodes = [*ast.walk(ast.parse(source))]
    imported = [alias for node in nodes if isinstance(node, ast.ImportFrom) for alias in node.names]
    modules = {alias.asname or alias.name for alias in imported if alias.name.islower()}
    names = [alias.name for alias in imported]
    for node in nodes:
        if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id in modules:
            names.append(node.attr)
    return [name for name in names if name.startswith("_") and not name.startswith("__")]


def test_no_module_imports_a_private_name():
    assert private_imports("from a import _b, c, __version__\nc._d, c.e, other._f\n") == ["_b", "_d"]
    found = [
        f"{path_id(path)}: {name}"
        for path in checkout_files("gitops_rollout/*.py")
        for name in private_imports(path.read_text("utf-8"))
    ]
    assert found == [], "give it a public name, or move it to its user"


def imports_a_test_module(source):
    if not re.search(r"(?<!def )\btest_", source):  # parsing every file takes seconds
        return False
    imports = (node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Import | ast.ImportFrom))
    return any(re.search(r"\btest_", ast.unparse(node)) for node in imports)


@pytest.mark.parametrize(
    "source",
    [
        "import tests.infra.git.test_clone",
        "from tests.infra.git.test_clone import helper",
        "from tests.infra.git import (\n    test_clone as clones,\n)",
        "def test_late():\n    from .test_clone import helper",
    ],
)
def test_every_form_of_importing_a_test_module_is_found(source):
    assert imports_a_test_module(source)


def test_no_file_imports_a_test_module():
    found = [path for path in checkout_files("*.py") if imports_a_test_module(path.read_text("utf-8"))]
    assert found == [], "move the shared code into a support module"


def test_every_module_has_an_ordinary_name_that_its_package_docstring_mentions():
    files = checkout_files("gitops_rollout/*.py")
    docstrings = {
        path.parent: ast.get_docstring(ast.parse(path.read_text("utf-8"))) or ""
        for path in files
        if path.name == "__init__.py"
    }
    modules = [path for path in files if not path.name.startswith("__")]
    modules += [package for package in docstrings if package.parent != ROOT]

    with_underscore = [path_id(path) for path in modules if path.name.startswith("_")]
    assert with_underscore == [], "name the module after its job, without a leading underscore"
    omitted = [
        path_id(path)
        for path in modules
        if not re.search(rf"`{path.stem}(\.\w+)*`", docstrings.get(path.parent, ""))
    ]
    assert omitted == [], "describe the module in its package's __init__.py, with its name in backticks"


def test_no_file_contains_a_path_of_a_development_machine():
    assert [
        path for path in checkout_files() if MACHINE_PATH.search(path.read_text("utf-8", "replace"))
    ] == []


def test_the_paths_that_the_contributor_docs_name_exist():
    missing = []
    for page in (
        "docs/internals/architecture.md",
        "docs/internals/invariants.md",
        "docs/reference/compatibility.md",
        "CONTRIBUTING.md",
    ):
        text = (ROOT / page).read_text("utf-8")
        paths = re.findall(r"(?<![\w/.-])(?:tests/[\w/.-]*\w|[\w/]+/\w+\.py)", text)
        assert paths, page
        missing += [
            (page, path)
            for path in paths
            if not any((top / path).exists() for top in (ROOT, ROOT / "gitops_rollout"))
        ]
    assert missing == []
