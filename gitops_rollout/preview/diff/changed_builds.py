"""Read two versions of a source without building the overlays and releases that cannot differ.

A build with the same inputs on both sides has the same output. That output may still matter: it may hold the
policy of a changed workload, a workload that mounts a changed ConfigMap, or a second copy of a new workload.
So the changed builds are read first, and then the unchanged ones that may be related to what they changed.
Relations are judged by a build's namespace and by the words in its input files. In doubt, it is built.
"""

import re
from collections.abc import Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.text.decoding import to_utf8
from gitops_rollout.preview.diff.locations import Location
from gitops_rollout.preview.diff.read_side import SideReader
from gitops_rollout.preview.diff.workloads import Side
from gitops_rollout.source.helm.archives import Budget, iter_files, unpack
from gitops_rollout.source.helm.release import NotRendered
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.reader import Build, SourceReader

_FEW_BUILDS = 8
"""Up to this many unchanged builds take little time, and are built for a complete list of workloads."""
_WORD = re.compile(rb"[A-Za-z0-9]+(?:[-.][0-9][A-Za-z0-9]*)*")
"""Splits `prod-chat-8b-engine` into `prod`, `chat-8b` and `engine`: a bare number would match most files."""


def read_changed(
    reader: SideReader, sides: Sequence[tuple[Location, SourceReader]], *, build_all: bool
) -> tuple[Side, Side, frozenset[str]]:
    """Return the old and the new side, and the keys of the builds that were left out of them."""

    def read(skipped: frozenset[str]) -> tuple[Side, Side, frozenset[str]]:
        before, after = (reader.read(location, skipped, own) for location, own in sides)
        return before, after, skipped

    if build_all:
        return read(frozenset())
    old_builds, builds = (own.list_builds(location.commit) for location, own in sides)
    # A release keeps its key when it is copied, or moved to a folder with another policy.
    changed = {build.key for build in set(old_builds) ^ set(builds)}
    skipped = frozenset(build.key for build in builds) - changed
    inputs = _InputWords(sides[1][0])
    skipped -= {build.key for build in _find_policy_holders(builds, skipped, inputs)}
    while len(skipped) > _FEW_BUILDS:
        before, after, _ = read(skipped)
        if _needs_everything(before, after):
            break
        namespaces, names = _affected_namespaces(before.source, after.source), _changed_names(before, after)
        related = {
            build.key
            for build in builds
            if build.key in skipped and _is_related(build, namespaces, names, inputs)
        }
        if not related:
            return before, after, skipped
        skipped -= related
    return read(frozenset())


@dataclass(frozen=True, slots=True)
class _InputWords:
    """The words in each input file or folder of a location. A base that many builds share is read once."""

    location: Location
    _by_path: dict[str, set[bytes]] = field(default_factory=dict)

    def of_build(self, build: Build) -> set[bytes]:
        strings = iter_strings([parsed.value for parsed in build.kustomizations.values()])
        files = (path for path in build.inputs if path not in build.kustomizations)
        return set(_WORD.findall(" ".join(strings).encode(errors="replace"))).union(*map(self.of_path, files))

    def of_path(self, path: str) -> set[bytes]:
        if path not in self._by_path:
            self._by_path[path] = {word for text in self._contents(path) for word in _WORD.findall(text)}
        return self._by_path[path]

    def _contents(self, path: str) -> Iterator[bytes]:
        tree, commit = self.location.tree, self.location.commit
        content = tree.read(commit, path)
        if content is not None:
            yield from _unpack_if_chart(path, content)
        else:
            for entry in tree.walk(commit, path):
                yield from _unpack_if_chart(entry.path, tree.read(commit, entry.path) or b"")


def _unpack_if_chart(path: str, content: bytes) -> list[bytes]:
    if path.endswith(".tgz"):
        with suppress(NotRendered):
            return [file for _, file in iter_files(unpack(content, path, Budget(), 0))]
    return [to_utf8(content)]


def _find_policy_holders(
    builds: Sequence[Build], skipped: frozenset[str], inputs: _InputWords
) -> Iterator[Build]:
    """Yield a build for each input that may define a RolloutPolicy, which applies in every namespace."""
    covered = {path for build in builds if build.key not in skipped for path in build.inputs}
    for build in builds:
        uncovered = [path for path in build.inputs if path not in covered]
        if any(inputs.of_path(path) & {b"RolloutPolicy", b"ProbeRequests"} for path in uncovered):
            covered.update(build.inputs)
            yield build


def _needs_everything(before: Side, after: Side) -> bool:
    """Return whether a shared policy changed, or there is a refusal that skipping may have caused."""
    old, new = (side.source.policies.rollout_policies for side in (before, after))
    requests_changed = before.source.policies.probe_requests != after.source.policies.probe_requests
    return old != new or requests_changed or bool(before.problems or after.problems or after.policy_problems)


def _affected_namespaces(before: Source, after: Source) -> set[str]:
    """Return the namespaces with a change that may concern objects which do not spell out its name."""
    added_or_deleted = before.specs.keys() ^ after.specs.keys()
    reconfigured = _differing(before.policies.revision_rollouts, after.policies.revision_rollouts)
    # A generator's ConfigMap or Secret is replaced at every change, and pods refer to those by name.
    removed = [
        key
        for key in before.passthrough.keys() - after.passthrough.keys()
        if key.namespace and key.kind not in ("ConfigMap", "Secret")
    ]
    return {key.namespace for key in (*added_or_deleted, *reconfigured)} | {key.namespace for key in removed}


def _changed_names(before: Side, after: Side) -> set[tuple[str, str]]:
    """Return the namespace and name of each workload and object that differs or is swapped."""
    old, new = (
        {
            **{key: (source.specs.digest(key), source.annotations.get(key)) for key in source.specs},
            **{key: (source.passthrough.digest(key), None) for key in source.passthrough},
        }
        for source in (before.source, after.source)
    )
    differing = {(key.namespace, key.name) for key in _differing(old, new)}
    old_specs, new_specs = before.source.specs, after.source.specs
    for key in old_specs.keys() & new_specs.keys():
        swapped = set(old_specs.config_maps(key)) ^ set(new_specs.config_maps(key))
        differing.update((key.namespace, name) for name in swapped)
    return differing


def _differing[Key: Hashable](old: Mapping[Key, object], new: Mapping[Key, object]) -> set[Key]:
    return {key for key in old.keys() | new.keys() if old.get(key) != new.get(key)}


def _is_related(build: Build, namespaces: set[str], names: set[tuple[str, str]], inputs: _InputWords) -> bool:
    words = inputs.of_build(build)

    def may_assemble(name: str) -> bool:
        return words.issuperset(_WORD.findall(name.encode()))

    def may_write_to(namespace: str) -> bool:
        is_own = not namespace or build.namespace in ("", namespace)
        return is_own or (build.is_release and may_assemble(namespace))

    return any(map(may_write_to, namespaces)) or any(
        may_write_to(namespace) and may_assemble(name) for namespace, name in names
    )
