"""What a router answers at its management API: the words that both sides keep to (docs/router.md)."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field

from gitops_rollout.api.values import Json, Object, mapping, text

WORKERS = "/v1/control/workers"
"""Where workers are registered, one a name below it: no part of the proposal, and of no client of ours."""


@dataclass(frozen=True, slots=True)
class Crew:
    """The workers of one revision and role that a router knows, and those of them that answer it."""

    registered: int = 0
    routable: int = 0


@dataclass(frozen=True, slots=True)
class Known:
    """What a router knows of one revision: its workers by role, and how many requests still need them; None:
    it does not count them.
    """

    workers: Mapping[str, Crew] = field(default_factory=dict)
    in_flight: int | None = None


@dataclass(frozen=True, slots=True)
class RouterStatus:
    """Where a router stands. Only `version` is the proposal's; what a router does not tell is None or empty.

    `version` is the policy that it holds, 0 for none; `boot` differs with each start of its process.
    """

    version: int
    boot: str = ""
    revision: str = ""
    ready: bool | None = None
    revisions: Mapping[str, Known] | None = None
    message: str = ""

    def to_json(self) -> Object:
        """Give the body of an answer."""
        body: Object = {
            "policyVersion": str(self.version),
            "bootId": self.boot,
            "routerRevision": self.revision,
            "ready": self.ready,
            "message": self.message,
        }
        if self.revisions is not None:
            body["revisions"] = {name: _known(one) for name, one in sorted(self.revisions.items())}
        return {name: one for name, one in body.items() if one not in (None, "")}

    @classmethod
    def from_json(cls, value: Json) -> "RouterStatus":
        """Read an answer of any router; ValueError where it does not tell the version that it holds."""
        body = mapping(value)
        version = body.get("policyVersion")
        if not isinstance(version, str) or not re.fullmatch(r"[0-9]{1,18}", version):
            raise ValueError("policyVersion is not a decimal number in a string")
        ready, revisions = body.get("ready"), body.get("revisions")
        known = {name: _read_known(one) for name, one in mapping(revisions).items()}
        return cls(
            int(version),
            text(body.get("bootId")),
            text(body.get("routerRevision")),
            ready if isinstance(ready, bool) else None,
            known if isinstance(revisions, dict) else None,
            text(body.get("message")),
        )


def _known(one: Known) -> Object:
    crews: Object = {
        role: {"registered": crew.registered, "routable": crew.routable}
        for role, crew in sorted(one.workers.items())
    }
    return {"workers": crews, **({} if one.in_flight is None else {"inFlight": one.in_flight})}


def _read_known(value: Json) -> Known:
    crews = {
        role: Crew(_count(mapping(one).get("registered")), _count(mapping(one).get("routable")))
        for role, one in mapping(mapping(value).get("workers")).items()
    }
    flying = mapping(value).get("inFlight")
    return Known(crews, None if flying is None else _count(flying))


def _count(value: Json) -> int:
    if isinstance(value, bool) or not isinstance(value, int) or value < 0:
        raise ValueError("a number of workers or requests is a whole number from 0 on")
    return value
