"""Apply the Flux `postBuild` that a kustomization states in an annotation to the output of its build."""

import posixpath
import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from typing import Literal

from pydantic import Field, ValidationError

from gitops_rollout.api.base_model import DocumentModel
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Document, Limits, iter_strings
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import at, mapping, text
from gitops_rollout.api.policy.parsing import API_VERSION
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.budget import TooLarge
from gitops_rollout.api.semantics.flux_variables import Variables, has_expressions, is_exempt, mark_for_flux
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.validation import validation_problems
from gitops_rollout.source.kustomize.kustomization_file import Kustomization, NotBuilt, load_values

POST_BUILD = "gitops-rollout.io/post-build"


class _Reference(DocumentModel):
    kind: Literal["ConfigMap", "Secret"]
    name: str
    optional: bool = False
    file: str = ""
    """Its manifest; empty if only the cluster has it."""

    def locate(self, folder: str) -> str:
        return posixpath.normpath(posixpath.join(folder, self.file)).lstrip("/")


class _PostBuild(DocumentModel):
    substitute: dict[str, str] = Field(default={})
    substitute_from: list[_Reference] = Field(default=[])
    substitute_strategy: Literal["WithVariables", "Always"] = "WithVariables"


def has_post_build(kustomization: Kustomization) -> bool:
    return at(kustomization.value, "metadata", "annotations", POST_BUILD) is not None


def list_variable_files(kustomization: Kustomization) -> list[str]:
    """Raises NotBuilt."""
    references = _parse(kustomization).substitute_from if has_post_build(kustomization) else ()
    return [reference.locate(kustomization.folder) for reference in references if reference.file]


def read_variables(
    kustomization: Kustomization, read: Callable[[str], bytes], limits: Limits
) -> Variables | None:
    """Return the variables of a build; None if it substitutes nothing. Raises NotBuilt."""
    if not has_post_build(kustomization):
        return None
    post_build = _parse(kustomization)
    if not (
        post_build.substitute or post_build.substitute_from or post_build.substitute_strategy == "Always"
    ):
        return None
    values: dict[str, str | None] = {}
    overriding: dict[str, str] = {}
    for reference in post_build.substitute_from:
        if reference.file:
            added = _read_values(reference, read(reference.locate(kustomization.folder)), limits)
            values |= added
            overriding |= dict.fromkeys(added, "")
        else:
            overriding = dict.fromkeys(values, f"{reference.kind} {reference.name}")
    return Variables(
        values | post_build.substitute,
        is_complete=all(reference.file for reference in post_build.substitute_from),
        overriding={
            name: later
            for name, later in overriding.items()
            if later and values[name] is not None and name not in post_build.substitute
        },
    )


def warn_of_overrides(documents: Iterable[Document], variables: Variables) -> Iterator[Problem]:
    """Warn if the documents use a value from Git that Flux may take from a later entry instead."""
    values = (
        document.value for document in documents if variables.overriding and not is_exempt(document.value)
    )
    strings = (string for value in values for string in iter_strings(value))
    used = {name for string in strings for name in re.findall(r"\$\$|\$\{(\w+)", string)}
    if names := sorted(used & variables.overriding.keys()):
        later = first_few(sorted({variables.overriding[name] for name in names}))
        message = (
            f"{POST_BUILD}: {first_few(names)} is published with its value from Git, although Flux lets the "
            f"later entry {later} override it. Give that entry its `file`, or list it first if it sets none "
            "of these"
        )
        yield Problem(path="metadata.annotations", code="OVERRIDE_IGNORED", message=message)


def substitute_document(document: Document, file: str, variables: Variables, limits: Limits) -> Document:
    """Substitute in the YAML text, as Flux does, so that a variable can be a number. Raises NotBuilt."""
    value = mapping(document.value)
    if (
        not has_expressions(value)
        or is_exempt(value)
        or is_encrypted(value)
        or value.get("apiVersion") == API_VERSION
    ):
        return document
    try:
        content, remaining = variables.substitute(emit(value))
    except TooLarge as error:
        raise NotBuilt("LIMIT", f"the variables of {file} cannot be substituted: {error}") from None
    result = mapping(load_single_or_none(content.encode(), limits))
    if not result:
        raise post_build_error(
            f"with these variables, a {value.get('kind')} in {file} is too large or not valid YAML"
        )
    result = mark_for_flux(result, remaining)
    return replace(document, value=result, raw=emit(result).encode())


def post_build_error(message: str) -> NotBuilt:
    return NotBuilt("KUSTOMIZE_FAILED", f"{POST_BUILD}: {message}", "metadata.annotations")


def _parse(kustomization: Kustomization) -> _PostBuild:
    written = text(at(kustomization.value, "metadata", "annotations", POST_BUILD))
    value = load_single_or_none(written.encode(), Limits())
    if not isinstance(value, dict):
        raise post_build_error("write Flux's postBuild as a string of YAML, after `|`")
    try:
        return _PostBuild.model_validate({name: field for name, field in value.items() if field is not None})
    except ValidationError as error:
        problem, *_ = validation_problems(_PostBuild, error, "KUSTOMIZE_FAILED")
        raise post_build_error(f"{problem.path}: {problem.message}") from None


def _read_values(reference: _Reference, raw: bytes, limits: Limits) -> dict[str, str | None]:
    try:
        manifests = [mapping(value) for value in load_values(raw, limits)]
    except NotBuilt as error:
        raise post_build_error(f"{reference.file}: {error}") from None
    for manifest in manifests:
        if (manifest.get("kind"), at(manifest, "metadata", "name")) != (reference.kind, reference.name):
            continue
        is_secret = reference.kind == "Secret" or is_encrypted(manifest)
        data = mapping(manifest.get("data")) | mapping(manifest.get("stringData"))
        # A ConfigMap may itself be applied with variables.
        return {
            name: value if isinstance(value, str) and not (is_secret or has_expressions(value)) else None
            for name, value in data.items()
        }
    raise post_build_error(
        f"{reference.file} has no {reference.kind} {reference.name}; correct or remove `file`"
    )
