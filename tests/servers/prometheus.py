"""Run a real Prometheus on loopback with backfilled samples, so that no test waits for a scrape."""

import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from tests.programs import missing
from tests.servers.ports import reserve_port

COMMAND = "make prometheus"
PACKAGE = "prometheus"
"""The Debian package. It includes promtool in Debian 12 and Ubuntu 24.04, but not in Ubuntu 25.10."""
_SECONDS = 60

type Samples = Iterable[tuple[float, float]]
"""(seconds since 1970, value), in order of time."""
type History = Mapping[str, Samples]
"""Samples by series, as `name{label="value"}`."""


def install_folder() -> Path:
    """Return the folder that `make prometheus` unpacks into."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    return cache / "gitops-rollout" / "prometheus"


def program(name: str) -> str:
    """Find prometheus or promtool. If it is missing, skip the test, or fail it in CI."""
    path = _find(name)
    if path is None:
        missing(f"{name} is missing: {COMMAND}")
    return path


def _find(name: str) -> str | None:
    folders = (install_folder(), install_folder().with_name(name))
    return shutil.which(name) or shutil.which(
        name, path=os.pathsep.join(f"{path}/usr/bin" for path in folders)
    )


def fetch(target: Path, name: str = PACKAGE) -> None:
    """Unpack Debian's package into a folder, without installing it or starting a service."""
    if shutil.which("apt-get") is None:
        sys.exit(
            "there is no apt-get: put prometheus and promtool on the PATH, as from https://prometheus.io"
        )
    target.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=target.parent) as folder:
        if os.geteuid() == 0:
            subprocess.run(["apt-get", "update", "-qq"], check=True)
        subprocess.run(["apt-get", "download", "-qq", name], cwd=folder, check=True)
        (package,) = Path(folder).glob("*.deb")
        subprocess.run(["dpkg-deb", "--extract", package, Path(folder) / "new"], check=True)
        (Path(folder) / "new").rename(target)


@contextmanager
def serve(folder: Path, history: History, web: str = "") -> Iterator[str]:
    """Run a server that holds `history`, and yield its URL. `web` configures TLS and authentication."""
    promtool, prometheus = program("promtool"), program("prometheus")
    text, data = folder / "history.txt", folder / "data"
    text.write_text("".join(_lines(history)), encoding="utf-8")
    blocks = [promtool, "tsdb", "create-blocks-from", "openmetrics", "--quiet", str(text), str(data)]
    subprocess.run(blocks, check=True, capture_output=True)
    (folder / "prometheus.yml").write_text("{}", encoding="utf-8")
    (folder / "web.yml").write_text(web, encoding="utf-8")
    with reserve_port() as port:
        command = [
            prometheus,
            f"--config.file={folder / 'prometheus.yml'}",
            f"--storage.tsdb.path={data}",
            "--storage.tsdb.retention.time=100y",
            "--web.enable-remote-write-receiver",
            f"--web.listen-address=127.0.0.1:{port}",
            f"--web.config.file={folder / 'web.yml'}",
        ]
        log = folder / "prometheus.log"
        with log.open("wb") as log_file:
            process = subprocess.Popen(command, stdout=log_file, stderr=subprocess.STDOUT)
        try:
            _wait_until_ready(log)
            yield f"{'https' if web else 'http'}://127.0.0.1:{port}"
        finally:
            process.kill()  # tests need no clean shutdown
            process.wait()


def _lines(history: History) -> Iterator[str]:
    """Format a history as OpenMetrics, sorted by series."""
    for series, samples in sorted(history.items()):
        for at, value in samples:
            yield f"{series} {value!r} {at:.3f}\n"
    yield "# EOF\n"


def _wait_until_ready(log: Path) -> None:
    end = time.monotonic() + _SECONDS
    while "ready to receive web requests" not in log.read_text(encoding="utf-8"):
        assert time.monotonic() < end, f"the server did not come to it: see {log}"
        time.sleep(0.02)


def main() -> None:
    """Download Prometheus and promtool if they are missing, and print their paths."""
    if not (_find("prometheus") and _find("promtool")) and not install_folder().is_dir():
        fetch(install_folder())
    if not _find("promtool"):
        fetch(install_folder().with_name("promtool"), "promtool")
    print(program("prometheus"), program("promtool"), sep="\n")


if __name__ == "__main__":
    main()
