"""A wrapper around `Kind.check` and `Kind.impact` that returns results in a form that is easy to assert."""

from copy import deepcopy
from dataclasses import dataclass

from gitops_rollout.api.impact import Impact
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.protocol import CheckResult, Kind


@dataclass(frozen=True)
class KindChecker:
    """Validates and compares manifests of one workload kind."""

    kind: Kind

    def checked(self, value: Object) -> CheckResult:
        """Validate a manifest and assert that validation did not modify it."""
        before = deepcopy(value)
        result = self.kind.check(value, "default")
        assert value == before
        return result

    def accepted(self, value: Object) -> Spec:
        """Assert that a manifest is valid and return its spec."""
        result = self.checked(value)
        assert result.spec is not None, [str(problem) for problem in result.problems]
        return result.spec

    def refused(self, value: Object) -> list[tuple[str, str]]:
        """Assert that a manifest is invalid and return the path and code of each problem."""
        result = self.checked(value)
        assert result.spec is None
        return [(problem.path, problem.code) for problem in result.problems]

    def warned(self, value: Object) -> list[tuple[str, str]]:
        """Return the path and code of each warning about a valid manifest."""
        return [(warning.path, warning.code) for warning in self.accepted(value).warnings]

    def update(self, old: Object, new: Object) -> Impact:
        """Return the impact of replacing one valid manifest with another."""
        return self.kind.impact(self.accepted(old), self.accepted(new))
