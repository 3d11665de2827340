"""Test that a real API server accepts every installation in deploy/, under Pod Security `restricted`."""

from copy import deepcopy
from pathlib import Path
from typing import Any

import pytest

from tests.cluster.support.installation import OURS, install
from tests.project.checkout import build_kustomization, path_id
from tests.project.overlays import SERVICES
from tests.servers.api_server import Answer, ApiServer

PODS = f"/api/v1/namespaces/{OURS}/pods?dryRun=All&fieldValidation=Strict"


def dry_run_pod(server: ApiServer, folder: Path, **main: Any) -> Answer:
    """Create the Deployment's pod as a dry run. `main` overrides the container's securityContext."""
    (deployment,) = [manifest for manifest in build_kustomization(folder) if manifest["kind"] == "Deployment"]
    template = deepcopy(deployment["spec"]["template"])
    template["spec"]["containers"][0]["securityContext"] |= main
    return server.ask("POST", PODS, {**template, "metadata": {**template["metadata"], "name": "one"}})


@pytest.mark.parametrize("folder", SERVICES, ids=path_id)
def test_an_installation_is_accepted_and_its_pod_is_admitted(
    server: ApiServer, folder: Path, tmp_path: Path
) -> None:
    install(server, build_kustomization(folder), tmp_path)
    assert dry_run_pod(server, folder).status == 201
    refused = dry_run_pod(server, folder, allowPrivilegeEscalation=True)
    assert (refused.status, "restricted" in refused.message) == (403, True)
