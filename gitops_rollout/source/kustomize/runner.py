"""Run `kustomize build` or `kubectl kustomize` on a temporary copy of the source files.

The build is confined by `run_confined`. Only builtin plugins run, and kustomize's default load restrictor
refuses files outside the folder. The copy is deleted afterwards.
"""

import os
import re
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from shutil import which

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Object, sequence
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.source.confined_process import identify_binary, run_confined
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt, dump_values

_LOG_PREFIX = re.compile(r'error: |Error: |E\d{4} [\d:.]+ +\d+ [\w.]+:\d+\] "command failed" err=')
"""Matches the prefixes that kustomize and kubectl put before an error message."""
_DUMPED_OBJECT = re.compile(r"map\[string\]interface \{\}\{.*\}")
"""Matches an object that an error prints in full. It may be a Secret."""
_LITERALS = re.compile(r"literal sources \[.*", re.DOTALL)
"""Matches the literals of a generator, which may fill a Secret."""
_MAX_MESSAGE_LENGTH = 400


@dataclass(frozen=True, slots=True)
class KustomizeRunner:
    """A kustomize or kubectl binary, with the limits for one build."""

    binary: Path
    timeout: float = 60.0
    """The time limit in seconds."""
    max_output_bytes: int = 4 * 2**20
    """The limit for the output size, in bytes."""

    @property
    def version(self) -> str:
        """A string that changes when the binary does, without running it. Raises NotBuilt if it is gone."""
        try:
            return identify_binary(self.binary)
        except OSError as error:
            raise self._cannot_run(error) from None

    def build(self, files: Mapping[str, bytes], file: str, kustomization: Object) -> bytes:
        """Build the folder of the kustomization `file` from `files`, which maps paths to contents.

        Each object in the output names its source file in the annotation `config.kubernetes.io/origin`.
        Raises NotBuilt.
        """
        try:
            with tempfile.TemporaryDirectory(prefix="gitops-rollout-") as temporary_folder:
                root, empty_folder = Path(temporary_folder, "source"), Path(temporary_folder, "nothing")
                empty_folder.mkdir()
                for path, content in {**files, file: _with_origins(kustomization)}.items():
                    target = root / path
                    target.parent.mkdir(parents=True, exist_ok=True)
                    target.write_bytes(content)
                return self._run((root / file).parent, empty_folder, root)
        except OSError as error:
            raise self._cannot_run(error) from None

    def _cannot_run(self, error: OSError) -> NotBuilt:
        return NotBuilt("KUSTOMIZE_FAILED", f"{self.binary.name} cannot be run: {error.strerror}")

    def _run(self, folder: Path, empty_folder: Path, root: Path) -> bytes:
        verb = "build" if self.binary.name.startswith("kustomize") else "kustomize"
        command = [str(self.binary), verb, str(folder)]
        finished = run_confined(command, empty_folder, self.timeout, self.max_output_bytes)
        if finished.timed_out:
            raise NotBuilt("KUSTOMIZE_FAILED", f"the build took longer than {self.timeout:g} s (timeout)")
        if len(finished.output) > self.max_output_bytes:
            message = f"the build produces more than {self.max_output_bytes} bytes (limits.fileBytes)"
            raise NotBuilt("LIMIT", message)
        if finished.status:
            raise NotBuilt("KUSTOMIZE_FAILED", _format_failure(finished.errors, root))
        return finished.output


def find_kustomize_binary(configured: str | None) -> Path | None:
    """Return the configured binary, or else kustomize or kubectl from PATH; None if there is none.

    Raises BadSettings if the configured one does not exist.
    """
    path = which(configured) if configured else which("kustomize") or which("kubectl")
    if configured and not path:
        raise BadSettings(f"kustomize: there is no program {configured}")
    return Path(os.path.realpath(path)) if path else None


def _with_origins(kustomization: Object) -> bytes:
    metadata = [name for name in sequence(kustomization.get("buildMetadata")) if name != "originAnnotations"]
    return dump_values({**kustomization, "buildMetadata": [*metadata, "originAnnotations"]})


def _format_failure(raw: bytes, root: Path) -> str:
    """Format the binary's error output as one line, with paths relative to the repository."""
    text = mask_text(_DUMPED_OBJECT.sub("an object cannot be printed", raw.decode("utf-8", "replace")))
    text = _LITERALS.sub("a generator has a literal that is not KEY=VALUE", text)
    for temporary_folder in {os.path.realpath(root), str(root)}:
        text = text.replace(f"{temporary_folder}/", "").replace(temporary_folder, ".")
    line = " ".join("".join(letter if letter.isprintable() else " " for letter in text).split())
    return f"the build failed: {_LOG_PREFIX.sub('', line)[:_MAX_MESSAGE_LENGTH]}"
