"""The rules of a kind, and what they make of one document: every problem in one pass."""

from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass
from typing import Generic, Protocol, TypeVar

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Object, at, text
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.kinds.metadata import dropped, sizes
from gitops_rollout.kinds.protocol import Checked
from gitops_rollout.kinds.written import problem
from gitops_rollout.semantics.canonical import Typed
from gitops_rollout.semantics.paths import without_places


class Named(Protocol):
    """A document as the rules of its kind read it."""

    @property
    def name(self) -> str: ...


_Document = TypeVar("_Document", bound=Named)


@dataclass(frozen=True, slots=True)
class Rules(Generic[_Document]):
    """What a kind asks of its documents; `noun` is what people call one of them.

    Refusals and warnings are asked in order, all of them; a document without refusals is split into
    source text and controls.
    """

    kind: str
    noun: str
    api_versions: tuple[str, ...]
    refusals: tuple[Callable[[_Document], Iterator[Problem]], ...]
    warnings: tuple[Callable[[_Document], Iterator[Problem]], ...]
    source_text: Callable[[Object], Object]
    controls_of: Callable[[Object], Object]
    structure: Callable[[_Document], Iterator[Problem]]
    """What the schema of the CRD refuses. Where a refusal above says the same, only that is told."""
    excusable: tuple[Callable[[_Document], Iterator[Problem]], ...] = ()
    """Refusals that the policy of a workload may excuse, which nobody knows here."""
    known: Collection[str] = ()
    """Fields that the CRD of the cluster has although ours does not: paths without places in lists."""

    def check(self, document: _Document, value: Object, typed: Typed, default_namespace: str) -> Checked:
        """Check `document`, which is `value` under its types, `typed`; `value` is not mutated."""
        problems = [*self._kind(value), *typed.problems]
        problems += sizes(value)
        problems += [found for rule in self.refusals for found in rule(document)]
        problems += unreported(filter(self._unsaid, self.structure(document)), problems)
        excusable = [found for rule in self.excusable for found in rule(document)]
        unknown = (problem(path, "UNKNOWN_FIELD", _unknown(path)) for path in typed.unknown)
        warnings = [*filter(self._unsaid, unknown)]
        warnings += [found for rule in self.warnings for found in rule(document)]
        warnings = [*unreported(warnings, problems), *dropped(value)]
        if problems:
            return Checked(None, tuple(dict.fromkeys([*problems, *excusable])), tuple(warnings))
        namespace = text(at(value, "metadata", "namespace")) or default_namespace
        key = WorkloadKey(namespace, self.kind, document.name)
        spec = Spec(key, self.source_text(value), self.controls_of(value), tuple(warnings))
        if excusable:
            return Checked(None, tuple(excusable), tuple(warnings), spec)
        return Checked(spec, (), tuple(warnings))

    def _unsaid(self, found: Problem) -> bool:
        """Say whether nobody has said that the CRD of the cluster has this field."""
        return found.code != "UNKNOWN_FIELD" or without_places(found.path) not in self.known

    def _kind(self, value: Object) -> Iterator[Problem]:
        if value.get("apiVersion") not in self.api_versions:
            known = " or ".join(self.api_versions)
            message = f'"{text(value.get("apiVersion"))}" is not known; write {known}'
            yield problem("apiVersion", "KIND", message)
        if value.get("spec") is None:
            yield problem("spec", "REQUIRED", f"{self.noun} needs a spec")


def _unknown(path: str) -> str:
    if path.split(".", maxsplit=1)[0].split("[", maxsplit=1)[0] in ("spec", "metadata"):
        return "unknown field: server-side apply refuses it unless your CRD has it; check it"
    return "unknown field: it is not published and makes no revision; remove it, or fix its name"


def unreported(found: Iterable[Problem], reported: Iterable[Problem]) -> list[Problem]:
    """Leave out what is told already, of the same value or of the name that it goes by."""
    places = {one.path.removesuffix(".name") for one in reported}
    return [one for one in found if one.path.removesuffix(".name") not in places]
