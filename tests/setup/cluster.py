"""A namespace with objects for `init` to find."""

import json
import secrets

import pytest
import yaml

from tests.servers.crds import DYNAMO, GATEWAYS, KTHENA, PLURALS, ROUTES, install_crds


@pytest.fixture
def namespace(server, user):
    """A new namespace of a cluster with all CRDs. `../kubeconfig` leads to it."""
    install_crds(server, KTHENA, DYNAMO, *ROUTES, *GATEWAYS)
    name = f"first-{secrets.token_hex(4)}"
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": name}})
    (user.folder / "kubeconfig").write_text(json.dumps({**server.kubeconfig(), "current-context": "test"}))
    return name


def create(server, namespace, manifest):
    value = yaml.safe_load(manifest)
    value["metadata"]["namespace"] = namespace
    answer = server.apply(value, PLURALS[value["kind"]], manager="kubectl")
    assert answer.status == 201, answer.message
