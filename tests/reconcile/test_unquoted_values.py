"""A pipeline for Flux publishes no new value of a plain file that Flux would read differently."""

from copy import replace

import pytest

from tests.reconcile.support.deployments import deployment, dump
from tests.reconcile.support.specs import config, policy, serving

THING = "apiVersion: example.com/v1\nkind: Thing\nmetadata: {name: a, namespace: serving}\nspec: %s\n"
DATED = serving() + "            args: [--since, 2026-01-01]\n"
OPTED_IN = """\
---
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec: {workload: Deployment/chat, strategy: Parallel, renames: Accepted}
"""
FILES = {
    "word": THING % "{enabled: yes}",
    "key": THING % "{on: push}",
    "date": config().replace("'one'", "2026-01-01"),
    "workload": DATED,
    "deployment": dump(deployment(stdin=True)).replace("stdin: true", "stdin: yes") + OPTED_IN,
}


def use_flux(world):
    world.configure(output=replace(world.pipeline.output, flux=True))


def list_codes(report):
    problems = (*report.problems, *(problem for each in report.workloads for problem in each.problems))
    return {problem.code for problem in problems}, {warning.code for warning in report.warnings}


def list_objects(world):
    return {path: blob for path, blob in world.tree().items() if path.startswith("rollouts/serving/")}


@pytest.mark.parametrize("name", FILES)
def test_new_value_is_refused(world, name):
    use_flux(world)
    world.commit({"specs/other.yaml": config("other", namespace="other"), "specs/a.yaml": FILES[name]})
    problems, warnings = list_codes(world.settle())
    assert ("UNQUOTED" in problems, "UNQUOTED" in warnings) == (True, False)
    assert not list_objects(world)


@pytest.mark.parametrize("name", FILES)
def test_published_value_stays_with_a_warning(world, name):
    world.commit({"specs/a.yaml": FILES[name]})
    assert "UNQUOTED" not in list_codes(world.settle())[1]
    before = list_objects(world)
    use_flux(world)
    problems, warnings = list_codes(world.settle())
    assert (problems, "UNQUOTED" in warnings) == (set(), True)
    assert list_objects(world) == before != {}


def test_workload_with_a_published_date_rolls_out_but_gets_no_other_date(world):
    world.commit({"specs/a.yaml": DATED})
    world.settle()
    use_flux(world)
    world.commit({"specs/a.yaml": DATED.replace("2026-01-01", "2026-02-02")})
    assert "UNQUOTED" in list_codes(world.settle())[0]
    assert not world.gates()
    world.commit({"specs/a.yaml": DATED.replace("engine:1", "engine:2")})
    assert not list_codes(world.settle())[0]
    assert world.gates()


@pytest.mark.parametrize(
    "text",
    [
        THING % "{enabled: true, day: '2026-01-01', time: 2026-01-01T00:00:00Z}",
        THING.replace("name: a,", "name: a, annotations: {day: 2026-01-01},") % "{}",
        policy(spec="{suspend: no}"),
    ],
)
def test_value_that_reaches_the_cluster_alike_or_not_at_all_is_accepted(world, text):
    use_flux(world)
    world.commit({"specs/chat.yaml": serving(), "specs/a.yaml": text})
    assert "UNQUOTED" not in set().union(*list_codes(world.settle()))
