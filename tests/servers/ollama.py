"""Run Ollama on loopback, with a store of its own."""

import hashlib
import os
import signal
import subprocess
from contextlib import contextmanager, suppress
from dataclasses import dataclass

import requests

from tests.programs import program
from tests.servers.api_server import wait_until
from tests.servers.ports import reserve_port


@dataclass
class Server:
    port: int
    session: requests.Session

    def call(self, method, path, **options):
        response = self.session.request(method, f"http://127.0.0.1:{self.port}{path}", timeout=60, **options)
        assert response.ok, response.text
        return response

    def add(self, name, weights, **fields):
        """Create a model from the bytes of a GGUF file."""
        digest = f"sha256:{hashlib.sha256(weights).hexdigest()}"
        self.call("POST", f"/api/blobs/{digest}", data=weights)
        model = {"model": name, "files": {"model.gguf": digest}, "parameters": {"num_thread": 1}, **fields}
        self.call("POST", "/api/create", json={**model, "stream": False})

    def load(self, name):
        self.call("POST", "/api/generate", json={"model": name})

    @property
    def loaded(self):
        return [model["name"] for model in self.call("GET", "/api/ps").json()["models"]]

    def is_up(self):
        with suppress(requests.ConnectionError):
            return self.call("GET", "/api/version").ok


@contextmanager
def serve(home, *, executable=None, **variables):
    """`executable` is the path of another release."""
    with reserve_port() as port, requests.Session() as session:
        session.trust_env = False
        variables |= {"HOME": str(home), "OLLAMA_HOST": f"127.0.0.1:{port}", "OLLAMA_NO_CLOUD": "1"}
        quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        with subprocess.Popen(
            [executable or program("ollama"), "serve"], env=variables, process_group=0, **quiet
        ) as process:
            try:
                server = Server(port, session)
                wait_until(server.is_up)
                yield server
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
