"""Write the schemas that are bundled with the kinds, from upstream CRDs: `make schemas`.

The argument is the folder of the outside test data.
"""

import sys
from pathlib import Path
from typing import Any

import yaml

from gitops_rollout.api.semantics.crd_definition import compact_schema

KINDS = Path(__file__).resolve().parents[1] / "gitops_rollout/workloads"

_DYNAMO = "releases/dynamo-v1.8.0/nvidia.com_dynamographdeployments.yaml"
_DYNAMO_BEFORE_1_5 = "data/dynamo/crd/nvidia.com_dynamographdeployments.yaml"

SOURCES = {
    "modelserving/crd-v1alpha1.json": (
        "releases/kthena-v1.1.0/workload.serving.volcano.sh_modelservings.yaml",
        "v1alpha1",
    ),
    "dynamograph/crd-v1alpha1.json": (_DYNAMO, "v1alpha1"),
    "dynamograph/crd-v1beta1.json": (_DYNAMO, "v1beta1"),
}
"""For each bundled file: the path of its CRD, and the API version."""


def spec_of(definition: dict[str, Any], version: str) -> dict[str, Any]:
    """Return the schema of `spec` in one version of a CRD."""
    served = next(entry for entry in definition["spec"]["versions"] if entry["name"] == version)
    return dict(served["schema"]["openAPIV3Schema"]["properties"]["spec"])


def with_multinode_roles(spec: dict[str, Any], earlier: dict[str, Any]) -> dict[str, Any]:
    """Add `multinode.leader` and `multinode.worker`, which only development builds before Dynamo 1.5 had."""

    def multinode(schema: dict[str, Any]) -> dict[str, Any]:
        fields = schema["properties"]
        is_beta = "components" in fields
        component = fields["components"]["items"] if is_beta else fields["services"]["additionalProperties"]
        return dict(component["properties"]["multinode"])

    multinode(spec)["properties"].update(
        {role: multinode(earlier)["properties"][role] for role in ("leader", "worker")}
    )
    return spec


def _read_spec(shared: Path, path: str, version: str) -> dict[str, Any]:
    return spec_of(yaml.load((shared / path).read_bytes(), yaml.CSafeLoader), version)


def render_schema(shared: Path, name: str) -> str:
    """Return the content of one bundled file."""
    path, version = SOURCES[name]
    spec = _read_spec(shared, path, version)
    if name.startswith("modelserving"):
        return compact_schema(spec)
    return compact_schema(with_multinode_roles(spec, _read_spec(shared, _DYNAMO_BEFORE_1_5, version)))


if __name__ == "__main__":
    for name in SOURCES:
        (KINDS / name).write_text(render_schema(Path(sys.argv[1]), name), encoding="utf-8")
