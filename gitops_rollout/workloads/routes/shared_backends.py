"""Refuse to roll out an object that is only one part of a model server, such as its decode pods."""

from collections.abc import Iterator, Sequence

from gitops_rollout.api.json_values import at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.observation.pod_labels import PodLabels
from gitops_rollout.workloads.routes.neighbours import Neighbours, PodOwners, backend_selector
from gitops_rollout.workloads.routes.validation import invalid_policy


def check_shared_backends(
    key: WorkloadKey, pods: Sequence[PodLabels], neighbours: Neighbours, owners: PodOwners
) -> Iterator[Problem]:
    """Yield a problem for each pool or Service that spreads requests over these pods and others."""
    for kind in ("InferencePool", "Service"):
        for name, backend in neighbours.list_selecting(kind, pods):
            selector = backend_selector(backend)
            # A headless Service balances nothing. It lists pods, usually for Prometheus.
            if not selector or at(backend, "spec", "clusterIP") == "None":
                continue
            is_selected = any(pod.may_match({"matchLabels": selector}) for pod in pods)
            if is_selected and (others := owners.list_others(f"{key.kind} {key.name}", selector)):
                message = (
                    f"{kind} {name} selects the pods of {first_few(others)} too, so rolling out {key.name} "
                    "alone would mix revisions. Give each its own selector, or remove this RevisionRollout"
                )
                yield invalid_policy("workload", message)
