"""Run Debian's VictoriaMetrics on loopback."""

import shutil
from contextlib import contextmanager, suppress

import requests

from tests.programs import cached, missing
from tests.servers import prometheus
from tests.servers.api_server import Process, wait_until
from tests.servers.ports import reserve_port

NAME = "victoria-metrics"


def _find():
    return shutil.which(NAME) or shutil.which(NAME, path=cached(NAME) / "usr/bin")


@contextmanager
def serve(folder, history, *flags):
    """Run a server that holds `history`, and yield its URL."""
    program = _find() or missing(f"{NAME} is missing: {prometheus.COMMAND}")
    with reserve_port() as port, requests.Session() as session:
        session.trust_env = False
        url = f"http://127.0.0.1:{port}"
        storage = [f"-storageDataPath={folder / NAME}", "-retentionPeriod=50y"]
        process = Process(
            [program, f"-httpListenAddr=127.0.0.1:{port}", *storage, *flags], folder / f"{NAME}.log"
        )

        def holds(count):
            with suppress(requests.ConnectionError):
                session.get(f"{url}/internal/force_flush")
                return session.get(f"{url}/api/v1/series/count").json()["data"][0] >= count
            return False

        process.start()
        try:
            wait_until(lambda: holds(0))
            lines = [f"{name} {value!r} {at * 1000:.0f}\n" for name in history for at, value in history[name]]
            session.post(f"{url}/api/v1/import/prometheus", "".join(lines)).raise_for_status()
            wait_until(lambda: holds(len(history)))
            yield url
        finally:
            process.end()


if __name__ == "__main__":
    if _find() is None and shutil.which("apt-get"):
        prometheus.fetch(cached(NAME), NAME)
    print(_find() or f"{NAME} is missing: its tests are skipped")
