"""Warn about hidden files with which Argo CD and Flux change what they deploy.

Argo CD applies the overrides in `.argocd-source.yaml` and `.argocd-source-<application>.yaml`, which is where
Image Updater commits new tags. Flux leaves out the files that a `.sourceignore` matches, in the syntax of
`.gitignore`. gitops-rollout does neither.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from fnmatch import translate
from pathlib import PurePosixPath

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.decoding import decode
from gitops_rollout.infra.ports import Trees

_ARGO_OVERRIDES = re.compile(r"(^|/)\.argocd-source(-[^/]+)?\.yaml$")
_SOURCE_IGNORE = ".sourceignore"
_MAX_PATTERNS, _MAX_PATTERN_LENGTH = 200, 300
_OVERRIDES_IGNORED = (
    "Argo CD's overrides in this file, such as Image Updater's tags, are not applied, so an older image "
    "may be published. Move them into the kustomization or the Helm values, let Image Updater write there "
    "(write-back-target), and delete this file"
)
_NOT_IGNORED = (
    "Flux leaves out the files that this matches, but this pipeline reads them, for example {}. Move "
    "them out of the source paths, or list the wanted files in a kustomization"
)


def check_tool_files(
    repository: Trees, commit: str, paths: Sequence[str], hidden: Iterable[str], read: Collection[str]
) -> Iterator[Problem]:
    """Yield the warnings about the `hidden` files below `paths`, and about a `.sourceignore` above them.

    `read` holds the manifests and kustomizations that are read.
    """
    ignore_files = {str(folder / _SOURCE_IGNORE) for path in paths for folder in PurePosixPath(path).parents}
    for file in filter(str.isprintable, hidden):
        if _ARGO_OVERRIDES.search(file):
            yield Problem(file=file, code="OVERRIDE_IGNORED", message=_OVERRIDES_IGNORED)
        elif file.rpartition("/")[2] == _SOURCE_IGNORE:
            ignore_files.add(file)
    for file in sorted(ignore_files):
        content = repository.read(commit, file) or b""
        ignored = _find_ignored(decode(content, "replace"), file.removesuffix(_SOURCE_IGNORE), read)
        if ignored:
            yield Problem(file=file, code="OVERRIDE_IGNORED", message=_NOT_IGNORED.format(ignored))


def _find_ignored(content: str, folder: str, files: Iterable[str]) -> str:
    """Return a file that the patterns in `folder` exclude, or an empty string. The last match decides."""
    lines = [line.strip() for line in content.splitlines() if line.strip() and not line.startswith("#")]
    rules = [
        (_Pattern(line[:_MAX_PATTERN_LENGTH].lstrip("!")), line[0] != "!") for line in lines[:_MAX_PATTERNS]
    ]
    for file in files if rules else ():
        if file.startswith(folder):
            parts = file.removeprefix(folder).split("/")
            if next((excludes for pattern, excludes in reversed(rules) if pattern.matches(parts)), False):
                return file
    return ""


class _Pattern:
    """One line of an ignore file. It is matched name by name, so that no pattern can take long."""

    def __init__(self, line: str) -> None:
        anchored = "/" in line.rstrip("/")
        names = [
            *([] if anchored else ["**"]),
            *line.strip("/").split("/"),
            *(["*"] if line.endswith("/") else []),
        ]
        self._names = [None if name == "**" else re.compile(translate(name)) for name in names]

    def matches(self, parts: Sequence[str]) -> bool:
        """Return whether the pattern matches a path or one of its folders."""
        positions = {0}
        for name in self._names:
            if name is None:
                positions = set(range(min(positions), len(parts) + 1))
            else:
                positions = {
                    index + 1 for index in positions if index < len(parts) and name.match(parts[index])
                }
            if not positions:
                return False
        return True
