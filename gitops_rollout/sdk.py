"""The supported Python API: load specs, diff them, compute revision ids, probe a server, and run a pass.

Later releases keep these names working. docs/reference/python-api.md has examples.
"""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass, field
from datetime import UTC, datetime
from os import PathLike, fspath
from pathlib import Path

from gitops_rollout.api.controllers import parse_dynamo_mode, parse_kthena_version
from gitops_rollout.api.errors import BadSettings, Refused, RolloutError
from gitops_rollout.api.impact import Impact, Verdict
from gitops_rollout.api.json_values import Json
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.checks.probe.standalone.result import ProbeResult, ProbeVerdict
from gitops_rollout.checks.probe.standalone.run import Plan, is_url, probe_servers
from gitops_rollout.checks.probe.standalone.servers import Server
from gitops_rollout.checks.probe.standalone.settings import read_settings
from gitops_rollout.preview.diff.read_side import read_side
from gitops_rollout.preview.diff.workloads import Side, compare_workloads
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.service.pipeline.settings_file import load_settings, select_pipeline
from gitops_rollout.service.pipeline.single_pass import run_single_pass
from gitops_rollout.workloads.registry import known_kinds
from gitops_rollout.workloads.revisions import identity

__all__ = [
    "BadSettings",
    "Impact",
    "ProbeResult",
    "ProbeVerdict",
    "Problem",
    "Refused",
    "Report",
    "RolloutError",
    "Server",
    "Spec",
    "Specs",
    "Verdict",
    "WorkloadKey",
    "diff",
    "load_specs",
    "probe",
    "revision_id",
    "run_pass",
]


@dataclass(frozen=True, slots=True)
class Specs:
    """The result of `load_specs`."""

    workloads: Mapping[WorkloadKey, Spec]
    """The valid workloads."""
    problems: tuple[Problem, ...]
    """The errors in files, specs and policies. One bad spec does not hide the others."""
    warnings: tuple[Problem, ...]
    _side: Side = field(repr=False)


def load_specs(
    location: str | PathLike[str], *, kthena: str | None = None, dynamo: str | None = None
) -> Specs:
    """Read and validate a file, a folder, or a Git revision of the repository in the working directory.

    `kthena` and `dynamo` take the values of the settings with those names. Raises BadSettings if one of them
    is unknown or the location does not exist.
    """
    try:
        version = None if kthena is None else parse_kthena_version(kthena)
        mode = None if dynamo is None else parse_dynamo_mode(dynamo)
    except ValueError as error:
        raise BadSettings(str(error)) from None
    with ExitStack() as stack:
        side = read_side(stack, fspath(location), "", known_kinds(version, mode))
        return Specs(dict(side.source.specs), (*side.problems, *side.policy_problems), side.warnings, side)


def diff(before: Specs, after: Specs) -> dict[WorkloadKey, Impact]:
    """Return what the change does to each workload, unchanged ones included.

    Raises Refused if either side has problems: a refused spec must not pass for one that restarts nothing.
    """
    if problems := (*before.problems, *after.problems):
        raise Refused("\n".join(dict.fromkeys(map(str, problems))))
    return {comparison.key: comparison.impact for comparison in compare_workloads(before._side, after._side)}


def revision_id(spec: Spec) -> str:
    """Return the id that a pass gives this spec when it first records it. Respelling does not change it."""
    (kind,) = (kind for kind in known_kinds().values() if kind.kind == spec.key.kind)
    return identity.revision_id(identity.revision_digest(kind.canonical(spec.text)))


def probe(  # noqa: PLR0913  # all but one are optional keywords
    server: Server | str,
    *,
    against: Server | str | PathLike[str] | None = None,
    record: str | PathLike[str] | None = None,
    settings: Mapping[str, Json] | None = None,
    requests: str | PathLike[str] | None = None,
    models: Sequence[str] = (),
    load_models: bool = False,
    risky_requests: bool = False,
    wait: float = 0,
    on_progress: Callable[[str], None] = lambda _stage: None,
) -> ProbeResult:
    """Test a running server, as the command `probe` does. `against` is another server, or a recording.

    `settings` has fields of a policy's probe, and `wait` is in seconds. Raises BadSettings for a bad URL,
    setting or file. A server that cannot be reached is a verdict.
    """
    if isinstance(against, str) and is_url(against):
        against = Server(against)
    plan = Plan(
        candidate=Server(server) if isinstance(server, str) else server,
        stable=against if against is None or isinstance(against, Server) else Path(against),
        probe=read_settings(settings or {}, None if requests is None else Path(requests)),
        record=None if record is None else Path(record),
        models=[models] if isinstance(models, str) else models,
        loads_models=load_models,
        takes_risks=risky_requests,
        wait=wait,
        on_progress=on_progress,
    )
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        pass
    else:  # the probe needs an event loop of its own, and a notebook already runs one
        with ThreadPoolExecutor(1) as thread:
            return thread.submit(probe_servers, plan).result()
    return probe_servers(plan)


def run_pass(config: str | PathLike[str], pipeline: str | None = None) -> Report:
    """Run one pass with a settings file, as the service does. Raises RolloutError if the pass fails.

    `pipeline` is needed if the file has several. Refused input does not raise: see `Report.refused`. Nor
    does a failing forge or Prometheus, or a blocked workload: see `Report.failed`.
    """
    settings = load_settings(Path(config))
    selected = select_pipeline(settings, pipeline)
    return run_single_pass(settings, selected, lambda runner: runner.run_pass(datetime.now(UTC)))
