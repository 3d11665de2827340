"""Collect the changes that `diff` could not compare, and leave out those that concern no model server."""

from dataclasses import dataclass, field

from gitops_rollout.api.problems import Problem


@dataclass
class Findings:
    reports_all: bool
    unknown: list[Problem] = field(default_factory=list)
    errors: list[Problem] = field(default_factory=list)
    notes: list[Problem] = field(default_factory=list)
    unrelated: int = 0
    """The number of changes that are left out."""

    def add_unknown(
        self, file: str, title: str, cause: str, code: str = "NOT_KNOWN", *, may_serve: bool = True
    ) -> None:
        if may_serve or self.reports_all:
            message = f"the effect on {title} is not known: {cause}"
            self.unknown.append(Problem(file or ".", code=code, message=message))
        else:
            self.unrelated += 1

    def add_skipped(self, file: str, reason: str) -> None:
        self.notes.append(Problem(file or ".", code="FILE_SKIPPED", message=f"it changed, but {reason}"))
