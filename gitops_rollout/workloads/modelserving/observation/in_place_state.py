"""Read the annotation in which Kthena v1.1 tracks a pod's update in place.

A patched pod names the new image at once, but stays Ready on the old one until the kubelet restarts the
container. That restart is no crash.
"""

import json

from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.workloads.values import read_count

_ANNOTATION = "modelserving.volcano.sh/inplace-update-state"


def _read_state(pod: Object) -> Object:
    written = text(at(pod, "metadata", "annotations", _ANNOTATION))
    try:
        return mapping(json.loads(written)) if written else {}
    except ValueError, RecursionError:
        return {}  # Kthena ignores it too.


def is_being_patched(pod: Object) -> bool:
    """Return whether the pod's update has begun, and Kthena has not yet seen it ready on the new images."""
    state = _read_state(pod)
    return bool(state) and state.get("done") is not True


def expected_restarts(pod: Object, container: str) -> int:
    """Return the restart count that a container has from its updates, and from before the last one."""
    return read_count(at(_read_state(pod), "expected", container), 0)
