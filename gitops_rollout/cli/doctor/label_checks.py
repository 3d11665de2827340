"""Check that Prometheus will store the revision labels, for the workloads whose checks need them.

Pods get the labels with their first rollout. Until then, only the monitors that scrape them can tell.
"""

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.onboarding.deploy.monitors import MONITOR_KINDS, advise_on_labels, find_monitors
from gitops_rollout.onboarding.proposal.cluster_facts import ClusterFacts, name_of
from gitops_rollout.rollout.state.facts import Answer, Finding


def check_monitors(observer: ClusterObserver | None, key: WorkloadKey, spec: Object) -> Finding:
    if observer is None:
        return _untested("no cluster is configured")
    objects: list[Object] = [{**spec, "metadata": {"name": key.name, "namespace": key.namespace}}]
    lists = [("monitoring.coreos.com/v1", kind, "") for kind in MONITOR_KINDS]
    reason = "no PodMonitor or ServiceMonitor selects its pods"
    for api_version, kind, namespace in (*lists, ("v1", "Service", key.namespace)):
        listed = observer.list_if_allowed(api_version, kind, namespace)
        if isinstance(listed, Unreadable):
            reason = listed.why
        else:
            objects += listed
    monitors = find_monitors(ClusterFacts(tuple(objects)))
    if edits := [edit for monitor in monitors for edit in advise_on_labels(monitor)]:
        return Finding(Answer.NO, f"its checks could not tell the revisions apart. {' '.join(edits)}")
    if not monitors:
        return _untested(reason)
    return Finding(Answer.YES, f"the revision labels are kept by {first_few([*map(name_of, monitors)])}")


def _untested(reason: str) -> Finding:
    return Finding(
        Answer.UNKNOWN,
        f"untested: {reason}. See that Prometheus keeps the revision labels (docs/operate/alerts.md)",
    )
