"""Find the tests for the files that have changed since a commit."""

import re
import subprocess
from collections.abc import Iterable
from pathlib import Path, PurePosixPath

EVERYTHING = "tests"
_PLANNER = (
    "preview/simulate",
    "abort",
    "journeys",
    "commits",
    "cases",
    "golden",
    "upgrade",
    "corpus",
    "stories",
    "defaults",
)
# `tests/` mirrors the package. These folders test a package too.
_OTHER_FOLDERS = {
    "__init__": ("cli", "project"),
    "__main__": ("cli",),
    "api": ("cases", "corpus", "upgrade", "project"),
    "api/documents": ("source",),
    "api/errors": ("reconcile", "cli"),
    "api/semantics": ("workloads",),
    "checks/metrics": ("journeys",),
    "checks/probe": ("commits",),
    "cli": ("manual", "abort", "stories", "setup"),
    "cluster": ("journeys", "abort", "takeover", "reconcile/cluster_status"),
    "forge": ("abort",),
    "infra/cache": ("reconcile",),
    "infra/ports": ("reconcile",),
    "output": ("reconcile", "golden", "upgrade", "corpus"),
    "output/gates": ("forge", "stories"),
    "planner": (*_PLANNER, "reconcile", "config_maps"),
    "preview/diff": ("cli",),
    "reconcile": (*_PLANNER, "config_maps", "takeover"),
    "reconcile/report": ("cli", "service"),
    "service": ("abort",),
    "service/history": ("cli",),
    "service/pipeline": ("reconcile", "stories"),
    "setup": ("takeover", "manual", "cli"),
    "source": ("config_maps", "takeover"),
    "source/derivation": ("defaults", "setup", "manual", "upgrade"),
    "source/passthrough": ("reconcile", "commits"),
    "source/survey": ("setup", "cli"),
    "workloads": ("planner", "preview/simulate", "config_maps", "commits", "cases", "golden", "upgrade"),
    "workloads/revisions": ("corpus",),
    "workloads/routes": ("journeys",),
}
_DOCUMENTATION = ("manual", "cli/documentation", "project")
_AFFECTS_EVERYTHING = ("pyproject.toml", ".ci/constraints.txt", "tests/conftest.py")


def list_changed_files(root: Path, commit: str) -> list[str]:
    """List the files that differ from a commit: also uncommitted and new ones, and both ends of a move."""
    commands = (
        ["diff", "-z", "--name-only", "--no-renames", "--end-of-options", commit, "--"],
        ["ls-files", "-z", "--others", "--exclude-standard"],
    )
    output = "".join(subprocess.check_output(["git", *words], cwd=root, text=True) for words in commands)
    return sorted(filter(None, output.split("\0")))


def find_tests(root: Path, changed: Iterable[str]) -> list[str]:
    """Return the folders and files to test, none of them inside another."""
    paths = set()
    for name in changed:
        paths.update(_find_tests_of(root, PurePosixPath(name)))
    existing = {PurePosixPath(path) for path in paths if (root / path).exists()}
    return sorted(str(path) for path in existing if existing.isdisjoint(path.parents))


def _find_tests_of(root: Path, path: PurePosixPath) -> list[str]:
    if str(path) in _AFFECTS_EVERYTHING:
        return [EVERYTHING]
    if path.parts[0] == "gitops_rollout":
        package, part = ("/".join(path.with_suffix("").parts[1:end]) for end in (2, 3))
        others = (*_OTHER_FOLDERS.get(package, ()), *_OTHER_FOLDERS.get(part, ()))
        return [f"tests/{folder}" for folder in (package, *others)]
    if path.parts[0] != "tests":
        return [f"tests/{folder}" for folder in _DOCUMENTATION]
    if path.name == "conftest.py":
        return [str(path.parent)]
    if path.suffix == ".py":
        return _find_importers(root, path)
    return [f"tests/{path.parts[1]}" if len(path.parts) > 2 else "tests/project"]


def _find_importers(root: Path, module: PurePosixPath) -> list[str]:
    """Return the tests that use a module of `tests/`, directly or through other modules."""
    if module.name.startswith("test_"):
        return [str(module)]
    sources = {
        PurePosixPath(path.relative_to(root).as_posix()): path.read_text("utf-8")
        for path in (root / "tests").rglob("*.py")
    }
    users = []
    pending = [module]
    while pending:
        path = pending.pop()
        if path.name == "conftest.py":
            users.append(str(path.parent))
        elif path.name.startswith("test_"):
            users.append(str(path))
        else:
            pattern = _compile_import_pattern(path)
            importers = [other for other, text in sources.items() if pattern.search(text)]
            pending += importers
            for importer in importers:
                del sources[importer]
    return users


def _compile_import_pattern(path: PurePosixPath) -> re.Pattern[str]:
    *parents, name = path.parent.parts if path.stem == "__init__" else path.with_suffix("").parts
    package = re.escape(".".join(parents))
    return re.compile(rf"{package}\.{name}\b|from {package} import (\([^)]*|.*)\b{name}\b")
