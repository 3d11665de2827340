"""Read the ConfigMaps that a running workload uses, so that adopting it changes none of them."""

from dataclasses import replace

from gitops_rollout.api.errors import ClusterUnavailable, NotReadable
from gitops_rollout.api.problems import Problem
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.planner.state.inputs import Desired, LiveWorkload
from gitops_rollout.workloads.changes.references import find_config_maps


def add_live_config_maps(
    observer: ClusterObserver, running: LiveWorkload, desired: Desired
) -> LiveWorkload | Problem:
    """Add the live ConfigMaps, if the pipeline versions them. The permission to read them is optional."""
    if running.spec is None or desired.config_maps is None or not desired.config_maps.versioned:
        return running
    namespace, config_maps = running.spec.key.namespace, {}
    for name in find_config_maps(running.spec.text, namespace):
        try:
            config_maps[name] = observer.cluster.live("v1", "ConfigMap", namespace, name)
        except NotReadable:
            continue
        except ClusterUnavailable as error:
            return Problem(code="ADOPT_BLOCKED", message=f"cannot read its ConfigMap {name}: {error}")
    return replace(running, config_maps=config_maps)
