"""Count how often a pod of the candidate is replaced without becoming Ready.

Kthena deletes a pod at its first restart, so a crash loop shows only as one new pod after another, and the
exit code disappears with each. The rollout file therefore records one starting pod for each component. If a
later pass finds another starting pod in its place, that is one replacement, however far apart the passes are.
Each failed pod that the watch has seen in between is one more.

Following a single pod means that an eviction counts once, whatever the size of its group. A pod that has not
run is ignored. A commit is made only for a new pod or a new kind of crash, and replacements end in an abort.
"""

from collections.abc import Sequence
from dataclasses import replace

from gitops_rollout.api.text.wording import plural
from gitops_rollout.planner.state.facts import PodHealth, StartingPod
from gitops_rollout.planner.state.model import Crash, WatchedPod


def watch_pods(
    watched: Sequence[WatchedPod], pods: PodHealth, *, is_slow: bool, since: str = ""
) -> tuple[WatchedPod, ...]:
    """Update the watched pods. A pod without a crash is only taken up if the start `is_slow`.

    Pods that had ended before the time `since`, or whose successor is Ready, no longer matter.
    """
    by_component = {pod.component: pod for pod in watched}
    current = [
        pod
        for pod in pods.starting
        if not pod.ended_at or (pod.ended_at >= since and pod.name not in pods.ready_names)
    ]
    for component in {pod.component for pod in current}:
        starting = [pod for pod in current if pod.component == component]
        crashed = next((pod for pod in starting if pod.crash), None)
        known = by_component.get(component)
        followed = _follow(known, starting, pods) if known is not None else None
        if followed is not None and (followed.crash or followed.replacements or crashed is None):
            by_component[component] = followed
        elif crashed is not None or is_slow:
            pod = crashed or starting[0]
            first = WatchedPod(component, pod.name, pod.uid, pod.created, 0, pod.crash)
            by_component[component] = _follow(first, starting, pods) or first
    return tuple(by_component[component] for component in sorted(by_component))


def _follow(known: WatchedPod, starting: Sequence[StartingPod], pods: PodHealth) -> WatchedPod | None:
    """Return the record of a watched pod or of its last replacement; None if it has become Ready."""
    same = next((pod for pod in starting if pod.uid == known.uid), None)
    if same is not None:
        known = replace(known, crash=_choose_crash(known.crash, same.crash))
        if not same.ended_at:
            return known
    if known.name in pods.ready_names:
        return None
    others = [pod for pod in starting if pod.created > known.created or not pod.ended_at]
    # Kthena reuses the name, unless it re-creates the group under another ordinal.
    successors = [pod for pod in others if pod.name == known.name]
    if not successors and (same is not None or known.name not in pods.names):
        # A pod that was created while this one ran is another replica.
        ended_at = same.ended_at if same is not None else ""
        successors = [pod for pod in others if pod.created > known.created and pod.created >= ended_at]
    if not successors:
        return known
    pod = next((pod for pod in successors if pod.ended_at), successors[-1])
    crash = _choose_crash(pod.crash, known.crash)
    successor = WatchedPod(known.component, pod.name, pod.uid, pod.created, known.replacements + 1, crash)
    return _follow(successor, starting, pods)


def _choose_crash(preferred: Crash | None, other: Crash | None) -> Crash | None:
    """Prefer the first, unless only the other one has its cause. An event may arrive after the exit."""
    crashes = filter(None, (preferred, other))
    return max(crashes, key=lambda crash: bool(crash.failedProbe or crash.detail), default=None)


def describe_watched(pod: WatchedPod) -> str:
    """Describe the replacements and the last crash of a watched pod; empty if there were none."""
    crash = pod.crash
    if not pod.replacements:
        if crash is not None and crash.is_eviction:
            return f"pod {pod.name} was evicted: {crash.detail}"
        return f"pod {pod.name} has crashed: {crash}" if crash else ""
    times = plural(pod.replacements, "time")
    replaced = f"pod {pod.name} was replaced at least {times} without becoming Ready"
    if crash is None:
        return replaced
    return f"{replaced}; {'the' if crash.is_eviction else 'its'} {crash}"
