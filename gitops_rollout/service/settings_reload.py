"""Detect changes to the settings file, and hold the settings that the service currently uses.

If the file becomes invalid, the last valid settings stay active.
"""

import hashlib
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from gitops_rollout.api.settings.settings import Pipeline, Settings


@dataclass(slots=True)
class SettingsFile:
    """A settings file whose changes are detected by hashing its content.

    That works however the file changes: edited, replaced, or re-linked as the kubelet does with a ConfigMap.
    """

    path: Path
    read: Callable[[Path], Settings]
    """Parses the file. Raises BadSettings."""
    _last_digest: str = ""

    def __post_init__(self) -> None:
        """Treat the current content as already read."""
        self._last_digest = self._digest()

    def changed(self) -> bool:
        """Return whether the content has changed since the last call."""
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
