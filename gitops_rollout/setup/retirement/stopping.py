"""Change the manifest of a sync object so that it deploys nothing, and change it back.

The object stays in Git. Removing it would make every cluster that shares the file prune its workloads.
"""

import json
import re
from collections.abc import Sequence

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.json_values import Json, Object, at, mapping, text, with_at
from gitops_rollout.api.semantics.flux_variables import map_strings
from gitops_rollout.cluster.sync_tools.syncers import APPLICATION, KUSTOMIZATION
from gitops_rollout.source.application_sets import merge_patch
from gitops_rollout.source.retired_owners import RECORD_FILE, SKIP_RECONCILE

REMARK = f"# Retired after a hand-over to gitops-rollout. See /{RECORD_FILE}.\n"
_SKIPPED_BY_PARENT = {
    KUSTOMIZATION: {"kustomize.toolkit.fluxcd.io/ssa": "Ignore"},
    APPLICATION: {"argocd.argoproj.io/hook": "Skip"},
}
"""By the parent's kind. It then neither creates, changes nor prunes the object, nor waits for its health."""
_ACTION = re.compile(r"\{\{-?\s*(.*?)\s*-?\}\}")
_STATEMENT = re.compile(r"(if|range|with|else|end)\b|/\*|.*=")
_TEMPLATE_ANNOTATIONS = ("spec", "template", "metadata", "annotations")


class NotRetired(Exception):
    """Why Git cannot be changed for a sync object, as a clause."""


def stop(value: Object, parent_kind: str) -> Object:
    annotations: Object = {**_SKIPPED_BY_PARENT.get(parent_kind, {})}
    if value["kind"] == APPLICATION:
        return merge_patch(value, {"metadata": {"annotations": annotations | {SKIP_RECONCILE: "true"}}})
    metadata: Object = {"annotations": annotations} if annotations else {}
    return merge_patch(value, {"metadata": metadata, "spec": {"suspend": True}})


def restore(value: Object) -> Object:
    for annotations in (*_SKIPPED_BY_PARENT.values(), {SKIP_RECONCILE: "true"}):
        for name, mark in annotations.items():
            if at(value, "metadata", "annotations", name) == mark:
                value = remove_field(value, ("metadata", "annotations", name))
    return remove_field(value, ("spec", "suspend"))


def build_patch(value: Object, parent_kind: str) -> Object:
    """Return the entry for a list of kustomize patches that stops this object."""
    name = at(value, "metadata", "name")
    stub: Object = {"apiVersion": value["apiVersion"], "kind": value["kind"], "metadata": {"name": name}}
    return {
        "target": {"kind": value["kind"], "name": name},
        "patch": REMARK + emit(stop(stub, parent_kind), sort=False),
    }


def is_patch_for(declaration: str, entry: Json) -> bool:
    title = f"{at(entry, 'target', 'kind')}/{at(entry, 'target', 'name')}"
    return title == declaration and text(at(entry, "patch")).startswith(REMARK)


def skip_members(application_set: Object, names: Sequence[str]) -> Object:
    """Make Argo CD ignore these Applications of a set with Go templates. Raises NotRetired."""
    if not names:
        return remove_field(application_set, (*_TEMPLATE_ANNOTATIONS, SKIP_RECONCILE))
    name = print_name(text(at(application_set, "spec", "template", "metadata", "name")))
    condition = f"{{{{ eq {name} {' '.join(map(json.dumps, names))} }}}}"
    annotations = {**mapping(at(application_set, *_TEMPLATE_ANNOTATIONS)), SKIP_RECONCILE: condition}
    return with_at(application_set, _TEMPLATE_ANNOTATIONS, annotations)


def print_name(template: str) -> str:
    """Return a Go template's expression that yields the same name as `template`. Raises NotRetired."""
    parts = _ACTION.split(template)
    if any(map(_STATEMENT.match, parts[1::2])):
        raise NotRetired("the template of its name has a condition or a variable")
    words = [f"({part})" if index % 2 else json.dumps(part) for index, part in enumerate(parts) if part]
    return f"(print {' '.join(words)})"


def with_go_templates(application_set: Object) -> Object:
    """Translate a set's plain placeholders, which cannot express a condition. Raises NotRetired."""
    spec = mapping(application_set["spec"])
    reads_git = "git" in iter_strings(spec.get("generators"))

    def translate(match: re.Match[str]) -> str:
        name = match[1]
        if segment := re.fullmatch(r"([\w.]*path)\[(\d+)\]", name):
            return f"{{{{index .{segment[1]}.segments {segment[2]}}}}}"
        if not re.fullmatch(r"\w+(\.\w+)*", name):
            raise NotRetired(f"its ApplicationSet needs `goTemplate: true`, and {match[0]} is in the way")
        return "{{.path.path}}" if name == "path" and reads_git else f"{{{{.{name}}}}}"

    translated = map_strings(spec, lambda string: _ACTION.sub(translate, string))
    return {**application_set, "spec": {**mapping(translated), "goTemplate": True}}


def remove_field(value: Object, path: Sequence[str]) -> Object:
    """Remove a field, and the mappings that it leaves empty."""
    name, *rest = path
    if at(value, *path) is None:
        return value
    inner = remove_field(mapping(value[name]), rest) if rest else {}
    return {key: inner if key == name else part for key, part in value.items() if key != name or inner}
