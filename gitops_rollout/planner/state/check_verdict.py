"""Results of external checks, as they are stored in the rollout file."""

from dataclasses import dataclass
from urllib.parse import quote, urlsplit

from gitops_rollout.planner.state.inconclusive import Inconclusive

_LINK_LENGTH, _TEXT_LENGTH = 1000, 180


@dataclass(frozen=True, slots=True)
class CheckVerdict:
    """The result that a team's own evaluation reported for one attempt of one revision."""

    check: str
    revision: str
    attempt: int
    passed: bool
    link: str = ""
    reason: str = ""
    at: str = ""
    """When it was reported, RFC 3339 in UTC. For an undecided probe, when a young pod first failed it."""
    commit: str = ""
    """The gate commit whose status reported it; empty for a command."""
    skipped: bool = False
    """No evaluation passed: `promote --skip-soak` waived the check."""
    samples: tuple[str, ...] = ()
    """Both revisions' answers to some of the probe's built-in questions, as lines of plain text."""
    answered: bool = False
    """The probe itself has passed, and a model answered it."""
    vectorsChanged: bool = False  # noqa: N815
    """Whether the probe found the candidate's embeddings not comparable with stable's."""
    failsOnLogprobs: bool = False  # noqa: N815
    """For an undecided probe: a request for log-probabilities has ended an engine, so no run repeats it."""
    since: str = ""
    """For an undecided probe: since when an obstacle has kept it from a verdict."""
    inconclusive: Inconclusive | None = None
    """For an undecided probe: set once it is left to a person."""

    @property
    def result(self) -> str:
        return "skipped" if self.skipped else "passed" if self.passed else "failed"


def parse_link(url: str) -> str:
    """Return a URL that is safe in Markdown, commit messages and terminals, or raise ValueError.

    The error never repeats the URL, which may hold a secret.
    """
    url = url.strip()
    if not url:
        return ""
    try:
        parts = urlsplit(url)
    except ValueError:
        raise ValueError("it is not a valid URL") from None
    if parts.scheme not in ("http", "https") or not parts.hostname or not url.isprintable():
        raise ValueError("write one URL that starts with https:// or http://")
    if "@" in parts.netloc:
        raise ValueError("it would put a user name or password into Git; remove them")
    origin = f"{parts.scheme}://{parts.netloc}"
    link = quote(origin, safe=":/[]%") + quote(url[len(origin) :], safe="%/:?#&=+,;!$()*")
    if len(link) > _LINK_LENGTH:
        raise ValueError(f"it is longer than {_LINK_LENGTH} characters; use a shorter URL")
    return link


def single_line(text: str) -> str:
    """Reduce untrusted text to one short line without control characters."""
    line = " ".join("".join(char if char.isprintable() else " " for char in text).split())
    return line if len(line) <= _TEXT_LENGTH else f"{line[: _TEXT_LENGTH - 1]}…"
