"""The entries of `relaxedRules` and `--relax-rule`, which turn a rule copied from upstream into a warning."""

import re
from dataclasses import dataclass

UPDATE_CODES = frozenset({"IMMUTABLE", "COMPONENT_SET", "SCALING_ADAPTER"})
"""The codes of copied rules that compare a spec with its predecessor."""
UPSTREAM_CODES = UPDATE_CODES | {
    "DUPLICATE_ENTRY",
    "DUPLICATE_NAME",
    "DUPLICATE_TYPE",
    "ENUM",
    "FORMAT",
    "GROVE_ONLY",
    "LABEL",
    "NAME",
    "NAME_TOO_LONG",
    "RANGE",
    "REQUIRED",
    "RUNTIME_VERSION",
    "STRATEGY",
    "UNKNOWN_COMPONENT",
    "UNKNOWN_FIELD",
    "UNKNOWN_ROLE",
}
"""The codes that copied rules report. Our own rules share some of them, and are never relaxed."""

_INDEX = re.compile(r"\[(?:\d*|\*)\]")
_CODE = re.compile(r"[A-Z][A-Z_]*")
_PATH = re.compile(r"(?:spec|metadata)(?:\.[^\s.]+)*")


@dataclass(frozen=True, slots=True, order=True)
class RelaxedRule:
    """A problem code, optionally limited to one field and everything below it."""

    code: str
    path: str = ""
    """A field path without list indexes; empty for every field."""

    def matches(self, code: str, path: str) -> bool:
        """Return whether this entry covers a problem."""
        return code == self.code and (not self.path or f"{_plain_path(path)}.".startswith(f"{self.path}."))

    def __str__(self) -> str:
        return f"{self.code}:{self.path}" if self.path else self.code


def relaxed_rule_for(code: str, path: str) -> RelaxedRule:
    """Return the narrowest entry that covers a problem."""
    return RelaxedRule(code, _plain_path(path))


def parse_relaxed_rule(entry: str) -> RelaxedRule:
    """Parse `CODE` or `CODE:path`. Raises ValueError."""
    code, colon, path = (part.strip() for part in entry.partition(":"))
    rule = relaxed_rule_for(code.upper(), path)
    if not _CODE.fullmatch(rule.code) or (colon and not _PATH.fullmatch(rule.path)):
        raise ValueError(
            "write a problem's code, or its code and path, such as RANGE:spec.components.replicas"
        )
    return rule


def why_never_matches(rule: RelaxedRule) -> str:
    """Explain why no copied rule has this entry's code; empty if one does."""
    if rule.code in UPSTREAM_CODES:
        return ""
    return (
        f"{rule.code} cannot be relaxed, because no rule copied from Kthena or Dynamo reports it. Write the "
        "entry that the refusal names, or remove it"
    )


def _plain_path(path: str) -> str:
    """Drop list indexes, and write a key in brackets like any other: `a[0].b[c/d]` becomes `a.b.c/d`."""
    return _INDEX.sub("", path).replace("[", ".").replace("]", "")
