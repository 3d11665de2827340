"""Warnings about timeouts that do not apply, and about a Deployment's route without a cluster."""

import pytest
import yaml

from tests.cli.shell import create_team, run
from tests.cli.support.local_files import settings
from tests.reconcile.support.deployments import deployment
from tests.source.policy_files import CHAT, PARALLEL, files, write
from tests.source.source_repo import policy

EDGE = "parentRefs: [{name: edge, namespace: gateways}], targetPort: 8000, backend: Service"
SHARED = policy("shared", "{timeouts: {drain: 30m, progress: 3h, rollback: 10m}}")
DEPLOYMENT = yaml.safe_dump(deployment())


def warnings(folder, contents, code, *options):
    result = run("validate", write(folder, contents), "-o", "json", *options)
    assert result.code == 0, result.out
    return [warning for warning in result.json["warnings"] if warning["code"] == code]


def route(*rule_fields):
    rules = ", ".join(
        f"{{matches: [{{path: {{value: /v{number}}}}}], backendRefs: [{{name: chat, port: 8000}}], {fields}}}"
        for number, fields in enumerate(rule_fields)
    )
    return (
        "{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, "
        "metadata: {name: chat, namespace: serving}, "
        f"spec: {{parentRefs: [{{name: edge, namespace: gateways}}], rules: [{rules}]}}}}"
    )


def gateway_policy(target, fields="timeout: {http: {requestTimeout: 1h}}"):
    return (
        "{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: BackendTrafficPolicy, "
        "metadata: {name: long, namespace: gateways}, "
        f"spec: {{targetRefs: [{{kind: Gateway, name: {target}}}], {fields}}}}}"
    )


@pytest.mark.parametrize(
    ("own", "dropped"),
    [
        ("timeouts: {drain: 5m}", ["`progress: 3h`"]),
        ("timeouts: {settle: 1s}", ["`drain: 30m, progress: 3h`"]),
        ("timeouts: {drain: 10m, progress: 1h}", []),
        ("soak: 1m", []),
    ],
)
def test_dropped_timeouts_are_named(tmp_path, own, dropped):
    contents = {**files(CHAT, f"policyRef: shared, {own}"), "shared.yaml": SHARED}
    found = warnings(tmp_path, contents, "TIMEOUTS_DROPPED")
    assert len(found) == len(dropped)
    for warning, words in zip(found, dropped, strict=True):
        assert words in warning["message"]
        assert warning["file"].endswith("policy.yaml")
        assert warning["path"] == "spec.timeouts"


@pytest.mark.parametrize(
    ("fields", "other", "warns"),
    [
        (f"gateway: {{{EDGE}}}", "", True),
        (f"gateway: {{{EDGE}, implementation: envoy-gateway}}", "", True),
        (f"gateway: {{{EDGE}, implementation: kgateway}}", "", True),
        (f"gateway: {{{EDGE}, implementation: kgateway, timeouts: {{request: 0s}}}}", "", False),
        (f"gateway: {{{EDGE}, implementation: istio}}", "", False),
        (f"gateway: {{{EDGE}, implementation: traefik}}", "", False),
        (f"gateway: {{{EDGE}, implementation: gateway-api}}", "", False),
        (f"gateway: {{{EDGE}}}", gateway_policy("edge"), False),
        (f"gateway: {{{EDGE}}}", gateway_policy("other"), True),
        (f"gateway: {{{EDGE}}}", gateway_policy("edge", "retry: {numRetries: 1}"), True),
        ("route: chat, gateway: {backend: Service}", route(""), False),
        (
            "route: chat, gateway: {backend: Service, implementation: kgateway}",
            route("timeouts: {request: 5m}"),
            False,
        ),
        (
            "route: chat, gateway: {backend: Service, implementation: kgateway}",
            route("timeouts: {request: 5m}", ""),
            True,
        ),
    ],
    ids=lambda value: str(value)[-30:],
)
def test_a_route_that_may_cut_streams_gets_a_warning(tmp_path, fields, other, warns):
    contents = {**files(CHAT, f"{PARALLEL}, {fields}"), "other.yaml": other}
    assert len(warnings(tmp_path, contents, "ROUTE_TIMEOUT_MISSING")) == warns


def test_a_service_route_needs_no_timeout(tmp_path):
    service = (
        "{apiVersion: v1, kind: Service, metadata: {name: chat, namespace: serving}, "
        "spec: {selector: {app: chat}, ports: [{port: 8000}]}}"
    )
    contents = {**files(DEPLOYMENT, f"{PARALLEL}, route: Service/chat"), "service.yaml": service}
    assert warnings(tmp_path, contents, "ROUTE_TIMEOUT_MISSING") == []


@pytest.mark.parametrize(
    ("workload", "fields", "pipeline", "warns"),
    [
        (DEPLOYMENT, f"{PARALLEL}, gateway: {{{EDGE}}}", "", True),
        (DEPLOYMENT, f"{PARALLEL}, gateway: {{{EDGE}}}", "cluster: {inCluster: true}", False),
        (DEPLOYMENT, f"{PARALLEL}, gateway: {{{EDGE}}}", None, False),
        (DEPLOYMENT, PARALLEL, "", False),
        (CHAT, f"{PARALLEL}, gateway: {{{EDGE}}}", "", False),
    ],
    ids=["no cluster", "cluster", "no settings", "no route", "another kind"],
)
def test_a_deployments_route_needs_a_cluster(tmp_path, workload, fields, pipeline, warns):
    (tmp_path / "settings.yaml").write_text(settings(pipeline or ""))
    options = () if pipeline is None else ("--config", tmp_path / "settings.yaml")
    assert (
        len(warnings(tmp_path / "specs", files(workload, fields), "ROUTE_NEEDS_CLUSTER", *options)) == warns
    )
    lines = run("validate", tmp_path / "specs", *options).err.splitlines()
    assert [line.split()[0] for line in lines if "ROUTE_NEEDS_CLUSTER" in line] == ["note"] * warns


def test_status_warns_of_a_workload_at_rest_and_succeeds(tmp_path):
    team = create_team(tmp_path)
    fields = f"{PARALLEL}, policyRef: shared, timeouts: {{drain: 5m}}, gateway: {{{EDGE}}}"
    team.commit({**files(CHAT, fields), "shared.yaml": SHARED})
    team.settle()
    team.settle()
    for result in (team("status"), team("status", "chat")):
        assert result.code == 0
        assert "[TIMEOUTS_DROPPED]" in result.err
        assert "[ROUTE_TIMEOUT_MISSING]" in result.err
