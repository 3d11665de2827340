"""Write the schemas that are bundled with the kinds, from upstream CRDs: `make schemas`.

The argument is the `data` folder of the outside test data.
"""

import sys
from pathlib import Path
from typing import Any

import yaml

from gitops_rollout.api.semantics.crd_definition import compact_schema

KINDS = Path(__file__).resolve().parents[1] / "gitops_rollout/workloads"

SOURCES = {
    "modelserving/crd-v1alpha1.json": (
        ("..", "releases", "kthena-v1.1.0", "workload.serving.volcano.sh_modelservings.yaml"),
        "v1alpha1",
    ),
    "dynamograph/crd-v1alpha1.json": (
        ("dynamo", "crd", "nvidia.com_dynamographdeployments.yaml"),
        "v1alpha1",
    ),
    "dynamograph/crd-v1beta1.json": (
        ("dynamo", "crd", "nvidia.com_dynamographdeployments.yaml"),
        "v1beta1",
    ),
}
"""For each bundled file: the path of its CRD, and the API version."""


def spec_of(definition: dict[str, Any], version: str) -> dict[str, Any]:
    """Return the schema of `spec` in one version of a CRD."""
    served = next(entry for entry in definition["spec"]["versions"] if entry["name"] == version)
    return dict(served["schema"]["openAPIV3Schema"]["properties"]["spec"])


def _struct(required: tuple[str, ...] = (), **fields: dict[str, Any]) -> dict[str, Any]:
    return {"type": "object", "properties": fields, **({"required": [*required]} if required else {})}


def with_dynamo_1_7(spec: dict[str, Any], definition: dict[str, Any]) -> dict[str, Any]:
    """Add `roles` and `lpx`, which Dynamo gained from 1.5 to 1.7, after the CRD in the outside data.

    Their types and limits were read in Dynamo's API types. Delete this once the data has a newer CRD.
    """
    beta = spec_of(definition, "v1beta1")["properties"]["components"]["items"]["properties"]
    if "components" in spec["properties"]:
        fields = spec["properties"]["components"]["items"]["properties"]
        fields["type"] = {**fields["type"], "enum": [*fields["type"]["enum"], "lpx"]}
    else:
        fields = spec["properties"]["services"]["additionalProperties"]["properties"]
    name, int64 = {"type": "string", "minLength": 1}, {"type": "integer", "format": "int64"}
    role = _struct(
        ("name",),
        name=name,
        replicas={"type": "integer", "format": "int32", "minimum": 1},
        podTemplate=beta["podTemplate"],
        providerOverride=beta["providerOverride"],
    )
    fields["roles"] = {
        "type": "array",
        "items": role,
        "maxItems": 2,
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["name"],
    }
    partition_id = {**int64, "minimum": 0, "maximum": 2**32 - 1}
    partitions = _struct(
        ("mode",),
        mode={"type": "string", "enum": ["All", "IDs"]},
        ids={"type": "array", "items": partition_id, "minItems": 1, "x-kubernetes-list-type": "set"},
    )
    checkpoint = _struct(
        ("model", "provider", "revision"),
        provider={"type": "string", "enum": ["HuggingFace"]},
        model={**name, "maxLength": 193},
        revision={"type": "string", "pattern": "^[0-9a-f]{40}$"},
    )
    fields["lpx"] = _struct(
        ("buildId",),
        buildId=name,
        scheduling=_struct(attemptDeadlineSeconds={**int64, "minimum": 1, "maximum": 2**63 // 10**9}),
        experimental=_struct(localPartitions=partitions, checkpoint=checkpoint),
    )
    return spec


def render_schema(data: Path, name: str) -> str:
    """Return the content of one bundled file."""
    path, version = SOURCES[name]
    definition = yaml.load(data.joinpath(*path).read_bytes(), yaml.CSafeLoader)
    spec = spec_of(definition, version)
    return compact_schema(spec if name.startswith("modelserving") else with_dynamo_1_7(spec, definition))


if __name__ == "__main__":
    for name in SOURCES:
        (KINDS / name).write_text(render_schema(Path(sys.argv[1]), name), encoding="utf-8")
