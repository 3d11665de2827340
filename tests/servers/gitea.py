"""Run a real Gitea with TLS on loopback. Each test worker has its own."""

import base64
import getpass
import json
import os
import shlex
import shutil
import ssl
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any

import trustme

from tests.drawn import LONG
from tests.programs import folder_of, program
from tests.servers.api_server import Process
from tests.servers.ports import NODE_ADDRESS, reserve_port

PASSWORD = "a-password-of-tests"
CHECKING = 1
MERGEABLE = 2
"""Values of a pull request's status in Gitea's database."""
_INTERNAL_TOKEN = "an-internal-token-of-tests"
_SECONDS = 60

_SETTINGS = """
I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
RUN_MODE = prod
RUN_USER = {user}
WORK_PATH = {folder}
[server]
PROTOCOL = https
CERT_FILE = {folder}/tls.crt
KEY_FILE = {folder}/tls.key
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {port}
ROOT_URL = https://127.0.0.1:{port}/
DISABLE_SSH = true
SSH_ROOT_PATH = {folder}/ssh
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
PATH = {folder}/gitea.db
[git.config]
core.hooksPath = {folder}/hooks
[webhook]
ALLOWED_HOST_LIST = loopback
[indexer]
ISSUE_INDEXER_TYPE = db
[queue]
TYPE = {queue}
[security]
INSTALL_LOCK = true
SECRET_KEY = of-tests
INTERNAL_TOKEN = {token}
PASSWORD_HASH_ALGO = pbkdf2$1$10
[service]
DISABLE_REGISTRATION = true
[cron]
ENABLED = false
[log]
MODE = console
LEVEL = Warn
"""


@dataclass(frozen=True)
class GiteaServer:
    """A running Gitea. Every account has the same password."""

    port: int
    trusted: ssl.SSLContext
    authority: Path
    """The CA certificate, in PEM."""
    process: Process | None = None

    @contextmanager
    def stopped(self) -> Iterator[None]:
        """Kill the server for the duration of the block."""
        assert self.process is not None
        self.process.end()
        try:
            yield
        finally:
            self.process.start()
            _wait_until_ready(self, self.process)

    @property
    def url(self) -> str:
        return f"https://127.0.0.1:{self.port}"

    def ask(self, who: str, method: str, path: str, body: object = None) -> Any:
        """Call the API as the user `who`, and assert that the call succeeds."""
        connection = HTTPSConnection("127.0.0.1", self.port, context=self.trusted, timeout=_SECONDS)
        headers = {"Authorization": f"Basic {_basic_credentials(who)}", "Content-Type": "application/json"}
        try:
            connection.request(method, f"/api/v1{path}", None if body is None else json.dumps(body), headers)
            answer = connection.getresponse()
            text = answer.read().decode()
        finally:
            connection.close()
        assert answer.status < 300, f"{method} {path}: {answer.status} {text}"
        return json.loads(text) if text else None

    def account(self, name: str) -> None:
        """Create an account."""
        body = {"username": name, "email": f"{name}@example.test", "password": PASSWORD}
        self.ask("root", "POST", "/admin/users", body | {"must_change_password": False})

    def token(self, who: str, *scopes: str) -> str:
        """Create an access token for an account."""
        body = {"name": f"t{time.time_ns()}", "scopes": scopes}
        return str(self.ask(who, "POST", f"/users/{who}/tokens", body)["sha1"])

    def git(self, folder: Path, who: str, *command: str) -> str:
        """Run git, authenticated as the user `who`."""
        ran = subprocess.run(
            ["git", "-c", f"http.extraHeader=Authorization: Basic {_basic_credentials(who)}", *command],
            cwd=folder,
            env=os.environ | {"GIT_SSL_CAINFO": str(self.authority), "GIT_CONFIG_GLOBAL": "/dev/null"},
            capture_output=True,
            text=True,
            check=False,
        )
        assert ran.returncode == 0, ran.stderr
        return ran.stdout.strip()


def _basic_credentials(who: str) -> str:
    return base64.b64encode(f"{who}:{PASSWORD}".encode()).decode()


@contextmanager
def serve(folder: Path, queue: str = "channel") -> Iterator[GiteaServer]:
    """Run Gitea for the duration of the block, with an administrator named `root`.

    Gitea's own default for `queue` is `level`. It is slower, but with `channel` a busy machine has left a
    pull request unchecked for conflicts, and so unmergeable, for good.
    """
    binary = program("gitea")
    trusted = _issue_certificate(folder)
    with reserve_port() as port:
        values = {"user": getpass.getuser(), "folder": folder, "port": port, "token": _INTERNAL_TOKEN}
        (folder / "app.ini").write_text(_SETTINGS.format(**values, queue=queue), encoding="utf-8")
        run = [binary, "--config", str(folder / "app.ini")]
        process = Process([*run, "web"], folder / "gitea.log")
        server = GiteaServer(port, trusted, folder / "ca.pem", process)
        _write_hooks(folder / "hooks", run, server)
        admin_flags = ["--username=root", f"--password={PASSWORD}", "--email=root@example.test", "--admin"]
        for command in (
            ["migrate"],
            ["admin", "user", "create", *admin_flags, "--must-change-password=false"],
        ):
            done = subprocess.run([*run, *command], capture_output=True, text=True, check=False)
            assert done.returncode == 0, done.stdout + done.stderr
        process.start()
        try:
            _wait_until_ready(server, process)
            yield server
        finally:
            process.end()


def _write_hooks(folder: Path, gitea: list[str], server: GiteaServer) -> None:
    """Call Gitea's hooks without its wrapper scripts, and without `update`, which only guards refs/pull.

    Each hook starts the program anew, which is most of the cost of a push. Outside the long suite a script
    calls the server instead, but only in the pinned release, because that API is internal.
    """
    commands = {name: [*gitea, "hook", name] for name in ("pre-receive", "post-receive", "proc-receive")}
    if not LONG and Path(gitea[0]).parent == folder_of("gitea") and shutil.which("curl"):
        script = str(Path(__file__).with_name("gitea_hook.sh"))
        for name in ("pre-receive", "post-receive"):
            commands[name] = [script, name, server.url, str(server.authority), _INTERNAL_TOKEN, *gitea]
    folder.mkdir()
    for name, command in commands.items():
        (folder / name).write_text(f"#!/bin/sh\nexec {shlex.join(command)}\n", encoding="utf-8")
        (folder / name).chmod(0o755)


def _issue_certificate(folder: Path) -> ssl.SSLContext:
    authority, trusted = trustme.CA(), ssl.create_default_context()
    leaf = authority.issue_cert("127.0.0.1", NODE_ADDRESS)
    leaf.private_key_pem.write_to_path(str(folder / "tls.key"))
    leaf.cert_chain_pems[0].write_to_path(str(folder / "tls.crt"))
    authority.cert_pem.write_to_path(str(folder / "ca.pem"))
    authority.configure_trust(trusted)
    return trusted


def _wait_until_ready(server: GiteaServer, process: Process) -> None:
    end = time.monotonic() + _SECONDS
    while time.monotonic() < end and not process.has_ended:
        with suppress(OSError):
            server.ask("root", "GET", "/version")
            return
        time.sleep(0.05)
    raise AssertionError("Gitea did not start: see gitea.log")
