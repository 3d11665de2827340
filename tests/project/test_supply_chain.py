"""Check the packages in the image's lock file (complete, tested, redistributable) and the tests cited by
SECURITY.md.
"""

import re
import tomllib
from importlib import metadata

from packaging.requirements import Requirement

from tests.project.checkout import ROOT

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
LOCK = re.findall(
    r"^(\S+)==(\S+) \\\n((?:    --hash=sha256:[0-9a-f]{64}(?: \\)?\n)+)",
    (ROOT / ".ci/image.lock").read_text(encoding="utf-8"),
    re.MULTILINE,
)
PINNED = dict(line.split("==") for line in (ROOT / ".ci/constraints.txt").read_text().split())
LICENCES = re.compile(
    r"MIT(-0)?|Apache[- ](Software License|2\.0)|BSD(-[23]-Clause)?|ISC|PSF-2\.0|MPL-2\.0", re.IGNORECASE
)
"""Licences that allow redistributing the image.

The MPL requires the source of its files, which is on PyPI.
"""
UNDECLARED_LICENCES = {"promql-parser": "MIT"}
"""Packages that state their licence only in a file, not in their metadata."""


def normalize_name(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()


def image_dependencies() -> set[str]:
    """Return the image's transitive dependencies, according to the metadata of the installed packages."""
    project = PROJECT["project"]
    pending = [*project["dependencies"]]
    # The build backend has no dependencies, and is not installed here.
    names = {Requirement(line).name for line in project["optional-dependencies"]["image"]}
    while pending:
        requirement = Requirement(pending.pop())
        extras = [{"extra": name} for name in ("", *requirement.extras)]
        if (requirement.marker is None or any(map(requirement.marker.evaluate, extras))) and normalize_name(
            requirement.name
        ) not in names:
            names.add(normalize_name(requirement.name))
            pending += metadata.requires(requirement.name) or []
    return names


def licence(name: str) -> str:
    """Return the licence that a distribution declares."""
    fields = metadata.metadata(name).json
    licences = [
        classifier for classifier in fields.get("classifier", []) if classifier.startswith("License :: ")
    ]
    candidates = [
        fields.get("license_expression"),
        fields.get("license"),
        *licences,
        UNDECLARED_LICENCES.get(name),
    ]
    return next((str(value) for value in candidates if value), "")


def test_the_lock_names_what_the_image_needs_and_nothing_else() -> None:
    assert {name for name, _, _ in LOCK} == image_dependencies()


def test_the_lock_has_the_versions_that_are_tested() -> None:
    built = dict(pin.split("==") for pin in PROJECT["build-system"]["requires"])
    tested = {normalize_name(name): version for name, version in {**PINNED, **built}.items()}
    assert [(name, version) for name, version, _ in LOCK if tested[name] != version] == []


def test_every_licence_allows_redistribution() -> None:
    # The Dockerfile removes setuptools again.
    shipped = [name for name, _, _ in LOCK if name != "setuptools"]
    assert {name: licence(name) for name in shipped if not LICENCES.search(licence(name))} == {}
    # Confirm that the pattern can reject a licence.
    assert not LICENCES.search("GPL-3.0-or-later")
    assert not LICENCES.search("Proprietary")


def test_every_threat_in_the_security_policy_cites_existing_tests() -> None:
    policy = (ROOT / "SECURITY.md").read_text(encoding="utf-8")
    rows = policy.partition("| Threat | Defence |\n")[2].partition("\n\n")[0].splitlines()[1:]
    sections = (ROOT / "docs/internals/security-tests.md").read_text(encoding="utf-8").split("\n## ")[1:]
    assert [section.splitlines()[0] for section in sections] == [row.split("|")[1].strip() for row in rows]
    cited = [re.findall(r"`(\S+)::(\w+)`", section) for section in sections]
    assert cited
    assert all(cited)
    missing = [
        (file, name)
        for row in cited
        for file, name in row
        if f"def {name}(" not in (ROOT / "tests" / file).read_text(encoding="utf-8")
    ]
    assert missing == []
