"""llm-d's priorities and rewrites reach each revision's pool, or hold its route."""

import pytest
import yaml

from tests.reconcile.support.world import World
from tests.workloads.routes.pickers.specs import POOL, SERVING, files, objective

pytestmark = pytest.mark.slow

LABELLED_POOL = POOL.replace("serving}", "serving, labels: {tier: paid, app.kubernetes.io/instance: chat}}")
BY_INSTANCE = "poolSelector: {matchLabels: {app.kubernetes.io/instance: chat}}"


def published(world, kind):
    texts = (world.read(path) for path in world.tree() if path.endswith(".yaml"))
    return [value for text in texts for value in yaml.safe_load_all(text) if value.get("kind") == kind]


@pytest.mark.parametrize("others", [0, 12])
def test_each_revisions_pool_joins_the_pools_of_an_objective(tmp_path, others):
    written = [{"name": "chat"}, *({"name": f"other-{number}"} for number in range(others))]
    world = World(tmp_path)
    world.commit(files(objective=objective(f"poolRefs: {written}")))
    (report,) = world.settle().workloads
    (pool,) = report.state.routed.pools
    (value,) = published(world, "InferenceObjective")
    assert (value["metadata"]["name"], value["spec"]["poolRefs"]) == ("gold", [*written, {"name": pool.name}])
    assert world.gates()


@pytest.mark.parametrize(
    ("objectives", "holds"),
    [
        ([objective("poolSelector: {}")], False),
        ([objective("poolSelector: {matchLabels: {tier: paid}}")], False),
        ([objective("poolSelector: {matchLabels: {tier: free}}")], False),
        ([objective(BY_INSTANCE)], True),
        ([objective(BY_INSTANCE), objective("poolSelector: {}", name="same-priority")], True),
        ([objective("poolRef: {name: chat}", version="v1alpha2")], False),
    ],
    ids=["all", "inherited label", "other pool", "lost label", "other name", "single pool"],
)
def test_an_objective_that_would_miss_a_pool_holds_the_route(tmp_path, objectives, holds):
    world = World(tmp_path)
    world.commit(files(pool=LABELLED_POOL, objective="---\n".join(objectives)))
    (report,) = world.settle().workloads
    assert ("InferenceObjective serving/gold" in report.closed, not world.gates()) == (holds, holds)
    assert len(published(world, "InferenceObjective")) == len(objectives)


def test_a_pool_with_the_workloads_name_is_not_renamed(tmp_path):
    others = """\
{apiVersion: llm-d.ai/v1alpha2, kind: InferenceModelRewrite, metadata: {name: alias, namespace: serving},
 spec: {poolRef: {name: chat}}}
---
{apiVersion: a.io/v1, kind: Watch, metadata: {name: typed, namespace: serving},
 spec: {objectRef: {kind: ModelServing, name: chat}}}
---
{apiVersion: a.io/v1, kind: Watch, metadata: {name: untyped, namespace: serving}, spec: {of: chat}}
"""
    world = World(tmp_path)
    world.commit(files(others=others, rollout=files()["specs/rollout.yaml"].partition("  route:")[0]))
    world.settle()
    world.commit({"specs/chat.yaml": SERVING.replace("vllm:1", "vllm:2")})
    (warning,) = (found for found in world.poll().warnings if found.code == "GRAPH_RENAMED")
    assert "but Watch/typed, Watch/untyped names it" in warning.message
