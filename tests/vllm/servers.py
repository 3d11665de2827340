"""Install vLLM's own wheel into the user's cache, and run its servers on loopback."""

import json
import os
import signal
import subprocess
import time
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from ipaddress import IPv4Network
from pathlib import Path

import requests

from tests.programs import cached, create_engine_environment
from tests.project.checkout import ROOT

VERSION = "0.33.0"
VENV = cached(f"vllm-{VERSION}")
PYTHON = VENV / "bin/python"
PORT = 8000
MODEL = "model"
TOOLS = ("--enable-auto-tool-choice", "--tool-call-parser=hermes")
SPECULATION = ('--speculative-config={"method": "ngram", "num_speculative_tokens": 3}',)


def install():
    """Build the environment, unless a complete one is cached."""
    if (VENV / ".installed").exists() and PYTHON.exists():
        return
    print(f"Installing vLLM into {VENV} ...", flush=True)
    create_engine_environment(VENV)
    options = ["--quiet", "--disable-pip-version-check", "--only-binary=:all:", "--no-compile"]
    subprocess.run([PYTHON, "-m", "pip", "install", *options, f"vllm=={VERSION}"], check=True)
    subprocess.run([PYTHON, "-m", "tests.vllm.plugin.models", VENV / "models"], cwd=ROOT, check=True)
    (VENV / ".installed").touch()


@dataclass(frozen=True)
class Server:
    address: str
    pid: int
    log: Path

    @property
    def url(self):
        return f"http://{self.address}:{PORT}"

    def wait_until_ready(self):
        while True:
            assert Path(f"/proc/{self.pid}").exists(), f"vLLM exited: see {self.log}"
            with suppress(requests.ConnectionError):
                if requests.get(f"{self.url}/health", timeout=300).ok:
                    return
            time.sleep(0.2)

    def stop(self):
        with suppress(ProcessLookupError):
            os.killpg(self.pid, signal.SIGKILL)


class Launcher:
    def __init__(self, process, folder):
        self._process = process
        self._folder = folder
        self._addresses = IPv4Network("127.0.1.0/24").hosts()

    @contextmanager
    def serve(self, *scripts):
        """Yield a ready server for each script."""
        servers = [self._start(script) for script in scripts]
        try:
            for server in servers:
                server.wait_until_ready()
            yield servers
        finally:
            for server in servers:
                server.stop()

    def _start(self, script):
        address = str(next(self._addresses))
        log = self._folder / f"{address}.log"
        arguments = [
            str(VENV / "models" / script.model),
            f"--served-model-name={MODEL}",
            f"--host={address}",
            f"--port={PORT}",
            f"--additional-config={json.dumps(asdict(script))}",
            "--enforce-eager",
            *script.flags,
        ]
        print(json.dumps([str(log), arguments]), file=self._process.stdin, flush=True)
        return Server(address, int(self._process.stdout.readline()), log)


@contextmanager
def open_launcher(folder):
    routes = Path("/proc/net/route").read_text(encoding="ascii").splitlines()[1:]
    assert all(route.split()[0] == "lo" for route in routes), "not isolated: run `make test-vllm`"
    plugin = folder / "scripted-0.dist-info"
    plugin.mkdir()
    (plugin / "METADATA").write_text("Name: scripted\nVersion: 0\n")
    (plugin / "entry_points.txt").write_text(
        "[vllm.platform_plugins]\nscripted = tests.vllm.plugin:register\n"
    )
    env = {
        "PATH": f"{VENV}/bin:{os.defpath}",
        "HOME": str(folder),
        "PYTHONPATH": f"{ROOT}:{folder}",
        "HF_HUB_OFFLINE": "1",
        "OMP_NUM_THREADS": "1",
        "TOKENIZERS_PARALLELISM": "false",
        "VLLM_CACHE_ROOT": str(VENV / "cache"),
        "VLLM_HOST_IP": "127.0.0.1",
        "VLLM_LOGGING_STREAM": "ext://sys.stderr",
        "VLLM_NO_USAGE_STATS": "1",
        "VLLM_WORKER_MULTIPROC_METHOD": "fork",
    }
    command = [PYTHON, "-m", "tests.vllm.plugin.launcher"]
    with subprocess.Popen(
        command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as process:
        yield Launcher(process, folder)


if __name__ == "__main__":
    install()
