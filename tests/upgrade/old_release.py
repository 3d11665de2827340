"""Run passes of the release in PYTHONPATH: one JSON request per input line, one JSON summary per output line.

Except for probes, forced aborts and overrides, this script uses only what every recorded release has.
"""

import json
import os
import sys
from dataclasses import replace
from datetime import datetime

from gitops_rollout.api.settings_document import read_settings
from gitops_rollout.wiring import opened

import gitops_rollout

try:
    from gitops_rollout.rollout.state.draft import Order
except ImportError:
    from gitops_rollout.wiring import Order


def run_pass(request):
    settings, now = read_settings(request["settings"]), datetime.fromisoformat(request["now"])
    report = None
    chosen = settings.pipelines[request.get("pipeline", 0)]
    if request.get("probes") and not request["abort"]:
        from gitops_rollout.pipeline.single_pass import run_single_pass  # noqa: PLC0415

        report = run_single_pass(settings, chosen, lambda runner: runner.run_pass(now))
    with opened(settings, chosen) as pipeline:
        if request.get("override"):
            (workload,) = pipeline.preview(now).workloads
            promote = Order(
                type(Order.ABORT.kind).PROMOTE, step=request["override"], reason="urgent", override=True
            )
            report = pipeline.once(now, {workload.key: promote})
        aborted = pipeline.preview(now).workloads if request["abort"] else ()
        abort = replace(Order.ABORT, force=True) if request.get("force") else Order.ABORT
        report = report or pipeline.once(now, {workload.key: abort for workload in aborted})
        assert not report.refused, report
        (workload,) = report.workloads or pipeline.preview(now).workloads
    return {
        "wrote": not report.settled,
        "soaking": workload.gate_from is not None,
        "draining": workload.gate is not None and workload.gate.step == "drained",
        "waiting": bool(getattr(workload.state, "waiting_since", None)),
        "postponed": getattr(workload.state, "is_postponed", False),
        "candidate": workload.state.candidate,
        "done": not (workload.gate or workload.state.candidate or workload.state.offered),
    }


if __name__ == "__main__":
    assert gitops_rollout.__file__.startswith(os.environ["PYTHONPATH"]), gitops_rollout.__file__
    for line in sys.stdin:
        print(json.dumps(run_pass(json.loads(line))), flush=True)
