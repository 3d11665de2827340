"""Count the accelerators of a pod: GPUs, NPUs, TPUs and the like. Reports call all of them GPUs.

Kubernetes does not mark a resource or a device class as an accelerator, so they are recognised by name.
"""

import re
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress

from gitops_rollout.api.json_values import Json, at, mapping, sequence, text
from gitops_rollout.api.semantics.quantity import quantity_to_nano
from gitops_rollout.api.workload import DeviceClaims

CLAIM_FIELDS = {"ResourceClaim": "resourceClaimName", "ResourceClaimTemplate": "resourceClaimTemplateName"}
"""The kinds of claims, each with the field by which a pod names one."""
_ACCELERATOR = re.compile(
    r"(?<![a-z])(?:(?:gp|[pqsv])?gpus?|v?[nx]pu|[hilpt]pu|v?(?:dcu|gcu|mlu)(?:num)?|mig|ascend|gaudi|"
    r"neuron(?:core|device)?|spyre|qaic|furiosa|rebellions|tenstorrent|accelerators?)(?![a-z])",
    re.IGNORECASE,
)
_SHARE = re.compile(r"mem|(?<!neuron)core|percent|ratio|tiles|monitoring", re.IGNORECASE)
"""Resources that measure a part of a device, such as volcano.sh/vgpu-memory."""
_INTERCONNECT = re.compile(r"compute-?domain|channel|imex|rdma|roce|dranet|\b(?:efa|ib|nics?|net|network)\b")


def uses_accelerator(container: Json) -> bool:
    """Return whether a container has a resource claim, or a limit with a domain such as nvidia.com/gpu.

    This finds a model server even on a device that `count_accelerators` does not know by name.
    """
    limits = mapping(at(container, "resources", "limits"))
    return bool(at(container, "resources", "claims")) or any("/" in resource for resource in limits)


def count_accelerators(template: Json, claims: DeviceClaims) -> int:
    """Count the devices of a pod's resource limits, as the scheduler does, and those of its claims."""
    return accelerators_by_resource(template).total() + sum(_count_claims(template, claims))


def accelerators_by_resource(template: Json) -> Counter[str]:
    """Count the devices of a pod's resource limits by resource name."""
    running: Counter[str] = Counter()
    peak: Counter[str] = Counter()
    for container in sequence(at(template, "spec", "initContainers")):
        peak |= running + _count_limits(container)
        if at(container, "restartPolicy") == "Always":  # a sidecar keeps its devices
            running += _count_limits(container)
    for container in sequence(at(template, "spec", "containers")):
        running += _count_limits(container)
    return running | peak


def _count_limits(container: Json) -> Counter[str]:
    resources = at(container, "resources")
    return read_accelerators(mapping(at(resources, "requests")) | mapping(at(resources, "limits")))


def read_accelerators(amounts: Json) -> Counter[str]:
    """Pick the accelerators from the quantities of a container, a node or a quota."""
    counts: Counter[str] = Counter()
    for resource, amount in mapping(amounts).items():
        if _ACCELERATOR.search(resource) and not _SHARE.search(resource.rpartition("/")[2]):
            with suppress(ValueError):  # validation reports it
                counts[resource] = quantity_to_nano(str(amount)) // 10**9
    return counts


def _count_claims(template: Json, claims: DeviceClaims) -> Iterator[int]:
    """Yield each claim's devices. An unknown claim counts as one, unless it is named like an interconnect."""
    for claim in sequence(at(template, "spec", "resourceClaims")):
        for kind, field in CLAIM_FIELDS.items():
            if name := text(at(claim, field)):
                yield claims.get((kind, name), int(_may_be_accelerator(text(at(claim, "name")), name)))


def _may_be_accelerator(*names: str) -> bool:
    """Judge by the first name that is conclusive."""
    for name in names:
        if _ACCELERATOR.search(name):
            return True
        if _INTERCONNECT.search(name):
            return False
    return True


def count_claimed_devices(manifest: Json) -> int:
    """Count the accelerators of a ResourceClaim or its template: the first choice, and one for `All`."""
    spec = at(manifest, "spec", "spec") or at(manifest, "spec")
    count = 0
    for request in sequence(at(spec, "devices", "requests")):
        choice = next(iter(sequence(at(request, "firstAvailable"))), at(request, "exactly") or request)
        if _may_be_accelerator(text(at(choice, "deviceClassName")), text(at(request, "name"))):
            written = at(choice, "count")
            count += written if isinstance(written, int) else 1
    return count
