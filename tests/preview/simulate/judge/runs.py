"""Start simulations under a `Judge`. The functions take the arguments of their namesakes in the product."""

from dataclasses import dataclass, fields

from gitops_rollout.preview.simulate import run
from tests.preview.simulate.judge.coverage import Coverage
from tests.preview.simulate.judge.definition import Violation
from tests.preview.simulate.judge.monitor import Judge


@dataclass(frozen=True, slots=True, kw_only=True)
class JudgedResult(run.SimulationResult):
    violations: tuple[Violation, ...]
    coverage: Coverage


def prepare_simulation(source, faults, seed=0, **options):
    return run.prepare_simulation(source, faults, seed, monitor=Judge(), **options)


def run_simulation(source, faults, seed=0, **options):
    simulation = prepare_simulation(source, faults, seed, **options)
    result, judge = run.complete_simulation(simulation), simulation.world.monitor
    return JudgedResult(
        **{field.name: getattr(result, field.name) for field in fields(result)},
        violations=tuple(dict.fromkeys(judge.violations)),
        coverage=judge.coverage,
    )
