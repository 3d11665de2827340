"""Test the Prometheus client: authentication, error responses, malformed results and timeouts."""

import json
from contextlib import closing
from pathlib import Path

import pytest
import trustme

from gitops_rollout.api.errors import BadSettings, MetricsUnavailable, NoAnswer
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.infra.net.http import MAX_RESPONSE_BYTES
from gitops_rollout.infra.net.retry_after import Pauses
from tests.checks.metrics.support.canned_server import canned_server
from tests.checks.metrics.support.client_queries import ask, error_for_response
from tests.checks.metrics.support.vllm_history import after_noon
from tests.servers.prometheus import serve

PASSWORD = "open sesame"
# The bcrypt hash of PASSWORD, for Prometheus (https://prometheus.io/docs/guides/basic-auth).
HASH = "$2b$04$8EKqMh5PjRd7EX08wXNwWesXGY1QNjmmKRwLOQxn8DejUNj5nPNwa"
EMPTY_RESULT = {"status": "success", "data": {"resultType": "matrix", "result": []}}


@pytest.mark.parametrize("query", ["up{", "sum(up", 'label_replace(up, "a", "$1", "b", "(")'])
def test_an_invalid_query_fails_without_affecting_others(prometheus: str, query: str) -> None:
    with pytest.raises(NoAnswer, match=r"parse error|invalid regular expression"):
        ask(MetricsSettings(url=prometheus), query)
    assert ask(MetricsSettings(url=prometheus)) == ()


def test_samples_keep_their_scrape_timestamps(prometheus: str) -> None:
    selector = 'vllm:request_success_total{gitops_rollout_io_revision="good",finished_reason="stop"}[1m]'
    (series,) = PrometheusClient(MetricsSettings(url=prometheus), 20).samples(selector, after_noon(10))
    assert [at - after_noon(9).timestamp() for at, _ in series.samples] == [0, 15, 30, 45, 60]


def test_every_character_of_a_query_reaches_prometheus(prometheus):
    value = "".join(map(chr, range(1, 128))).replace("`", "") + "%20%2B+ &step=1;é猫🙂"
    query = f'label_replace(vector(1), "echo", `{value.replace("$", "$$")}`, "", "")'
    (series,) = ask(MetricsSettings(url=prometheus), query)
    assert series.labels == {"echo": value}


@pytest.mark.parametrize(("no_proxy", "requests"), [("localhost", (1, 0)), ("127.0.0.1", (0, 1))])
def test_the_proxy_variables_apply(monkeypatch, no_proxy, requests):
    body = json.dumps(EMPTY_RESULT).encode()
    with canned_server(body=body) as proxy, canned_server(body=body) as server:
        monkeypatch.setenv("http_proxy", proxy.url)
        monkeypatch.setenv("no_proxy", no_proxy)
        ask(MetricsSettings(url=server.url))
    assert (len(proxy.asked), len(server.asked)) == requests


def test_a_load_balancers_cookie_returns_with_later_queries():
    with (
        canned_server(body=json.dumps(EMPTY_RESULT).encode()) as server,
        closing(PrometheusClient(MetricsSettings(url=server.url), 20)) as client,
    ):
        for replica in "ab":
            server.cookie = f"replica={replica}; Path=/"
            client.samples("up[1m]", after_noon(1))
            client.at("up", [after_noon(1)])
    assert [headers.get("cookie") for headers in server.asked] == [
        None,
        "replica=a",
        "replica=a",
        "replica=b",
    ]


def test_an_invalid_port_makes_the_server_unavailable(monkeypatch):
    monkeypatch.setenv("no_proxy", "localhost")
    with pytest.raises(MetricsUnavailable, match="InvalidURL"):
        ask(MetricsSettings(url="http://127.0.0.1:99999"))


@pytest.mark.parametrize("number", ["NaN", "+Inf", "-Inf", "1e-320", "0.30000000000000004"])
def test_every_kind_of_number_arrives_exactly(prometheus, number):
    (series,) = ask(MetricsSettings(url=prometheus), f"vector({number})")
    assert repr(series.samples[0][1]) == repr(float(number))


def test_basic_auth_works_over_tls_with_a_custom_ca(tmp_path: Path, monkeypatch) -> None:
    authority = trustme.CA()
    leaf = authority.issue_cert("127.0.0.1")
    leaf.private_key_and_cert_chain_pem.write_to_path(str(tmp_path / "server.pem"))
    authority.cert_pem.write_to_path(str(tmp_path / "ca.pem"))
    for name, secret in {"user": "reader", "password": PASSWORD, "wrong": "guess"}.items():
        (tmp_path / name).write_text(f"{secret}\n", encoding="utf-8")
    pem = tmp_path / "server.pem"
    web = f"tls_server_config: {{cert_file: {pem}, key_file: {pem}}}\nbasic_auth_users: {{reader: {HASH}}}"
    with serve(tmp_path, {"up": [(after_noon(0).timestamp(), 1)]}, web) as url:
        user, password, wrong = (str(tmp_path / name) for name in ("user", "password", "wrong"))
        trusted = str(tmp_path / "ca.pem")
        assert ask(MetricsSettings(url=url, username_file=user, password_file=password, ca_file=trusted))
        with pytest.raises(MetricsUnavailable, match="401"):
            ask(MetricsSettings(url=url, username_file=user, password_file=wrong, ca_file=trusted))
        with pytest.raises(MetricsUnavailable, match="SSLError"):
            ask(MetricsSettings(url=url, username_file=user, password_file=password))
        monkeypatch.setenv("REQUESTS_CA_BUNDLE", trusted)
        assert ask(MetricsSettings(url=url, username_file=user, password_file=password))


def test_a_token_and_a_tenant_are_headers(tmp_path: Path) -> None:
    (tmp_path / "token").write_text("first", encoding="utf-8")
    with canned_server(body=json.dumps(EMPTY_RESULT).encode()) as server:
        settings = MetricsSettings(
            url=server.url, token_file=str(tmp_path / "token"), headers=(("X-Scope-OrgID", "a"),)
        )
        client = PrometheusClient(settings, 20)
        client.at("up", [after_noon(0)])
        (tmp_path / "token").write_text("second", encoding="utf-8")
        client.at("up", [after_noon(0)])
        assert [headers["authorization"] for headers in server.asked] == ["Bearer first", "Bearer second"]
        assert {headers["x-scope-orgid"] for headers in server.asked} == {"a"}


def test_secrets_do_not_leak_through_redirects_netrc_or_errors(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "token").write_text("s3cret", encoding="utf-8")
    (tmp_path / ".netrc").write_text("machine 127.0.0.1 login me password mine", encoding="utf-8")
    monkeypatch.setenv("NETRC", str(tmp_path / ".netrc"))
    token = str(tmp_path / "token")
    with canned_server() as other, canned_server(307, location=f"{other.url}/api") as server:
        for settings in (MetricsSettings(url=server.url, token_file=token), MetricsSettings(url=server.url)):
            with pytest.raises(MetricsUnavailable, match="307"):
                ask(settings)
        assert (other.asked, "authorization" in server.asked[-1]) == ([], False)
    echoed = error_for_response(
        {"status": "error", "errorType": "bad_data", "error": "no s3cret here"}, 400, Secret(token)
    )
    assert str(echoed) == "no *** here"


@pytest.mark.parametrize(
    ("body", "kind", "said"),
    [
        (
            {**EMPTY_RESULT, "warnings": ["store a did not answer"]},
            NoAnswer,
            "partial result: store a did not answer",
        ),
        ({"status": "error", "errorType": "timeout", "error": "too slow"}, NoAnswer, "too slow"),
        (
            {"status": "error", "errorType": "internal", "error": "a\n\x1b[31mb"},
            MetricsUnavailable,
            "a [31mb",
        ),
        ({"status": "success", "data": {"resultType": "vector"}}, MetricsUnavailable, "not from Prometheus"),
        ({"status": "success"}, MetricsUnavailable, "not from Prometheus"),
        ({**EMPTY_RESULT, "isPartial": True}, NoAnswer, "partial result"),
        ({**EMPTY_RESULT, "warnings": ["PromQL info: a", "store b"]}, NoAnswer, "store b"),
        ([], MetricsUnavailable, "answers with 200"),
    ],
)
def test_partial_failed_and_malformed_responses_are_errors(
    body: object, kind: type[Exception], said: str
) -> None:
    error = error_for_response(body)
    assert (type(error), said in str(error)) == (kind, True)


@pytest.mark.parametrize("values", [[[1, "x"]], [[1]], [["a", "1"]], [[2, "1"], [1, "1"]], [7]])
def test_malformed_samples_are_rejected(values: object) -> None:
    result = [{"metric": {}, "values": values}]
    assert "its response is not from" in str(
        error_for_response({"status": "success", "data": {"resultType": "matrix", "result": result}})
    )


def test_an_info_annotation_keeps_the_answer() -> None:
    body = {**EMPTY_RESULT, "warnings": ["PromQL info: metric might not be a counter"]}
    with canned_server(body=json.dumps(body).encode()) as server:
        assert ask(MetricsSettings(url=server.url)) == ()


@pytest.mark.parametrize("status", [429, 503])
def test_nothing_is_sent_until_retry_after_has_passed(status, monkeypatch) -> None:
    clock = [0]
    monkeypatch.setattr("gitops_rollout.checks.metrics.prometheus_client.PAUSES", Pauses(lambda: clock[0]))
    with canned_server(status, b"busy") as server:
        server.retry_after = "90"
        for clock[0] in (0, 89):
            with pytest.raises(MetricsUnavailable, match="Retry-After"):
                ask(MetricsSettings(url=server.url))
        assert len(server.asked) == 1
        clock[0], server.status, server.body = 90, 200, json.dumps(EMPTY_RESULT).encode()
        assert ask(MetricsSettings(url=server.url)) == ()


def test_native_histograms_are_rejected() -> None:
    result: list[object] = [{"metric": {}, "histograms": []}]
    assert "histograms" in str(
        error_for_response({"status": "success", "data": {"resultType": "matrix", "result": result}})
    )


def test_an_oversized_response_is_rejected() -> None:
    with (
        canned_server(body=b" " * (MAX_RESPONSE_BYTES + 1)) as server,
        pytest.raises(NoAnswer, match="sum it up"),
    ):
        ask(MetricsSettings(url=server.url))


def test_a_server_that_hangs_has_a_deadline() -> None:
    with canned_server(body=None) as server, pytest.raises(MetricsUnavailable, match="does not answer"):
        ask(MetricsSettings(url=server.url), seconds=0.2)


def test_the_deadline_covers_a_slowly_streamed_response() -> None:
    with canned_server(body=b" " * 1000) as server:
        server.drip = 0.05
        with pytest.raises(MetricsUnavailable, match="in time"):
            ask(MetricsSettings(url=server.url), seconds=0.2)


def test_a_server_that_is_not_there_is_unavailable() -> None:
    with canned_server() as server:
        gone = server.url
    with pytest.raises(MetricsUnavailable, match="ConnectionError"):
        ask(MetricsSettings(url=gone))


def test_a_missing_ca_file_is_reported_before_any_request() -> None:
    with pytest.raises(BadSettings, match="caFile"):
        PrometheusClient(MetricsSettings(url="https://prometheus.test", ca_file="/nowhere.pem"), 1)
