"""Test that with `auth` set, only probes, signed webhooks and the metrics port work without a token."""

import socket
from copy import replace

import pytest
import requests
from playwright.sync_api import expect

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.credentials import AuthSettings, WebhookSettings
from tests.cli.shell import start_process
from tests.cli.support.processes import wait_until
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World
from tests.service.in_process import ANY_PORT, run_service

pytestmark = pytest.mark.slow

PROTECTED = (
    "/",
    "/rollouts/test/serving/ms/chat",
    "/codes/FIELD_OWNED",
    "/events",
    "/api/v1/rollouts",
    "/api/v1/rollouts/test/serving/ms/chat",
    "/api/v1/openapi.json",
    "/static/page.js",
    "/metrics",
)


def bearer(token):
    return {"headers": {"Authorization": f"Bearer {token}"}}


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    world = World(tmp_path_factory.mktemp("guarded"))
    world.commit({"specs/chat.yaml": serving()})
    world.poll()
    return world


@pytest.fixture
def tokens(tmp_path):
    (tmp_path / "tokens").write_text("first-token\n\nsecond:token\n")
    return tmp_path / "tokens"


@pytest.fixture
def service(world, tokens, caplog):
    (tokens.parent / "hook").write_text("hook-secret")
    secrets = {
        "auth": AuthSettings(token_file=str(tokens)),
        "webhooks": WebhookSettings(secret_file=str(tokens.parent / "hook")),
    }
    with run_service(
        replace(world.settings, listen=ANY_PORT, metrics_listen=ANY_PORT, **secrets), caplog
    ) as instance:
        instance.tick()
        yield instance
    assert not [record for record in caplog.get_records("call") if "first-token" in record.getMessage()]


def statuses(service, **options):
    codes = set()
    for path in PROTECTED:
        with service.get(path, stream=True, **options) as answer:
            codes.add(answer.status_code)
    return codes


def test_every_page_needs_one_of_the_tokens(service):
    assert statuses(service, **bearer("first-token")) == {200}
    assert statuses(service, auth=("anybody", "second:token")) == {200}
    assert statuses(service) == statuses(service, params={"token": "first-token"}) == {401}
    for header in ("Bearer", "Bearer first", "Bearer first-token2", "Basic !", "Basic Og==", "Bearer é", "x"):
        assert service.get("/", headers={"Authorization": header}).status_code == 401


def test_probes_webhooks_and_the_metrics_port_need_no_token_and_reveal_no_message(service):
    service.passes.board.record_error(
        "test", Problem(code="CredentialsRefused", message="git.internal refuses us")
    )
    port = service.url("metrics are at")
    for url in (service.url(), port):
        answers = [requests.get(url + path, timeout=30) for path in ("/livez", "/readyz")]
        assert [answer.text for answer in answers] == ["ok\n", "test: CredentialsRefused\n"]
    hook = requests.post(
        f"{service.url()}/webhooks/test", b"{}", headers={"X-Gitlab-Token": "hook-secret"}, timeout=30
    )
    assert hook.status_code == 202
    assert "rollout_state" in requests.get(f"{port}/metrics", timeout=30).text
    others = {requests.get(port + path, timeout=30).status_code for path in PROTECTED if path != "/metrics"}
    assert others == {404}


def test_a_removed_token_stops_working_even_for_an_open_event_stream(service, tokens):
    with service.get("/events", stream=True, **bearer("first-token")) as events:
        tokens.write_text("second:token\n")
        service.passes.board.record_error("test", Problem(code="Unexpected", message="away"))
        assert "changed" not in events.text
    assert statuses(service, **bearer("first-token")) == {401}
    assert statuses(service, **bearer("second:token")) == {200}


def test_empty_or_missing_token_file_denies_all_requests(service, tokens, caplog):
    tokens.write_text("\n")
    assert statuses(service, **bearer("")) == {503}
    tokens.unlink()
    assert statuses(service, **bearer("first-token")) == {503}
    assert caplog.text.count("cannot be read") == 2  # once for the metrics, and once for the pages


def test_new_settings_change_the_token_and_the_metrics_port_or_are_refused_whole(service):
    guarded = service.passes.active_settings.settings
    with socket.create_server(ANY_PORT) as taken, pytest.raises(BadSettings, match="metricsListen"):
        service.endpoints.open(replace(guarded, auth=None, metrics_listen=taken.getsockname()))
    assert statuses(service) == {401}
    port = service.url("metrics are at")
    service.endpoints.open(replace(guarded, auth=None, metrics_listen=None))
    assert statuses(service) == {200}
    with pytest.raises(requests.ConnectionError):
        requests.get(f"{port}/metrics", timeout=30)
    service.endpoints.open(guarded)
    assert statuses(service) == {401}


def test_the_deployment_variable_serves_metrics_without_a_dashboard(world, tmp_path):
    pipeline = f"{{source: {{url: {world.source}}}, output: {{url: {world.output}}}, name: test}}"
    (tmp_path / "settings.yaml").write_text(f"cache: {tmp_path}/cache\npipelines: [{pipeline}]\n")
    process = start_process(
        "run", "-c", tmp_path / "settings.yaml", GITOPS_ROLLOUT_METRICS_LISTEN="127.0.0.1:0"
    )
    try:
        url = next(line for line in process.stderr if "metrics are at" in line).split()[-1]
        wait_until(lambda: "rollout_state{" in requests.get(url, timeout=30).text)
    finally:
        process.terminate()
        process.communicate(timeout=60)


def test_a_browser_with_the_token_follows_changes(service, browser):
    context = browser.context.browser.new_context(
        http_credentials={"username": "", "password": "first-token"}
    )
    page = context.new_page()
    page.goto(service.url())
    expect(page.get_by_role("status")).to_have_text("Live")
    service.passes.board.record_error("test", Problem(code="RemoteUnavailable", message="nobody answers"))
    expect(page.get_by_role("alert")).to_contain_text("nobody answers")
