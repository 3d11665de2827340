"""Detect changes to the settings file, and hold the settings that the service currently uses.

If the file becomes invalid, the last valid settings stay active. In an installation's pod, whose file a merge
can break, they also outlast a restart of the container. A new pod starts on spare settings, and holds.
"""

import copy
import hashlib
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.settings.settings import Pipeline, Settings

_NO_BRANCH = "gitops-rollout/held-until-the-settings-are-accepted"


@dataclass(slots=True)
class SettingsFile:
    """A settings file whose changes are detected by hashing its content.

    That works however the file changes: edited, replaced, or re-linked as the kubelet does with a ConfigMap.
    """

    path: Path
    load: Callable[[Path], Settings]
    """Parses the file. Raises BadSettings."""
    check: Callable[[Path], None] = lambda _: None
    """Raises BadSettings if valid settings would not work here. That can end without an edit."""
    backup: Path | None = None
    """Where to keep a copy of the last accepted content."""
    spare: Path | None = None
    """Older settings, for a start without valid ones."""
    _last_digest: str = ""

    def __post_init__(self) -> None:
        """Treat the current content as already read."""
        self._last_digest = self._digest()

    def read(self, path: Path) -> Settings:
        """Raises BadSettings."""
        digest = self._digest()
        settings = self.load(path)
        try:
            self.check(path)
        except BadSettings:
            self._last_digest = ""
            raise
        with suppress(OSError):
            content = path.read_bytes()
            if self.backup and hashlib.sha256(content).hexdigest() == digest:
                self.backup.with_suffix(".new").write_bytes(content)
                self.backup.with_suffix(".new").replace(self.backup)
        return settings

    def read_at_start(self) -> Settings:
        """Without a service, nothing stops a bad canary, so any fallback is better. Raises BadSettings.

        The first reload then reports the refusal.
        """
        try:
            return self.read(self.path)
        except BadSettings:
            self._last_digest = ""
            with suppress(BadSettings):
                if self.backup:
                    return self.load(self.backup)
            with suppress(BadSettings):
                if self.spare:
                    return _without_sources(self.load(self.spare))
            raise

    def changed(self) -> bool:
        """Return whether the content has changed since the last call, or should be tried again."""
        before, self._last_digest = self._last_digest, self._digest()
        return before != self._last_digest

    def _digest(self) -> str:
        try:
            return hashlib.sha256(self.path.read_bytes()).hexdigest()
        except OSError as error:
            return str(error.strerror)


@dataclass(slots=True)
class ActiveSettings:
    """The settings in use. Passes read them from their own threads when they start."""

    settings: Settings
    pipelines: dict[str, Pipeline] = field(default_factory=dict)
    """By name. Updated in place, so that every holder of this dict sees a reload."""
    reload_error: str = ""
    """Why the latest settings file was refused; empty if it was accepted."""

    def __post_init__(self) -> None:
        """Fill `pipelines` from the initial settings."""
        self.activate(self.settings)

    def activate(self, settings: Settings) -> None:
        by_name = {pipeline.name: pipeline for pipeline in settings.pipelines}
        self.settings, self.reload_error = settings, ""
        self.pipelines.update(by_name)
        for removed in self.pipelines.keys() - by_name.keys():
            del self.pipelines[removed]


def _without_sources(settings: Settings) -> Settings:
    """Outdated settings could misread the source, and remove objects. Aborts and rollbacks do not need it."""
    pipelines = (
        copy.replace(pipeline, source=copy.replace(pipeline.source, branch=_NO_BRANCH))
        for pipeline in settings.pipelines
    )
    return copy.replace(settings, pipelines=tuple(pipelines))
