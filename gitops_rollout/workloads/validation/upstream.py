"""Validation rules that are copied from a controller's webhook or CRD, and when they apply.

A copy goes out of date when upstream releases. So a rule marks its problems with `webhook_problem`,
`webhook_rule` or `schema_problem`, and `UpstreamRules.resolve` decides what becomes of them:

- A rule that the configured version lacks is dropped.
- A copy of the CRD is dropped when the installed CRD is known, because that is checked instead.
- A rule that the settings relax becomes a warning.
- So does a rule that only some versions have, if the version is merely assumed.
- Any other stays an error, and its message says how to relax it.

An unmarked problem is always an error. Leave a rule unmarked if it protects a rollout, or if later stages
rely on it.
"""

from collections.abc import Callable, Collection, Container, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import wraps
from typing import NamedTuple

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.crd_schema import Schema
from gitops_rollout.api.settings.relaxed_rules import UPSTREAM_CODES, RelaxedRule, relaxed_rule_for
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.protocol import CheckResult

_RELAXED = "only a warning, because of the relaxed rule"
_CRD_MAY_DIFFER = "If your CRD allows it"
_HOW = "`relaxedRules`, --relax-rule"


@dataclass(frozen=True, slots=True)
class UpstreamProblem(Problem):
    """A problem that the controller's webhook or CRD would report."""

    in_crd: bool = field(default=False, compare=False)
    """Whether the rule restates the CRD's OpenAPI schema. CEL rules count as the webhook's."""
    versions: Container[str] | None = field(default=None, compare=False)
    """The controller versions that have the rule; None for all."""


def webhook_problem(path: str, code: str, message: str, versions: Container[str] | None = None) -> Problem:
    """Create a problem that the webhook, or a CEL rule, of these versions reports."""
    return UpstreamProblem(path=path, code=code, message=message, versions=versions)


def schema_problem(path: str, code: str, message: str, versions: Container[str] | None = None) -> Problem:
    """Create a problem that follows from the CRD of these versions: a field, enum, limit or required key."""
    return UpstreamProblem(path=path, code=code, message=message, in_crd=True, versions=versions)


def check_enum(path: str, value: Json, allowed: Collection[str]) -> Iterator[Problem]:
    """Check a string against an enum of the CRD."""
    if isinstance(value, str) and value not in allowed:
        yield schema_problem(path, "ENUM", f'"{value}" is not one of {", ".join(filter(None, allowed))}')


def webhook_rule[**Arguments](
    versions: Container[str] | None = None,
) -> Callable[[Callable[Arguments, Iterable[Problem]]], Callable[Arguments, Iterator[Problem]]]:
    """Decorate a rule so that each of its problems is a `webhook_problem`, unless it is marked already."""

    def decorate(rule: Callable[Arguments, Iterable[Problem]]) -> Callable[Arguments, Iterator[Problem]]:
        @wraps(rule)
        def marked_rule(*args: Arguments.args, **kwargs: Arguments.kwargs) -> Iterator[Problem]:
            for finding in rule(*args, **kwargs):
                if isinstance(finding, UpstreamProblem):
                    yield finding
                else:
                    yield webhook_problem(finding.path, finding.code, finding.message, versions)

        return marked_rule

    return decorate


class Findings(NamedTuple):
    errors: tuple[Problem, ...]
    warnings: tuple[Problem, ...]


@dataclass(frozen=True, slots=True)
class UpstreamRules:
    """The facts about one kind's controller that decide which copied rules apply."""

    relaxed: tuple[RelaxedRule, ...] = ()
    schemas: Mapping[str, Schema] = field(default_factory=dict, hash=False)
    """The installed CRD's schema of `spec` for each API version that it serves; empty if it is not known."""
    version: str | None = None
    """The controller's version. With None, the rules of all versions apply."""
    assumed_because: str = ""
    """Why `version` is only an assumption, such as "`dynamoVersion` is not set"; empty if it is known."""

    def for_version(self, version: str | None) -> UpstreamRules:
        return replace(self, version=version)

    def resolve(self, problems: Iterable[Problem]) -> Findings:
        """Sort problems into errors and warnings, and drop those of rules that do not apply."""
        errors, warnings = [], []
        for finding in problems:
            if not isinstance(finding, UpstreamProblem):
                errors.append(finding)
            elif not self.applies(finding):
                continue
            elif rule := next((r for r in self.relaxed if r.matches(finding.code, finding.path)), None):
                warnings.append(_with_note(finding, f"This is {_RELAXED} {rule}"))
            elif self.assumed_because and finding.versions is not None:
                note = f"{self.version} refuses it; this is only a warning, because {self.assumed_because}"
                warnings.append(_with_note(finding, f"Version {note}"))
            else:
                errors.append(_with_note(finding, _way_out(finding)))
        return Findings(tuple(errors), tuple(warnings))

    def amend(self, result: CheckResult, problems: Iterable[Problem]) -> CheckResult:
        """Add the problems of further rules to the result of a validation."""
        errors, relaxed = self.resolve(problems)
        warnings = (*result.warnings, *relaxed)
        if errors:
            return CheckResult(None, (*result.problems, *errors), warnings)
        spec, excusable = (
            spec and replace(spec, warnings=warnings) for spec in (result.spec, result.excusable)
        )
        return CheckResult(spec, result.problems, warnings, excusable)

    def resolve_update(self, new: Spec, problems: Iterable[Problem]) -> tuple[Spec, tuple[Problem, ...]]:
        """Resolve an update's problems. Return `new` with the relaxed ones as warnings, and the errors."""
        errors, relaxed = self.resolve(problems)
        return replace(new, warnings=(*new.warnings, *relaxed)), errors

    def applies(self, finding: Problem) -> bool:
        """Return whether this version and this CRD have the rule that found a problem."""
        if not isinstance(finding, UpstreamProblem):
            return True
        if finding.in_crd and self.schemas:
            return False
        return finding.versions is None or self.version is None or self.version in finding.versions


DEFAULT_RULES = UpstreamRules()
"""Every copied rule applies, and none is relaxed."""
LIVE_RULES = UpstreamRules(tuple(map(RelaxedRule, sorted(UPSTREAM_CODES))))
"""The cluster has accepted a live object, so no copy of its schema or rules may make that unreadable."""


def is_relaxed(warning: Problem) -> bool:
    """Return whether a warning would be an error without a relaxed rule."""
    return _RELAXED in warning.message


def is_from_bundled_crd(error: Problem) -> bool:
    """Return whether the installed CRD, if it were known, would decide on an error instead."""
    return _CRD_MAY_DIFFER in error.message


def _way_out(finding: UpstreamProblem) -> str:
    entry = relaxed_rule_for(finding.code, finding.path)
    if finding.in_crd:
        return f"{_CRD_MAY_DIFFER}, name the CRD's file (`crds`, --crd) or relax {entry} ({_HOW})"
    return f"If your version allows it, relax {entry} ({_HOW})"


def _with_note(finding: Problem, note: str) -> Problem:
    return Problem(finding.file, finding.document, finding.path, finding.code, f"{finding.message}. {note}")
