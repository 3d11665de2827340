"""The first publication of a workload: what runs already stays as it runs (R3, R4, R9).

Nothing that runs restarts: its revision carries no label of ours, and is spelled as the cluster has it, for
Kthena's hash is of the spelling. What definitely does not run yet is born with its labels.
"""

from dataclasses import dataclass, replace

from gitops_rollout.api.policy import BUILT_IN
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Json, Object
from gitops_rollout.api.workload import Spec
from gitops_rollout.revision.history import History, free_name, injected, named_in_pods
from gitops_rollout.revision.identity import digest
from gitops_rollout.revision.record import UNTOUCHED, Revision
from gitops_rollout.rollout.routers.router_policy import needs_names
from gitops_rollout.rollout.state.draft import Scene
from gitops_rollout.semantics.canonical import same


@dataclass(frozen=True, slots=True)
class First:
    """What is published first, and what there is to say of it."""

    revision: Revision
    controls: Object
    notes: tuple[Problem, ...] = ()
    uid: str | None = None


def first(scene: Scene, spec: Spec) -> First:
    """Give what is published first: the source's spec, or what runs where that is another one."""
    running = scene.running
    if running is None:
        return First(_revision(scene, spec.text, scene.commit), spec.controls, (_UNSEEN,))
    if running.spec is None:
        return First(_born(scene, spec), spec.controls)
    live = running.spec
    if not same(scene.kind.canonical(live.text), scene.kind.canonical(spec.text)):
        return First(_revision(scene, live.text, ""), live.controls, (_OTHER,), running.uid)
    text = spec.text if _within(spec.text.get("spec"), live.text.get("spec")) else live.text
    return First(_revision(scene, text, scene.commit), spec.controls, (), running.uid)


_UNSEEN = Problem(
    code="ADOPTED_UNSEEN",
    message="published without checking the cluster: if it already runs, make sure that it runs this spec",
)
_OTHER = Problem(
    code="ADOPTED_OTHER",
    message="the running workload differs from the source: its pods stay, and a gate offers the source's "
    "spec next",
)


def _revision(scene: Scene, text: Object, commit: str) -> Revision:
    full = digest(scene.kind.canonical(text))
    return Revision(free_name(History(), full), full, 1, text, UNTOUCHED, commit)


def _born(scene: Scene, spec: Spec) -> Revision:
    """Give a revision of which no pod runs yet: labels restart nothing."""
    bare = _revision(scene, spec.text, scene.commit)
    policy = scene.desired.policy or BUILT_IN
    kind = scene.kind.under(policy.strategy)
    whole = None if kind.labels_by_component(spec.controls) else bare.id
    labels = injected(kind, None, spec.text, whole)
    named = needs_names(kind, policy, spec.text)
    return replace(bare, injection=named_in_pods(labels, None, bare.id) if named else labels)


def _within(written: Json, live: Json) -> bool:
    """Say whether all that is written is there just so: what is there besides, the server filled in."""
    if isinstance(written, dict):
        there = live if isinstance(live, dict) else {}
        return all(_within(value, there.get(name)) for name, value in written.items())
    if isinstance(written, list) and isinstance(live, list):
        return len(written) == len(live) and all(map(_within, written, live))
    return written == live and isinstance(written, bool) is isinstance(live, bool)
