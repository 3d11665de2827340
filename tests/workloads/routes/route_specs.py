"""Build routing policies from short YAML snippets, resolve them, and check objects against their CRDs."""

from functools import cache
from typing import Any

import jsonschema
import yaml

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.api.policy.merge import MergedPolicy, PolicySelection, merge_policy
from gitops_rollout.api.policy.parsing import RevisionRollout, read_rollout
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.revisions.identity import revision_digest, revision_id
from gitops_rollout.workloads.revisions.record import NO_INJECTION, Revision
from gitops_rollout.workloads.routes.resolve import resolve_route
from gitops_rollout.workloads.routes.route_input import RouteInput
from tests.shared import case
from tests.workloads.modelserving.manifests import accepted, serving
from tests.workloads.routes.gateway_api.objects import crd

KEY = WorkloadKey("serving", "ModelServing", "chat")
EDGE = "parentRefs: [{name: edge}]"
GATEWAY = f"gateway: {{{EDGE}}}"
OWN = "RevisionRollout chat"
_WORDS = {"ms": "ModelServing", "modelserving": "ModelServing"}


def document(text: str) -> Object:
    """Parse a YAML text with a single document."""
    (only,) = load(text.encode(), Limits())
    return mapping(only.value)


def parse_rollout_spec(spec: str) -> tuple[RevisionRollout | None, tuple[Problem, ...]]:
    """Parse the RevisionRollout `chat` with these lines as its spec."""
    value = document(f"apiVersion: gitops-rollout.io/v1alpha1\nkind: RevisionRollout\n{spec}\n")
    fields = {name: value.pop(name) for name in list(value) if name not in ("apiVersion", "kind")}
    value |= {"metadata": {"name": "chat"}, "spec": {"workload": "ms/chat", **fields}}
    return read_rollout(value, "serving", _WORDS)


def resolve_spec(spec: str, route: Object | None = None, value: Object | None = None) -> MergedPolicy:
    """Resolve the policy of `chat`. `route` is the source's HTTPRoute, and `value` the workload."""
    own, problems = parse_rollout_spec(spec)
    assert own is not None, problems
    assert not problems, problems
    merged = merge_policy(PolicySelection(rollout=own), {})
    if own.routing is None:
        return resolve_route(merged, None)
    text = accepted(value or serving()).text
    return resolve_route(merged, RouteInput(KEY, MODEL_SERVING, text, own.routing, route, OWN))


def resolved_gateway(spec: str, route: Object | None = None, value: Object | None = None) -> Gateway:
    """Return the resolved route configuration of a spec that must be valid."""
    merged = resolve_spec(spec, route, value)
    assert merged.problems == ()
    assert merged.policy.gateway is not None
    return merged.policy.gateway


def http_route(*rules: Json, **spec: Json) -> Object:
    """Build the source's HTTPRoute `chat`. Without `rules` the field is omitted."""
    ruled: Object = {"rules": [*rules]} if rules else {}
    return {
        "apiVersion": "gateway.networking.k8s.io/v1",
        "kind": "HTTPRoute",
        "metadata": {"name": "chat", "namespace": "serving"},
        "spec": {"parentRefs": [{"name": "edge"}], **ruled, **spec},
    }


def build_revision(value: Object, injection: Injection = NO_INJECTION) -> Revision:
    """Build the revision of a manifest. By default it has no revision label, like an adopted workload."""
    text = accepted(value).text
    full = revision_digest(MODEL_SERVING.canonical(text))
    return Revision(revision_id(full), full, 1, text, injection, "c0ffee")


def labelled_revision(value: Object) -> Revision:
    """Build a revision whose pods carry its revision label."""
    bare = build_revision(value)
    return build_revision(value, Injection({"*": {"gitops-rollout.io/revision": bare.id}}))


def documents_of(name: str, file: str) -> list[Any]:
    """Load a YAML file of a case in the outside test data."""
    return [*yaml.safe_load_all(case(name, file).read_text(encoding="utf-8"))]


@cache
def schema_of(kind: str) -> Any:
    """Return a CRD's schema from the outside test data."""
    return crd(kind)


@cache
def _validator(kind: str) -> Any:
    return jsonschema.Draft202012Validator(schema_of(kind))


def is_valid_and_defaulted(value: Any) -> bool:
    """Check that an object is valid for its CRD and that no default would be added."""
    kind = value["kind"]
    return bool(_validator(kind).is_valid(value)) and bool(defaulted(schema_of(kind), value) == value)


def defaulted(schema: Any, value: Any) -> Any:
    """Apply a CRD's defaults as the API server does: parents first, and null counts as absent."""
    if isinstance(value, list):
        return [defaulted(schema.get("items", {}), item) for item in value]
    if not isinstance(value, dict):
        return value
    parts = schema.get("properties", {})
    absent = {name: part["default"] for name, part in parts.items() if "default" in part}
    given = {name: field for name, field in value.items() if field is not None or name not in absent}
    return {name: defaulted(parts.get(name, {}), field) for name, field in {**absent, **given}.items()}
