"""Probe each candidate of a set of cases against its live stable server, and count the verdicts.

Run it as `python -m tests.bench.probe_cases FOLDER SET [PATTERN]`. It is not in CI. It needs gguf, numpy,
huggingface_hub, micromamba and Debian's nginx, and installs the other servers into the user's cache.

The probe gets `--timeout 2m` and, unless the case sets it, `maxRatio: 20`, because the cores may be busy.
A run resumes: it skips the cases that have a verdict, and retries those that were not run.
"""

import argparse
import importlib
import re
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.bench.changed_answers import append_result, probe, read_results

_NOT_RUN = "not run"
_INCONCLUSIVE = ("unknown", "unreachable")


def read_verdict(file, case):
    return read_results(file).get((case.name, "live"), {}).get("verdict", _NOT_RUN)


def label(case):
    return "harmful" if case.is_harmful else "harmless"


def probe_case(case, stable_url, folder):
    options = ["--timeout", "2m", *case.options]
    if not any(option.startswith("maxRatio:") for option in case.options):
        options += ["--set", "maxRatio: 20"]
    with case.candidate(folder) as url:
        return probe(url, "--against", stable_url, *options)


def measure(cases, folder, file):
    running_stable = None
    with ExitStack() as stable_server:
        for case in cases:
            if read_verdict(file, case) != _NOT_RUN:
                continue
            try:
                if case.stable != running_stable:
                    stable_server.close()
                    stable_url = stable_server.enter_context(case.stable(folder))
                    running_stable = case.stable
                result = probe_case(case, stable_url, folder)
            except (Exception, pytest.skip.Exception) as error:  # noqa: BLE001 - a missing program skips
                result = {"verdict": _NOT_RUN, "seconds": 0, "summary": repr(error)}
            if result["verdict"] in (_NOT_RUN, *_INCONCLUSIVE):
                running_stable = None  # it may have crashed
            append_result(file, case.name, label(case), "live", result)
            outcome = f"{result['verdict']}, {result['seconds']} s, {result['summary'][:100]}"
            print(f"{case.name} ({label(case)}): {outcome}", flush=True)


def report(cases, file):
    for group, expected in (("harmful", ("failed", "changed")), ("harmless", ("passed",))):
        verdicts = {case.name: read_verdict(file, case) for case in cases if label(case) == group}
        probed = [verdict for verdict in verdicts.values() if verdict != _NOT_RUN]
        print(f"{group}: {len(probed) - probed.count('passed')} of {len(probed)} flagged")
        for verdict, name in sorted((verdict, name) for name, verdict in verdicts.items()):
            if verdict not in expected:
                print(f"  {verdict}: {name}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="keeps weights and results")
    parser.add_argument("set", help="a module of this package with CASES, such as gaps")
    parser.add_argument(
        "pattern", nargs="?", default="", help="selects cases by name, such as 'rerank|nginx'"
    )
    parser.add_argument("--results", type=Path, metavar="FILE", help="JSON lines (default: FOLDER/SET.jsonl)")
    args = parser.parse_args()
    folder = args.folder.resolve()
    folder.mkdir(parents=True, exist_ok=True)
    file = args.results or folder / f"{args.set}.jsonl"
    module = importlib.import_module(f"{__package__}.{args.set}")
    cases = [case for case in module.CASES if re.search(args.pattern, case.name)]
    measure(cases, folder, file)
    report(cases, file)


if __name__ == "__main__":
    main()
