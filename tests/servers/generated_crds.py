"""Stand-ins for the upstream CRDs, for a checkout without the outside data.

A workload's `spec` is expanded from the schema that the package bundles, so the API server validates, prunes
and defaults it. The routing kinds accept any `spec` and set the common defaults. None has upstream's CEL
rules, and each accepts any `status`.
"""

import json
from importlib.resources import files

_OPEN = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
_SIZE_UNITS = {"array": "Items", "object": "Properties"}
_SAME_KEYWORDS = ("default", "enum", "pattern", "required", "format", "nullable")
_SCALE = {
    "specReplicasPath": ".spec.replicas",
    "statusReplicasPath": ".status.replicas",
    "labelSelectorPath": ".status.labelSelector",
}


def generate_crd(file_name):
    """Return the stand-in for an upstream file, which is named GROUP_PLURAL.yaml."""
    group, plural = file_name.removesuffix(".yaml").split("_")
    if plural == "modelservings":
        spec = _bundled_spec("modelserving", "v1alpha1")
        crd = _crd(group, plural, "ModelServing", {"v1alpha1": spec})
        crd["spec"]["versions"][0]["subresources"]["scale"] = _SCALE
        return crd
    if plural == "dynamographdeployments":
        specs = {version: _bundled_spec("dynamograph", version) for version in ("v1alpha1", "v1beta1")}
        crd = _crd(group, plural, "DynamoGraphDeployment", specs)
        crd["spec"]["names"]["shortNames"] = ["dgd"]
        return crd
    kind, versions, spec = _ROUTING_KINDS[plural]
    return _crd(group, plural, kind, dict.fromkeys(versions, spec))


def _crd(group, plural, kind, specs):
    """Build a CRD from the schema of `spec` in each version. The last version is stored."""
    status = _object(conditions=_list())
    versions = [
        {
            "name": version,
            "served": True,
            "storage": version == list(specs)[-1],
            "subresources": {"status": {}},
            "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec, "status": status}}},
        }
        for version, spec in specs.items()
    ]
    # The API server requires this annotation for a group under k8s.io.
    annotations = {"api-approved.kubernetes.io": "unapproved, only for tests"}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}", "annotations": annotations},
        "spec": {
            "group": group,
            "names": {"kind": kind, "plural": plural},
            "scope": "Cluster" if kind == "GatewayClass" else "Namespaced",
            "versions": versions,
        },
    }


def _bundled_spec(kind, version):
    return expand_schema(
        (files(f"gitops_rollout.workloads.{kind}") / f"crd-{version}.json").read_text("utf-8")
    )


def expand_schema(compact):
    """Turn the result of `compact_schema` back into an OpenAPI schema."""
    nodes = json.loads(compact)
    return _expand(nodes[-1], nodes)


def _expand(node, nodes):
    unit = _SIZE_UNITS.get(node["type"], "Length")
    keywords = {name: name for name in _SAME_KEYWORDS} | {
        "least": "minimum",
        "most": "maximum",
        "shortest": f"min{unit}",
        "longest": f"max{unit}",
        "open": "x-kubernetes-preserve-unknown-fields",
    }
    schema = {theirs: node[ours] for ours, theirs in keywords.items() if ours in node}
    if node["type"] == "int-or-string":
        schema["x-kubernetes-int-or-string"] = True
    elif node["type"] != "any":
        schema["type"] = node["type"]
    if node.get("keys"):
        schema["x-kubernetes-list-type"] = "map"
        schema["x-kubernetes-list-map-keys"] = node["keys"]
    elif "keys" in node:
        schema["x-kubernetes-list-type"] = "set"
    if "fields" in node:
        schema["properties"] = {name: _expand(nodes[child], nodes) for name, child in node["fields"].items()}
    if "items" in node:
        schema["items"] = _expand(nodes[node["items"]], nodes)
    if "values" in node:
        schema["additionalProperties"] = _expand(nodes[node["values"]], nodes)
    return schema


def _object(**fields):
    return {**_OPEN, "properties": fields}


def _list(**fields):
    return {"type": "array", "items": _object(**fields)}


def _default(value):
    return {"type": "integer" if isinstance(value, int) else "string", "default": value}


_PARENTS = _list(group=_default("gateway.networking.k8s.io"), kind=_default("Gateway"))
_SERVICE = {"group": _default(""), "kind": _default("Service")}
_MATCHES = _list(
    path=_object(type=_default("PathPrefix"), value=_default("/")) | {"default": {}},
    headers=_list(type=_default("Exact")),
    queryParams=_list(type=_default("Exact")),
)
_RULES = _list(matches=_MATCHES | {"default": [{}]}, backendRefs=_list(**_SERVICE, weight=_default(1)))
_POOL = _object(
    appProtocol=_default("http"), endpointPickerRef=_object(**_SERVICE, failureMode=_default("FailClose"))
)
_MODEL_ROUTE = _object(parentRefs=_PARENTS, rules=_list(targetModels=_list(weight=_default(100))))
_ROUTING_KINDS = {
    "httproutes": ("HTTPRoute", ("v1beta1", "v1"), _object(parentRefs=_PARENTS, rules=_RULES)),
    "referencegrants": ("ReferenceGrant", ("v1", "v1beta1"), _OPEN),
    "gateways": ("Gateway", ("v1beta1", "v1"), _OPEN),
    "gatewayclasses": ("GatewayClass", ("v1beta1", "v1"), _OPEN),
    "inferencepools": ("InferencePool", ("v1",), _POOL),
    "modelroutes": ("ModelRoute", ("v1alpha1",), _MODEL_ROUTE),
    "modelservers": ("ModelServer", ("v1alpha1",), _object(workloadPort=_object(protocol=_default("http")))),
}
