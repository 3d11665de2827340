"""Check the types of the rendered fields. No API server sees these objects, so a slip would go unnoticed."""

from collections.abc import Mapping

from gitops_rollout.api.json_values import Json, Object, mapping, sequence
from gitops_rollout.source.helm.release import NotRendered

type _Shape = type | list[_Shape] | Mapping[str, _Shape]
"""A type, a list with the shape of its entries, or the fields of a mapping. `*` is any other field."""


def _fields(shape: _Shape, names: str) -> dict[str, _Shape]:
    return dict.fromkeys(names.split(), shape)


_REFERENCE = _fields(str, "apiVersion kind name namespace")
_HELM: _Shape = {
    **_fields(str, "releaseName namespace kubeVersion version values"),
    **_fields(bool, "passCredentials ignoreMissingValueFiles skipCrds skipTests skipSchemaValidation"),
    **_fields([str], "valueFiles apiVersions"),
    "valuesObject": dict,
    "parameters": [{"name": str, "value": str, "forceString": bool}],
    "fileParameters": [_fields(str, "name path")],
}
_SOURCE: _Shape = {
    **_fields(str, "repoURL path chart targetRevision ref name tagPrefix"),
    **_fields(dict, "directory kustomize plugin"),
    "helm": _HELM,
}
_SPECS: Mapping[str, _Shape] = {
    "Application": {
        "source": _SOURCE,
        "sources": [_SOURCE],
        "destination": _fields(str, "server name namespace"),
    },
    "HelmRelease": {
        **_fields(str, "releaseName targetNamespace"),
        **_fields(dict, "values install upgrade"),
        "chartRef": _REFERENCE,
        "chart": {"spec": {"chart": str, "sourceRef": _REFERENCE, "valuesFiles": [str]}},
        "valuesFrom": [_fields(str, "kind name valuesKey targetPath") | _fields(bool, "optional literal")],
        "postRenderers": [{"kustomize": {"patches": [{"patch": str, "target": dict}], "images": [dict]}}],
        "commonMetadata": _fields({"*": str}, "labels annotations"),
    },
}
_TYPE_NAMES: Mapping[type, str] = {str: "a string", bool: "true or false", list: "a list", dict: "a mapping"}


def check_spec(manifest: Object) -> None:
    """Check a HelmRelease or an Application. Raises NotRendered."""
    _check(manifest.get("spec"), _SPECS[str(manifest["kind"])], "spec")


def check_overrides(overrides: Object, file: str) -> None:
    _check(overrides, _SOURCE, f"{file}: source")


def _check(value: Json, shape: _Shape, path: str) -> None:
    expected = shape if isinstance(shape, type) else type(shape)
    if value is not None and not isinstance(value, expected):
        raise NotRendered("HELM_RELEASE_INVALID", f"{path} must be {_TYPE_NAMES[expected]}")
    if isinstance(shape, list):
        for index, entry in enumerate(sequence(value)):
            _check(entry, shape[0], f"{path}[{index}]")
    elif not isinstance(shape, type):
        for name, member in mapping(value).items():
            _check(member, shape.get(name) or shape.get("*", object), f"{path}.{name}")
