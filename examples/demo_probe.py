"""The demo's probe: two scripted model servers on loopback, whose answers decide a simulated rollout."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from threading import Thread

from trial.engine import Engine, parse_options

from gitops_rollout import sdk
from gitops_rollout.preview.simulate.actors.observer import SimulatedObserver

PROBED = {"proof": "Cluster", "gate": "Automatic", "checks": [{"preset": "probe", "onFailure": "Rollback"}]}


@contextmanager
def serve(mode: str) -> Iterator[str]:
    """Run the trial's stand-in for vLLM, and yield its address."""
    with Engine(parse_options(["--mode", mode, "--port", "0", "--ttft", "0.01", "--itl", "0.001"])) as engine:
        Thread(target=engine.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"127.0.0.1:{engine.server_port}"
        finally:
            engine.shutdown()


@dataclass
class ProbingObserver(SimulatedObserver):
    """Probes two running servers in the place of the simulated pods."""

    stable: str = ""
    candidate: str = ""

    @cached_property
    def result(self) -> sdk.ProbeResult:
        return sdk.probe(self.candidate, against=self.stable)

    def passes_checks(self, _revision: str | None) -> bool:
        return self.result.verdict is sdk.ProbeVerdict.PASSED
