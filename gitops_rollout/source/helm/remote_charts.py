"""Provide remote charts: only from allowed repositories, fetched once, and with their recorded content.

The output branch records the digest of each version when it is first used, so the cache stays disposable.

Problem codes: HELM_REMOTE, HELM_DIGEST, HELM_FAILED.
"""

import hashlib
import json
import re
import tempfile
import time
from base64 import b64encode
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from gitops_rollout.api.errors import CredentialsRefused
from gitops_rollout.api.settings.chart_repositories import ChartRepository
from gitops_rollout.api.settings.settings import SourceSettings
from gitops_rollout.api.text.masking import MASK, mask_text
from gitops_rollout.infra.cache.content_cache import Cache
from gitops_rollout.infra.net.secrets import SecretReader
from gitops_rollout.source.confined_process import run_confined
from gitops_rollout.source.helm.archives import Budget, unpack
from gitops_rollout.source.helm.release import NotRendered, RemoteChart
from gitops_rollout.source.helm.runner import HelmRunner

RECORD_FILE = ".charts"
_PAUSE_AFTER_TIMEOUT = 5
"""In timeouts. A registry that hangs must not slow down every pass, and with it every rollback."""
_MAX_MESSAGE_LENGTH = 400


class Digests(NamedTuple):
    archive: str
    manifest: str = ""
    """Only in an OCI registry. It can change when the same archive is pushed again."""


@dataclass(frozen=True, slots=True)
class ChartAccess:
    """The places from which a pipeline may take charts and values."""

    source: SourceSettings | None = None
    repositories: tuple[ChartRepository, ...] = ()
    recorded: Mapping[str, Digests] = field(default_factory=dict)
    """The digests on the output branch, by chart and version."""
    published: frozenset[tuple[str, str, str]] = frozenset()
    """The HelmReleases and Applications whose workloads are on that branch, by namespace, kind and name."""

    def find_repository(self, chart: RemoteChart) -> ChartRepository:
        """Return the most specific entry that allows a chart. Raises NotRendered."""
        allowing = [entry for entry in self.repositories if f"{chart.url}/".startswith(f"{entry.url}/")]
        if not allowing:
            message = (
                f"the chart {chart.name} is not fetched, because no setting allows it. Add "
                f"`chartRepositories: [{{url: {chart.repository}}}]` to the pipeline's settings"
            )
            raise NotRendered("HELM_REMOTE", message, is_transient=True)
        return max(allowing, key=lambda entry: len(entry.url))


@dataclass(frozen=True, slots=True)
class RemoteCharts:
    """The remote charts of one read of the source. Every method raises NotRendered."""

    access: ChartAccess
    helm: HelmRunner | None
    cache: Cache
    used: dict[str, Digests] = field(default_factory=dict)
    _failures: dict[RemoteChart, NotRendered] = field(default_factory=dict)

    def read_digests(self, chart: RemoteChart) -> Digests:
        if str(chart) not in self.used:
            self.read_archive(chart)
        return self.used[str(chart)]

    def read_archive(self, chart: RemoteChart) -> bytes:
        repository = self.access.find_repository(chart)
        expected = self.used.get(str(chart)) or self.access.recorded.get(str(chart))
        key = f"remote-{_digest(str(chart).encode())}"
        manifest, _, archive = (self.cache.get(key) or b"").partition(b"\n")
        found = Digests(_digest(archive), manifest.decode())
        if not archive or (expected and expected.archive != found.archive):
            archive, found = self._fetch_once(chart, repository, expected)
            self.cache.put(key, found.manifest.encode() + b"\n" + archive)
        self.used[str(chart)] = expected or found
        return archive

    def _fetch_once(
        self, chart: RemoteChart, repository: ChartRepository, expected: Digests | None
    ) -> tuple[bytes, Digests]:
        if chart in self._failures:
            raise self._failures[chart]
        try:
            archive, manifest = self._pull(chart, repository)
            _check_content(chart, archive, expected)
        except NotRendered as error:
            error.is_transient = True
            self._failures[chart] = error
            raise
        return archive, Digests(_digest(archive), manifest)

    def _pull(self, chart: RemoteChart, repository: ChartRepository) -> tuple[bytes, str]:
        if self.helm is None:
            raise NotRendered(
                "HELM_MISSING", "helm is needed to fetch this chart; install it, or name it in the settings"
            )
        host = urlsplit(chart.url).netloc
        key = f"timeout-{_digest(host.encode())}"
        pause = _PAUSE_AFTER_TIMEOUT * self.helm.timeout
        if 0 <= time.time() - float(self.cache.get(key) or 0) < pause:
            raise NotRendered(
                "HELM_FAILED", f"{host} has timed out, so {chart} is tried again within {pause:g} s"
            )
        started = time.time()
        try:
            return _pull_chart(self.helm, chart, repository)
        except NotRendered:
            # helm has shorter time limits of its own.
            if time.time() - started > self.helm.timeout / 3:
                self.cache.put(key, str(time.time()).encode())
            raise


def _check_content(chart: RemoteChart, archive: bytes, expected: Digests | None) -> None:
    if expected and expected.archive != _digest(archive):
        message = (
            f"{chart} has other content than when it was first used ({_digest(archive)[:19]} instead of "
            f"{expected.archive[:19]}). Use another version or, if you trust the new content, remove its "
            f"entry from {RECORD_FILE} on the output branch"
        )
        raise NotRendered("HELM_DIGEST", message)
    unpack(archive, chart.url, Budget(), 0)  # a proxy's error page must not be recorded as the chart


def _digest(content: bytes) -> str:
    return f"sha256:{hashlib.sha256(content).hexdigest()}"


def _pull_chart(helm: HelmRunner, chart: RemoteChart, repository: ChartRepository) -> tuple[bytes, str]:
    """Return the archive and, from an OCI registry, the digest of its manifest. Raises NotRendered."""
    try:
        login = [
            SecretReader(Path(secret.file) if secret.file else None, secret.env).read()
            for secret in (repository.username, repository.password)
            if secret is not None
        ]
        with tempfile.TemporaryDirectory(prefix="gitops-rollout-") as folder:
            home = Path(folder, "home")
            home.mkdir()
            prepare = _prepare_oci if chart.repository.startswith("oci://") else _prepare_http
            commands = prepare(chart, repository, login, Path(folder, "config.yaml"))
            output = "".join(_run(helm, command, home, chart, login) for command in commands)
            archives = list(home.glob("*.tgz")) or [path for path in home.iterdir() if path.is_file()]
            if len(archives) != 1:
                raise _failure(chart, "helm saved no archive")
            Budget().spend(archives[0].stat().st_size)
            manifest = re.search(r"(?m)^Digest: (sha256:[\da-f]{64})", output)
            return archives[0].read_bytes(), manifest[1] if manifest else ""
    except (OSError, CredentialsRefused) as error:
        raise _failure(chart, str(error)) from None


def _prepare_oci(
    chart: RemoteChart, repository: ChartRepository, login: Sequence[str], config: Path
) -> list[list[str]]:
    logins = {urlsplit(chart.url).netloc: {"auth": _encode(login)}} if login else {}
    config.write_text(json.dumps({"auths": logins}))
    command = ["pull", f"--registry-config={config}"]
    command += (
        [f"{chart.url}@{chart.version}"] if chart.is_digest else [chart.url, f"--version={chart.version}"]
    )
    if repository.plain_http:
        command.append("--plain-http")
    if repository.ca_file:
        command.append(f"--ca-file={Path(repository.ca_file).absolute()}")
    return [command]


def _prepare_http(
    chart: RemoteChart, repository: ChartRepository, login: Sequence[str], config: Path
) -> list[list[str]]:
    entry = {
        "name": "remote",
        "url": chart.repository,
        **dict(zip(("username", "password"), login, strict=False)),
    }
    if repository.ca_file:
        entry["caFile"] = str(Path(repository.ca_file).absolute())
    config.write_text(json.dumps({"repositories": [entry]}))
    option = f"--repository-config={config}"
    return [
        ["repo", "update", option],
        ["pull", f"remote/{chart.name}", f"--version={chart.version}", option],
    ]


def _run(
    helm: HelmRunner, command: Sequence[str], home: Path, chart: RemoteChart, login: Sequence[str]
) -> str:
    finished = run_confined(
        [str(helm.binary), *command], home, helm.timeout, helm.max_output_bytes, has_network=True
    )
    if finished.timed_out:
        raise _failure(chart, f"there was no answer within {helm.timeout:g} s (timeout)")
    output = (finished.output + finished.errors).decode(errors="replace")
    # Helm 3 reports an index that it cannot download, but exits with 0.
    no_index = re.search(r"Unable to get an update.*\n(.*)", output)
    if not finished.status and not no_index:
        return output
    reason = no_index[1] if no_index else output.rpartition("Error: ")[2]
    for secret in (_encode(login), login[-1]) if login else ():
        reason = reason.replace(secret, MASK)
    reason = re.sub(r"\?[^\s\"]+", "", mask_text(reason))  # a redirect may lead to a signed URL
    line = " ".join("".join(letter if letter.isprintable() else " " for letter in reason).split())
    raise _failure(chart, line[-_MAX_MESSAGE_LENGTH:])


def _encode(login: Sequence[str]) -> str:
    return b64encode(":".join(login).encode()).decode()


def _failure(chart: RemoteChart, reason: str) -> NotRendered:
    message = f"{chart} cannot be fetched: {reason}"
    return NotRendered("HELM_FAILED", message, is_transient=True)
