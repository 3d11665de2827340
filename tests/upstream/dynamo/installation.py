"""Install Dynamo's operator from its Helm chart, and run it with its conversion and admission webhooks.

The chart supplies the permissions, webhook rules, arguments and configuration. Only the ports and the
webhooks' addresses and certificates are ours. Kubernetes' own controllers turn its Deployments into pods.
"""

import base64
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import trustme
import yaml

from tests.programs import program
from tests.servers.api_server import ApiServer, Process, serve, wait_until
from tests.servers.crds import GATEWAYS, ROUTES, install_crds
from tests.servers.kthena import MERGE
from tests.servers.ports import reserve_port
from tests.upstream.pod_process import is_listening, path_from, pod_process, require_isolation

NAMESPACE = "dynamo-system"
_DYNAMO_VALUES = "discoveryBackend=kubernetes,webhook.certificateSecret.external=true"
_GROVE_VALUES = (
    "config.server.webhooks.certProvisionMode=manual,config.server.webhooks.serverCertDir=/etc/tls,"
    "config.scheduler.profiles[0].name=default-scheduler,config.leaderElection.enabled=false"
)
_CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


@contextmanager
def serve_dynamo(folder: Path, *controllers: str, with_grove: bool = False) -> Iterator[ApiServer]:
    """Run an API server with the operator, and with these further controllers of Kubernetes.

    The operator logs to `folder`/operator/log. Skip the test unless the environment names its files.
    """
    binary, chart, crd_folder = (path_from(f"DYNAMO_{part}") for part in ("OPERATOR", "CHART", "CRDS"))
    require_isolation()
    authority, objects = trustme.CA(), _render_chart(chart, _DYNAMO_VALUES)
    crds = [yaml.load(file.read_bytes(), yaml.CSafeLoader) for file in sorted(crd_folder.glob("*.yaml"))]
    with ExitStack() as stack:
        server = stack.enter_context(serve(folder))
        ports = {name: stack.enter_context(reserve_port()) for name in ("webhook", "metrics", "healthProbe")}

        on_loopback = partial(_on_loopback, authority, ports["webhook"])
        install_crds(server, *ROUTES, *GATEWAYS)
        for crd in crds:
            server.define(crd)
        server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        if with_grove:  # first, because the operator looks for Grove's API only when it starts
            stack.enter_context(_serve_grove(server, folder / "grove", authority))
            controllers += ("serviceaccount-token",)  # Grove creates no pod until its Secret is filled
        _install(server, objects, on_loopback)
        operator = _prepare_operator(
            server, folder / "operator", binary, objects, authority=authority, ports=ports
        )
        operator.start()
        stack.callback(operator.end)
        wait_until(lambda: is_listening(ports["webhook"]))
        # Only now, because the operator refuses to start unless its CRDs name a Service for conversion.
        for crd in crds:
            if webhook := crd["spec"].get("conversion", {}).get("webhook"):
                patch = {"conversion": {"webhook": {"clientConfig": on_loopback(webhook["clientConfig"])}}}
                answer = server.ask("PATCH", f"{_CRDS}/{crd['metadata']['name']}", {"spec": patch}, MERGE)
                assert answer.status == 200, answer.message
        stack.enter_context(server.collecting(folder, "deployment", "replicaset", *controllers))
        yield server


def install_pod_monitors(server: ApiServer) -> None:
    """Create the PodMonitors that the chart adds in a cluster with the Prometheus operator."""
    values = f"{_DYNAMO_VALUES},dynamo.metrics.podMonitors.enabled=true"
    for value in _render_chart(path_from("DYNAMO_CHART"), values):
        if value["kind"] == "PodMonitor":
            _create(server, value)


@contextmanager
def _serve_grove(server: ApiServer, folder: Path, authority: trustme.CA) -> Iterator[None]:
    """Run Grove's operator with its webhooks. No gang scheduler runs."""
    binary, source = path_from("GROVE_OPERATOR"), path_from("GROVE_SOURCE")
    for file in sorted(source.glob("*/api/core/v1alpha1/crds/*.yaml")):
        server.define(yaml.load(file.read_bytes(), yaml.CSafeLoader))
    with ExitStack() as stack:
        ports = {
            name: stack.enter_context(reserve_port()) for name in ("webhooks", "metrics", "healthProbes")
        }
        values = [_GROVE_VALUES, *(f"config.server.{name}.port={port}" for name, port in ports.items())]
        objects = _render_chart(source / "operator/charts", ",".join(values))
        _install(server, objects, partial(_on_loopback, authority, ports["webhooks"]))
        (config,) = (value["data"]["config.yaml"] for value in objects if value["kind"] == "ConfigMap")
        operator = pod_process(
            server,
            folder,
            [binary, "--config=/etc/config.yaml"],
            (NAMESPACE, "grove-operator"),
            files={"/etc/config.yaml": config.encode(), **_certificate_files(authority)},
            env={
                "GROVE_OPERATOR_SERVICE_ACCOUNT_NAME": "grove-operator",
                "GROVE_INIT_CONTAINER_IMAGE": "initc",
            },
        )
        operator.start()
        stack.callback(operator.end)
        wait_until(lambda: is_listening(ports["webhooks"]))
        yield


def _on_loopback(authority: trustme.CA, port: int, client_config: Any) -> Any:
    return {
        "service": None,
        "url": f"https://127.0.0.1:{port}{client_config['service']['path']}",
        "caBundle": base64.b64encode(authority.cert_pem.bytes()).decode(),
    }


def _install(server: ApiServer, objects: list[Any], on_loopback: Any) -> None:
    for value in objects:
        for webhook in value.get("webhooks", ()):
            webhook["clientConfig"] = on_loopback(webhook["clientConfig"])
        if value["kind"] not in ("Deployment", "Service", "PriorityClass"):
            _create(server, value)


def _certificate_files(authority: trustme.CA) -> dict[str, bytes]:
    certificate = authority.issue_cert("127.0.0.1")
    return {
        "/etc/tls/tls.crt": certificate.cert_chain_pems[0].bytes(),
        "/etc/tls/tls.key": certificate.private_key_pem.bytes(),
    }


def _prepare_operator(
    server: ApiServer,
    folder: Path,
    binary: Path,
    objects: list[Any],
    *,
    authority: trustme.CA,
    ports: dict[str, int],
) -> Process:
    (pod,) = (value["spec"]["template"]["spec"] for value in objects if value["kind"] == "Deployment")
    (config,) = (
        yaml.safe_load(value["data"]["config.yaml"]) for value in objects if value["kind"] == "ConfigMap"
    )
    for name, port in ports.items():
        config["server"].setdefault(name, {})["port"] = port
    config["server"]["webhook"]["certDir"] = "/etc/tls"
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": config["server"]["webhook"]["secretName"]},
        "stringData": {"ca.crt": authority.cert_pem.bytes().decode()},
    }
    _create(server, secret)
    account = pod["serviceAccountName"]
    files = {
        "/etc/dynamo-operator/config.yaml": yaml.safe_dump(config).encode(),
        **_certificate_files(authority),
    }
    command = [binary, *pod["containers"][0]["args"]]
    return pod_process(
        server, folder, command, (NAMESPACE, account), files=files, env={"POD_SERVICE_ACCOUNT": account}
    )


def _create(server: ApiServer, value: Any) -> None:
    if not value["kind"].startswith("Cluster") and "webhooks" not in value:
        value["metadata"].setdefault("namespace", NAMESPACE)
    else:
        value["metadata"].pop("namespace", None)
    answer = server.apply(value, f"{value['kind'].lower()}s", manager="helm")
    assert answer.status == 201, answer.message


def _render_chart(chart: Path, values: str) -> list[Any]:
    command = [
        program("helm"),
        "template",
        "dynamo",
        str(chart),
        f"--namespace={NAMESPACE}",
        f"--set={values}",
    ]
    text = subprocess.run(command, check=True, capture_output=True).stdout
    return list(filter(None, yaml.load_all(text, yaml.CSafeLoader)))
