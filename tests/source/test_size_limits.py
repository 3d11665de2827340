"""Replicas and steps have limits, so that no input makes a pass or a simulation run for minutes."""

import pytest

from tests.reconcile.support.specs import policy, serving
from tests.source.source_repo import codes


@pytest.mark.parametrize(("count", "problems"), [(10_000, []), (10_001, [("specs/a.yaml", "RANGE")])])
def test_replicas(repo, count, problems):
    repo.write({"specs/a.yaml": serving(replicas=count), "specs/b.yaml": serving("other")})
    source = repo.read()
    assert (codes(source), len(source.specs)) == (problems, 2 - len(problems))


@pytest.mark.parametrize(("count", "problems"), [(100, []), (101, [("specs/a.yaml", "POLICY_INVALID")])])
def test_steps(repo, count, problems):
    steps = ", ".join(map(str, range(1, count)))
    repo.write({"specs/a.yaml": policy(spec=f"{{steps: [{steps}, 100%]}}")})
    assert codes(repo.read()) == problems
