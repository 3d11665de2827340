"""Do not report an accepted spec as refused only because the cluster's CRD is unknown. No I/O.

After the cache is lost, the bundled schema applies until the CRD can be read again. It may refuse fields that
the CRD has. If the workload's last accepted spec has the same problems, the CRD evidently allows them, so
they become one warning. The spec is still not accepted anew: the last accepted one stays in effect.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from datetime import datetime

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.paths import strip_indices
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.validation.upstream import is_from_bundled_crd

CRD_UNKNOWN = "CRD_UNKNOWN"


def excuse_known_problems(kind: Kind, planned: Plan, published: PublishedState, now: datetime) -> Plan:
    """Replace a plan's problems by a warning, if the bundled schema also finds them in the accepted spec."""
    state, problems = published.file.state, planned.problems
    if not problems or not all(map(is_from_bundled_crd, problems)):
        return planned
    accepted: set[tuple[str, str]] = set()
    for revision in published.history:
        manifest = kind.render(revision.text, state.accepted.controls, revision.injection, None)
        accepted |= _identities(kind.check(manifest, "default").problems)
    if not _identities(problems) <= accepted:
        return planned
    message = (
        f"{first_few([problem.path for problem in problems])} needs the cluster's CRD, which cannot be read. "
        "The last accepted spec stays in effect, and changes to it wait. `gitops-rollout doctor` says why"
    )
    warning = Problem(problems[0].file, problems[0].document, code=CRD_UNKNOWN, message=message)
    return replace(planned, problems=(), notes=(*planned.notes, warning), look_again=now)


def _identities(problems: Iterable[Problem]) -> set[tuple[str, str]]:
    return {(strip_indices(problem.path), problem.message) for problem in problems}


def without_excused(
    problems: Iterable[Problem],
    refused: Mapping[WorkloadKey, Collection[Problem]],
    reports: Iterable[WorkloadReport],
) -> Iterator[Problem]:
    """Yield the source's problems, except those of the `refused` workloads that were excused."""
    keys = (report.key for report in reports if any(note.code == CRD_UNKNOWN for note in report.notes))
    excused = {problem for key in keys for problem in refused.get(key, ())}
    return (problem for problem in problems if problem not in excused)
