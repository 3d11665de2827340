"""Run an unmodified upstream binary as if it were in a pod.

Controllers read their credentials and configuration from fixed paths, so each gets its own /etc and /run in a
private mount namespace. They also listen on every address, so they run only under `tests/e2e/isolated`.
"""

import os
import socket
from collections.abc import Mapping, Sequence
from pathlib import Path

import pytest

from tests.cluster.support.installation import service_account_token
from tests.servers.api_server import ApiServer, Process

_ACCOUNT = "/run/secrets/kubernetes.io/serviceaccount"
_MOUNT_AND_RUN = 'mount --bind "$0/etc" /etc && mount --bind "$0/run" /run && exec env -i "$@"'


def path_from(variable: str) -> Path:
    """Return the path in an environment variable. Skip the test if it is not set, in CI too."""
    if not os.environ.get(variable):
        pytest.skip(f"{variable} is not set")
    # Links stay: Debian's redis-server points to a binary that picks its mode by the name it is called by.
    path = Path(os.environ[variable]).absolute()
    assert path.exists(), f"{variable} names {path}, which does not exist"
    return path


def require_isolation() -> None:
    """Fail unless loopback is the only network interface."""
    others = [name for _, name in socket.if_nameindex() if name != "lo"]
    if others:
        pytest.fail(
            f"upstream's binaries would listen on {', '.join(others)}: run pytest under tests/e2e/isolated",
            pytrace=False,
        )


def pod_process(
    server: ApiServer,
    folder: Path,
    command: Sequence[str | Path],
    account: tuple[str, str],
    *,
    files: Mapping[str, bytes] | None = None,
    env: Mapping[str, str] | None = None,
) -> Process:
    """Prepare a process, not yet started, that logs to `folder`/log.

    `account` is the namespace and name of an existing ServiceAccount. `files` are paths under /etc or /run.
    """
    require_isolation()
    namespace, name = account
    mounted = {
        "/etc/hosts": b"127.0.0.1 localhost\n",
        f"{_ACCOUNT}/token": service_account_token(server, namespace, name).encode(),
        f"{_ACCOUNT}/ca.crt": server.authority,
        f"{_ACCOUNT}/namespace": namespace.encode(),
        **(files or {}),
    }
    for path, content in mounted.items():
        assert path.startswith(("/etc/", "/run/")), path
        file = folder / path.removeprefix("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
    variables = {
        "KUBERNETES_SERVICE_HOST": "127.0.0.1",
        "KUBERNETES_SERVICE_PORT": str(server.port),
        "POD_NAMESPACE": namespace,
        **(env or {}),
    }
    words = [*(f"{key}={value}" for key, value in variables.items()), *map(str, command)]
    return Process(["unshare", "--mount", "sh", "-c", _MOUNT_AND_RUN, str(folder), *words], folder / "log")


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
