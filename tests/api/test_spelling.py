"""Every unambiguous spelling of a value reads as its normal form; an ambiguous one gets one clear error."""

from datetime import UTC, datetime

import pytest

from gitops_rollout.api.controllers import Dynamo, Kthena
from gitops_rollout.api.documents.single_document import load_single
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.api.policy.checks import fill_placeholders
from gitops_rollout.api.policy.freezes import read_freeze
from gitops_rollout.api.policy.parsing import read_policy, read_rollout
from gitops_rollout.api.policy.steps import Share, normalize_step_name
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.forge.commands.syntax import parse_command
from gitops_rollout.service.pipeline.settings_file import load_settings
from tests.api.policy.crd_schemas import valid
from tests.api.spellings import RESPELT_POLICIES, document


def settings(top="", pipeline=""):
    repositories = "source: {url: 'https://h/a/s'}, output: {url: 'https://h/a/o'}"
    text = f"{top}\npipelines: [{{{repositories}, {pipeline}}}]"
    return read_settings(load_single(text.encode()))


@pytest.mark.parametrize(("typed", "normal"), RESPELT_POLICIES)
def test_a_respelt_policy_is_the_same_policy_and_fits_the_crd(typed, normal):
    policy, problems = read_policy(document(typed))
    assert problems == ()
    assert repr(policy) == repr(read_policy(document(normal))[0])
    assert valid("RolloutPolicy", f"{{{typed}}}")


def test_counts_and_booleans_may_be_quoted():
    quoted = (
        "suspend: 'False', parking: 'true', rollbackWindow: '3', checks: [{preset: ttft, minRequests: '9'}]"
    )
    quoted += ", steps: [{name: '1', replicas: 100%, traffic: {weight: '10', header: 'yes'}}]"
    policy, problems = read_policy(document(quoted))
    plain = quoted.replace("'", "").replace("name: 1", "name: '1'")
    assert (policy, problems) == read_policy(document(plain))
    assert (policy.fields.suspend, policy.fields.rollback_window) == (False, 3)
    read = settings("limits: {depth: '32'}", "secrets: 'false', maxConcurrent: '2', defaultNamespace: '7'")
    (pipeline,) = read.pipelines
    assert (read.limits.depth, pipeline.secrets, pipeline.max_concurrent) == (32, False, 2)
    assert pipeline.default_namespace == "7"


def test_a_duration_that_stands_for_never_is_accepted():
    assert read_policy(document("soak: 999999d"))[0].fields.soak == 999_999 * 86_400
    assert settings("interval: 999999d").interval == 100_000 * 86_400


def test_choices_of_a_revision_rollout_take_any_case():
    spec = "workload: ms/a, gateway: {backend: service, implementation: EnvoyGateway}"
    rollout, _ = read_rollout(document(spec), "default", {"ms": "ModelServing"})
    gateway = rollout.routing.gateway
    assert (gateway.backend, gateway.implementation) == ("Service", "envoy-gateway")


@pytest.mark.parametrize(
    ("value", "expected"), [("true", True), ("'True'", True), ("'yes'", True), ("'no'", False)]
)
def test_the_folder_annotation_is_a_flag(value, expected):
    text = f"metadata: {{name: a, annotations: {{gitops-rollout.io/folder: {value}}}}}"
    assert read_policy(load_single(text.encode()))[0].for_folder is expected


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        ("soak: '30'", "with its unit"),
        ("soak: 30M", "can mean months"),
        ("soak: 500ms", "not a whole number of seconds"),
        ("steps: [0.5, 100%]", "a count of at least 1"),
        ("steps: ['010', 100%]", "a count of at least 1"),
        ("steps: [{replicas: 100%, traffic: {weight: 12.5%}}]", "a whole percentage"),
        ("checks: [{name: q, query: up, max: 500m}]", "500ms or 2min"),
        ("gate: manual", "'manual' is not known; write Merge, Once or Automatic"),
        ("suspend: '1'", "expected true or false"),
        ("rollbackWindow: 'true'", "expected a whole number"),
        ("windows: [{cron: 0 9 * * *, duration: 8h, tz: CST}]", "is not a time zone"),
        ("windows: [{cron: 0 9 * * *, duration: 8h, tz: UTC, timeZone: UTC}]", "did you mean tz?"),
        ("steps: [{replicas: 100%, pause: 5m}]", "did you mean soak?"),
        ("retire_delay: 5m", "did you mean retireDelay?"),
        ("cron: 0 9 * * *", "does not belong here"),
    ],
)
def test_an_ambiguous_value_gets_one_error_with_a_remedy(spec, message):
    (problem,) = read_policy(document(spec))[1]
    assert message in problem.message


def test_a_fractional_share_is_exact_and_survives_storage():
    share = Share.parse("12,50 %")
    assert [share.count_out_of(desired) for desired in (8, 9, 1000)] == [1, 2, 125]
    assert (share.yaml_value, share.step_name) == ("12.5%", "12-5pct")
    assert Share.parse(share.yaml_value) == share
    assert normalize_step_name("12.5%") == normalize_step_name("12-5pct") == share.step_name


@pytest.mark.parametrize(
    "written",
    [
        "2027-01-02T08:00:00+01:00", "2027-01-02 08:00:00+01:00", "2027-01-02 08:00 +0100",
        "2027-1-2 8:00:00.0 +1",
        "2027-01-02t07:00:00z", "2027-01-02 07:00 UTC", "2027-01-02 08:00 GMT+1", "20270102T070000Z",
        "2027-01-02 08:00 Europe/Berlin", "2027-01-02T07:00:00.000000000Z", "2027-01-01 24:00 -07:00",
        "Sat, 02 Jan 2027 08:00:00 +0100", "January 2, 2027 2:00 AM america/new_york",
    ],
)  # fmt: skip
def test_every_spelling_of_an_instant_is_the_same_instant(written):
    freeze, problems = read_freeze(load_single(f"spec:\n  until: {written}".encode()))
    assert (freeze.end, problems) == (datetime(2027, 1, 2, 7, tzinfo=UTC), ())
    assert valid("Freeze", f"until: '{written}'")


@pytest.mark.parametrize(
    ("written", "message"),
    [
        ("2027-01-02", "no time of day"),
        ("2027-01-02 08:00:00", "no offset or time zone"),
        ("01/02/2027 08:00 UTC", "the year first"),
        ("2027-01-02 08:00 CST", "is not an offset or a time zone"),
        ("2027-01-02 08:00 +25:00", "is not an offset or a time zone"),
        ("2027-02-30 08:00 UTC", "does not exist"),
        ("2027-03-28 02:30 Europe/Berlin", "the clocks change"),
        ("2027-10-31 02:30 Europe/Berlin", "the clocks change"),
    ],
)
def test_an_ambiguous_instant_is_refused(written, message):
    (problem,) = read_freeze(document(f"until: '{written}'"))[1]
    assert message in problem.message


@pytest.mark.parametrize(
    ("written", "version"),
    [
        ("v1.0.1", Kthena.V1_0),
        ("1.0", Kthena.V1_0),
        ("'1.0'", Kthena.V1_0),
        ("1.1", Kthena.V1_1),
        ("v1.1.0", Kthena.V1_1),
        ("0.4", Kthena.V0_4),
        ("V0.4.2", Kthena.V0_4),
    ],
)
def test_a_kthena_release_counts_as_its_minor_version(written, version):
    assert settings(pipeline=f"kthena: {written}").pipelines[0].kthena is version


@pytest.mark.parametrize("written", ["'1.10'", "v1.2.0", "v1.0.0-rc.1", "latest", "true"])
def test_an_unknown_kthena_version_is_not_guessed(written):
    with pytest.raises(BadSettings, match="not a known Kthena version"):
        settings(pipeline=f"kthena: {written}")


def test_an_unquoted_version_keeps_its_trailing_zero(tmp_path):
    path = tmp_path / "settings.yaml"
    pipeline = "pipelines:\n- source: {url: 'https://h/a/s'}\n  output: {url: 'https://h/a/o'}\n"
    path.write_text(f"{pipeline}  dynamoVersion: 1.10 # new\n")
    assert load_settings(path).pipelines[0].dynamo_version == "v1.10"
    path.write_text(f"{pipeline}  kthena: 1.10\n")
    with pytest.raises(BadSettings, match=r"1\.10 is not a known Kthena version"):
        load_settings(path)


@pytest.mark.parametrize(
    "line", ['"dynamoVersion": 1.10', "dynamoVersion:\n    1.10", "dynamoVersion: &v 1.10"]
)
def test_a_version_keeps_its_trailing_zero_in_any_yaml_layout(tmp_path, line):
    path = tmp_path / "settings.yaml"
    pipeline = "pipelines:\n- source: {url: 'https://h/a/s'}\n  output: {url: 'https://h/a/o'}\n"
    path.write_text(f"{pipeline}  {line}\n")
    assert load_settings(path).pipelines[0].dynamo_version == "v1.10"


def test_respelt_settings_are_the_same_settings():
    typed = settings(
        "interval: 0.5 min\njitter: 0\nnotify: [{name: a, form: slack, urlFile: f}]",
        "others: ignore, dynamo: LWS, forge: {type: GitHub, githubApp: {id: 42, keyFile: k}}",
    )
    normal = settings(
        "interval: 30s\njitter: 0s\nnotify: [{name: a, form: Slack, urlFile: f}]",
        "others: Ignore, dynamo: lws, forge: {type: github, githubApp: {id: '42', keyFile: k}}",
    )
    assert repr(typed) == repr(normal)
    assert typed.pipelines[0].dynamo is Dynamo.LWS


def test_an_unknown_choice_in_the_settings_lists_the_known_ones():
    with pytest.raises(BadSettings, match=r"form: 'fax' is not known; write .*Slack"):
        settings("notify: [{name: a, form: fax, urlFile: f}]")


@pytest.mark.parametrize("target", ["50%", "50 %", "'50 %'", "50.0%", "50PCT", "50 percent"])
def test_a_comment_names_a_step_by_its_percentage(target):
    command = parse_command("promote", f"--to {target} looks good").command
    assert (command.step, command.reason) == ("50pct", "looks good")


def test_a_query_may_double_the_braces_of_a_placeholder():
    query = 'rate(x{namespace="{{ namespace }}",job="{{workload}}"}[{{window}}])'
    filled = fill_placeholders(query, QuerySubject("serving", "chat", "r1"), 300)
    assert filled == 'rate(x{namespace="serving",job="chat"}[5m])'


def test_an_empty_reason_does_not_turn_a_freeze_into_one_of_everything():
    freeze, problems = read_freeze(document("reason: null, namespaces: [serving]"))
    assert (freeze.namespaces, problems) == (("serving",), ())
