"""Ordinary mistakes in the source repository, as changes to its files."""

from collections.abc import Mapping
from enum import StrEnum

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Json, Object, at, mapping, text, with_at
from gitops_rollout.api.workload import WorkloadKey

_BROKEN_FILE = {
    "other-team/settings.yaml": b"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\ndata: {a: [\n"
}
_STRAY_FILE = {"other-team/values.yaml": b"replicaCount: 2\nimage: {tag: latest}\n"}
ROLLOUT_KIND = "RevisionRollout"


class Mistake(StrEnum):
    BROKEN_FILE = "another team's broken file"
    STRAY_FILE = "a stray values file"
    SUSPEND_BESIDE_BROKEN_FILE = "a suspend beside a broken file"
    REFUSED_SPEC = "a misspelt field in the spec"
    REFUSED_POLICY = "a misspelt field in the policy"
    BROKEN_POLICY = "a syntax error in the policy"

    @property
    def must_hold(self) -> bool:
        """Return whether the user may have meant to stop the rollout."""
        return self not in (Mistake.BROKEN_FILE, Mistake.STRAY_FILE)


def with_mistake(
    files: Mapping[str, bytes], mistake: Mistake, key: WorkloadKey, limits: Limits
) -> dict[str, bytes]:
    """Return the files of a valid source after a mistake."""
    if not mistake.must_hold:
        return {**files, **(_STRAY_FILE if mistake is Mistake.STRAY_FILE else _BROKEN_FILE)}
    kind = key.kind if mistake is Mistake.REFUSED_SPEC else ROLLOUT_KIND
    path, target, others = find_document(files, kind, key, limits)
    field = "suspended" if mistake in (Mistake.REFUSED_SPEC, Mistake.REFUSED_POLICY) else "suspend"
    changed: Json = with_at(target, ("spec", field), True)
    content = "---\n".join(emit(value) for value in (*others, mapping(changed)))
    if mistake is Mistake.BROKEN_POLICY:
        content += "status: [\n"
    beside = _BROKEN_FILE if mistake is Mistake.SUSPEND_BESIDE_BROKEN_FILE else {}
    return {**files, path: content.encode(), **beside}


def find_document(
    files: Mapping[str, bytes], kind: str, key: WorkloadKey, limits: Limits
) -> tuple[str, Object, list[Object]]:
    """Return a file, the workload's document of a kind in it, and its other documents.

    A workload without a RevisionRollout gets one.
    """
    for path, raw in files.items():
        values = [mapping(document.value) for document in load(raw, limits) if document.value]
        for value in values:
            name = text(at(value, "spec", "workload")) or text(at(value, "metadata", "name"))
            if value.get("kind") == kind and name.rpartition("/")[2] == key.name:
                return path, value, [other for other in values if other is not value]
    rollout: Object = {
        "apiVersion": "gitops-rollout.io/v1alpha1",
        "kind": ROLLOUT_KIND,
        "metadata": {"name": key.name, "namespace": key.namespace},
        "spec": {"workload": f"{key.kind}/{key.name}"},
    }
    return "on-call/rollout.yaml", rollout, []
