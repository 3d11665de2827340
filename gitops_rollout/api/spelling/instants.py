"""Parse instants and time zones.

An instant needs a date, a time of day and a zone. Without the zone it is uncertain by 26 hours, and without
the time `until` could mean the start or the end of that day.
"""

import re
from contextlib import suppress
from datetime import UTC, datetime, timedelta, timezone, tzinfo
from functools import cache
from zoneinfo import ZoneInfo, available_timezones

_EXAMPLE = '"2026-12-20T00:00:00+01:00"'
_MONTHS = (
    "january", "february", "march", "april", "may", "june",
    "july", "august", "september", "october", "november", "december",
)  # fmt: skip
_WEEKDAY = r"(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? )?"
_DATES = (
    r"(?P<year>\d{4})[-/.](?P<month>\d\d?)[-/.](?P<day>\d\d?)",
    r"(?P<year>\d{4})(?P<month>\d\d)(?P<day>\d\d)",
    _WEEKDAY + r"(?P<day>\d\d?)\.? (?P<month>[a-z]{3,9})\.?,? (?P<year>\d{4})",
    _WEEKDAY + r"(?P<month>[a-z]{3,9})\.? (?P<day>\d\d?),? (?P<year>\d{4})",
)
"""The year comes first or the month is a name: 01/02/2027 can be in January or in February."""
_TIME = (
    r"(?:T|,? )(?P<hour>\d\d?):?(?P<minute>\d\d)(?::?(?P<second>\d\d)(?:[.,](?P<fraction>\d{1,9}))?)?"
    r"(?: ?(?P<half>[ap]m)\b)? ?(?P<zone>\D.*)?"
)
_OFFSET = re.compile(r"(?:UTC|GMT)? ?([-+])(\d\d?)(?::?([0-5]\d))?(?: UTC)?", re.ASCII | re.IGNORECASE)
_ZONE = re.compile(r"UTC|[A-Z][A-Za-z0-9_+-]{0,31}(/[A-Za-z0-9_+-]{1,31}){1,2}", re.ASCII)


def parse_instant(text: str) -> datetime:
    """Parse an ISO 8601, YAML or mail timestamp with an offset or an IANA zone. Raises ValueError."""
    written = " ".join(text.split())
    matches = (re.fullmatch(f"{date}(?:{_TIME})?", written, re.ASCII | re.IGNORECASE) for date in _DATES)
    match = next(filter(None, matches), None)
    if match is None:
        raise ValueError(f"write a time with the year first and its offset, such as {_EXAMPLE}")
    if not match["zone"]:
        missing = "offset or time zone" if match["hour"] else "time of day and no offset"
        raise ValueError(f"{written} has no {missing}; write a time such as {_EXAMPLE}")
    try:
        zone = _parse_offset(match["zone"]) or ZoneInfo(parse_zone(match["zone"].strip("[]()")))
    except ValueError:
        raise ValueError(
            f"{match['zone'][:40]!r} is not an offset or a time zone; write +01:00 or Europe/Berlin"
        ) from None
    try:
        instant = _local_time(match).replace(tzinfo=zone)
        instant.astimezone(UTC)
    except ValueError, OverflowError:
        raise ValueError(
            f"the time {written} does not exist; check the day, the hour and the offset"
        ) from None
    offset = instant.utcoffset() or timedelta()
    if offset != instant.replace(fold=1).utcoffset():
        raise ValueError(
            f"the clocks change at {written}; write an offset such as +01:00 instead of the zone"
        )
    return instant.replace(tzinfo=timezone(offset))


def parse_zone(name: str) -> str:
    """Return the IANA name of a time zone that is written in any case. Raises ValueError.

    Abbreviations (`CST` names three zones), names that depend on the machine (`localtime`) and zones that
    count leap seconds are rejected.
    """
    if name.upper() in ("UTC", "GMT", "Z"):
        return "UTC"
    with suppress(KeyError, ValueError, OSError):
        if _ZONE.fullmatch(name) and ZoneInfo(name):
            return name
    known = _zones_by_lower_case().get(name.strip().lower().replace(" ", "_"))
    if known is None:
        raise ValueError(f"{name[:40]!r} is not a time zone; write one such as Europe/Berlin or UTC")
    return known


@cache
def _zones_by_lower_case() -> dict[str, str]:
    return {name.lower(): name for name in available_timezones() if _ZONE.fullmatch(name)}


def _parse_offset(text: str) -> tzinfo | None:
    match = _OFFSET.fullmatch(text)
    if match is None:
        return None
    offset = timedelta(hours=int(match[2]), minutes=int(match[3] or 0))
    return timezone(-offset if match[1] == "-" else offset)


def _local_time(match: re.Match[str]) -> datetime:
    day = datetime(int(match["year"]), _parse_month(match["month"]), int(match["day"]), tzinfo=UTC)
    hour, minute, second = (int(match[name] or 0) for name in ("hour", "minute", "second"))
    microsecond = int((match["fraction"] or "").ljust(6, "0")[:6])
    if match["half"]:
        if not 1 <= hour <= 12:
            raise ValueError("not an hour of a 12-hour clock")
        hour = hour % 12 + (12 if match["half"].lower() == "pm" else 0)
    if (hour, minute, second, microsecond) == (24, 0, 0, 0):
        return day + timedelta(days=1)
    return day.replace(hour=hour, minute=minute, second=second, microsecond=microsecond)


def _parse_month(word: str) -> int:
    """Return the number of a month, or 0 for an unknown name."""
    if word.isdigit():
        return int(word)
    return next((number for number, name in enumerate(_MONTHS, 1) if name.startswith(word.lower())), 0)
