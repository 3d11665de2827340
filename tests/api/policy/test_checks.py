"""Test metric checks in a policy: presets, custom queries, and the PromQL that is built from them."""

import json
import math
from contextlib import suppress

import promql_parser
import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import BaseModel, ValidationError

from gitops_rollout.api.json_values import Json, mapping
from gitops_rollout.api.metrics.engines import Engine, match_engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.api.metrics.presets import MEASURES, QUERIES, Preset
from gitops_rollout.api.policy.check_entries import CheckEntry, check_faults
from gitops_rollout.api.policy.checks import (
    PLACEHOLDERS,
    Check,
    NoData,
    OnFailure,
    build_check_query,
    check_query,
    describe_check,
    why_engine_unsupported,
)
from gitops_rollout.api.validation import validation_problems

CHAT = QuerySubject("serving", "chat", "r1a2b3c", Engine.VLLM)
TTFT = Check(name="ttft", preset=Preset.TTFT, maximum=2)
CUSTOM_CHECK = Check(name="own", query="sum(rate(errors_total{{pods}}[{window}]))", maximum=0.01)

numbers = st.floats(-1e9, 1e9)
checks = st.one_of(
    st.builds(
        Check,
        name=st.from_regex(r"[a-z]([-a-z0-9]{0,20}[a-z0-9])?", fullmatch=True),
        query=st.sampled_from(["up", 'up{a="{workload}"}', "sum(x{{pods}})", "1"]),
        maximum=numbers,
        on_failure=st.sampled_from(OnFailure),
    ),
    st.builds(
        lambda pair, low, high: Check(
            name="own",
            query=None,
            preset=pair[0],
            engine=pair[1],
            maximum=max(low, high),
            minimum=min(low, high),
        ),
        st.sampled_from(sorted(pair for pair in QUERIES if pair[0] is not Preset.ANSWERS)),
        numbers,
        numbers,
    ),
)


class Holder(BaseModel):
    checks: list[CheckEntry]


def parse_checks(*written: Json) -> list[Check]:
    return Holder.model_validate({"checks": list(written)}).checks


def problems(written: Json) -> list[tuple[str, str]]:
    try:
        parse_checks(written)
    except ValidationError as error:
        return [
            (problem.path, problem.code) for problem in validation_problems(Holder, error, "POLICY_INVALID")
        ]
    return []


def test_answers_only_compares_with_stable() -> None:
    (check,) = parse_checks({"preset": "answers", "lowTraffic": "Pass"})
    assert (check.maximum, check.max_ratio, Check.from_json(check.to_json())) == (None, 3, check)
    with pytest.raises(ValueError, match="write maxRatio"):
        Check(name="own", preset=Preset.ANSWERS, maximum=0.05)


@pytest.mark.parametrize("preset", sorted({*Preset} - {Preset.ANSWERS}))
def test_a_preset_by_its_name_has_its_default_limit(preset: Preset) -> None:
    assert parse_checks(preset.value) == [
        Check(name=preset.value, preset=preset, maximum=MEASURES[preset].default_max)
    ]


def test_a_preset_takes_other_limits() -> None:
    assert parse_checks(
        {"preset": "ttft", "engine": "VLLM", "max": 3, "onFailure": "Rollback", "name": "slow"}
    ) == [
        Check(
            name="slow",
            query=None,
            preset=Preset.TTFT,
            engine=Engine.VLLM,
            maximum=3,
            on_failure=OnFailure.ROLLBACK,
        )
    ]
    assert parse_checks({"preset": "ttft", "min": 1}) == [Check(name="ttft", preset=Preset.TTFT, minimum=1)]


def test_custom_check_is_parsed() -> None:
    assert parse_checks({"name": "own", "query": CUSTOM_CHECK.query, "max": 0.01, "noData": "Hold"}) == [
        CUSTOM_CHECK
    ]


@pytest.mark.parametrize(
    ("written", "path", "code"),
    [
        ("latency", ".preset", "POLICY_INVALID"),
        (1, "", "POLICY_INVALID"),
        ({}, "", "POLICY_INVALID"),
        ({"name": "own", "query": "up"}, "", "POLICY_INVALID"),
        ({"name": "own", "max": 1}, "", "POLICY_INVALID"),
        ({"query": "up", "max": 1}, "", "POLICY_INVALID"),
        ({"name": "Own", "query": "up", "max": 1}, "", "POLICY_INVALID"),
        ({"name": "own", "query": "up", "preset": "ttft", "max": 1}, "", "POLICY_INVALID"),
        ({"name": "own", "query": "up", "engine": "VLLM", "max": 1}, "", "POLICY_INVALID"),
        ({"name": "own", "query": "up", "max": 1, "min": 2}, "", "POLICY_INVALID"),
        ({"name": "own", "query": "up", "max": True}, ".max", "POLICY_INVALID"),
        ({"name": "own", "query": "up", "max": "one"}, ".max", "POLICY_INVALID"),
        ({"name": "own", "query": "up", "max": math.inf}, ".max", "POLICY_INVALID"),
        ({"name": "own", "query": "sum(", "max": 1}, ".query", "POLICY_INVALID"),
        ({"name": "own", "query": "up", "max": 1, "noData": "Pass"}, ".noData", "POLICY_INVALID"),
        ({"name": "own", "query": "up", "max": 1, "onFailure": "Go"}, ".onFailure", "POLICY_INVALID"),
        ({"name": "own", "query": "up", "maximum": 1}, ".maximum", "UNKNOWN_FIELD"),
        ({"preset": "truncated", "engine": "SGLANG"}, "", "POLICY_INVALID"),
        ({"preset": "ttft", "engine": "llm"}, ".engine", "POLICY_INVALID"),
        ({"preset": "errors", "max": 1}, ".max", "POLICY_INVALID"),
        ({"preset": "truncated", "max": "100%"}, ".max", "POLICY_INVALID"),
        ({"preset": "errors", "max": "5ms"}, ".max", "POLICY_INVALID"),
        ({"preset": "ttft", "max": "1%"}, ".max", "POLICY_INVALID"),
        ({"preset": "ttft", "maxRatio": 1}, "", "POLICY_INVALID"),
        ({"preset": "ttft", "minRequests": -1}, ".minRequests", "POLICY_INVALID"),
        ({"preset": "ttft", "beforeTraffic": True}, "", "POLICY_INVALID"),
        ({"name": "own", "query": "up", "maxRatio": 2}, "", "POLICY_INVALID"),
        ({"name": "eval", "external": True, "max": 1}, "", "POLICY_INVALID"),
    ],
)
def test_invalid_check_is_refused_with_its_path(written: Json, path: str, code: str) -> None:
    assert problems(written) == [(f"checks[0]{path}", code)]


@pytest.mark.parametrize(
    ("written", "fields"),
    [
        ({"preset": "errors", "max": "0.7 %"}, {"maximum": 0.007}),
        ({"preset": "TTFT", "max": "500ms", "engine": "vLLM"}, {"maximum": 0.5, "engine": Engine.VLLM}),
        ({"preset": "ttft", "max": "1m", "minRequests": "50"}, {"maximum": 60, "min_requests": 50}),
        ({"name": "own", "query": "up", "max": "-1e-3"}, {"maximum": -0.001}),
        ({"preset": "ttft", "maxRatio": 1.5}, {"maximum": None, "max_ratio": 1.5}),
        ({"preset": "itl", "warmup": "2m", "minRequests": 0}, {"warmup": 120, "min_requests": 0}),
        (
            {"name": "eval", "external": True, "beforeTraffic": True},
            {"external": True, "before_traffic": True},
        ),
    ],
)
def test_options_are_read_and_stored(written, fields) -> None:
    (check,) = parse_checks(written)
    assert {name: getattr(check, name) for name in fields} == fields
    assert Check.from_json(check.to_json()) == check


def test_stored_share_limit_of_one_is_still_readable() -> None:
    stored = {"name": "errors", "preset": "errors", "max": 1, "noData": "Hold", "onFailure": "Hold"}
    stored |= {"lowTraffic": "Hold", "external": False, "beforeTraffic": False}
    assert Check.from_json(stored).to_json() == stored


def test_check_names_must_be_unique() -> None:
    assert list(check_faults(parse_checks("ttft", "itl"))) == []
    assert [path for path, _ in check_faults(parse_checks("ttft", {"preset": "ttft", "max": 3}))] == [
        "[1].name"
    ]


@pytest.mark.parametrize(
    "query",
    [
        "1",
        "up",
        "(up)",
        "-up",
        "scalar(up)",
        "up > 1",
        "{__name__='x'}",
        "up{{pods}}",
        'up{{pods},le="1"}',
        "up{a=\"{namespace}\",b=~'{workload}-.*',c=`{revision}`}",
        "rate(x[{window}:1m])",
        "up # {pods}",
    ],
)
def test_scalar_and_instant_vector_queries_are_accepted(query: str) -> None:
    assert check_query(query) == query


@pytest.mark.parametrize(
    ("query", "message"),
    [
        ("", "write a PromQL query"),
        (" \n", "write a PromQL query"),
        ("1+" * 1_000 + "1", "at most 2000"),
        ("up[5m]", "range"),
        ("up[{window}:1m]", "range"),
        ("((up[5m]))", "range"),
        ('("up")', "string"),
        ("sum(", "unclosed"),
        ("rate(up)", "expected type"),
        ("up{a=~'('}", "regex"),
        ('up{a="{pods}"}', "PromQL"),
        ("{workload}_total", "revision in quotes"),
        ("up{a={namespace}}", "revision in quotes"),
        ("up offset 1e400", "PromQL"),
        ("up[0x7fffffffffffffff]", "PromQL"),
        ("up \ud800", "PromQL"),
        ("up \0", "PromQL"),
        ('up{a="{pod}"}', r"unknown placeholder \{pod\}"),
        ("up{a=" + "(" * 1_000, "PromQL"),
    ],
)
def test_invalid_query_is_refused_in_one_short_line(query: str, message: str) -> None:
    with pytest.raises(ValueError, match=message) as refused:
        check_query(query)
    assert len(str(refused.value)) <= 200
    assert "\n" not in str(refused.value)


def test_unknown_placeholder_error_lists_the_known_ones() -> None:
    with pytest.raises(ValueError, match="unknown") as refused:
        check_query("up{{candidate}}")
    assert all(f"{{{name}}}" in str(refused.value) for name in PLACEHOLDERS)


@pytest.mark.parametrize("preset", list(Preset))
@pytest.mark.parametrize("engine", list(Engine))
def test_every_preset_of_every_engine_is_a_query_or_a_refusal(preset: Preset, engine: Engine) -> None:
    check = Check(name="own", preset=preset, max_ratio=2)
    subject = QuerySubject("serving", "chat", "r1a2b3c", engine)
    if (preset, engine) == (Preset.ITL, Engine.LLAMACPP):
        promql_parser.parse(build_check_query(check, subject, 1800))
    elif (preset, engine) not in QUERIES:
        with pytest.raises(ValueError, match="write a query"):
            build_check_query(check, subject, 1800)
    else:
        assert check_query(QUERIES[preset, engine])
        promql_parser.parse(build_check_query(check, subject, 1800))


def test_pods_placeholder_selects_the_candidate() -> None:
    assert build_check_query(CUSTOM_CHECK, CHAT, 1800) == (
        'sum(rate(errors_total{namespace="serving",gitops_rollout_io_revision="r1a2b3c"}[30m]))'
    )


@pytest.mark.parametrize("form", ["{pods%s}", "{{pods}%s}", "{ {pods}%s }", "{{ pods }%s}", "{ pods %s}"])
@pytest.mark.parametrize("more", ["", ',a="b,pods,}"'])
def test_every_spelling_of_the_pods_means_the_same(form, more) -> None:
    (check,) = parse_checks({"name": "own", "query": "x" + form % more, "max": 1})
    expected = f'x{{namespace="serving",gitops_rollout_io_revision="r1a2b3c"{more}}}'
    assert build_check_query(check, CHAT, 60).replace(" ", "") == expected


def test_stable_is_a_placeholder_but_not_as_a_label() -> None:
    (check,) = parse_checks({"name": "own", "query": 'sum by (a,pods,b) (x{stable="y",stable})', "max": 1})
    subject = QuerySubject("n", "chat", "new", stable=QuerySubject("n", "chat", "old"))
    assert (
        build_check_query(check, subject, 60)
        == 'sum by (a,pods,b) (x{stable="y",namespace="n",gitops_rollout_io_revision="old"})'
    )


def test_the_engine_of_the_check_comes_before_that_of_the_workload() -> None:
    custom = Check(name="own", preset=Preset.TTFT, engine=Engine.SGLANG, maximum=1)
    assert "sglang:" in build_check_query(custom, CHAT, 60)
    assert "vllm:" in build_check_query(TTFT, CHAT, 60)


def test_preset_without_an_engine_cannot_be_built() -> None:
    with pytest.raises(ValueError, match="engine: VLLM, SGLANG, DYNAMO"):
        build_check_query(TTFT, QuerySubject("serving", "chat", "r1"), 1800)


@pytest.mark.slow
@given(st.text(), st.text(), st.text(), st.integers(-1, 10**9))
def test_substituted_names_cannot_escape_their_quotes(
    namespace: str, workload: str, revision: str, window: int
) -> None:
    query = "up{a='{workload}',b=\"{revision}\",c=`{namespace}`,{pods}}"
    custom = Check(name="own", query=query, maximum=1)
    parsed = promql_parser.parse(
        build_check_query(custom, QuerySubject(namespace, workload, revision), window)
    )
    assert isinstance(parsed, promql_parser.VectorSelector)
    assert [matcher.name for matcher in parsed.matchers.matchers] == [
        "a", "b", "c", "namespace", "gitops_rollout_io_revision"
    ]  # fmt: skip


def test_substituted_values_are_not_expanded_again() -> None:
    custom = Check(name="own", query='up{a="{namespace}"}', maximum=1)
    assert (
        build_check_query(custom, QuerySubject("{workload}", "chat", "r1"), 60) == r'up{a="\x7bworkload\x7d"}'
    )


@pytest.mark.parametrize(
    ("check", "line"),
    [
        (TTFT, "ttft: p95 time to first token at most 2 s over 30m"),
        (
            Check(name="e", preset=Preset.ERRORS, maximum=0.01),
            "e: share of failed requests at most 0.01 over 30m",
        ),
        (
            Check(name="i", preset=Preset.ITL, maximum=0.2, minimum=0.1),
            "i: p95 inter-token latency at least 0.1 s and at most 0.2 s over 30m",
        ),
        (CUSTOM_CHECK, "own: its query at most 0.01 over 30m"),
        (Check(name="n", query="up", minimum=1), "n: its query at least 1"),
    ],
)
def test_check_is_described_in_one_line(check: Check, line: str) -> None:
    assert describe_check(check, 1800) == line


@pytest.mark.parametrize(
    ("words", "engine"),
    [
        (["vllm/vllm-openai:v0.12.0", "vllm serve x"], Engine.VLLM),
        (["lmsysorg/sglang:v0.5", "python3 -m sglang.launch_server"], Engine.SGLANG),
        (["nvcr.io/nvidia/ai-dynamo/vllm-runtime:1.0", "python3 -m dynamo.frontend"], Engine.DYNAMO),
        (["nvcr.io/nvidia/ai-dynamo/dynamo-frontend:1.0"], Engine.DYNAMO),
        (["nvcr.io/nvidia/ai-dynamo/vllm-runtime:1.0", "python3 -m dynamo.vllm"], Engine.VLLM),
        (["vllm/vllm-openai", "lmsysorg/sglang"], None),
        (["nginx"], None),
        ([], None),
    ],
)
def test_engine_is_detected_from_images_and_commands(words: list[str], engine: Engine | None) -> None:
    assert match_engine(words) is engine


@given(checks)
def test_a_check_reads_back_from_the_rollout_file(check: Check) -> None:
    assert Check.from_json(json.loads(json.dumps(check.to_json()))) == check


def test_a_recorded_check_is_plain_and_readable() -> None:
    assert TTFT.to_json() == {
        "name": "ttft", "preset": "ttft", "max": 2, "noData": "Hold", "onFailure": "Hold",
        "lowTraffic": "Hold", "external": False, "beforeTraffic": False,
    }  # fmt: skip


anything = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=5),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=5), inner, max_size=3),
    max_leaves=6,
)
likely = st.sampled_from(["ttft", "errors", "VLLM", "SGLANG", "Hold", "up", 1, 10**400, math.nan])
fields = st.sampled_from(["name", "query", "preset", "engine", "max", "min", "noData", "onFailure"])


@given(st.dictionaries(fields, likely | anything) | anything)
def test_arbitrary_check_raises_only_value_error(written: Json) -> None:
    with suppress(ValueError):
        assert Check.from_json(written).no_data is NoData.HOLD
    with suppress(ValueError):
        assert Check.from_json(TTFT.to_json() | mapping(written)).no_data is NoData.HOLD
    problems(written)


@given(st.text(max_size=60) | st.text(alphabet="up(){}[]\"'`\\5m.+-*/:,=~@ae", max_size=40))
def test_arbitrary_query_raises_only_value_error(query: str) -> None:
    with suppress(ValueError):
        assert check_query(query) == query


def test_a_preset_may_be_written_before_its_engine_is_known() -> None:
    assert why_engine_unsupported(TTFT, Engine.SGLANG) == ""
    assert why_engine_unsupported(TTFT, None)
