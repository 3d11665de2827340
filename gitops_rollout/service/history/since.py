"""Parse the start of a period as people type it: `7d`, `2 weeks ago`, `yesterday` or `2027-01-05 14:00`."""

import calendar
import re
from contextlib import suppress
from datetime import datetime, time, timedelta, tzinfo

from gitops_rollout.api.duration import parse_seconds
from gitops_rollout.api.spelling.instants import parse_instant

DEFAULT_LIMIT = 30
"""How many events are listed if no period is named."""

_EXAMPLES = "write a duration or a date, such as 12h, 7d, 3 months, yesterday, Monday or 2027-01-05 14:00"
_WEEKDAYS = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
_CLOCK = re.compile(r"(?:^|T|,? )(?:at )?(\d\d?)(:\d\d(?::\d\d(?:\.\d+)?)?|(?= ?[ap]m$))( ?[ap]m)?$", re.I)
_MONTHS = re.compile(r"(\d{1,9}) ?(?:(mo|mons?|months?)|y|yrs?|years?)", re.I)


def parse_since(text: str, now: datetime, zone: tzinfo | None = None) -> datetime:
    """Return a past instant, or raise ValueError. A time without an offset is in `zone`, or else local."""
    written, local_now = " ".join(text.split()), now.astimezone(zone).replace(tzinfo=None)
    try:
        start = _parse_span(written, now) or _parse_date(written, local_now)
        if start is not None and start.tzinfo is None:
            start = start.replace(tzinfo=zone) if zone else start.astimezone()
    except OverflowError, ValueError:
        start = None
    if start is None:
        raise ValueError(f"{written[:40]!r} is not a time; {_EXAMPLES}")
    if start > now:
        raise ValueError(f"{written[:40]!r} is in the future; {_EXAMPLES}")
    return start


def _parse_span(written: str, now: datetime) -> datetime | None:
    if _CLOCK.fullmatch(written):  # 14:00:00 is also a duration
        return None
    span = re.sub(r"^(?:now ?)?- ?|^(?:the )?(?:last|past) (?=\d)|[ .]ago$", "", written, flags=re.I)
    span = re.sub(r"^(?:an?|one|(?:the )?(?:last|past)) |(?<=\d)\.(?=[a-z])", _count_words, span, flags=re.I)
    if months := _MONTHS.fullmatch(span):
        year, month = divmod(12 * now.year + now.month - 1 - int(months[1]) * (1 if months[2] else 12), 12)
        return now.replace(year, month + 1, min(now.day, calendar.monthrange(year, month + 1)[1]))
    with suppress(ValueError):
        return now - timedelta(seconds=float(parse_seconds(span)))
    return None


def _count_words(match: re.Match[str]) -> str:
    """Turn `last week` into `1 week`, and Git's `2.weeks` into `2 weeks`."""
    return " " if match[0] == "." else "1 "


def _parse_date(written: str, now: datetime) -> datetime | None:
    """`now` has no zone, and neither has the result unless the text names one."""
    with suppress(ValueError):
        return parse_instant(written)
    clock = _CLOCK.search(written)
    day = written[: clock.start()] if clock else written
    hours = f"{clock[1]}{clock[2] or ':00'}{clock[3] or ''}" if clock else "00:00"
    if not written:
        return None
    named = _parse_day_name(day.lower(), now)
    day = re.sub(r"(?<=\d)(?:st|nd|rd|th)\b", "", day)
    # A date without a year is the latest such day.
    for date in (f"{named:%F}",) if named else (day, f"{day} {now.year}", f"{day} {now.year - 1}"):
        with suppress(ValueError):
            start = parse_instant(f"{date} {hours} UTC").replace(tzinfo=None)
            if start <= now or date != f"{day} {now.year}":
                return start
    return None


def _parse_day_name(word: str, now: datetime) -> datetime | None:
    today = datetime.combine(now, time())
    name = word.removeprefix("last ")
    for number, weekday in enumerate(_WEEKDAYS):
        if len(name) >= 3 and weekday.startswith(name):
            return today - timedelta(days=(today.weekday() - number) % 7 or 7 * (name != word))
    return {
        "": today,
        "today": today,
        "yesterday": today - timedelta(days=1),
        "this week": today - timedelta(days=today.weekday()),
        "this month": today.replace(day=1),
        "this year": today.replace(month=1, day=1),
    }.get(word)
