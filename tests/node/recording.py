"""What a real kubelet and scheduler reported about each faulty pod, for tests that have no node.

A file in `recorded/` has one watch event a line, of the Pod or of one of its Events. `after` is the number of
seconds since the pod's creation. Repetitions are left out. `make test-node RECORD=1` rewrites the files.
"""

import json
import re
from pathlib import Path

FOLDER = Path(__file__).with_name("recorded")
_UNUSED = {
    *("managedFields", "resourceVersion", "generation", "observedGeneration", "lastProbeTime", "qosClass"),
    *(
        "containerID",
        "volumeMounts",
        "resources",
        "allocatedResources",
        "user",
        "hostIP",
        "hostIPs",
        "podIPs",
    ),
    *("spec", "source"),
}
_ROUTINE = ("Scheduled", "Pulled", "Created")


def load(name):
    return [json.loads(line) for line in (FOLDER / f"{name}.jsonl").read_text(encoding="utf-8").splitlines()]


def save(name, changes):
    lines = (json.dumps(change, separators=(",", ":")) + "\n" for change in changes)
    (FOLDER / f"{name}.jsonl").write_text("".join(lines), encoding="utf-8")


def trim(changes):
    """Keep the first of the changes that differ only in numbers, and drop the fields that explain nothing."""
    first = {}
    for change in sorted(changes, key=lambda change: change["at"]):
        if change["object"].get("reason") not in _ROUTINE:
            first.setdefault(_identify(change), change)
    start = min(change["at"] for change in changes)
    return [
        {"after": round(change["at"] - start, 1), "type": change["type"], "object": _strip(change["object"])}
        for change in first.values()
    ]


def _identify(change):
    value = change["object"]
    if value["kind"] == "Event":
        return value["reason"], re.sub(r"\d+", "", value["message"])
    status = value["status"]
    containers = [
        (
            it["ready"],
            it["restartCount"] > 0,
            [(key, state.get("reason")) for key, state in it["state"].items()],
        )
        for it in status.get("initContainerStatuses", []) + status.get("containerStatuses", [])
    ]
    is_deleted = "deletionTimestamp" in value["metadata"]
    return change["type"], status["phase"], is_deleted, "conditions" in status, str(containers)


def _strip(value):
    if isinstance(value, dict):
        return {key: _strip(item) for key, item in value.items() if key not in _UNUSED}
    return [_strip(item) for item in value] if isinstance(value, list) else value
