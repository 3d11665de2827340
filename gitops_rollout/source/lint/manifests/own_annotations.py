"""Warn about `gitops-rollout.io/` annotations that are misspelt, misplaced or have a value without effect."""

from collections.abc import Collection, Iterator, Mapping
from difflib import get_close_matches

from gitops_rollout.api.config_maps import VERSIONED_ANNOTATION
from gitops_rollout.api.json_values import Json, Object, text
from gitops_rollout.api.policy.parsing import FOLDER_ANNOTATION, GROUP, POLICY_ANNOTATION
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.spelling.choices import parse_flag
from gitops_rollout.kinds.registry import parse_workload_reference
from gitops_rollout.semantics.paths import Path, format_path, iter_scalars
from gitops_rollout.source.classify.misspelt_kinds import is_similar
from gitops_rollout.source.counterparts import COUNTERPART_ANNOTATION
from gitops_rollout.source.model_servers import UNGATED_ANNOTATION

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


def check_own_annotations(manifest: Object, raw: bytes, workload_kinds: Collection[str]) -> Iterator[Problem]:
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
