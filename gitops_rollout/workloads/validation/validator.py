"""The validator that runs a kind's rules over one document.

A rule is a function that takes a document and yields problems. Each kind lists its rules in a `Validator`.
All rules run, so that users see every problem at once. A valid document is then split into its source text
(the fields that define a revision) and its controls (replicas, partition and the like).
"""

from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Protocol

from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import CanonicalResult
from gitops_rollout.api.semantics.crd_validation import validate_against_schema
from gitops_rollout.api.semantics.paths import strip_indices
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.workloads.protocol import CheckResult
from gitops_rollout.workloads.validation.upstream import (
    DEFAULT_RULES,
    Findings,
    UpstreamRules,
    schema_problem,
    webhook_problem,
)
from gitops_rollout.workloads.values import problem, without


class NamedDocument(Protocol):
    """A kind's read-only view of a document, which is passed to its rules."""

    @property
    def name(self) -> str: ...


@dataclass(frozen=True, slots=True)
class Validator[Document: NamedDocument]:
    """The validation rules of one kind, and the functions that split a valid document."""

    kind: str
    noun: str
    """The kind as it appears in messages, such as "a graph"."""
    api_versions: tuple[str, ...]
    error_rules: tuple[Callable[[Document], Iterator[Problem]], ...]
    """Rules whose problems reject the document. All of them run, in order."""
    warning_rules: tuple[Callable[[Document], Iterator[Problem]], ...]
    source_text: Callable[[Object], Object]
    controls_of: Callable[[Object], Object]
    schema_rule: Callable[[Document], Iterator[Problem]]
    """Validation against the bundled CRD. A problem is dropped if a rule already reported its path."""
    excusable_rules: tuple[Callable[[Document], Iterator[Problem]], ...] = ()
    """Rules whose errors the workload's policy may waive. The policy is not known at this point."""
    known_fields: Collection[str] = ()
    """Extra fields that the cluster's CRD has and the bundled one lacks, as paths without list indexes."""
    upstream: UpstreamRules = DEFAULT_RULES
    """Decides which of the rules that are copied from upstream apply, and holds the installed CRD."""
    own_fields: tuple[str, ...] = ()
    """Fields of `spec` that the kind's rules validate, because no released CRD has them."""

    def check(
        self, document: Document, value: Object, typed: CanonicalResult, default_namespace: str
    ) -> CheckResult:
        """Validate a document and split it if it is valid.

        `value` is the raw object, which is not mutated. `document` is the kind's view of it, and `typed` the
        result of checking it against its Go types.
        """
        problems = [*self._check_api_version_and_spec(value), *typed.problems]
        problems += check_annotation_size(value)
        by_rules = self.upstream.resolve(finding for rule in self.error_rules for finding in rule(document))
        problems += by_rules.errors
        by_schema = self._check_schema(document, value)
        problems += drop_already_reported(by_schema.errors, problems)
        excusable = [finding for rule in self.excusable_rules for finding in rule(document)]
        warnings = [*by_rules.warnings, *drop_already_reported(by_schema.warnings, by_rules.warnings)]
        warnings += drop_already_reported(self._warn_untyped_fields(typed), warnings)
        warnings += [finding for rule in self.warning_rules for finding in rule(document)]
        warnings = [*drop_already_reported(warnings, problems), *warn_unpublished_metadata(value)]
        if problems:
            return CheckResult(None, tuple(dict.fromkeys([*problems, *excusable])), tuple(warnings))
        namespace = text(at(value, "metadata", "namespace")) or default_namespace
        key = WorkloadKey(namespace, self.kind, document.name)
        spec = Spec(key, self.source_text(value), self.controls_of(value), tuple(warnings))
        if excusable:
            # Rejected for now, but the spec goes along as `CheckResult.excusable`, so that the caller can
            # still accept it if the policy waives these errors.
            return CheckResult(None, tuple(excusable), tuple(warnings), spec)
        return CheckResult(spec, (), tuple(warnings))

    def _check_schema(self, document: Document, value: Object) -> Findings:
        """Validate the spec against the installed CRD, or else against the bundled one."""
        schemas, api_version = self.upstream.schemas, text(value.get("apiVersion"))
        found: Iterable[Problem]
        if not schemas:
            found = self.schema_rule(document)
        elif api_version in schemas:
            spec = without(mapping(value.get("spec")), self.own_fields)
            found = [
                replace(finding, message=f"{finding.message} (checked against the installed CRD)")
                for finding in validate_against_schema(spec, schemas[api_version], "spec")
            ]
        else:
            message = f"the installed CRD does not serve {api_version}; write {' or '.join(schemas)}"
            found = [problem("apiVersion", "KIND", message)]
        # Later stages rely on the types, so those errors cannot be relaxed.
        mark = webhook_problem if schemas else schema_problem
        return self.upstream.resolve(
            finding if finding.code in ("TYPE", "KIND") else mark(finding.path, finding.code, finding.message)
            for finding in filter(self._should_report, found)
        )

    def _warn_untyped_fields(self, typed: CanonicalResult) -> Iterator[Problem]:
        """Warn about fields without a known Go type, unless the installed CRD has decided on them."""
        for path in typed.unknown:
            warning = problem(path, "UNKNOWN_FIELD", _unknown_field_message(path))
            if self._should_report(warning) and not (self.upstream.schemas and path.startswith("spec.")):
                yield warning

    def _should_report(self, finding: Problem) -> bool:
        """Return False for an unknown field that the settings declare to be in the cluster's CRD."""
        return finding.code != "UNKNOWN_FIELD" or strip_indices(finding.path) not in self.known_fields

    def _check_api_version_and_spec(self, value: Object) -> Iterator[Problem]:
        if value.get("apiVersion") not in self.api_versions:
            known = " or ".join(self.api_versions)
            message = f'"{text(value.get("apiVersion"))}" is not known; write {known}'
            yield problem("apiVersion", "KIND", message)
        if value.get("spec") is None:
            yield problem("spec", "REQUIRED", f"{self.noun} needs a spec")


def _unknown_field_message(path: str) -> str:
    top_level_key = path.split(".", maxsplit=1)[0].split("[", maxsplit=1)[0]
    if top_level_key in ("spec", "metadata"):
        return "unknown field: server-side apply refuses it unless your cluster knows it; check it"
    return "unknown field: it is not published and creates no revision; remove it, or fix its name"


def drop_already_reported(problems: Iterable[Problem], reported: Iterable[Problem]) -> list[Problem]:
    """Drop the problems whose path is already reported. An entry and its `.name` count as one path."""
    paths = {finding.path.removesuffix(".name") for finding in reported}
    return [finding for finding in problems if finding.path.removesuffix(".name") not in paths]


_MAX_ANNOTATION_BYTES = 256 * 1024


_UNPUBLISHED_METADATA = ("finalizers", "generateName", "ownerReferences")


def check_annotation_size(manifest: Object) -> Iterator[Problem]:
    """Check that the annotations fit within the API server's total size limit."""
    annotations = mapping(at(manifest, "metadata", "annotations"))
    size = sum(len(key.encode()) + len(text(part).encode()) for key, part in annotations.items())
    if size > _MAX_ANNOTATION_BYTES:
        message = f"{size} bytes of annotations, at most {_MAX_ANNOTATION_BYTES} are allowed"
        yield problem("metadata.annotations", "RANGE", message)


def warn_unpublished_metadata(manifest: Object) -> Iterator[Problem]:
    """Warn about metadata fields that are not copied to the output branch."""
    for field in _UNPUBLISHED_METADATA:
        if mapping(manifest.get("metadata")).get(field):
            yield problem(f"metadata.{field}", "NOT_PUBLISHED", "it is not published to the output branch")
