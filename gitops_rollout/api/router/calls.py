"""A call to the management API of one router, and its result.

A router policy tells a router which revisions of workers it may send requests to.
"""

from dataclasses import dataclass
from enum import Enum

from gitops_rollout.api.policy.router_settings import RouterSettings
from gitops_rollout.api.router.status import RouterStatus


@dataclass(frozen=True, slots=True)
class RouterPod:
    """A router's pod, as observed in the cluster."""

    uid: str
    """The pod's UID."""
    boot_id: str
    """Identifies the latest start of its containers."""
    address: str
    """Empty until the pod has an address."""
    name: str = ""


@dataclass(frozen=True, slots=True)
class RouterCall:
    """A request to one router: send it a router policy, or only read its status."""

    router: RouterPod
    settings: RouterSettings
    """How to connect. The credential files that it names are looked up for the workload's `namespace`."""
    namespace: str
    policy: tuple[int, bytes] | None = None
    """The version and body of the policy to send; None to read the status."""


class RouterOutcome(Enum):
    """The outcome of a call."""

    TAKEN = "taken"
    """The call succeeded."""
    CONFLICT = "conflict"
    """The router holds a higher version, or a different body for this version."""
    REFUSED = "refused"
    """The policy selects workers that the router cannot reach, or the router does not understand it."""
    SILENT = "silent"
    """There was no usable answer, so the router's policy is unknown."""


@dataclass(frozen=True, slots=True)
class RouterResponse:
    """The result of one call."""

    call: RouterCall
    outcome: RouterOutcome
    status: RouterStatus | None = None
    """The status that the router returned; None if the outcome is SILENT."""
    why: str = ""
    """An explanation for users."""
