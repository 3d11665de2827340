"""What the API server asks of the amounts that a container requests and is limited to."""

from collections.abc import Collection, Iterator

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Object, at, mapping, sequence, text
from gitops_rollout.kinds.written import problem
from gitops_rollout.semantics.quantity import nano

_UNIT = 10**9
_STANDARD = ("cpu", "memory", "ephemeral-storage")
_NATIVE = "kubernetes.io/"
_PAGES = "hugepages-"


def resources(path: str, found: Object, claims: Collection[str]) -> Iterator[Problem]:
    """Amounts are not negative, requests are within limits, devices are whole and claims are there."""
    requests, limits = (_amounts(mapping(found.get(field))) for field in ("requests", "limits"))
    for field, amounts in (("requests", requests), ("limits", limits)):
        for name, amount in amounts.items():
            yield from _amount(f"{path}.{field}.{name}", name, amount)
    for name, asked in requests.items():
        yield from _within(path, name, asked, limits.get(name))
    for index, claim in enumerate(sequence(found.get("claims"))):
        if (name := text(at(claim, "name"))) and name not in claims:
            message = f'there is no resourceClaim "{name}" in this pod'
            yield problem(f"{path}.claims[{index}].name", "RESOURCES", message)


def _amounts(written: Object) -> dict[str, int]:
    """Give what can be read, in units of 10⁻⁹; what cannot is told by its type."""
    found = {}
    for name, amount in written.items():
        try:
            found[name] = nano(amount) if isinstance(amount, str | int | float) else None
        except ValueError:
            continue
    return {name: amount for name, amount in found.items() if amount is not None}


def _amount(path: str, name: str, amount: int) -> Iterator[Problem]:
    if amount < 0:
        yield problem(path, "RESOURCES", "the amount is negative")
    if _is_device(name) and amount % _UNIT:
        yield problem(path, "RESOURCES", f"{name} must be a whole number")
    if "/" not in name and name not in _STANDARD and not name.startswith(_PAGES):
        message = f'"{name}" is not a container resource; devices have a domain, as in nvidia.com/gpu'
        yield problem(path, "RESOURCES", message)


def _within(path: str, name: str, asked: int, limit: int | None) -> Iterator[Problem]:
    place = f"{path}.requests.{name}"
    if limit is None:
        if _is_fixed(name):
            message = f"{name} is requested without a limit; write the same amount under limits"
            yield problem(place, "RESOURCES", message)
    elif asked > limit:
        yield problem(place, "RESOURCES", f"more {name} is requested than its limit allows")
    elif asked < limit and _is_fixed(name):
        yield problem(place, "RESOURCES", f"request and limit of {name} must be equal")


def _is_device(name: str) -> bool:
    """Say whether a resource is counted: everything of a domain that is not Kubernetes' own."""
    return "/" in name and _NATIVE not in name


def _is_fixed(name: str) -> bool:
    """Say whether nothing may be promised twice of a resource."""
    return _is_device(name) or name.startswith(_PAGES)
