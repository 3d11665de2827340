"""Test parsing of Freeze documents, and when and where a freeze blocks rollouts."""

from datetime import UTC, datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.calendar import Closure, Freeze, Window, current_closure, next_closing_time
from gitops_rollout.api.policy.freezes import read_freeze

ALWAYS = Freeze(name="always")


def document(spec: str) -> Object:
    (loaded,) = load(f"metadata: {{name: year-end}}\nspec: {spec}".encode(), Limits())
    assert isinstance(loaded.value, dict)
    return loaded.value


def freeze(spec: str) -> Freeze:
    parsed, problems = read_freeze(document(spec))
    assert problems == ()
    return parsed


def december(day: int, hour: int = 0) -> datetime:
    return datetime(2026, 12, day, hour, tzinfo=UTC)


YEAR_END = Freeze(
    name="year-end", start=december(20), end=december(30), reason="year end", namespaces=("serving",)
)


def test_freeze_is_parsed_and_converted_to_utc() -> None:
    written = (
        '{from: "2026-12-20T00:00:00+01:00", until: "2027-01-02T08:00:00+01:00",'
        " reason: year end, namespaces: [serving]}"
    )
    assert freeze(written) == Freeze(
        name="year-end",
        start=datetime(2026, 12, 19, 23, tzinfo=UTC),
        end=datetime(2027, 1, 2, 7, tzinfo=UTC),
        reason="year end",
        namespaces=("serving",),
    )


def test_an_instant_that_is_not_quoted_is_read_alike() -> None:
    assert freeze("{until: 2027-01-02T08:00:00Z}").end == datetime(2027, 1, 2, 8, tzinfo=UTC)


@pytest.mark.parametrize("spec", ["{}", "", "{from: null, until: null, namespaces: null}"])
def test_empty_freeze_freezes_everything(spec: str) -> None:
    assert current_closure([], [freeze(spec)], "serving", december(1)) == Closure("freeze year-end", None)


@pytest.mark.parametrize(
    ("spec", "path", "code"),
    [
        ("{from: 2026-12-20}", "from", "FREEZE_INVALID"),
        ("{from: '2026-12-20T00:00:00'}", "from", "FREEZE_INVALID"),
        ("{from: '12/01/2026 00:00+01:00'}", "from", "FREEZE_INVALID"),
        ("{from: '2026-02-30T00:00:00Z'}", "from", "FREEZE_INVALID"),
        ("{from: '2026-12-20T00:00:00+25:00'}", "from", "FREEZE_INVALID"),
        ("{from: '0001-01-01T00:00:00+01:00'}", "from", "FREEZE_INVALID"),
        ("{until: '9999-12-31T23:59:59-01:00'}", "until", "FREEZE_INVALID"),
        ("{until: soon}", "until", "FREEZE_INVALID"),
        ("{until: 1798761600}", "until", "FREEZE_INVALID"),
        ("{until: [1]}", "until", "FREEZE_INVALID"),
        ("{from: '2026-12-20T01:00:00+01:00', until: '2026-12-20T00:00:00Z'}", "until", "FREEZE_INVALID"),
        ("{reason: 1}", "reason", "FREEZE_INVALID"),
        ("{namespaces: serving}", "namespaces", "FREEZE_INVALID"),
        ("{namespaces: []}", "namespaces", "FREEZE_INVALID"),
        ("{namespaces: [Serving]}", "namespaces[0]", "FREEZE_INVALID"),
        ("{to: '2026-12-20T00:00:00Z'}", "to", "UNKNOWN_FIELD"),
        ("{start: '2026-12-20T00:00:00Z'}", "start", "UNKNOWN_FIELD"),
    ],
)
def test_a_freeze_that_cannot_be_read_freezes_everything(spec: str, path: str, code: str) -> None:
    parsed, problems = read_freeze(document(spec))
    assert [(problem.path, problem.code) for problem in problems] == [(f"spec.{path}", code)]
    assert next_closing_time([], [parsed], "anything", december(1)) == december(1)
    assert current_closure([], [parsed], "anything", december(1)) == Closure(str(parsed), None)


def test_a_day_without_an_offset_is_refused_with_what_to_write() -> None:
    _, problems = read_freeze(document("{from: 2026-12-20}"))
    assert problems[0].message.endswith('such as "2026-12-20T00:00:00+01:00"')


def test_a_spec_that_is_no_mapping_is_refused() -> None:
    parsed, problems = read_freeze(document("[1]"))
    assert ([problem.path for problem in problems], parsed.end) == (["spec"], None)


@pytest.mark.parametrize(
    ("namespace", "now", "until"),
    [
        ("serving", december(19, 23), None),
        ("serving", december(20), december(30)),
        ("serving", december(29, 23), december(30)),
        ("serving", december(30), None),
        ("other", december(25), None),
    ],
)
def test_a_freeze_closes_its_namespaces_from_its_start_to_its_end(
    namespace: str, now: datetime, until: datetime | None
) -> None:
    closure = current_closure([], [YEAR_END], namespace, now)
    assert (closure and closure.until) == until


def test_a_freeze_closes_an_open_window_at_its_start() -> None:
    week = Window(cron="0 0 * * 0", duration=7 * 86_400, tz="UTC")
    assert next_closing_time([week], [YEAR_END], "serving", december(14)) == december(20)
    assert next_closing_time([week], [YEAR_END], "other", december(14)) is None


def test_after_a_freeze_the_next_window_opens() -> None:
    office = Window(cron="0 9 * * 1-5", duration=3600, tz="UTC")
    assert current_closure([office], [YEAR_END], "serving", december(20)) == Closure(
        'freeze year-end (year end); outside the windows "0 9 * * 1-5" for 1h UTC', december(30, 9)
    )


def test_adjacent_freezes_form_one_closure() -> None:
    after = Freeze(name="after", start=december(30), end=december(31))
    closure = current_closure([], [after, YEAR_END], "serving", december(25))
    assert closure == Closure("freeze year-end (year end)", december(31), december(20))


def test_closure_with_an_open_ended_freeze_has_no_end() -> None:
    assert current_closure([], [YEAR_END, ALWAYS], "serving", december(25)) == Closure(
        "freeze year-end (year end); freeze always", None
    )
    later = Freeze(name="later", start=december(30))
    closure = current_closure([], [YEAR_END, later], "serving", december(25))
    assert closure == Closure(str(YEAR_END), None, december(20))


def test_freeze_description_is_one_bounded_line() -> None:
    hostile = Freeze(name="a\n\n# b", reason="c\r\n\x85d" + "e" * 10_000)
    assert "\n" not in str(hostile)
    assert len(str(hostile)) < 500


@pytest.mark.parametrize(
    ("start", "end"),
    [(december(2), december(1)), (december(1), december(1)), (datetime(2026, 12, 1), None)],
)
def test_invalid_freeze_raises(start: datetime, end: datetime | None) -> None:
    with pytest.raises(ValueError, match=r"until|offset"):
        Freeze(name="own", start=start, end=end)


anything = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False) | st.text(max_size=5),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=5), inner, max_size=3),
    max_leaves=6,
)
instants = st.from_regex(r"[0-9]{4}-[01][0-9]-[0-3][0-9]T[0-9]{2}:[0-9]{2}:[0-9]{2}(Z|[+-][0-9]{2}:00)")
specs = st.dictionaries(st.sampled_from(["from", "until", "reason", "namespaces"]), anything | instants)


@given(specs | anything, anything)
def test_arbitrary_freeze_is_parsed_without_raising(spec: Json, metadata: Json) -> None:
    parsed, problems = read_freeze({"metadata": metadata, "spec": spec})
    assert not problems or (parsed.start, parsed.end, parsed.namespaces) == (None, None, ())


@given(specs)
def test_every_parsed_freeze_can_be_evaluated(spec: Object) -> None:
    parsed, _ = read_freeze({"spec": spec})
    closure = current_closure([], [parsed], "serving", december(1))
    assert (closure is not None) == (parsed.applies_to("serving") and parsed.is_active(december(1)))
