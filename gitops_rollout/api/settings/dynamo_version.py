"""The release of Dynamo's operator that a cluster runs. It decides which of the operator's rules apply.

Any release can be named. One that is newer than `NEWEST_DYNAMO` is taken to have the same rules.
"""

import re
from dataclasses import dataclass

NEWEST_DYNAMO = "v1.8"
"""The newest release whose rules are known."""

_RELEASE = re.compile(r"v?([0-9]{1,4})\.([0-9]{1,4})(\.[0-9]+([-+].*)?)?", re.ASCII)


def parse_dynamo_version(name: str) -> str:
    """Return the minor release, such as `v1.6` for `1.6.2`. Raises ValueError."""
    return "v{}.{}".format(*_major_and_minor(name))


def _major_and_minor(name: str) -> tuple[int, int]:
    release = _RELEASE.fullmatch(name.strip().lower())
    if release is None:
        raise ValueError(
            f"{name} is not a Dynamo release; write your operator's version, such as {NEWEST_DYNAMO}"
        )
    return int(release[1]), int(release[2])


@dataclass(frozen=True, slots=True)
class DynamoVersions:
    """The releases from `since` up to, but not including, `before`. None leaves that end open."""

    since: str | None = None
    before: str | None = None

    def __contains__(self, version: object) -> bool:
        release = _major_and_minor(str(version))
        too_old = self.since is not None and release < _major_and_minor(self.since)
        too_new = self.before is not None and release >= _major_and_minor(self.before)
        return not too_old and not too_new
