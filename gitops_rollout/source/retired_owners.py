"""The record of the old owners that a hand-over has retired in Git, and the warnings about edits to them.

Their files are often outside `source.paths`, so the record is at the root of the repository. Its name has no
extension, so that no sync tool takes it for a manifest.
"""

import hashlib
import json
import posixpath
import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass, field, fields

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.decoding import to_utf8
from gitops_rollout.infra.ports import Trees
from gitops_rollout.source.application_sets import NotGenerated, generate_applications
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.sync_overlays import PATCH_FIELDS, title_of

RECORD_FILE = ".retired-owners"
SKIP_RECONCILE = "argocd.argoproj.io/skip-reconcile"
_HEADER = "# Written by `gitops-rollout adopt --take`. `gitops-rollout give-back` reverses these changes.\n"
_WITHOUT_EFFECT = ("suspend", "interval", "retryInterval", "timeout", "info", "revisionHistoryLimit")
_NOT_RENDERED = (
    *("project", "destination.server", "destination.name", "ignoreDifferences", "syncPolicy.syncOptions"),
    *("serviceAccountName", "kubeConfig", "dependsOn", "driftDetection"),
)
"""The fields of a HelmRelease or Application that only steer how its objects are applied."""


@dataclass(frozen=True, slots=True)
class RetiredOwner:
    pipeline: str
    kind: str
    namespace: str
    name: str
    file: str
    declaration: str
    """The document in that file, as KIND/NAME. It may be an ApplicationSet."""
    rendered: bool
    """Whether the pipeline renders that document, so that most edits take effect."""
    patch: str = ""
    """The file whose patch retires it. Without one, the document itself was changed."""
    digest: str = ""
    """Of the fields and patches whose edits no longer take effect."""
    kustomizations: tuple[str, ...] = ()
    """The files through which its parent builds it, and which the pipeline does not read."""
    templated: bool = False
    """Whether `file` is a chart's template, in which a marked block retires it."""


@dataclass(frozen=True, slots=True)
class RetirementRecord:
    owners: tuple[RetiredOwner, ...] = ()
    bootstrap: Mapping[str, list[str]] = field(default_factory=dict)
    """By pipeline, the new files that create the output's sync objects. The first is a sync object."""

    def render(self) -> str:
        """Return the content of the file; empty if it is not needed."""
        content: Object = {
            "owners": [asdict(owner) | {"kustomizations": [*owner.kustomizations]} for owner in self.owners],
            "bootstrap": {name: [*files] for name, files in self.bootstrap.items()},
        }
        return _HEADER + emit(content, sort=False) if self.owners or self.bootstrap else ""


def read_record(tree: Trees, commit: str) -> RetirementRecord | None:
    """Return None if the file is damaged."""
    if (raw := tree.read(commit, RECORD_FILE)) is None:
        return RetirementRecord()
    content = load_single_or_none(raw, Limits())
    if not isinstance(at(content, "owners"), list):
        return None
    names = [part.name for part in fields(RetiredOwner) if part.type is str]
    owners = (
        RetiredOwner(
            rendered=at(entry, "rendered") is True,
            templated=at(entry, "templated") is True,
            kustomizations=tuple(map(text, sequence(at(entry, "kustomizations")))),
            **{name: _text(entry, name) for name in names},
        )
        for entry in sequence(at(content, "owners"))
    )
    bootstrap = mapping(at(content, "bootstrap"))
    return RetirementRecord(
        tuple(owners), {name: [*map(text, sequence(files))] for name, files in bootstrap.items()}
    )


def _text(entry: Json, name: str) -> str:
    return str(at(entry, name) or "")


def mark_template(name: str) -> str:
    """Return the comment on the block of a chart's template that retires an Application."""
    return f"{{{{/* {name} is retired after a hand-over to gitops-rollout. See /{RECORD_FILE}. */}}}}"


def read_declared(owner: RetiredOwner, tree: Trees, commit: str) -> Object:
    """Return an owner as its file declares or generates it; empty if it is no longer there."""
    if owner.templated:
        return _read_templated(owner, tree, commit)
    documents = _read_documents(tree, commit, owner.file)
    named = [
        value
        for value in map(mapping, documents)
        if value.get("kind") and title_of(value) == owner.declaration
    ]
    named.sort(key=lambda value: at(value, "metadata", "namespace") != owner.namespace)
    if not named or named[0]["kind"] != "ApplicationSet":
        return named[0] if named else {}
    try:
        members = generate_applications(named[0], tree, commit, "")
    except NotGenerated:
        return mapping(at(named[0], "spec", "template"))
    return next((member for member in members if at(member, "metadata", "name") == owner.name), {})


def _read_templated(owner: RetiredOwner, tree: Trees, commit: str) -> Object:
    """Without helm, a template shows only whether it still has the owner's block."""
    if (template := tree.read(commit, owner.file)) is None:
        return {}
    annotations: Object = (
        {SKIP_RECONCILE: "true"} if mark_template(owner.name).encode() in to_utf8(template) else {}
    )
    metadata: Object = {"name": owner.name, "namespace": owner.namespace, "annotations": annotations}
    return {"kind": owner.kind, "metadata": metadata}


def compute_digest(owner: RetiredOwner, declared: Object, tree: Trees, commit: str) -> str:
    spec = mapping(declared.get("spec"))
    names = _NOT_RENDERED if owner.rendered else spec.keys() - _WITHOUT_EFFECT
    watched = {name: value for name in names if (value := at(spec, *name.split("."))) is not None}
    content = json.dumps([watched, *_list_patches(owner, tree, commit)], sort_keys=True)
    return hashlib.sha256(content.encode()).hexdigest()[:12]


def _list_patches(owner: RetiredOwner, tree: Trees, commit: str) -> Iterator[str]:
    """Yield the patches of its parent's kustomizations that name an owner."""
    named = re.compile(rf"name\W+{re.escape(owner.name)}(?![\w.-])")
    for file in owner.kustomizations:
        written = mapping(next(iter(_read_documents(tree, commit, file)), {}))
        for entry in (entry for name in PATCH_FIELDS for entry in sequence(written.get(name))):
            path = text(entry) or text(at(entry, "path"))
            place = posixpath.normpath(posixpath.join(file, "..", path))
            documents = _read_documents(tree, commit, place) if path and "\n" not in path else []
            for part in (json.dumps([entry, value], sort_keys=True) for value in documents or [None]):
                if owner.kind in part and named.search(part):
                    yield part


def _read_documents(tree: Trees, commit: str, file: str) -> list[Json]:
    with suppress(Unreadable):
        return [found.value for found in load(tree.read(commit, file) or b"", Limits())]
    return []


def warn_of_retired_owners(tree: Trees, commit: str, passed_on: Collection[ObjectKey]) -> Iterator[Problem]:
    if (record := read_record(tree, commit)) is None:
        message = "it cannot be read, so edits to retired sync objects go unnoticed. Restore it from Git"
        yield Problem(file=RECORD_FILE, code="NO_EFFECT", message=message)
        return
    for owner in record.owners:
        title = f"{owner.kind} {owner.name}"
        declared = read_declared(owner, tree, commit)
        digest = compute_digest(owner, declared, tree, commit)
        is_passed_on = any(
            (key.kind, key.namespace, key.name) == (owner.kind, owner.namespace, owner.name)
            for key in passed_on
        )
        if not declared:
            message = (
                f"the retired {title} is no longer here, so edits to it go unnoticed. In {RECORD_FILE}, "
                "correct its file, or remove its entry if you have deleted it"
            )
        elif not owner.patch and not _is_stopped(declared):
            message = (
                f"{title} is no longer retired, so a rebuilt cluster would start a second copy of its "
                "workloads. Undo that edit, or run: gitops-rollout give-back"
            )
        elif is_passed_on:
            message = f"{title} is retired, so it deploys nothing. Restore its ChartRelease, or delete it"
        elif digest != owner.digest:
            place = "" if owner.rendered else "the files that the pipeline reads, or "
            message = (
                f"{title} is retired, so this edit reaches no cluster. Make it in {place}the output's sync "
                f"objects. Then undo it here, or set its digest in {RECORD_FILE} to '{digest}'"
            )
        else:
            continue
        yield Problem(file=owner.file, code="OVERRIDE_IGNORED", message=message)


def _is_stopped(declared: Object) -> bool:
    is_skipped = at(declared, "metadata", "annotations", SKIP_RECONCILE) not in (None, "false")
    return is_skipped or at(declared, "spec", "suspend") is True
