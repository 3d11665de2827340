"""Objects that the branch has shown and no record publishes: they leave by two keys as well (R6).

An outdated gate that is merged, a merge that is reverted before any pass, an older folder that is put back:
each shows a protected object. Whoever applied it never prunes it, and it would keep its GPUs for good.
"""

from gitops_rollout.api.values import Object, mapping
from gitops_rollout.kinds.protection import unprotected
from gitops_rollout.kinds.written import without
from gitops_rollout.revision.record import OURS
from gitops_rollout.rollout.state.draft import Draft, HeadScene
from gitops_rollout.rollout.strategies.registry import strategy_of


def retire_orphans(scene: HeadScene, draft: Draft) -> Draft:
    """Publish each orphan without its protection; the next gate that is taken removes it.

    It has no replicas meanwhile, unless requests may reach it: their way back is not in force yet (R14).
    """
    head, strategy = scene.head, strategy_of(scene.kind)
    ours = {graph.name for graph in draft.state.objects(scene.key.name)}
    orphans = {name: value for name, value in draft.state.orphans.items() if name not in ours}
    # What our last commit published leaves by its own strategy.
    recorded = {graph.name for graph in head.left.state.objects(scene.key.name) if graph.stage != "leaving"}
    protected = {name: one.objects[name] for one in reversed(head.shown) for name in one.protected}
    rerouted = any(one.rerouted for one in head.shown)
    for name in sorted(protected.keys() - ours - recorded):
        value = _unmarked(protected[name])
        orphans[name] = value if rerouted else strategy.emptied(scene.kind, value)
        pods = "keeps its pods" if orphans[name] == value else "is scaled to zero"
        said = f"the output branch held {name} without an approval: it {pods}, and the next gate removes it"
        draft = draft.note("ORPHAN_RETIRED", said)
    return draft if orphans == draft.state.orphans else draft.with_state(orphans=orphans)


def _unmarked(value: Object) -> Object:
    metadata = mapping(unprotected(value).get("metadata"))
    annotations = without(mapping(metadata.get("annotations")), (f"{OURS}/seq", f"{OURS}/digest"))
    return {**value, "metadata": {**metadata, "annotations": annotations}}
