"""Serve charts on loopback, behind a login: from Debian's real OCI registry, or from a Helm repository."""

import json
import shutil
import subprocess
from base64 import b64encode
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread

from tests.programs import cached, missing, program
from tests.servers import prometheus
from tests.servers.api_server import Process, wait_until
from tests.servers.ports import reserve_port
from tests.source.helm.charts import pack
from tests.upstream.pod_process import is_listening

NAME = "docker-registry"
USERNAME = "reader"
PASSWORD = "chart-pass-4711"
_BCRYPT = "$2b$04$OA0DMfu0HvYxWR9NWplgCOqSYE4q.ckH8yRtvv8JTjw9MXcCHZz82"


def _find():
    return shutil.which(NAME) or shutil.which(NAME, path=cached(NAME) / "usr/bin")


class _Charts:
    has_login = True

    def __init__(self, folder, port):
        self.folder = folder
        self.port = port
        folder.mkdir()
        (folder / "username").write_text(USERNAME)
        (folder / "password").write_text(PASSWORD)

    @property
    def settings(self):
        """Its entry in `chartRepositories`."""
        login = {f"{name}File": str(self.folder / name) for name in ("username", "password")}
        return {"url": self.url, **login, "plainHttp": self.url.startswith("oci")}

    def _pack(self, files, version):
        archive = self.folder / f"llm-{version}.tgz"
        files = {path.removeprefix("charts/"): text for path, text in files.items()}
        archive.write_bytes(
            pack(files | {"llm/Chart.yaml": files["llm/Chart.yaml"].replace("0.1.0", version)})
        )
        return archive

    def _run_helm(self, *arguments):
        subprocess.run(
            [program("helm"), *arguments], env={"HOME": self.folder}, check=True, capture_output=True
        )


class Registry(_Charts):
    @property
    def url(self):
        return f"oci://127.0.0.1:{self.port}/charts"

    def start(self):
        (self.folder / "htpasswd").write_text(f"{USERNAME}:{_BCRYPT}\n")
        config = {
            "version": "0.1",
            "storage": {"filesystem": {"rootdirectory": str(self.folder / "data")}},
            "http": {"addr": f"127.0.0.1:{self.port}"},
        }
        if self.has_login:
            config["auth"] = {"htpasswd": {"realm": "charts", "path": str(self.folder / "htpasswd")}}
        (self.folder / "config.json").write_text(json.dumps(config))
        binary = _find() or missing(f"{NAME} is missing: {prometheus.COMMAND}")
        self._process = Process([binary, "serve", str(self.folder / "config.json")], self.folder / "log")
        self._process.start()
        wait_until(lambda: is_listening(self.port))

    def stop(self):
        self._process.end()

    def publish(self, files, version="0.1.0"):
        login = (f"--username={USERNAME}", f"--password={PASSWORD}")
        self._run_helm("push", self._pack(files, version), self.url, "--plain-http", *login)


class HelmRepository(_Charts):
    @property
    def url(self):
        return f"http://127.0.0.1:{self.port}"

    def start(self):
        self._server = ThreadingHTTPServer(("127.0.0.1", self.port), partial(_Files, directory=self.folder))
        self.requests = self._server.requests = []
        self._server.has_login = self.has_login
        Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def stop(self):
        self._server.shutdown()
        self._server.server_close()

    def publish(self, files, version="0.1.0"):
        self._pack(files, version)
        self._run_helm("repo", "index", self.folder)


class _Files(SimpleHTTPRequestHandler):
    def do_GET(self):
        self.server.requests.append(self.path)
        login = b64encode(f"{USERNAME}:{PASSWORD}".encode()).decode()
        if not self.server.has_login or self.headers["Authorization"] == f"Basic {login}":
            super().do_GET()
        else:
            self.send_error(401)

    def log_message(self, *_):
        pass


@contextmanager
def serve(kind, folder, *, has_login=True):
    with reserve_port() as port:
        server = kind(folder / "chart-server", port)
        server.has_login = has_login
        server.start()
        try:
            yield server
        finally:
            server.stop()


if __name__ == "__main__":
    if _find() is None and shutil.which("apt-get"):
        prometheus.fetch(cached(NAME), NAME)
    print(_find() or f"{NAME} is missing: its tests are skipped")
