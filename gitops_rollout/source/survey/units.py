"""The folders of a repository that are read on their own, and the environments that their paths name."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field

from gitops_rollout.api.settings.locations import folders_overlap
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.survey.relations import Contents

DEFAULT_PIPELINE = "default"
_ENVIRONMENTS = (
    ("dev", "development", "sandbox"),
    ("test", "testing", "qa", "integration"),
    ("staging", "stage", "stg", "preprod", "preproduction", "nonprod", "uat"),
    ("prod", "production", "prd"),
)
"""The usual names of environments, in the order in which a change passes through them."""


_EXAMPLE_FOLDERS = frozenset({"demo", "demos", "docs", "example", "examples", "samples"})
_RETIRED_FOLDERS = frozenset({"archive", "archived", "deprecated", "disabled", "obsolete"})

_TEST_FOLDERS = frozenset({"e2e", "fixtures", "testdata", "tests"})


@dataclass(frozen=True, slots=True)
class Unit:
    """A folder that is read on its own."""

    folder: str
    workloads: frozenset[WorkloadKey] = frozenset()
    supports_workloads: bool = False
    """Whether it holds objects or policies, which a workload elsewhere may need."""
    is_broken: bool = False
    """Whether it is a kustomization or a release that cannot be built, and may hold a workload."""
    has_unreadable_spec: bool = False
    """Whether a file that cannot be read seems to hold a workload."""
    contents: Contents = field(default_factory=Contents)
    refusal: str = ""
    """The first problem of its workloads."""
    files: frozenset[str] = frozenset()
    """The files that its workloads come from."""
    namespace: str = ""
    """The namespace that Flux or Argo CD gives its manifests; empty if they all name their own."""
    object_files: Mapping[ObjectKey, str] = field(default_factory=dict)
    """The file of each object that is no workload by its kind."""
    has_release: bool = False
    origins: Mapping[WorkloadKey, str] = field(default_factory=dict)
    """The file that defines each workload; for an overlay, the one in its base."""

    @property
    def may_hold_workloads(self) -> bool:
        return bool(self.workloads) or self.is_broken or self.has_unreadable_spec


def environment_rank(name: str) -> int | None:
    """Return the position of an environment such as `prod-eu` on the way to production, if it has one."""
    # Split into words, `pre-prod` would count as production.
    words = re.split(r"[^a-z]+", re.sub(r"(pre|non)[-_]prod", r"\1prod", name.lower()))
    for rank, usual_names in enumerate(_ENVIRONMENTS):
        if any(word in usual_names for word in words):
            return rank
    return None


def dns_label(name: str) -> str:
    """Turn the name of a folder into that of a pipeline or a release."""
    label = re.sub(r"[^a-z0-9]+", "-", name.lower())
    # Long paths differ at their ends.
    return label[-50:].strip("-") or DEFAULT_PIPELINE


def environment_of(path: str) -> str:
    """Return the environment that a path names; empty if it names none. The innermost folder decides."""
    for name in reversed(path.split("/")):
        if environment_rank(name) is not None:
            return dns_label(name)
    return ""


def contains(folder: str, path: str) -> bool:
    """Return whether `path` is `folder` or lies below it."""
    return len(folder) <= len(path) and folders_overlap(folder, path)


def sample_rank(path: str) -> int:
    """Return 2 for a path through a folder of tests, 1 for examples or retired files, and else 0."""
    names = set(path.lower().split("/"))
    if names & _TEST_FOLDERS:
        return 2
    if names & (_EXAMPLE_FOLDERS | _RETIRED_FOLDERS):
        return 1
    return 0
