"""Test the CRDs that stand in for upstream's in a checkout without the outside data."""

import json
import os
import re
import subprocess
import sys

import pytest

from gitops_rollout.api.semantics.crd_definition import compact_schema
from tests.programs import program
from tests.project.checkout import ROOT, checkout_files, path_id
from tests.servers.crds import DYNAMO, GATEWAYS, KTHENA, MODEL_ROUTES, ROUTES, read_crd
from tests.servers.generated_crds import expand_schema, generate_crd
from tests.shared import shared

# Together, these install the CRDs of Kthena, Dynamo and the Gateway API.
SAMPLE = (
    "tests/cluster/rollouts/test_dynamo_graphs.py::test_abort_mid_rollout_restores_the_stable_graph",
    "tests/cluster/rollouts/test_model_route.py::test_abort_and_route_edits_with_apply",
)


def nest(nodes):
    """Replace the positions in a compact schema by their nodes, so that the order does not matter."""
    for node in nodes:
        node |= {key: nodes[node[key]] for key in ("items", "values") if key in node}
        node["fields"] = {name: nodes[position] for name, position in node.get("fields", {}).items()}
    return nodes[-1]


@pytest.mark.parametrize("path", checkout_files("gitops_rollout/workloads/*/crd-*.json"), ids=path_id)
def test_expanding_a_bundled_schema_loses_nothing(path):
    bundled = path.read_text("utf-8")
    assert nest(json.loads(compact_schema(expand_schema(bundled)))) == nest(json.loads(bundled))


@pytest.mark.slow
@pytest.mark.parametrize("file", [KTHENA, DYNAMO, *ROUTES, *MODEL_ROUTES, *GATEWAYS], ids="/".join)
def test_a_stand_in_has_upstream_s_name_scope_and_versions(file):
    def outline(crd):
        spec = crd["spec"]
        versions = {
            version["name"]: (version["storage"], version["subresources"].get("scale"))
            for version in spec["versions"]
        }
        return crd["metadata"]["name"], spec["names"]["kind"], spec["scope"], versions

    shared()  # skips without upstream's CRDs
    assert outline(generate_crd(file[-1])) == outline(read_crd(file))


@pytest.mark.real
def test_rollouts_run_without_the_outside_data(tmp_path):
    for name in ("etcd", "kube-apiserver", "kubectl"):
        program(name)
    command = [sys.executable, "-m", "pytest", "--quiet", f"--basetemp={tmp_path / 'tests'}", *SAMPLE]
    environment = os.environ | {"GITOPS_ROLLOUT_SHARED": str(tmp_path / "absent")}
    result = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
    assert re.search(rf"^=* ?{len(SAMPLE)} passed in ", result.stdout, re.M), result.stdout + result.stderr
