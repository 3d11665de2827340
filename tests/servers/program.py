"""A fast `gitops-rollout` executable for tests that run shell commands.

Starting an interpreter costs a second of CPU. A server therefore imports the program once and forks for each
command. The executable is a small script that asks for a fork, which takes over the script's working
directory, environment and streams.
"""

import gc
import os
import select
import socket
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from gitops_rollout.__main__ import main
from tests.preview.simulate.judge.strict import InvariantViolated, judge_by_default

_CLIENT_SCRIPT = """#!/bin/bash
exec 3<>/dev/tcp/127.0.0.1/{port}
# In a subshell, or the server could take over this shell's output while it is redirected to the socket.
(printf '%s\\0' "$$" "$#" "$@" >&3)
read -r -u 3 code
exit "${{code:-137}}"
"""


@contextmanager
def forking_executable(folder: Path) -> Iterator[Path]:
    """Write the executable into `folder`, and run its server for the duration of the block."""
    command = [sys.executable, "-c", "from tests.servers.program import serve; serve()"]
    root = Path(__file__).resolve().parents[2]
    with subprocess.Popen(command, cwd=root, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as serving:
        assert serving.stdout is not None
        script = folder / "gitops-rollout"
        script.write_text(_CLIENT_SCRIPT.format(port=int(serving.stdout.readline())), encoding="utf-8")
        script.chmod(0o755)
        yield folder  # the server exits when its input is closed


def serve() -> None:
    """Fork for each command, until the parent closes our standard input."""
    _warm_up()
    with socket.create_server(("127.0.0.1", 0)) as listening:
        print(listening.getsockname()[1], flush=True)
        while sys.stdin not in select.select([listening, sys.stdin], [], [])[0]:
            client, _ = listening.accept()
            with client:
                if os.fork() == 0:
                    listening.close()
                    _run_command(client)
            with suppress(ChildProcessError):
                while os.waitpid(-1, os.WNOHANG)[0]:
                    pass  # reap children, so that their CPU time is counted


def _warm_up() -> None:
    """Run a few commands before forking, so that imports and parsers are ready in every child."""
    from tests.cli.shell import create_team  # noqa: PLC0415
    from tests.reconcile.support.specs import policy, serving  # noqa: PLC0415

    with tempfile.TemporaryDirectory() as folder:
        team = create_team(Path(folder))
        team.commit({"policy.yaml": policy(), "chat.yaml": serving(policy="steps")})
        for command in ("once", "once", "status"):
            team(command)
    gc.collect()
    gc.freeze()


def _run_command(client: socket.socket) -> None:
    """Run one command on behalf of the client script, and send back the exit code."""
    code: object = 1
    try:
        process, arguments = _read_request(client)
        _take_over_process(Path("/proc") / process)
        sys.argv = ["gitops-rollout", *arguments]
        with judge_by_default():
            main()
        code = 0
    except SystemExit as ended:
        code = ended.code
    except Exception, InvariantViolated:  # noqa: BLE001  # an interpreter prints it, too
        traceback.print_exc()
    finally:
        sys.stdout.flush()
        client.sendall(f"{int(code or 0) if isinstance(code, int | None) else 1}\n".encode())
        os._exit(0)


def _read_request(client: socket.socket) -> tuple[str, list[str]]:
    """Read the client's process id and arguments."""
    received = b""
    while True:
        received += client.recv(65536)
        process, *rest = received.decode().split("\0")
        if len(rest) > 1 and len(rest) == int(rest[0]) + 2:
            return process, rest[1:-1]


def _take_over_process(process: Path) -> None:
    """Take over the working directory, environment and streams of another process."""
    os.chdir(process / "cwd")
    variables = (process / "environ").read_text("utf-8").split("\0")
    os.environ.clear()
    os.environ.update(
        {name: value for name, _, value in (variable.partition("=") for variable in variables) if name}
    )
    write = os.O_WRONLY | os.O_APPEND
    for stream, mode in enumerate((os.O_RDONLY, write, write)):
        try:
            opened = os.open(process / "fd" / str(stream), mode)
        except OSError:  # a socket cannot be reopened through /proc
            opened = os.open(os.devnull, mode)
        os.dup2(opened, stream)
        os.close(opened)
    sys.stdin, sys.stdout, sys.stderr = map(os.fdopen, range(3), "rww")
