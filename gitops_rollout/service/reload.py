"""The settings in force: those of the file, or the last ones of it that could be used."""

import hashlib
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from gitops_rollout.api.settings import Pipeline, Settings


@dataclass(slots=True)
class SettingsFile:
    """A file that is read again when its content changes, whatever is done to it: edited, replaced, or
    linked to another one, as the kubelet does with a ConfigMap.
    """

    path: Path
    read: Callable[[Path], Settings]
    """Raises BadSettings."""
    _seen: str = ""

    def __post_init__(self) -> None:
        """Take that it was read already."""
        self._seen = self._digest()

    def changed(self) -> bool:
        """Say once of each content that it is new."""
        before, self._seen = self._seen, self._digest()
        return before != self._seen

    def _digest(self) -> str:
        try:
            return hashlib.sha256(self.path.read_bytes()).hexdigest()
        except OSError as error:
            return str(error.strerror)


@dataclass(slots=True)
class ActiveSettings:
    """Which settings hold now. Passes read them from their own threads, each once at its beginning."""

    settings: Settings
    pipelines: dict[str, Pipeline] = field(default_factory=dict)
    """By name; whoever holds this sees what is in force."""
    refused: str = ""
    """What is wrong with newer ones, while these hold in their place."""

    def __post_init__(self) -> None:
        """Put the first ones in force."""
        self.take(self.settings)

    def take(self, settings: Settings) -> None:
        """Put others in force."""
        named = {pipeline.name: pipeline for pipeline in settings.pipelines}
        self.settings, self.refused = settings, ""
        self.pipelines.update(named)
        for gone in self.pipelines.keys() - named.keys():
            del self.pipelines[gone]
