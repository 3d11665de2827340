"""Run the checks that need only one document."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from difflib import get_close_matches

from gitops_rollout.api.config_maps import VERSIONED_ANNOTATION
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.policy.parsing import FOLDER_ANNOTATION, GROUP, POLICY_ANNOTATION
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.paths import Path, format_path, iter_scalars
from gitops_rollout.api.spelling.choices import parse_flag
from gitops_rollout.source.classify.misspelt_kinds import is_similar
from gitops_rollout.source.counterparts import COUNTERPART_ANNOTATION
from gitops_rollout.source.items import ItemCategory, SourceItem
from gitops_rollout.source.lint.manifests.placeholders import blame_placeholders, find_placeholders
from gitops_rollout.source.lint.manifests.sync_objects import check_sync_object
from gitops_rollout.source.lint.manifests.unmanaged import check_unmanaged
from gitops_rollout.source.model_servers import UNGATED_ANNOTATION, warn_of_ungated
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.workloads.registry import parse_workload_reference

_WORKLOAD = "workload"
_MOVED_FROM = f"{GROUP}/moved-from"
_ANNOTATIONS_PATH: Path = ((None, "metadata"), "annotations")


_READ_ON: Mapping[str, str] = {
    POLICY_ANNOTATION: _WORKLOAD,
    _MOVED_FROM: _WORKLOAD,
    COUNTERPART_ANNOTATION: _WORKLOAD,
    FOLDER_ANNOTATION: "RolloutPolicy",
    VERSIONED_ANNOTATION: "ConfigMap",
    UNGATED_ANNOTATION: "Deployment",
}
"""The annotations that users write, and the kind on which each is read."""
_GENERATED = (
    "commit",
    "digest",
    "format",
    "injected",
    "output-",
    "owner",
    "revision",
    "role-",
    "seal",
    "seq",
    "variables",
)
"""Prefixes of the names that gitops-rollout writes itself. A manifest copied from a cluster has them."""
_ARGO, _FLUX = "argocd.argoproj.io", "kustomize.toolkit.fluxcd.io"
_HOOKS = (f"{_ARGO}/hook", "helm.sh/hook")
_WAVE = f"{_ARGO}/sync-wave"
_RECREATES = "lets a sync replace the workload or delete and recreate it, which can restart every pod at once"
_SKIPS = "stops the sync from updating the workload, so neither a step nor an abort reaches the cluster"
_UNSAFE_ON_WORKLOADS = {
    (f"{_ARGO}/sync-options", "replace=true"): _RECREATES,
    (f"{_ARGO}/sync-options", "force=true"): _RECREATES,
    (f"{_ARGO}/hook", "skip"): _SKIPS,
    (f"{_FLUX}/force", "enabled"): _RECREATES,
    (f"{_FLUX}/reconcile", "disabled"): _SKIPS,
    (f"{_FLUX}/ssa", "ignore"): _SKIPS,
    (f"{_FLUX}/ssa", "ifnotpresent"): _SKIPS,
}
_HOOK_ON_WORKLOAD = "Argo CD deletes and recreates a hook at each sync, which restarts every pod. Remove it"
_HOOK = (
    "this hook no longer runs before or after a workload's change. Argo CD runs it with the namespace's "
    "other objects; Flux and apply: true create it at once, as an ordinary object. Use an init container or "
    "an external check, or remove it"
)
_WAVE_IGNORED = (
    "a sync wave does not order a workload and other objects, because they are synced separately. Commit "
    "what must come first on its own, and remove the annotation"
)


def lint_manifest(
    item: SourceItem,
    value: Object,
    raw: bytes,
    workload_kinds: Collection[str],
    *,
    publishes_passthrough: bool,
) -> SourceItem:
    """Return a classified document with its warnings, and with placeholders named in its problems."""
    if item.category is ItemCategory.KEPT:
        return item
    is_passthrough = item.category is ItemCategory.OTHER
    item = item.with_warnings(_check_own_annotations(value, raw, workload_kinds))
    if is_passthrough:
        item = item.with_warnings(check_unmanaged(value, workload_kinds, is_built=not item.document))
        item = item.with_warnings(check_sync_object(item.group, value))
        if not publishes_passthrough:
            return item  # the tool that applies it still substitutes its variables and runs its hooks
        key = ObjectKey(item.namespace, item.group, item.kind, item.name)
        item = item.with_warnings(warn_of_ungated(key, value))
    if is_passthrough or item.category in (ItemCategory.SPEC, ItemCategory.REFUSED):
        item = item.with_warnings(_check_sync_annotations(value, is_workload=not is_passthrough))
    if item.problems:
        item = replace(item, problems=blame_placeholders(item.problems, value))
    refused = {problem.path for problem in item.problems}
    return item.with_warnings(
        warning for warning in find_placeholders(value, raw) if warning.path not in refused
    )


def _check_own_annotations(
    manifest: Object, raw: bytes, workload_kinds: Collection[str]
) -> Iterator[Problem]:
    """Yield a warning for each annotation that is meant for gitops-rollout and is not read."""
    if b"gitops" not in raw.lower() and b"rollout.io" not in raw:
        return
    kind = _WORKLOAD if manifest["kind"] in workload_kinds else text(manifest["kind"])
    # `unmanaged` and `lint.documents` report these on the wrong kind.
    is_policy = text(manifest["apiVersion"]).startswith(f"{GROUP}/")
    reported = (POLICY_ANNOTATION, FOLDER_ANNOTATION) if is_policy else (POLICY_ANNOTATION,)
    for path, value in iter_scalars(manifest):
        if path is None or not _has_our_prefix(name := str(path[1])):
            continue
        in_annotations = path[0] == _ANNOTATIONS_PATH
        if name not in _READ_ON:
            message = _describe_unknown(name, in_annotations=in_annotations)
        elif not in_annotations:
            message = (
                f"this is read only in metadata.annotations of the {_READ_ON[name]} itself; move it there"
            )
        elif _READ_ON[name] != kind:
            message = (
                "" if name in reported else f"this is read only on a {_READ_ON[name]}; move or remove it"
            )
        else:
            message = "" if is_policy else _describe_bad_value(name, value)
        if message:
            yield Problem(path=format_path(path), code="ANNOTATION_IGNORED", message=message)


def _has_our_prefix(name: str) -> bool:
    prefix, slash, _ = name.partition("/")
    return bool(slash) and is_similar(prefix.lower(), GROUP)


def _describe_bad_value(name: str, value: Json) -> str:
    if not isinstance(value, str):
        return "an annotation's value must be a string; quote it"
    if name == VERSIONED_ANNOTATION and parse_flag(value) is None:
        return 'this value has no effect; write "false" to opt the ConfigMap out'
    if name == _MOVED_FROM and parse_workload_reference(value) is None:
        return "this value has no effect; name a workload, such as ms/old -n serving"
    return ""


def _describe_unknown(name: str, *, in_annotations: bool) -> str:
    word = name.partition("/")[2].lower()
    near = get_close_matches(word[:63], [known.partition("/")[2] for known in _READ_ON], n=1, cutoff=0.7)
    if near:
        return f"this name is not read; did you mean the annotation {GROUP}/{near[0]}?"
    # Elsewhere it is a label that gitops-rollout adds, or a selector for one.
    if not in_annotations or word.startswith(_GENERATED):
        return ""
    return (
        f"this annotation is not read; the known ones are {', '.join(sorted(_READ_ON))}. Steps and other "
        "rollout settings belong in a RolloutPolicy"
    )


# Warn about annotations for Argo CD, Flux and Helm that lose their effect, or that break a rollout. Each
# workload is synced on its own, apart from the other objects of its namespace, and its rollout is many syncs.
# So hooks and waves cannot order anything around it, and an option that applies to every sync applies to
# every step.


def _check_sync_annotations(manifest: Object, *, is_workload: bool) -> Iterator[Problem]:
    """Yield the warnings about one object's annotations."""
    for name, value in mapping(at(manifest, "metadata", "annotations")).items():
        path = f"metadata.annotations[{name}]"
        options = [option.strip() for option in text(value).split(",")]
        unsafe = [option for option in options if (name, option.lower()) in _UNSAFE_ON_WORKLOADS]
        if is_workload and unsafe:
            message = f"{','.join(unsafe)} {_UNSAFE_ON_WORKLOADS[name, unsafe[0].lower()]}. Remove it"
            yield Problem(path=path, code="SYNC_OPTION_UNSAFE", message=message)
        elif name in _HOOKS:
            yield Problem(path=path, code="HOOK_IGNORED", message=_HOOK_ON_WORKLOAD if is_workload else _HOOK)
        elif name == _WAVE and value not in ("0", 0):
            yield Problem(path=path, code="HOOK_IGNORED", message=_WAVE_IGNORED)
