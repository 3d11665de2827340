"""The status that a router, the frontend of a DynamoGraphDeployment, reports at its management API.

The API comes from an upstream design proposal for Dynamo and is described in docs/experimental/router-api.md.
Our client and
the reference router (our own implementation of that API) share these types, so both use the same JSON form.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json, Object, mapping, text

WORKERS_PATH = "/v1/control/workers"
"""The path below which workers are registered by name.

It is an extension of the reference router: the upstream proposal lacks it, and the service never calls it.
"""


@dataclass(frozen=True, slots=True)
class WorkerCount:
    """How many workers of one revision and role are registered with a router, and how many answer it."""

    registered: int = 0
    routable: int = 0


@dataclass(frozen=True, slots=True)
class RevisionStatus:
    """A router's view of one revision."""

    workers: Mapping[str, WorkerCount] = field(default_factory=dict)
    """Worker counts by role."""
    in_flight: int | None = None
    """Requests that still need these workers; None if the router does not count them."""


@dataclass(frozen=True, slots=True)
class RouterStatus:
    """The status of one router.

    The upstream proposal requires only `version`. Fields that a router does not report are None or empty.
    """

    version: int
    """The version of the router policy that it holds; 0 if it holds none."""
    boot: str = ""
    """An id that changes each time the router's process starts."""
    revision: str = ""
    """The revision that the router itself belongs to."""
    ready: bool | None = None
    revisions: Mapping[str, RevisionStatus] | None = None
    """The workers that it knows, by their revision."""
    message: str = ""

    def to_json(self) -> Object:
        """Return the response body."""
        body: Object = {
            "policyVersion": str(self.version),
            "bootId": self.boot,
            "routerRevision": self.revision,
            "ready": self.ready,
            "message": self.message,
        }
        if self.revisions is not None:
            body["revisions"] = {
                name: _revision_to_json(status) for name, status in sorted(self.revisions.items())
            }
        return {name: value for name, value in body.items() if value not in (None, "")}

    @classmethod
    def from_json(cls, value: Json) -> RouterStatus:
        """Parse any router's response body. Raises ValueError if it lacks a valid policy version."""
        body = mapping(value)
        version = body.get("policyVersion")
        if not isinstance(version, str) or not re.fullmatch(r"[0-9]{1,18}", version):
            raise ValueError("policyVersion is not a decimal number in a string")
        ready, revisions = body.get("ready"), body.get("revisions")
        known = {name: _revision_from_json(status) for name, status in mapping(revisions).items()}
        return cls(
            int(version),
            text(body.get("bootId")),
            text(body.get("routerRevision")),
            ready if isinstance(ready, bool) else None,
            known if isinstance(revisions, dict) else None,
            text(body.get("message")),
        )


def _revision_to_json(status: RevisionStatus) -> Object:
    workers: Object = {
        role: {"registered": count.registered, "routable": count.routable}
        for role, count in sorted(status.workers.items())
    }
    return {"workers": workers, **({} if status.in_flight is None else {"inFlight": status.in_flight})}


def _revision_from_json(value: Json) -> RevisionStatus:
    workers = {
        role: WorkerCount(
            _parse_count(mapping(count).get("registered")), _parse_count(mapping(count).get("routable"))
        )
        for role, count in mapping(mapping(value).get("workers")).items()
    }
    in_flight = mapping(value).get("inFlight")
    return RevisionStatus(workers, None if in_flight is None else _parse_count(in_flight))


def _parse_count(value: Json) -> int:
    if isinstance(value, bool) or not isinstance(value, int) or value < 0:
        raise ValueError("a number of workers or requests must be a whole number, 0 or more")
    return value
