"""Test that the harness runs every part of Kthena, and only in isolation."""

import socket

import pytest
import requests
import yaml

from tests.journeys.cases import MODEL_SERVING
from tests.servers.api_server import wait_until
from tests.upstream.model_routes import ROUTING
from tests.upstream.pod_process import pod_process


def test_binary_is_refused_beside_a_network_interface(monkeypatch, tmp_path):
    monkeypatch.setattr(socket, "if_nameindex", lambda: [(1, "lo"), (2, "eth0")])
    with pytest.raises(pytest.fail.Exception, match="would listen on eth0"):
        pod_process(None, tmp_path, ["true"], ("default", "default"))


def test_request_reaches_an_engine_through_the_router(environment):
    environment.commit({"chat.yaml": MODEL_SERVING % (2, "ServingGroupRollingUpdate", 1)})
    environment.stage.until("Stable")
    for value in yaml.safe_load_all(ROUTING):
        value["metadata"]["namespace"] = environment.stage.namespace
        assert environment.stage.server.apply(value, f"{value['kind'].lower()}s").status == 201

    wait_until(lambda: environment.kthena.complete("chat") == "vllm:1.0.0")
    assert "kthena_router_requests_total" in requests.get(environment.kthena.metrics_url, timeout=60).text


def test_webhooks_refuse_invalid_objects(kthena):
    workload = yaml.safe_load(MODEL_SERVING % (1, "ServingGroupRollingUpdate", 1))
    workload["spec"]["rolloutStrategy"]["rollingUpdateConfiguration"] = {"maxUnavailable": 0}
    _, route = yaml.safe_load_all(ROUTING)
    route["spec"]["rules"][0]["modelMatch"] = {"headers": {"user": {"regex": "("}}}
    for value in (workload, route):
        value["metadata"]["namespace"] = "default"
        answer = kthena.server.apply(value, f"{value['kind'].lower()}s", dry=True)
        assert "denied the request" in answer.message
