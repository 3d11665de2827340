"""The offline validator of a ModelRoute differs from Kthena's CRD only where it is meant to."""

from gitops_rollout.workloads.routes.gateway_api.schema.nodes import INT32
from gitops_rollout.workloads.routes.kthena.schema import _SPEC
from tests.shared import shared
from tests.workloads.routes.crd_limits import crd_limits, validator_limits
from tests.workloads.routes.gateway_api.objects import documents, walk_schema

UINT32 = 2**32 - 1
INTENDED_DIFFERENCES = {
    # Kthena's webhook refuses an empty name.
    "loraAdapters[].minLength": (1, 0),
    # Of a parent, only the name is checked. The rest is left to the API server.
    "parentRefs.maxItems": (INT32, None),
    "parentRefs[].name.maxLength": (None, 253),
    **{f"parentRefs[].{field}": (None, "field") for field in ("group", "kind", "namespace", "port")},
    "parentRefs[].sectionName": (None, "field"),
    # The CRD gives `unit` a default, which the API server applies before it looks for missing fields.
    "rateLimit.required": ([], ["unit"]),
    # These are unsigned in Kthena's Go types, for which the CRD says int32.
    "rateLimit.inputTokensPerUnit.maximum": (UINT32, INT32),
    "rateLimit.outputTokensPerUnit.maximum": (UINT32, INT32),
}
"""For each limit: our value, and the CRD's."""


def model_route_crd():
    (document,) = documents(
        shared("data", "kthena", "crds", "networking.serving.volcano.sh_modelroutes.yaml")
    )
    (version,) = document["spec"]["versions"]
    return version["schema"]["openAPIV3Schema"]


def differences(ours, theirs, path=""):
    """Yield the path and both values of each limit that differs, and of each field that one side lacks."""
    if ours is None or theirs is None:
        yield path.removesuffix("."), (ours and "field", theirs and "field")
        return
    for key in ours.keys() | theirs.keys():
        own = ours.get(key)
        other = theirs.get(key)
        if key == "properties" and own and other:
            for name in own.keys() | other.keys():
                yield from differences(own.get(name), other.get(name), f"{path}{name}.")
        elif key in ("items", "additionalProperties"):
            yield from differences(own, other, f"{path.removesuffix('.')}[].")
        elif own != other:
            yield path + key, (own, other)


def test_our_fields_and_limits_are_those_of_the_crd():
    theirs = crd_limits(model_route_crd()["properties"]["spec"])
    assert dict(differences(validator_limits(_SPEC), theirs)) == INTENDED_DIFFERENCES


def test_the_crd_has_no_cel_rule_that_we_do_not_know():
    places = [
        path
        for path, part in walk_schema(model_route_crd())
        for _ in part.get("x-kubernetes-validations", ())
    ]
    # test_schema.py violates the first and the last. The second forbids a change, which no single file shows.
    assert places == ["spec", "spec.modelName", "spec.rules[].targetModels[]"]
