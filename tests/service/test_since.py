"""`history --since` takes durations and dates as people type them."""

from datetime import datetime
from zoneinfo import ZoneInfo

import pytest

from gitops_rollout.service.history.since import parse_since

BERLIN = ZoneInfo("Europe/Berlin")
NOW = datetime.fromisoformat("2027-03-31T15:30+02:00")
"""A Wednesday, three days after the clocks changed."""


@pytest.mark.parametrize(
    ("spellings", "expected"),
    [
        (("7d", "1w", "168h", "7 Days", "7 days ago", "-7d", "now-7d", "P7D"), "2027-03-24T15:30+02:00"),
        (("last week", "a week ago", "1.week.ago", "last 7 days", "the past week"), "2027-03-24T15:30+02:00"),
        (("90m", "1h30m", "1.5h", "14:00", "14:00:00", "2pm", "today at 2:00 PM"), "2027-03-31T14:00+02:00"),
        (("1mo", "1 month", "last month", "a month ago"), "2027-02-28T15:30+02:00"),
        (("1y", "12 months", "1 year ago"), "2026-03-31T15:30+02:00"),
        (("today", "Wednesday", "2027-03-31"), "2027-03-31T00:00+02:00"),
        (("yesterday", "tue", "last Tuesday"), "2027-03-30T00:00+02:00"),
        (("last wednesday",), "2027-03-24T00:00+01:00"),
        (("monday", "this week"), "2027-03-29T00:00+02:00"),
        (
            ("2027-01-05", "2027/1/5", "20270105", "5 Jan 2027", "January 5th", "5 jan"),
            "2027-01-05T00:00+01:00",
        ),
        (("Dec 24", "Dec 24, 2026"), "2026-12-24T00:00+01:00"),
        (("2027-01-05 14:00", "2027-01-05T14:00:00", "Jan 5 2pm"), "2027-01-05T14:00+01:00"),
        (
            ("2027-01-05T13:00:00Z", "2027-01-05 08:00 -05:00", "2027-01-05 13:00 UTC"),
            "2027-01-05T14:00+01:00",
        ),
    ],
)
def test_each_spelling_means_the_same_instant(spellings, expected):
    parsed = {text: parse_since(text, NOW, BERLIN) for text in spellings}
    assert parsed == dict.fromkeys(spellings, datetime.fromisoformat(expected))


@pytest.mark.parametrize(
    "text", ["", "7", "3M", "soon", "01/02/2027", "2027-02-30", "25:00", "99999y", "9999999999999d", "5 foo"]
)
def test_an_unclear_time_is_refused_with_examples(text):
    with pytest.raises(ValueError, match="is not a time; write a duration or a date"):
        parse_since(text, NOW, BERLIN)


@pytest.mark.parametrize("text", ["2027-04-01", "16:00", "2028-01-01T00:00:00Z"])
def test_the_future_is_refused(text):
    with pytest.raises(ValueError, match="is in the future"):
        parse_since(text, NOW, BERLIN)
