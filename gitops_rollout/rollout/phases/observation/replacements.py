"""Count how often a pod of the candidate is replaced without becoming Ready.

Kthena deletes a pod at its first restart, so a crash loop shows only as one new pod after another, and the
exit code disappears with each. The rollout file therefore records one starting pod for each component. If a
later pass finds another starting pod in its place, that is one replacement, however far apart the passes are.

Following a single pod means that an eviction counts once, whatever the size of its group. A pod that has not
run is ignored. A commit is made only for a new pod or a new kind of crash, and replacements end in an abort.
"""

from collections.abc import Sequence
from dataclasses import replace

from gitops_rollout.api.text.wording import plural
from gitops_rollout.rollout.state.facts import PodHealth, StartingPod
from gitops_rollout.rollout.state.model import WatchedPod


def watch_pods(watched: Sequence[WatchedPod], pods: PodHealth, *, is_slow: bool) -> tuple[WatchedPod, ...]:
    """Update the watched pods. A pod without a crash is only taken up if the start `is_slow`."""
    by_component = {pod.component: pod for pod in watched}
    for component in {pod.component for pod in pods.starting}:
        starting = [pod for pod in pods.starting if pod.component == component]
        crashed = next((pod for pod in starting if pod.crash), None)
        known = by_component.get(component)
        followed = _follow(known, starting, pods) if known is not None else None
        if followed is not None and (followed.crash or followed.replacements or crashed is None):
            by_component[component] = followed
        elif crashed is not None or is_slow:
            pod = crashed or starting[0]
            by_component[component] = WatchedPod(component, pod.name, pod.uid, pod.created, 0, pod.crash)
    return tuple(by_component[component] for component in sorted(by_component))


def _follow(known: WatchedPod, starting: Sequence[StartingPod], pods: PodHealth) -> WatchedPod | None:
    """Return the record of a watched pod or of its replacement; None if it has become Ready."""
    if same := next((pod for pod in starting if pod.uid == known.uid), None):
        return replace(known, crash=known.crash or same.crash)
    if known.name in pods.ready_names:
        return None
    # Kthena reuses the name, unless it re-creates the group under another ordinal.
    if known.name in pods.names:
        successors = [pod for pod in starting if pod.name == known.name]
    else:
        successors = [pod for pod in starting if pod.created > known.created]
    if not successors:
        return known
    pod = successors[-1]
    return WatchedPod(
        known.component, pod.name, pod.uid, pod.created, known.replacements + 1, pod.crash or known.crash
    )


def describe_watched(pod: WatchedPod) -> str:
    """Describe the replacements and the last crash of a watched pod; empty if there were none."""
    times = plural(pod.replacements, "time")
    parts = [f"was replaced {times} without becoming Ready"] if pod.replacements else []
    if pod.crash is not None:
        parts.append(f"its {pod.crash}" if parts else f"has crashed: {pod.crash}")
    return f"pod {pod.name} {'; '.join(parts)}" if parts else ""
