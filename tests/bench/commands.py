"""Time commands, `sdk` functions, pages and passes beside 0.6.0: `python -m tests.bench.commands [20x1 ...]`.

An argument names a fleet by its workloads and pipelines. Both releases do the same work in the same order,
each in its own copy of the fleet, and take turns. A cell has the CPU seconds with those of child processes,
the peak resident megabytes of the Python process, and the requests to Git servers. No cluster is observed;
`tests.bench.cluster` counts the requests to one. Commands that need a server of their own are left out.
"""

import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from dataclasses import dataclass
from itertools import takewhile
from pathlib import Path
from urllib.request import urlopen

from tests.bench.fleet import PIPELINES, Fleet
from tests.bench.measuring import measure, print_header, print_row
from tests.programs import program

ROOT = Path(__file__).parents[2]
EARLIER_RELEASE = "ac81f745"
FLEETS = ("20x1", "200x1", "20x5", "200x5")
PIPELINE, CHANGED = "-p staging", (0, 3, 9)
ONE = f"ms/model-0 -n team-0 {PIPELINE}"
AT_REST = ("--help", "status --help", "status --wrong", "explain Soaking", "schemas", "once", "once", "once")
AT_A_GATE = (
    f"plan {PIPELINE}",
    "status",
    f"status {ONE}",
    "gate list",
    f"check list {ONE}",
    f"wait {ONE} --for gate",
    f"history {ONE}",
    f"render {ONE}",
    f"doctor {PIPELINE}",
    f"doctor upgrade {PIPELINE} --from v1.0 --kthena v1.1",
    "validate work/specs/staging",
    "diff before/specs/staging work/specs/staging",
    "simulate before/base/model-0/objects.yaml work/base/model-0/objects.yaml",
    f"gate decline {ONE}",
    f"gate retry {ONE}",
    f"gate approve {ONE}",
    f"promote {ONE} --to 100%",
    f"abort {ONE}",
    f"rollback ms/model-3 -n team-3 {PIPELINE} --to 1",
    f"resume ms/model-3 -n team-3 {PIPELINE}",
)
PAGES = ("/", "/rollouts/staging/team-0/ms/model-0", "/api/v1/rollouts", "/metrics")

_RECORD_MEMORY = """
import atexit, pathlib, shutil
atexit.register(shutil.copyfile, "/proc/self/status", "memory")
"""
_MAIN = f"{_RECORD_MEMORY}\nfrom gitops_rollout.__main__ import main; main()"
_CALLS = f"""{_RECORD_MEMORY}
import json, resource, sys
from gitops_rollout import sdk

def cpu():
    return sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))

def time(name, call):
    pathlib.Path("requests").write_text("")
    start = cpu()
    result = call()
    costs[name] = cpu() - start, len(pathlib.Path("requests").read_text())
    return result

costs = {{}}
title, *pipelines = sys.argv[1:]
for _ in range(4):
    time(title, lambda: [sdk.run_pass("gitops-rollout.yaml", name) for name in pipelines])
if pathlib.Path("work").exists():
    old = sdk.load_specs("before/specs/staging")
    new = time("`sdk.load_specs`", lambda: sdk.load_specs("work/specs/staging"))
    time("`sdk.diff`", lambda: sdk.diff(old, new))
    time("`sdk.revision_id` of all", lambda: [*map(sdk.revision_id, new.workloads.values())])
print(json.dumps(costs))
"""
_COUNTING_GIT = """#!/bin/sh
case " $* " in *" ls-remote "* | *" fetch "* | *" push "*) printf . >> '{log}' ;; esac
exec '{git}' "$@"
"""


@dataclass(frozen=True)
class Installation:
    """One release with its copy of a fleet. Each method returns cells by the title of their row."""

    code: Path
    fleet: Fleet
    port: int

    @classmethod
    def create(cls, code, fleet):
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        (fleet.folder / "bin").mkdir(parents=True)
        fleet.create(listen=f"127.0.0.1:{port}", interval="1h")
        git = fleet.folder / "bin/git"
        git.write_text(_COUNTING_GIT.format(log=fleet.folder / "requests", git=shutil.which("git")))
        git.chmod(0o755)
        return cls(code, fleet, port)

    def run_command(self, line, title=""):
        log, finished = self.fleet.folder / "requests", []
        log.write_text("")
        cost = measure(lambda: finished.append(self._run(_MAIN, *line.split())))
        code, name = finished[0].returncode, _shorten(line)
        if code not in (0, 4) and "--wrong" not in line:
            print(f"{line}: {finished[0].stdout}{finished[0].stderr}", file=sys.stderr)
            return {title or f"`{name}`": f"exits with {code}"}
        return {title or f"`{name}`": self._describe(cost.cpu, len(log.read_text()))}

    def run_calls(self, title):
        finished = self._run(_CALLS, title, *self.fleet.pipelines)
        assert finished.returncode == 0, finished.stderr
        return {name: self._describe(*cost) for name, cost in json.loads(finished.stdout).items()}

    def change_images(self):
        self._check_out("before")
        self.fleet.change_image(CHANGED, "2")
        self._check_out("work")
        return self.run_command("once", "`once`, three changes")

    def load_pages(self):
        command = [sys.executable, "-c", _MAIN, "run"]
        with subprocess.Popen(command, stderr=subprocess.DEVNULL, **self._surroundings) as service:
            try:
                self._await_passes(service)
                return {
                    f"page `{path.partition('staging')[0]}`": f"{self._time_page(service.pid, path):.3f}"
                    for path in PAGES
                }
            finally:
                service.terminate()

    def _await_passes(self, service):
        while service.poll() is None:
            time.sleep(1)
            with suppress(OSError):
                used = _read_cpu(service.pid)
                time.sleep(2)
                if b"no pass yet" not in self._get("/readyz") and _read_cpu(service.pid) - used < 0.05:
                    return

    def _time_page(self, pid, path, count=10):
        self._get(path)
        start = _read_cpu(pid)
        for _ in range(count):
            self._get(path)
        return (_read_cpu(pid) - start) / count

    def _get(self, path):
        with urlopen(f"http://127.0.0.1:{self.port}{path}") as response:
            return response.read()

    def _check_out(self, name):
        subprocess.run(["git", "clone", "--quiet", self.fleet.source, self.fleet.folder / name], check=True)

    def _run(self, script, *arguments):
        command = [sys.executable, "-c", script, *arguments]
        return subprocess.run(command, capture_output=True, text=True, check=False, **self._surroundings)

    @property
    def _surroundings(self):
        folder = self.fleet.folder
        tools = [folder / "bin", *(Path(program(name)).parent for name in ("kustomize", "helm"))]
        path = os.pathsep.join([*map(str, tools), os.environ["PATH"]])
        own = {"PATH": path, "PYTHONPATH": str(self.code), "XDG_CACHE_HOME": str(folder / "user-cache")}
        return {"cwd": folder, "env": os.environ | own}

    def _describe(self, cpu, requests):
        status = (self.fleet.folder / "memory").read_text()
        return f"{cpu:.2f}, {int(status.partition('VmHWM:')[2].split()[0]) // 1024}, {requests}"


def _shorten(line):
    """Return a command's words up to its first option or path, with NAME for a workload."""
    words = re.sub(r"ms/\S+", "NAME", line).split()
    is_kept = re.compile(r"[a-zA-Z]+|--help|--wrong").fullmatch
    return " ".join(takewhile(is_kept, words))


def _read_cpu(pid):
    ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def _list_actions():
    yield lambda each: each.run_command("once", "`once`, first")
    yield from (lambda each, line=line: each.run_command(line) for line in AT_REST)
    yield lambda each: each.run_calls("passes at rest")
    yield lambda each: each.run_command(f"export plain {PIPELINE}")
    yield Installation.change_images
    yield lambda each: each.run_calls("passes with three open gates")
    yield Installation.load_pages
    yield from (lambda each, line=line: each.run_command(line) for line in AT_A_GATE)


def print_table(fleets=FLEETS):
    rows = {}
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        earlier = folder / "earlier"
        subprocess.run(
            ["git", "-C", ROOT, "archive", "-o", folder / "earlier.tar", EARLIER_RELEASE], check=True
        )
        shutil.unpack_archive(folder / "earlier.tar", earlier)
        for code in (ROOT, earlier):
            subprocess.run([sys.executable, "-m", "compileall", "-q", code / "gitops_rollout"], check=True)
        for shape in fleets:
            size, count = map(int, shape.split("x"))
            installations = {
                f"{shape}{label}": Installation.create(
                    code, Fleet(folder / f"{shape}-{code.name}", size, PIPELINES[:count])
                )
                for label, code in (("", ROOT), (", 0.6.0", earlier))
            }
            for action in _list_actions():
                for column, installation in installations.items():
                    for title, cell in action(installation).items():
                        rows.setdefault(title, {})[column] = cell
    print_header("CPU seconds, MB, requests", *next(iter(rows.values())))
    for title, cells in rows.items():
        print_row(title, *cells.values())


if __name__ == "__main__":
    print_table(sys.argv[1:] or FLEETS)
