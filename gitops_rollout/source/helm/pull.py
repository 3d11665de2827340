"""Download one chart with `helm pull`. The login reaches helm in a private file, never in an argument."""

import json
import re
import tempfile
from base64 import b64encode
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import urlsplit

from gitops_rollout.api.settings.settings import ChartRepository
from gitops_rollout.api.text.masking import MASK, mask_text
from gitops_rollout.errors import CredentialsRefused
from gitops_rollout.net.secrets import SecretReader
from gitops_rollout.source.confined_process import run_confined
from gitops_rollout.source.helm.archives import Budget
from gitops_rollout.source.helm.release import NotRendered, RemoteChart
from gitops_rollout.source.helm.runner import HelmRunner

_MAX_MESSAGE_LENGTH = 400


def pull_chart(helm: HelmRunner, chart: RemoteChart, repository: ChartRepository) -> tuple[bytes, str]:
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
