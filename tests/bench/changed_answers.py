"""Probe harmless and degraded revisions of real models with `gitops-rollout probe`, and count the verdicts.

Run it as `python -m tests.bench.changed_answers FOLDER`. It needs gguf, numpy and huggingface_hub.

It takes over an hour of CPU time, and is not in CI. Each server has one thread and a context of 2,048 tokens.
The probe gets `--timeout 2m`, `maxRatio: 20` and `answerChanges: [noTools]`, because the cores were busy and
these models call no tools. `--time` uses the probe's default options.

The engines are conda-forge's. Its llama.cpp has no AVX, so for the published figures its `libggml-cpu` was
replaced by a native build of ggml 0.12.0.
"""

import argparse
import json
import os
import re
import subprocess
import sys
from collections import Counter, defaultdict
from contextlib import contextmanager
from itertools import groupby
from pathlib import Path

from tests.bench.revision_servers import serve
from tests.bench.revisions import SETUPS, Revision, list_cases

_OPTIONS = ("--timeout", "2m", "--set", "maxRatio: 20", "--set", "answerChanges: [noTools]")
"""The cores may be busy. These models never call a tool, and asking for one only takes time."""
_FLAGGED = ("failed", "changed")


def probe(*arguments):
    command = [sys.executable, "-m", "gitops_rollout", "probe", *map(str, arguments), "-o", "json"]
    ended = subprocess.run(command, capture_output=True, text=True, check=False)
    assert ended.stdout, ended.stderr
    return {**json.loads(ended.stdout), "load": round(os.getloadavg()[0], 1)}


@contextmanager
def provide_stable(setup, kind, folder):
    """Yield the value of `--against`."""
    if kind == "live":
        with serve(setup, Revision(), folder) as url:
            yield url
        return
    recording = folder / f"{setup.size}-{setup.engine}.json"
    if not recording.exists():
        with serve(setup, Revision(), folder) as url:
            result = probe(url, "--record", recording, *_OPTIONS)
        print(f"{setup}: recording, {result['seconds']} s, {result['summary']}", flush=True)
        assert result["verdict"] == "passed", result
    yield recording


def read_results(file):
    lines = file.read_text().splitlines() if file.exists() else []
    return {(result["case"], result["against"]): result for result in map(json.loads, lines)}


def append_result(file, case, label, kind, result):
    with file.open("a") as stream:
        stream.write(json.dumps({"case": case, "label": label, "against": kind, **result}) + "\n")


def measure(cases, kind, folder, file):
    for setup, group in groupby(cases, lambda case: case.setup):
        missing = [case for case in group if (str(case), kind) not in read_results(file)]
        if not missing:
            continue
        with provide_stable(setup, kind, folder) as stable:
            for case in missing:
                with serve(setup, case.revision, folder) as url:
                    result = probe(url, "--against", stable, *_OPTIONS)
                append_result(file, str(case), case.label, kind, result)
                print(f"{case}: {describe(result)}, {result['seconds']} s", flush=True)


def time_restarts(cases, folder):
    for setup in dict.fromkeys(case.setup for case in cases):
        with serve(setup, Revision(), folder) as stable, serve(setup, Revision(), folder) as candidate:
            result = probe(candidate, "--against", stable)
        print(f"{setup}: {result['seconds']} s at load {result['load']}, {result['summary']}", flush=True)


def describe(result):
    """Return the distances of the short and the long prompts, in bold if the revision was flagged."""
    means = [found[length] for found in result["distances"].values() for length in ("short", "long")]
    text = " / ".join(f"{mean:.3f}" for mean in means if mean is not None) or result["verdict"]
    return f"**{text}**" if result["verdict"] in _FLAGGED else text


def report(results):
    rows = defaultdict(dict)
    verdicts = defaultdict(Counter)
    for case in list_cases():
        result = results.get((str(case), "recorded"))
        verdicts[case.label][result["verdict"] if result else "not run"] += 1
        if result:
            rows[case.label, case.name][case.setup] = describe(result)
    print("| revision | label |", " | ".join(map(str, SETUPS.values())), "|")
    for (label, name), cells in rows.items():
        print(f"| {name} | {label} |", " | ".join(cells.get(setup, "") for setup in SETUPS.values()), "|")
    for label, counts in verdicts.items():
        flagged = sum(counts[verdict] for verdict in _FLAGGED)
        print(f"{label}: {flagged} of {counts.total()} flagged", dict(counts))
    for (case, kind), live in results.items():
        if kind == "live" and (recorded := results.get((case, "recorded"))):
            print(f"{case}: live {describe(live)}, recorded {describe(recorded)}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="keeps weights, recordings and results; a run resumes")
    parser.add_argument("pattern", nargs="?", default="", help="selects cases, such as '135M Ollama: .*KV'")
    parser.add_argument("--against", choices=("live", "recorded"), default="recorded")
    parser.add_argument("--time", action="store_true", help="only time a restart, with default options")
    args = parser.parse_args()
    os.environ["OMP_WAIT_POLICY"] = "passive"  # on busy cores, two threads that spin starve each other
    folder = args.folder.resolve()
    folder.mkdir(parents=True, exist_ok=True)
    cases = [case for case in list_cases() if re.search(args.pattern, str(case))]
    if args.time:
        time_restarts(cases, folder)
    else:
        measure(cases, args.against, folder, folder / "results.jsonl")
        report(read_results(folder / "results.jsonl"))


if __name__ == "__main__":
    main()
