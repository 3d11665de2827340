"""Rules about the repository's files that neither ruff nor the import contracts can express."""

import ast
import re

from tests.project.checkout import ROOT, checkout_files, path_id

# Written so that this file does not match itself.
MACHINE_PATH = re.compile(r"(?<![\w.$}])/wor[k]/")
# Only these packages may ask a kind which strategy it follows.
STRATEGY_PACKAGES = (
    "gitops_rollout/kinds/",
    "gitops_rollout/rollout/strategies/",
    "gitops_rollout/simulate/",
)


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
