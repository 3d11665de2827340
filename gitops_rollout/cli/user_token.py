"""Let a user run commands with the service's settings file but their own forge token.

The settings name credential files that exist only where the service runs. These functions swap in the user's
token for a single host, and drop the SSH keys and CA files that are missing locally.
"""

import copy
import os
from collections.abc import Iterable
from pathlib import Path
from urllib.parse import urlsplit

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.settings.credentials import Credentials, Secret
from gitops_rollout.api.settings.settings import OutputSettings, Pipeline, Settings, SourceSettings
from gitops_rollout.cli.printing.console import show_warning

USER_TOKEN = "GITOPS_ROLLOUT_USER_TOKEN"  # noqa: S105  # the name of a variable
"""The settings of either repository."""


def user_token(file: Path | None) -> Secret | None:
    """Return a reference to the user's token: `--token-file`, else the environment variable, else None."""
    if file is None:
        return Secret(env=USER_TOKEN) if os.environ.get(USER_TOKEN) else None
    if not file.is_file():
        raise BadSettings(f"--token-file: {file} is not a file")
    return Secret(file=str(file))


def token_host(pipeline: Pipeline) -> str:
    """Return the only host that gets the token: the forge's, else the output repository's."""
    return urlsplit(pipeline.forge.url if pipeline.forge is not None else pipeline.output.url).netloc


def with_user_token(settings: Settings, selected: Pipeline, token: Secret) -> Settings:
    """Replace the service's credentials with the token, on the host of the selected pipeline.

    The configured cache belongs to the service, so the user's own cache folder is used.
    """
    host = token_host(selected)
    pipelines = tuple(_with_token(pipeline, host, token) for pipeline in settings.pipelines)
    return copy.replace(settings, pipelines=pipelines, cache=None)


def warn_of_missing_ca_files(pipelines: Iterable[Pipeline]) -> None:
    """Name the CA files that `with_user_token` drops from these pipelines."""
    servers = (
        server for pipeline in pipelines for server in (pipeline.source, pipeline.output, pipeline.forge)
    )
    paths = {server.ca_file for server in servers if server is not None and server.ca_file}
    for path in sorted(paths):
        if not _path_if_exists(path):
            show_warning(
                f"caFile {path} is not on this machine, so the system's certificate authorities are used; "
                "if TLS fails, point caFile at your copy of that certificate"
            )


def _with_token(pipeline: Pipeline, host: str, token: Secret) -> Pipeline:
    own = Credentials(password_file=token.file, password_env=token.env)

    def credentials(url: str, configured: Credentials | None) -> Credentials | None:
        if url.startswith(("http://", "https://")):
            return own if urlsplit(url).netloc == host else configured
        # Without the service's SSH key, Git uses the user's agent and known hosts.
        return configured if configured is not None and _path_if_exists(configured.ssh_key_file) else None

    def signed_in[Side: (SourceSettings, OutputSettings)](side: Side) -> Side:
        return copy.replace(
            side, credentials=credentials(side.url, side.credentials), ca_file=_path_if_exists(side.ca_file)
        )

    forge = pipeline.forge
    if forge is not None and token_host(pipeline) == host:
        forge = copy.replace(forge, token=token, ca_file=_path_if_exists(forge.ca_file))
    return copy.replace(
        pipeline, source=signed_in(pipeline.source), output=signed_in(pipeline.output), forge=forge
    )


def _path_if_exists(path: str | None) -> str | None:
    """Return `path` if it exists on this machine, else None. Without a CA file, the system's CAs are used."""
    return path if path is not None and os.path.exists(path) else None
