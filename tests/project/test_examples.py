"""Static checks of examples/: their workloads and policies are valid."""

import subprocess
from pathlib import Path
from typing import Any

import jsonschema
import pytest
import yaml

from gitops_rollout.api.policy.parsing import read_policy
from gitops_rollout.workloads.registry import kind_named
from gitops_rollout.workloads.revisions.describe import list_images
from tests.programs import program
from tests.project.checkout import ROOT, build_kustomization, checkout_files, path_id, read_yaml_documents
from tests.shared import shared

CRDS = {
    "ModelServing": "releases/kthena-v1.1.0/workload.serving.volcano.sh_modelservings.yaml",
    "DynamoGraphDeployment": "data/dynamo/crd/nvidia.com_dynamographdeployments.yaml",
}
EXAMPLES = sorted({path.parent for path in checkout_files("examples/*/README.md")})


def objects(example: Path) -> list[dict[str, Any]]:
    """Return an example's source objects: its rendered chart or built overlay, or else its files."""
    overlay = example / "specs/production"
    if (example / "specs/charts").is_dir():
        command = [program("helm"), "template", "chat", example / "specs/charts/llm"]
        return [*yaml.safe_load_all(subprocess.check_output([*command, "-f", overlay / "values.yaml"]))]
    if overlay.is_dir():
        return build_kustomization(overlay)
    return [
        document
        for path in sorted((example / "specs").glob("*.yaml"))
        for document in read_yaml_documents(path)
    ]


def workload(example: Path) -> dict[str, Any]:
    found = objects(example)
    (manifest,) = [o for o in found if o["kind"] in CRDS] or [o for o in found if o["kind"] == "Deployment"]
    return manifest


def test_there_are_examples() -> None:
    assert len(EXAMPLES) >= 3


@pytest.mark.parametrize("example", EXAMPLES, ids=path_id)
def test_example_contains_the_policy_that_its_workload_names(example: Path) -> None:
    named = workload(example)["metadata"].get("annotations", {}).get("gitops-rollout.io/policy")
    policies = [o["metadata"]["name"] for o in objects(example) if o["kind"] == "RolloutPolicy"]
    assert policies == ([named] if named else [])


@pytest.mark.parametrize("example", EXAMPLES, ids=path_id)
def test_workload_has_no_problems_or_warnings(example: Path) -> None:
    kind = kind_named(workload(example)["kind"])
    assert kind is not None
    checked = kind.check(workload(example), "serving")
    assert (checked.problems, checked.warnings) == ((), ())


@pytest.mark.parametrize("example", EXAMPLES, ids=path_id)
def test_policy_is_valid(example: Path) -> None:
    policies = [o for o in objects(example) if o["kind"] == "RolloutPolicy"]
    assert [problems for _, problems in map(read_policy, policies)] == [()] * len(policies)


@pytest.mark.parametrize("example", [path for path in EXAMPLES if path.name != "13-deployment"], ids=path_id)
def test_workload_matches_the_upstream_crd_schema(example: Path) -> None:
    manifest = workload(example)
    crd = yaml.load(
        shared(CRDS[manifest["kind"]]).read_text(), yaml.CSafeLoader
    )  # large, so use the C loader
    version = manifest["apiVersion"].rpartition("/")[2]
    (schema,) = [v["schema"]["openAPIV3Schema"] for v in crd["spec"]["versions"] if v["name"] == version]
    assert list(jsonschema.Draft202012Validator(schema).iter_errors(workload(example))) == []


@pytest.mark.parametrize("example", EXAMPLES, ids=path_id)
def test_every_image_names_a_version(example: Path) -> None:
    images = [*list_images(workload(example)["spec"])]
    assert images
    assert all(":" in image.rpartition("/")[2] for image in images)


def test_the_overlay_is_one_workload_with_its_own_image_and_count() -> None:
    embed = workload(ROOT / "examples/03-kustomize-overlay")
    role = embed["spec"]["template"]["roles"][0]
    assert embed["spec"]["replicas"] == 6
    assert role["entryTemplate"]["spec"]["containers"][0]["image"].endswith(":2.4.1")
