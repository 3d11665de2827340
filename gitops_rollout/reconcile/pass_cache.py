"""Cache the result of the last pass on disk, so that the next one can skip unchanged work.

There are two levels. If no ref has moved and no timer is due, the whole pass is skipped. Otherwise, workloads
whose input fingerprint is unchanged are not planned again. The cache also holds the last seen commits, which
reveal a force push.

The cache is disposable and never authorises anything: without it, a pass reads and plans everything again. It
is written last, and only marks the refs as idle after a pass that had nothing to push.
"""

import hashlib
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from pathlib import Path

from pydantic import AwareDatetime

from gitops_rollout import __version__
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.infra.cache.files import CacheFile
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt
from gitops_rollout.source.kustomize.runner import KustomizeRunner

WorkloadFingerprints = Mapping[str, str]
"""The input fingerprint of each workload that has nothing left to do, by workload key."""
_COMMIT_ID = re.compile(r"[0-9a-f]{40}", re.ASCII)


@dataclass(frozen=True, slots=True)
class PassCache:
    """The cached result of the last pass."""

    refs_fingerprint: str = ""
    """The fingerprint of the refs at which there was nothing to do; empty if the next pass must run."""
    written_at: datetime | None = None
    """The time of that pass."""
    wake_at: datetime | None = None
    """When the next timer, such as a soak, expires; None if none is running."""
    refused: bool = False
    """Whether that pass refused some input. Skipped passes keep reporting this."""
    load_workload_fingerprints: Callable[[], WorkloadFingerprints] = dict
    """Loads the per-workload fingerprints. They are in a separate file, which a skipped pass never reads."""
    source_commit: str = ""
    """The source commit that was processed last."""
    output_commit: str = ""
    """The last seen head of the output branch, used to detect that the branch was rewound."""
    may_have_candidate: bool = True
    """False if `output_commit` has no rollout that could have to stop."""

    @property
    def with_commits_only(self) -> PassCache:
        """Return a copy with only the last seen commits, which forces a full pass."""
        return PassCache(source_commit=self.source_commit, output_commit=self.output_commit)

    def can_skip_pass(self, refs_fingerprint: str, now: datetime) -> bool:
        """Return whether to skip the pass: no ref moved, no timer is due, the clock did not go back."""
        return refs_fingerprint == self.refs_fingerprint and self.is_quiet_at(now)

    def is_quiet_at(self, now: datetime) -> bool:
        """Return whether only a change in Git can give a pass something to do."""
        if not self.refs_fingerprint or self.written_at is None or now < self.written_at:
            return False
        return self.wake_at is None or now < self.wake_at


def fingerprint(*parts: object) -> str:
    """Return a short hash of the `repr` of all parts."""
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:32]


def settings_fingerprint(settings: Settings, pipeline: Pipeline, kustomize: KustomizeRunner | None) -> str:
    """Return a fingerprint of this program's version, its settings and the kustomize version."""
    limits = (settings.limits, settings.timeout, settings.identity)
    try:
        binary = kustomize.version if kustomize else ""
    except NotBuilt:
        binary = ""
    return fingerprint(__version__, pipeline, limits, binary)


@dataclass(frozen=True)
class _StoredPass:
    settings: str
    heads: str
    since: AwareDatetime | None
    wake: AwareDatetime | None
    refused: bool
    source: str
    output: str
    may_have_candidate: bool = True


@dataclass(frozen=True)
class _StoredFingerprints:
    settings: str
    quiet: dict[str, str]


def read_pass_cache(path: Path, settings_digest: str) -> PassCache:
    """Read the cache. It is empty if the file is damaged or has another `settings_fingerprint`."""
    stored = CacheFile(path, _StoredPass).load()
    if stored is None or stored.settings != settings_digest:
        return PassCache()
    load_fingerprints = partial(_read_workload_fingerprints, path, settings_digest)
    source, output = (
        commit if _COMMIT_ID.fullmatch(commit) else "" for commit in (stored.source, stored.output)
    )
    return PassCache(
        stored.heads,
        stored.since,
        stored.wake,
        stored.refused,
        load_fingerprints,
        source,
        output,
        stored.may_have_candidate,
    )


def _fingerprints_file(path: Path) -> CacheFile[_StoredFingerprints]:
    return CacheFile(path.with_name(f"quiet-{path.name}"), _StoredFingerprints)


def _read_workload_fingerprints(path: Path, settings_digest: str) -> WorkloadFingerprints:
    """Read the per-workload fingerprints. An outdated file is harmless: its entries just do not match."""
    stored = _fingerprints_file(path).load()
    return stored.quiet if stored and stored.settings == settings_digest else {}


def write_pass_cache(
    path: Path, settings_digest: str, cache: PassCache, workload_fingerprints: WorkloadFingerprints
) -> None:
    """Write both cache files, each atomically. A failure only makes the next pass slower."""
    file, fingerprints_file = CacheFile(path, _StoredPass), _fingerprints_file(path)
    if not fingerprints_file.save(_StoredFingerprints(settings_digest, dict(workload_fingerprints))):
        fingerprints_file.save(None)
    times, commits = (cache.written_at, cache.wake_at), (cache.source_commit, cache.output_commit)
    stored = _StoredPass(
        settings_digest, cache.refs_fingerprint, *times, cache.refused, *commits, cache.may_have_candidate
    )
    if not file.save(stored):
        file.save(None)
