"""Run a real Traefik on loopback, as the Gateway controller and the data plane.

It supports Service backends, but not InferencePools.
"""

import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.programs import program
from tests.servers.api_server import TOKEN, ApiServer
from tests.servers.ports import reserve_port

CONTROLLER = "traefik.io/gateway-controller"
_SECONDS = 60
_GROUP = "gateway.networking.k8s.io"
_ALSO = {"GRPCRoute": "v1", "TLSRoute": "v1", "BackendTLSPolicy": "v1", "ListenerSet": "v1"}
"""Kinds whose CRDs Traefik waits for before it serves. No test creates such objects."""


@contextmanager
def serve(folder: Path, server: ApiServer, *flags: str, endpoint_slices: bool = False) -> Iterator[int]:
    """Run Traefik against an API server that has the Gateway API CRDs, and yield its port.

    It sends requests to a Service's cluster IP, or with `endpoint_slices` straight to the pods.
    """
    binary = program("traefik")
    for kind, version in _ALSO.items():
        server.define(_schemaless_crd(kind, version))
    authority = folder / "authority.pem"
    authority.write_bytes(server.authority)
    gateway = {
        "endpoint": f"https://127.0.0.1:{server.port}",
        "token": TOKEN,
        "certauthfilepath": authority,
        "nativelbbydefault": "false" if endpoint_slices else "true",
        "throttleduration": 0,
    }
    with reserve_port() as port:
        command = [
            binary,
            f"--entryPoints.web.address=127.0.0.1:{port}",
            "--providers.kubernetesgateway=true",
            *flags,
            *(f"--providers.kubernetesgateway.{name}={value}" for name, value in gateway.items()),
            "--global.checkNewVersion=false",
            "--global.sendAnonymousUsage=false",
            "--log.level=INFO",
        ]
        with (folder / "traefik.log").open("wb") as log:
            process = subprocess.Popen(command, stdout=log, stderr=subprocess.STDOUT, cwd=folder)
        try:
            _wait_until_listening(port, process)
            yield port
        finally:
            process.kill()  # tests need no clean shutdown
            process.wait()


def _schemaless_crd(kind: str, version: str) -> object:
    """Build a CRD that accepts any fields."""
    plural = f"{kind.lower()[:-1]}ies" if kind.endswith("y") else f"{kind.lower()}s"
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    served_version = {"name": version, "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    approved = {"api-approved.kubernetes.io": "unapproved, of tests"}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{_GROUP}", "annotations": approved},
        "spec": {
            "group": _GROUP,
            "names": {"kind": kind, "plural": plural},
            "scope": "Namespaced",
            "versions": [served_version],
        },
    }


def _wait_until_listening(port: int, process: subprocess.Popen[bytes]) -> None:
    end = time.monotonic() + _SECONDS
    while time.monotonic() < end and process.poll() is None:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.02)
    raise AssertionError("Traefik did not start: see traefik.log")
