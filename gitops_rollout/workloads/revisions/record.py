"""The `Revision` type, and its stored form as a ControllerRevision on the output branch.

The name, labels, annotations and data of a recorded revision never change. As in a StatefulSet, only its
number rises when an older revision is rolled out again. A checksum annotation, the seal, reveals manual
edits. Only our own labels are used, because Kthena deletes revisions labelled `modelserving.volcano.sh/name`.

The exceptions are prune protection, which it has while it is in use, and the annotation that lists its
ConfigMaps (see `config_maps`). The data, which the API server keeps immutable, has their plain names, and the
annotation says which of them stand for copies.
An adopted revision also gets its pod labels when it moves to a copy, at which time it has no pods.
"""

import json
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace

from gitops_rollout.api.config_maps import ConfigMapVersion, build_version, read_content
from gitops_rollout.api.json_values import Json, Object, at, mapping, text, with_at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.changes.references import rename_config_maps
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.rendering.prune_protection import APP_DELETION_PROTECTION, PRUNE_PROTECTION
from gitops_rollout.workloads.revisions.identity import FORMAT, data_digest
from gitops_rollout.workloads.values import without

LABEL_DOMAIN = "gitops-rollout.io"
"""The prefix of our labels and annotations."""
NO_INJECTION = Injection({})
CONFIG_MAPS_ANNOTATION = f"{LABEL_DOMAIN}/config-maps"
"""On a ControllerRevision: its ConfigMap versions, as JSON. Left out if it has none."""
COPY_OF_ANNOTATION = f"{LABEL_DOMAIN}/copy-of"
"""On the copy of a ConfigMap: the plain name."""
FindCopy = Callable[[str], ConfigMapVersion | None]
"""Returns the intact copy of a ConfigMap that has the given name, if there is one."""


@dataclass(frozen=True, slots=True)
class Revision:
    """One immutable version of the fields of a spec that shape pods."""

    id: str
    digest: str
    number: int
    """Its position in the history; the highest is the newest."""
    text: Object
    """A mapping, not a string: the spec's fields that shape pods, exactly as they were first written."""
    injection: Injection
    """The labels added to its pod templates. They are fixed, because changing them would restart pods."""
    commit: str
    """The source commit that introduced it; empty if unknown. Earlier releases recorded the source's head."""
    config_maps: tuple[ConfigMapVersion, ...] = ()
    """The content of its versioned ConfigMaps, by name. `text` names their copies where pods use those.

    A ConfigMap that pods use under its plain name is only listed once the source has changed it.
    """
    unrecorded_fields: tuple[str, ...] = ()
    """The fields of the spec in `text` that an earlier release left out of the record. They stay out."""

    def name(self, key: WorkloadKey) -> str:
        """Return the name of its ControllerRevision."""
        return f"{key.name}-{self.id}"


def build_controller_revision(
    key: WorkloadKey, revision: Revision, *, outlives_app: bool = True, protect: bool = False
) -> Object:
    """Build the ControllerRevision to write to the output branch.

    With `outlives_app`, it survives the deletion of its Argo CD Application. Only with `protect` does it also
    survive that of its Flux Kustomization, and the removal of its file.
    """
    annotations: Object = {
        f"{LABEL_DOMAIN}/format": str(FORMAT),
        f"{LABEL_DOMAIN}/digest": revision.digest,
        f"{LABEL_DOMAIN}/commit": revision.commit,
        f"{LABEL_DOMAIN}/injected": json.dumps(
            {name: dict(labels) for name, labels in revision.injection.labels.items()},
            sort_keys=True,
            separators=(",", ":"),
        ),
    }
    if revision.config_maps:
        listed = {
            version.name: {"copy": version.copy_name, "usesCopy": version.uses_copy}
            for version in revision.config_maps
        }
        annotations[CONFIG_MAPS_ANNOTATION] = json.dumps(listed, sort_keys=True, separators=(",", ":"))
    plain_names = {copy: name for name, copy in copy_names(revision.config_maps).items()}
    if outlives_app:
        annotations |= PRUNE_PROTECTION if protect else APP_DELETION_PROTECTION
    labels: Object = {
        f"{LABEL_DOMAIN}/kind": key.kind,
        f"{LABEL_DOMAIN}/workload": key.name,
        f"{LABEL_DOMAIN}/revision": revision.id,
    }
    manifest: Object = {
        "apiVersion": "apps/v1",
        "kind": "ControllerRevision",
        "metadata": {
            "name": revision.name(key),
            "namespace": key.namespace,
            "labels": labels,
            "annotations": annotations,
        },
        "revision": revision.number,
        "data": rename_config_maps(_recorded_text(revision), key.namespace, plain_names),
    }
    annotations[f"{LABEL_DOMAIN}/seal"] = _compute_seal(manifest)
    return manifest


def _recorded_text(revision: Revision) -> Object:
    if not revision.unrecorded_fields:
        return revision.text
    return {**revision.text, "spec": without(mapping(revision.text["spec"]), revision.unrecorded_fields)}


def copy_names(versions: Iterable[ConfigMapVersion]) -> dict[str, str]:
    """Map the plain name of each ConfigMap whose copy pods use to the name of that copy."""
    return {version.name: version.copy_name for version in versions if version.uses_copy}


def build_copy(
    key: WorkloadKey, version: ConfigMapVersion, *, protect: bool = False, outlives_app: bool = True
) -> Object:
    """Build the copy of a ConfigMap, protected as in `build_controller_revision`.

    The original's labels and annotations are left out: they are not part of the revision, and tools that
    select ConfigMaps by label would find every version.
    """
    protection = PRUNE_PROTECTION if protect else APP_DELETION_PROTECTION
    metadata: Object = {
        "name": version.copy_name,
        "namespace": key.namespace,
        "labels": {f"{LABEL_DOMAIN}/kind": key.kind, f"{LABEL_DOMAIN}/workload": key.name},
        "annotations": {COPY_OF_ANNOTATION: version.name, **(protection if outlives_app else {})},
    }
    content = version.content.to_json()
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "immutable": True, **content}


def read_copy(key: WorkloadKey, manifest: Json) -> ConfigMapVersion | None:
    """Parse a copy; None if it is not one of this workload, or if its content does not match its name."""
    content = read_content(mapping(manifest))
    if isinstance(content, Problem):
        return None
    name = text(at(manifest, "metadata", "annotations", COPY_OF_ANNOTATION))
    version = build_version(key.name, name, content)
    return version if version.copy_name == at(manifest, "metadata", "name") else None


def read_controller_revision(
    key: WorkloadKey, manifest: Json, find_copy: FindCopy = lambda _: None
) -> Revision | Problem:
    """Parse a recorded revision, or return a Problem if it is foreign, incomplete or edited."""
    annotations = mapping(at(manifest, "metadata", "annotations"))
    labels = mapping(at(manifest, "metadata", "labels"))
    number, data = at(manifest, "revision"), at(manifest, "data")
    if text(annotations.get(f"{LABEL_DOMAIN}/format")) != str(FORMAT):
        return _unusable_problem(
            f"its format is {annotations.get(f'{LABEL_DOMAIN}/format')!r}; this version reads {FORMAT}"
        )
    if (labels.get(f"{LABEL_DOMAIN}/kind"), labels.get(f"{LABEL_DOMAIN}/workload")) != (key.kind, key.name):
        return _unusable_problem("its labels name another workload")
    if not isinstance(number, int) or isinstance(number, bool) or not isinstance(data, dict):
        return _unusable_problem("it has no number or no data")
    if _compute_seal(mapping(manifest)) != annotations.get(f"{LABEL_DOMAIN}/seal"):
        return _unusable_problem("it was changed after it was recorded")
    revision = Revision(
        id=text(labels.get(f"{LABEL_DOMAIN}/revision")),
        digest=text(annotations.get(f"{LABEL_DOMAIN}/digest")),
        number=number,
        text=data,
        injection=_read_injection(annotations.get(f"{LABEL_DOMAIN}/injected")),
        commit=text(annotations.get(f"{LABEL_DOMAIN}/commit")),
    )
    if at(manifest, "metadata", "name") != revision.name(key):
        return _unusable_problem("its name does not match its revision")
    return _with_config_maps(key, revision, annotations.get(CONFIG_MAPS_ANNOTATION), find_copy)


def read_live_revision(key: WorkloadKey, live: Object, find_copy: FindCopy) -> Revision | Problem:
    """Parse a revision in the cluster, whose seal no longer fits: the server and the sync add metadata."""
    resealed = with_at(live, ("metadata", "annotations", f"{LABEL_DOMAIN}/seal"), _compute_seal(live))
    try:
        return read_controller_revision(key, resealed, find_copy)
    except ValueError:
        return _unusable_problem("its annotations were changed after it was recorded")


def _with_config_maps(
    key: WorkloadKey, revision: Revision, annotation: Json, find_copy: FindCopy
) -> Revision | Problem:
    """Add the ConfigMap versions that the annotation lists, and point the references at their copies."""
    versions = []
    for listed in mapping(json.loads(text(annotation) or "{}")).values():
        copy_name = text(at(listed, "copy"))
        if (version := find_copy(copy_name)) is None:
            return _unusable_problem(f"its ConfigMap {copy_name} is missing or was changed")
        versions.append(replace(version, uses_copy=at(listed, "usesCopy") is True))
    renamed = rename_config_maps(revision.text, key.namespace, copy_names(versions))
    return replace(revision, text=renamed, config_maps=tuple(versions))


def _compute_seal(manifest: Object) -> str:
    """Return a checksum of everything except the revision number, which may rise, and the seal itself.

    It covers the annotations too, because editing `injected` would restart pods just as editing the data
    would.
    """
    metadata = mapping(manifest.get("metadata"))
    annotations = {
        name: part
        for name, part in mapping(metadata.get("annotations")).items()
        if name != f"{LABEL_DOMAIN}/seal"
    }
    unsealed = {**manifest, "metadata": {**metadata, "annotations": annotations}}
    return data_digest({name: part for name, part in unsealed.items() if name != "revision"})


def _read_injection(annotation: Json) -> Injection:
    parsed: Json = json.loads(text(annotation) or "{}")
    return Injection(
        {
            component: {key: text(value) for key, value in mapping(labels).items()}
            for component, labels in mapping(parsed).items()
        }
    )


def _unusable_problem(why: str) -> Problem:
    return Problem(code="HISTORY_UNKNOWN", message=f"this revision cannot be used: {why}")
