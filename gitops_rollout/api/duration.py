"""Convert between seconds and durations such as `90s`, `1h30m`, `1.5h`, `2 hours` or `PT30M`."""

import re
from decimal import Decimal

from gitops_rollout.api.spelling.numbers import DECIMAL, parse_decimal

_NORMAL_UNITS = (("d", 86_400), ("h", 3_600), ("m", 60), ("s", 1))
_UNITS = {
    "w|wks?|weeks?": Decimal(604_800),
    "d|days?": Decimal(86_400),
    "h|hrs?|hours?": Decimal(3_600),
    "m|mins?|minutes?": Decimal(60),
    "s|secs?|seconds?": Decimal(1),
    "ms|msecs?|milliseconds?": Decimal("0.001"),
}
"""The names of each unit, and its seconds. Every form below has one group per unit, in this order."""
_SEPARATOR = r"(?:,? (?:and )?(?=[0-9.]))?"
_FORMS = (
    "".join(rf"(?:({DECIMAL}) ?(?:{names}){_SEPARATOR})?" for names in _UNITS),
    f"P(?:({DECIMAL})W)?(?:({DECIMAL})D)?(?:T(?:({DECIMAL})H)?(?:({DECIMAL})M)?(?:({DECIMAL})S)?)?",
    r"()()([0-9]{1,9}):([0-5][0-9]):([0-5][0-9])",
)
_MINUTES_OR_MONTHS = re.compile(r"[^HhTt]*[0-9] ?M")
_LONGEST_WAIT = 1_000_000 * 86_400
"""A longer duration means "never" just as well, and is cut to this because dates end in the year 9999."""
_EXAMPLES = "write a duration such as 90s, 30m, 1h30m or 2d"

DURATION_PATTERN = r"^\s*(0|[Pp][0-9.,A-Za-z]+|[0-9]+:[0-9]+:[0-9]+|[0-9.][0-9.,\sA-Za-z]*[A-Za-z])\s*$"
"""The pattern for the CRDs. It admits every duration, and leaves the units for `parse_duration` to check."""


def parse_duration(text: str) -> int:
    """Parse a duration into whole seconds. Raises ValueError with a message for the user."""
    seconds = parse_seconds(text)
    if seconds != int(seconds):
        raise ValueError(f"{text[:40]!r} is not a whole number of seconds; {_EXAMPLES}")
    return int(seconds)


def parse_duration_value(value: object) -> int:
    """Like `parse_duration`, for a YAML value of any type. Only zero needs no unit."""
    if value == 0 and not isinstance(value, bool):
        return 0
    if not isinstance(value, str):
        raise ValueError("write a duration with its unit, such as 90s, 30m, 1h30m or 2d")
    return min(parse_duration(value), _LONGEST_WAIT)


def parse_seconds(text: str) -> Decimal:
    """Parse numbers with units (largest first), ISO 8601, `HH:MM:SS` or `0`. Raises ValueError."""
    written = " ".join(text.split())
    if written == "0":
        return Decimal(0)
    if _MINUTES_OR_MONTHS.fullmatch(written):
        raise ValueError(f"the M of {written[:40]!r} can mean months, which differ in length; {_EXAMPLES}")
    matches = (re.fullmatch(form, written, re.ASCII | re.IGNORECASE) for form in _FORMS)
    numbers = next((match.groups() for match in matches if match), ())
    terms = [
        parse_decimal(number) * unit for number, unit in zip(numbers, _UNITS.values(), strict=False) if number
    ]
    if not terms:
        fault = "has no unit" if re.fullmatch(DECIMAL, written) else "is not a duration"
        raise ValueError(f"{text[:40]!r} {fault}; {_EXAMPLES}")
    return sum(terms, Decimal(0))


def format_duration(seconds: int) -> str:
    """Format seconds in the normal form, which is the one that is stored: 5400 is `1h30m`, 0 is `0s`."""
    parts = []
    for name, unit in _NORMAL_UNITS:
        number, seconds = divmod(seconds, unit)
        if number:
            parts.append(f"{number}{name}")
    return "".join(parts) or "0s"
