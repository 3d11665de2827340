"""Keep failed pods and the end of their logs in the cache, because controllers delete them within seconds.

The watch and the passes add to it. Each pod has a file, so that they need no lock. Losing the folder loses
evidence, and a crash loop is then counted from the pods that the passes see.
"""

import re
import shutil
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from typing import Any

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.replicas.pod_causes import container_message
from gitops_rollout.cluster.observe.replicas.pod_health import find_failed_container, has_failed
from gitops_rollout.infra.cache.files import CacheFile
from gitops_rollout.planner.state.facts import ContainerOutput

LogReader = Callable[[Object, str, bool], str]
"""Returns the end of the log of a pod's container, or of its previous run; "" if it cannot be read."""

_MAX_PODS = 100
_LOG_PAUSE = 3
"""Of many pods that fail together, one log is enough. Reading them all could delay an abort."""
_MAX_LINE = 500
_COLOUR = re.compile(r"\x1b\[[\d;]*[A-Za-z]")


@dataclass(frozen=True, slots=True)
class FailedPod:
    """A pod as it was when its failure was first seen."""

    pod: Object
    output: ContainerOutput


@dataclass
class _File:
    pod: dict[str, Any]
    output: ContainerOutput


@dataclass(frozen=True, slots=True)
class FailedPodStore:
    """The failed pods of each workload's latest attempt that had any."""

    folder: Path
    read_log: LogReader = lambda *_: ""
    publishes_output: bool = False
    """Whether the settings allow a container's own text in Git and in pull requests."""

    def record(self, key: WorkloadKey, attempt: int, pod: Object) -> None:
        """Keep a pod if it has failed, unless it is known already."""
        if not has_failed(pod):
            return
        folder = self._folder_of(key, attempt)
        path = folder / f"{_file_name(text(at(pod, 'metadata', 'uid')))}.json"
        with suppress(OSError):
            if path.exists():
                return
            self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            last = max((file.stat().st_mtime for file in folder.glob("*.json")), default=0)
            output = self._read_output(pod, with_log=abs(time.time() - last) >= _LOG_PAUSE)
            CacheFile(path, _File).save(_File(pod, output))
            for other in folder.parent.iterdir():
                if other != folder:
                    shutil.rmtree(other)
            for oldest in sorted(folder.iterdir(), key=lambda file: file.stat().st_mtime)[:-_MAX_PODS]:
                oldest.unlink()

    def load(self, key: WorkloadKey, attempt: int) -> tuple[FailedPod, ...]:
        """Return the failed pods of an attempt, oldest first."""
        files: list[_File | None] = []
        with suppress(OSError):
            files = [CacheFile(path, _File).load() for path in self._folder_of(key, attempt).glob("*.json")]
        pods = (FailedPod(file.pod, file.output) for file in files if file is not None)
        return tuple(sorted(pods, key=lambda failed: text(at(failed.pod, "metadata", "creationTimestamp"))))

    def _folder_of(self, key: WorkloadKey, attempt: int) -> Path:
        return self.folder / _file_name(str(key)) / str(attempt)

    def _read_output(self, pod: Object, *, with_log: bool) -> ContainerOutput:
        container, terminated, has_restarted = find_failed_container(pod)
        log = self.read_log(pod, container, has_restarted) if container and with_log else ""
        name = text(at(pod, "metadata", "name"))
        return ContainerOutput(
            name, container, _clean_lines(container_message(terminated)), _clean_lines(log)
        )


def _file_name(name: str) -> str:
    return sha256(name.encode()).hexdigest()[:32]


def _clean_lines(output: str) -> tuple[str, ...]:
    """Split a container's text into lines without credentials, colours or control characters."""
    # A progress bar redraws its line after a carriage return.
    lines = (line.rstrip("\r").rpartition("\r")[2] for line in _COLOUR.sub("", output).split("\n"))
    masked = mask_text("\n".join(lines)).split("\n")
    printable = ("".join(char if char.isprintable() else " " for char in line[:_MAX_LINE]) for line in masked)
    return tuple(line.rstrip() for line in printable if line.strip())
