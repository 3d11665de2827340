"""Choose the production cluster that gets a change first, and let the others wait for it."""

import posixpath
import re
from collections.abc import Collection, Sequence
from dataclasses import replace

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import at
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.setup.proposal.layout import Environment
from gitops_rollout.setup.proposal.settings import Notes
from gitops_rollout.source.counterparts import infer_counterparts
from gitops_rollout.source.derivation.steps import total_size
from gitops_rollout.source.survey.units import DEFAULT_PIPELINE, environment_rank
from gitops_rollout.workloads.registry import kind_named

_PRODUCTION = environment_rank("production")
_REGION = re.compile(
    r"\b(canary|eu|us|uk|ap|emea|apac|asia|europe|america)\b|(east|west|north|south|central)(\b|\d|us|eu|asia)"
)
_PRIVATE = re.compile(r"\b(base|bench|benchmark|ci|demo|kind|lab|local|minikube|perf|preview)\b")


def is_production(name: str) -> bool:
    """Return whether a pipeline is named after production, or only after a region."""
    rank = environment_rank(name)
    if rank is not None:
        return rank == _PRODUCTION
    return bool(_REGION.search(name)) and not _PRIVATE.search(name)


def order_production(
    environments: Sequence[Environment],
    first: str,
    existing: Sequence[Pipeline],
    with_context: Collection[str],
    notes: Notes,
) -> list[Environment]:
    """Return the environments in rollout order. Raises BadSettings if `first` cannot go first.

    Each workload starts in the first production pipeline that has it. The `existing` pipelines keep their
    order, unless the user has chosen `first`.
    """
    production = _find_production(environments, {first, *with_context})
    names = [environment.name for environment in production]
    if first and first not in names:
        choices = f"choose one of {', '.join(names)}" if names else "the source has none"
        raise BadSettings(f"--first: {first} is not a production pipeline; {choices}")
    earlier_stages = [found for found in environments if found.name not in names]
    ranked = [found.name for found in earlier_stages if environment_rank(found.name) is not None]
    staging = tuple(name for name in ranked if environment_rank(name) == environment_rank(ranked[-1]))

    present = {pipeline.name: pipeline.after for pipeline in existing}
    leading = [name for name in names if name in present and set(present[name]).isdisjoint(names)]
    production.sort(key=lambda found: (found.name != first, found.name not in leading, *_preference(found)))
    ordered = list(earlier_stages)
    for index, environment in enumerate(production):
        ordered.append(replace(environment, after=_choose_after(environment, production[:index], staging)))
    if existing:
        ordered = _keep_existing(ordered, existing, reordered=names if first and leading != [first] else ())
    _explain([found for found in ordered if found.name in names], notes, is_chosen=bool(first or existing))
    return ordered


def _find_production(environments: Sequence[Environment], clusters: Collection[str]) -> list[Environment]:
    """An unusual name counts if it is known to be a cluster, or if nothing else follows staging."""
    ranks = {environment_rank(found.name) for found in environments} - {None}
    follows_staging = bool(ranks) and _PRODUCTION not in ranks
    production = []
    for environment in environments:
        name = _describe(environment)
        if environment_rank(environment.name) is None:
            others = [other for other in environments if other is not environment]
            is_copy = any(_find_leader(key, environment, others) for key in environment.workloads)
            is_cluster = not _PRIVATE.search(name) and (follows_staging or environment.name in clusters)
            if is_copy and (is_cluster or is_production(name)):
                production.append(environment)
        elif is_production(name):
            production.append(environment)
    return production


def _describe(environment: Environment) -> str:
    """Return its name, or its folder's: a single folder that names no stage becomes the default pipeline."""
    return (
        posixpath.basename(environment.paths[0]) if environment.name == DEFAULT_PIPELINE else environment.name
    )


def _preference(environment: Environment) -> tuple[object, ...]:
    """Prefer a canary cluster, then one that tries most workloads, on the fewest GPUs and pods."""
    gpus = pods = running = 0
    for spec in environment.specs:
        if (kind := kind_named(spec.key.kind)) is None:
            continue
        # The survey keeps such a workload as the plain object that it is without a policy.
        parsed = kind.check(spec.text, spec.key.namespace).spec if at(spec.text, "kind") else None
        size = total_size(kind, parsed or spec)
        gpus += size.gpus
        pods += size.pods
        running += size.pods > 0
    name = _describe(environment)
    return not running, "canary" not in name, not is_production(name), -running, gpus, pods, name


def _find_leader(key: WorkloadKey, environment: Environment, others: Sequence[Environment]) -> str:
    """Return the first of `others` that has a counterpart of a workload; empty if none has."""
    file = environment.origins.get(key, "")
    for other in others:
        if infer_counterparts(key, file, other.origins, (environment.name, other.name)):
            return other.name
    return ""


def _choose_after(
    environment: Environment, earlier: Sequence[Environment], staging: tuple[str, ...]
) -> tuple[str, ...]:
    if not environment.workloads:  # it cannot be built, so it may hold any workload
        return (earlier[0].name,) if earlier else staging
    after: set[str] = set()
    for key in environment.workloads:
        leader = _find_leader(key, environment, earlier)
        after.update([leader] if leader else staging)
    return tuple(sorted(after))


def _keep_existing(
    environments: Sequence[Environment], existing: Sequence[Pipeline], reordered: Collection[str]
) -> list[Environment]:
    """Keep the order and `after` of the pipelines in the existing settings.

    If the source has gained an earlier environment, such as staging, they also wait for that one.
    """
    proposed = {environment.name: environment for environment in environments}
    new_stages = {name for name in proposed if not is_production(name) and environment_rank(name) is not None}
    new_stages -= {pipeline.name for pipeline in existing}
    kept = []
    for pipeline in existing:
        if pipeline.name in proposed and pipeline.name not in reordered:
            environment = proposed[pipeline.name]
            after = [name for name in pipeline.after if name in proposed]
            if len(after) == len(pipeline.after):
                after += [name for name in environment.after if name in new_stages]
                environment = replace(environment, after=tuple(after))
            kept.append(environment)
    names = {environment.name for environment in kept}
    return [*kept, *(environment for environment in environments if environment.name not in names)]


def _explain(production: Sequence[Environment], notes: Notes, *, is_chosen: bool) -> None:
    names = {environment.name for environment in production}
    leaders = [environment for environment in production if names.isdisjoint(environment.after)]
    for index, leader in enumerate(leaders):
        followers = [environment.name for environment in production if leader.name in environment.after]
        sentence = f"Production starts in {leader.name}, before {first_few(followers)}."
        if followers and is_chosen:
            notes.found.append(sentence)
        elif followers:
            notes.assumed.append(f"{sentence} To start elsewhere, use --first PIPELINE.")
        for key in sorted(leader.workloads):
            if rival := _find_leader(key, leader, leaders[:index]):
                notes.to_do.append(
                    f"A bad revision can reach {rival} and {leader.name} at once. Let one wait for the "
                    "other, with `after` or --first PIPELINE."
                )
                break
