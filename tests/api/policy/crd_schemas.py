"""Validate policies against the schemas of our CRDs."""

import jsonschema
import yaml

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.crds import build_crds

BY_KIND = {text(at(crd, "spec", "names", "kind")): crd for crd in build_crds()}


def schema(kind: str) -> Object:
    (version,) = sequence(at(BY_KIND[kind], "spec", "versions"))
    return mapping(at(version, "schema", "openAPIV3Schema"))


def valid(kind: str, spec: str) -> bool:
    value: Json = {"spec": yaml.safe_load(spec)}
    return bool(jsonschema.Draft202012Validator(schema(kind)).is_valid(value))
