"""Run `helm template` on a temporary copy of a chart, confined by `run_confined`.

helm contacts no cluster and resolves no host name when it renders, and templates cannot read the environment.

Problem codes: HELM_FAILED, LIMIT.
"""

import os
import re
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from shutil import which

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.policy.chart_release_schema import Crds
from gitops_rollout.source.confined_process import Finished, identify_binary, run_confined
from gitops_rollout.source.helm.archives import Chart, pack_subcharts
from gitops_rollout.source.helm.release import NotRendered, Release


@dataclass(frozen=True, slots=True)
class ChartInput:
    """A chart, and the content of its values files in rising precedence."""

    chart: Chart
    values: Sequence[bytes]
    file_values: Sequence[tuple[str, bytes]] = ()
    """The name and text of each value for `--set-file`."""


class HelmError(Exception):
    """helm rejected its input. The message is not masked, and may quote secret values."""


class TimedOut(NotRendered):
    """helm did not finish within the time limit."""


@dataclass(frozen=True, slots=True)
class HelmRunner:
    """A helm binary of version 3 or 4, with the limits for one run."""

    binary: Path
    timeout: float = 60.0
    """The time limit in seconds."""
    max_output_bytes: int = 4 * 2**20

    @property
    def version(self) -> str:
        """A string that changes when the binary does, without running it."""
        try:
            return identify_binary(self.binary)
        except OSError:
            return ""

    def template(self, release: Release, given: ChartInput) -> bytes:
        """Return helm's output. Raises HelmError, or NotRendered if helm did not run to its end."""
        values = {f"values-{index}.yaml": raw for index, raw in enumerate(given.values)}
        files = {f"chart/{name}": raw for name, raw in pack_subcharts(given.chart)}
        options = [*_list_options(release), *(f"--values=../{name}" for name in values)]
        for index, (name, raw) in enumerate(given.file_values):
            files[f"text-{index}"] = raw
            options.append(f"--set-file={name}=../text-{index}")
        try:
            with tempfile.TemporaryDirectory(prefix="gitops-rollout-") as temporary_folder:
                root = Path(temporary_folder).resolve()
                for path, content in (files | values).items():
                    (root / path).parent.mkdir(parents=True, exist_ok=True)
                    (root / path).write_bytes(content)
                (root / "nothing").mkdir()
                command = [str(self.binary), "template", release.name, str(root / "chart"), *options]
                finished = run_confined(command, root / "nothing", self.timeout, self.max_output_bytes)
        except OSError as error:
            message = f"{self.binary.name} cannot be run: {error.strerror}"
            raise NotRendered("HELM_FAILED", message, is_transient=True) from None
        except ValueError:
            raise NotRendered(
                "HELM_VALUES", "a name or parameter holds a null character; remove it"
            ) from None
        self._check_limits(finished)
        if finished.status:
            errors = finished.errors.decode("utf-8", "replace").replace(f"{root}/chart", release.chart)
            # The warnings before the error quote values.
            raise HelmError(re.split(r"(?m)^Error: ", errors, maxsplit=1)[-1])
        return finished.output

    def _check_limits(self, finished: Finished) -> None:
        if finished.timed_out:
            message = f"helm took longer than {self.timeout:g} s (timeout)"
            raise TimedOut("HELM_FAILED", message, is_transient=True)
        if len(finished.output) > self.max_output_bytes:
            message = f"the chart renders more than {self.max_output_bytes} bytes (limits.fileBytes)"
            raise NotRendered("LIMIT", message)
        if finished.status and finished.out_of_memory:
            raise NotRendered("LIMIT", f"the chart cannot be rendered: {finished.errors.decode()}")
        if finished.status not in (0, 1):
            message = f"helm crashed or was killed (status {finished.status}), perhaps for lack of memory"
            raise NotRendered("HELM_FAILED", message, is_transient=True)


def _list_options(release: Release) -> list[str]:
    spec = release.spec
    return [
        f"--namespace={release.namespace}",
        f"--kube-version={spec.kube_version}",
        *(f"--api-versions={version}" for version in spec.api_versions),
        *(["--include-crds"] if spec.crds is Crds.PUBLISH else []),
        *release.tool.arguments,
    ]


def find_helm_binary(configured: str | None) -> Path | None:
    """Return the configured binary, or else helm from PATH; None if there is none.

    Raises BadSettings if the configured one does not exist.
    """
    path = which(configured or "helm")
    if configured and not path:
        raise BadSettings(f"helm: there is no program {configured}")
    return Path(os.path.realpath(path)) if path else None
