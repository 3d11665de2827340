"""Validation of a container's resource requests and limits, following the API server's rules for pods."""

from collections.abc import Collection, Iterator
from contextlib import suppress

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.kinds.values import problem
from gitops_rollout.semantics.quantity import quantity_to_nano

_NANOS_PER_UNIT = 10**9
_STANDARD_RESOURCES = ("cpu", "memory", "ephemeral-storage")
_NATIVE_DOMAIN = "kubernetes.io/"
_HUGEPAGES_PREFIX = "hugepages-"


def check_resources(path: str, resources: Object, claims: Collection[str]) -> Iterator[Problem]:
    """Check a container's `resources`, given the names of the pod's resource `claims`.

    Quantities must not be negative, requests must be within limits, devices must be whole numbers, and claims
    must exist.
    """
    requests, limits = (_parse_quantities(mapping(resources.get(field))) for field in ("requests", "limits"))
    for field, amounts in (("requests", requests), ("limits", limits)):
        for name, amount in amounts.items():
            yield from _check_quantity(f"{path}.{field}.{name}", name, amount)
    for name, request in requests.items():
        yield from _check_request_against_limit(path, name, request, limits.get(name))
    for index, claim in enumerate(sequence(resources.get("claims"))):
        if (name := text(at(claim, "name"))) and name not in claims:
            message = f'there is no resourceClaim "{name}" in this pod'
            yield problem(f"{path}.claims[{index}].name", "RESOURCES", message)


def _parse_quantities(quantities: Object) -> dict[str, int]:
    """Parse quantities into units of 10⁻⁹. Invalid ones are skipped, because the type check reports them."""
    parsed = {}
    for name, amount in quantities.items():
        if isinstance(amount, str | int | float):
            with suppress(ValueError):
                parsed[name] = quantity_to_nano(amount)
    return parsed


def _check_quantity(path: str, name: str, amount: int) -> Iterator[Problem]:
    if amount < 0:
        yield problem(path, "RESOURCES", "the amount is negative")
    if _is_extended_resource(name) and amount % _NANOS_PER_UNIT:
        yield problem(path, "RESOURCES", f"{name} must be a whole number")
    if "/" not in name and name not in _STANDARD_RESOURCES and not name.startswith(_HUGEPAGES_PREFIX):
        message = f'"{name}" is not a container resource; devices have a domain, as in nvidia.com/gpu'
        yield problem(path, "RESOURCES", message)


def _check_request_against_limit(path: str, name: str, request: int, limit: int | None) -> Iterator[Problem]:
    request_path = f"{path}.requests.{name}"
    if limit is None:
        if _forbids_overcommit(name):
            message = f"{name} is requested without a limit; write the same amount under limits"
            yield problem(request_path, "RESOURCES", message)
    elif request > limit:
        yield problem(request_path, "RESOURCES", f"more {name} is requested than its limit allows")
    elif request < limit and _forbids_overcommit(name):
        yield problem(request_path, "RESOURCES", f"request and limit of {name} must be equal")


def _is_extended_resource(name: str) -> bool:
    """Return whether a resource, such as nvidia.com/gpu, has a domain other than kubernetes.io."""
    return "/" in name and _NATIVE_DOMAIN not in name


def _forbids_overcommit(name: str) -> bool:
    """Return whether a resource's request must equal its limit."""
    return _is_extended_resource(name) or name.startswith(_HUGEPAGES_PREFIX)
