"""Fixtures that set up an example from examples/ on a real API server, with stand-in controllers."""

import json
import secrets
from pathlib import Path
from typing import Any

import pytest

from tests.cli.shell import create_team
from tests.cluster.support.stage import Stage
from tests.project.checkout import ROOT
from tests.servers.api_server import ApiServer
from tests.servers.crds import GATEWAYS, KTHENA, ROUTES, install_crds
from tests.servers.gateways import CONTROLLER, GatewayPlayer, create_gateway
from tests.servers.kthena import KthenaPlayer


def stage_example(server: ApiServer, folder: Path, example: str, **pipeline: Any) -> Stage:
    """Commit an example's specs in a new namespace, and return a stage with a stand-in for Kthena."""
    install_crds(server, KTHENA, *ROUTES, *GATEWAYS)
    namespace = f"rolled-{secrets.token_hex(4)}"
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
    team = create_team(folder)
    files = {}
    for file in sorted((ROOT / "examples" / example / "specs").iterdir()):
        text = file.read_text(encoding="utf-8")
        for known in ("serving", "gateways"):
            text = text.replace(f"namespace: {known}", f"namespace: {namespace}")
        files[file.name] = text
    team.commit(files)
    kubeconfig = folder / "kubeconfig"
    kubeconfig.write_text(json.dumps(server.kubeconfig()), encoding="utf-8")
    pipeline_settings = {
        "source": {"url": str(team.source)},
        "output": {"url": str(team.output)},
        "kthena": "v1.1",
        "cluster": {"context": "test", "kubeconfig": str(kubeconfig)},
        **pipeline,
    }
    settings = {"cache": str(folder / "cache"), "timeout": "5s", "pipelines": [pipeline_settings]}
    return Stage(team, server, namespace, settings, [KthenaPlayer(server, namespace, "chat")])


@pytest.fixture
def canary(server: ApiServer, tmp_path: Path) -> Stage:
    """Example 05 with a stand-in gateway. Its workload and route already run, and no pass has run yet."""
    stage = stage_example(server, tmp_path, "05-canary-by-requests")
    create_gateway(server, CONTROLLER, stage.namespace, "inference-gateway")
    stage.players.append(GatewayPlayer(server, stage.namespace))
    stage.ran_before("chat.yaml", "route.yaml")
    return stage


@pytest.fixture
def groups(server: ApiServer, tmp_path: Path) -> Stage:
    """Example 01, a ModelServing of four groups without a route. Nothing is deployed yet."""
    return stage_example(server, tmp_path, "14-in-place")
