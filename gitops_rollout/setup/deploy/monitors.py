"""Fit the shipped PodMonitors to each engine's port, and to the monitors that the user has.

A pod that is scraped twice doubles every sum over its metrics, including those that autoscalers read. Our
monitors therefore drop the pods that another one selects, by repeating its selector as relabelings. A later
workload or revision is then scraped by exactly one of the two.
"""

import json
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, name_of, namespace_of, sequence, text
from gitops_rollout.api.metrics.pod_selectors import REVISION_LABEL, ROLE_LABEL
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.setup.deploy import shipped
from gitops_rollout.setup.proposal.settings import Notes
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.derivation.server_ports import find_port
from gitops_rollout.workloads.modelserving.observation.pod_labels import LABEL_DOMAIN, find_server_container
from gitops_rollout.workloads.modelserving.revision.canonical_form import roles_by_name
from gitops_rollout.workloads.observation.pod_labels import PodLabels
from gitops_rollout.workloads.registry import exposure_of
from gitops_rollout.workloads.revisions.record import NO_INJECTION

_ENGINE_MONITOR = "rollout-checks-kthena"
_ROUTER_MONITOR = "rollout-checks-kthena-router"
_GRAPH_MONITOR = "rollout-checks-dynamo"
DEFAULT_PORT = 8000
"""The port in deploy/checks/kthena."""
_ROUTER_LABELS = {"app.kubernetes.io/component": "kthena-router"}
_COMPONENT_TYPE = "nvidia.com/dynamo-component-type"
_GRAPH_PORTS: dict[str, tuple[Json, ...]] = {
    "frontend": ("http", 8000),
    **dict.fromkeys(("worker", "prefill", "decode"), ("system", 9090)),
}


@dataclass(frozen=True, slots=True)
class _ScrapeTarget:
    """A group of pods that one of the shipped PodMonitors selects."""

    monitor: str
    title: str
    namespace: str
    pod: PodLabels
    identity: Mapping[str, str]
    """A regular expression for each label that tells these pods from others, in every revision."""
    ports: tuple[Json, ...] = ()
    """The names and numbers of the port with the metrics; empty if any port may be the one."""
    engine_port: int | None = None


def list_targets(known: ClusterFacts) -> Iterator[_ScrapeTarget]:
    for key, manifest in known.workloads.items():
        for pod in exposure_of(manifest, key, NO_INJECTION).pods:
            component_type = text(pod.fixed.get(_COMPONENT_TYPE))
            if pod.fixed.get(f"{LABEL_DOMAIN}/entry") == "true":
                yield _describe_engine(key, manifest, pod)
            elif ports := _GRAPH_PORTS.get(component_type):
                identity = {_COMPONENT_TYPE: component_type}
                yield _ScrapeTarget(_GRAPH_MONITOR, key.name, key.namespace, pod, identity, ports)
    routers = {}
    # A Deployment shows all labels of its pods, so it comes last.
    for value in (*known.of_kind("Service"), *known.of_kind("Deployment")):
        labels = mapping(at(value, "spec", "template", "metadata", "labels") or at(value, "spec", "selector"))
        if _ROUTER_LABELS.items() <= labels.items():
            routers[namespace_of(value)] = PodLabels(labels)
    for namespace, pod in (routers or {"": PodLabels(_ROUTER_LABELS)}).items():
        yield _ScrapeTarget(_ROUTER_MONITOR, "Kthena's router", namespace, pod, {})


def _describe_engine(key: WorkloadKey, manifest: Object, pod: PodLabels) -> _ScrapeTarget:
    role = text(pod.fixed.get(f"{LABEL_DOMAIN}/role"))
    server = find_server_container(mapping(at(roles_by_name(manifest).get(role), "entryTemplate")))
    port = find_port(server)
    identity = {
        f"{LABEL_DOMAIN}/name": f"(?:r[0-9a-f]{{10}}-)?{re.escape(key.name)}",
        f"{LABEL_DOMAIN}/role": re.escape(role),
    }
    return _ScrapeTarget(
        _ENGINE_MONITOR, key.name, key.namespace, pod, identity, _name_port(server, port), port
    )


def _describe_deployment(key: WorkloadKey, manifest: Object) -> _ScrapeTarget:
    """Describe pods that need a monitor of their own, because no label is common to all such workloads."""
    (pod,) = exposure_of(manifest, key, NO_INJECTION).pods
    server = find_server_container(mapping(at(manifest, "spec", "template")))
    port = find_port(server)
    monitor = f"rollout-checks-{key.name}.{key.namespace}"
    return _ScrapeTarget(monitor, key.name, key.namespace, pod, {}, _name_port(server, port), port)


def _name_port(server: Object, port: int | None) -> tuple[Json, ...]:
    """Return the number of the port with the metrics, and the names that the container gives it."""
    number = port or DEFAULT_PORT
    declared = sequence(server.get("ports"))
    return number, *(at(entry, "name") for entry in declared if at(entry, "containerPort") == number)


MONITOR_KINDS = ("PodMonitor", "ServiceMonitor")
_REVISION_LABELS = ("gitops-rollout.io/revision", "gitops-rollout.io/role-revision")
_SHIPPED = (_ENGINE_MONITOR, _ROUTER_MONITOR, _GRAPH_MONITOR)
_NAMESPACE = "__meta_kubernetes_namespace"
_ANY = "[^;]*"


@dataclass(frozen=True, slots=True)
class _Scrape:
    """The pods that a PodMonitor scrapes, or that a ServiceMonitor scrapes through one Service."""

    monitor: Object
    namespaces: Sequence[str]
    """Empty for all."""
    selector: Object
    ports: Sequence[Json]
    """Names and numbers of pod ports. None stands for any port."""

    def selects(self, target: _ScrapeTarget) -> bool:
        return _reaches(self.namespaces, target.namespace) and target.pod.may_match(self.selector)

    def reads_port(self, target: _ScrapeTarget) -> bool:
        return any(port is None or not target.ports or port in target.ports for port in self.ports)


def fit_monitor(name: str, known: ClusterFacts, notes: Notes) -> list[Json]:
    """Return the relabelings to append to each endpoint of a shipped PodMonitor."""
    targets = [target for target in list_targets(known) if target.monitor == name]
    rules, scraped = _fit(targets, known, notes)
    unknown = {target.title for target in targets if target.engine_port is None and target not in scraped}
    if name == _ENGINE_MONITOR:
        engines = f"{first_few(sorted(unknown))} and of " if unknown else ""
        notes.assumed.append(
            f"The engines of {engines}later ModelServings serve /metrics on port {DEFAULT_PORT}. "
            "`doctor` checks it."
        )
    return rules


def build_monitor(
    key: WorkloadKey, manifest: Object, known: ClusterFacts, notes: Notes, *, namespace: str
) -> Object | None:
    """Return one PodMonitor for all revisions of a Deployment; None if the user's monitors scrape it."""
    target = _describe_deployment(key, manifest)
    rules, scraped = _fit([target], known, notes)
    if scraped:
        return None
    if target.engine_port is None:
        notes.assumed.append(f"{key.name} serves /metrics on port {DEFAULT_PORT}. `doctor` checks it.")
    (engines,) = shipped.read_objects("deploy/checks/kthena/podmonitor.yaml")
    (endpoint,) = map(mapping, sequence(at(engines, "spec", "podMetricsEndpoints")))
    spec: Object = {
        **mapping(engines["spec"]),
        "namespaceSelector": {"matchNames": [key.namespace]},
        "selector": at(manifest, "spec", "selector"),
        "podMetricsEndpoints": [{**endpoint, "relabelings": [*sequence(endpoint["relabelings"]), *rules]}],
    }
    return {**engines, "metadata": {"name": target.monitor, "namespace": namespace}, "spec": spec}


def _fit(
    targets: Sequence[_ScrapeTarget], known: ClusterFacts, notes: Notes
) -> tuple[list[Json], list[_ScrapeTarget]]:
    """Return the relabelings for one monitor's targets, and the targets that the user's monitors scrape."""
    ours = {*_SHIPPED, *(target.monitor for target in targets)}
    rules: list[Json] = []
    scraped: list[_ScrapeTarget] = []
    for scrape in _list_scrapes(known):
        selected = list(filter(scrape.selects, targets))
        covered = list(filter(scrape.reads_port, selected))
        if not covered or name_of(scrape.monitor) in ours:
            continue
        scraped += covered
        titles = first_few(sorted({target.title for target in covered}))
        notes.found.append(f"{_title(scrape.monitor)} scrapes {titles}, so the new monitors skip those pods.")
        if covered == selected:
            rules += _drop(scrape.namespaces, scrape.selector, {}, len(rules))
        else:
            for target in covered:
                rules += _drop([target.namespace], scrape.selector, target.identity, len(rules))
    rules += [_set_port(target) for target in targets if target.engine_port not in (None, DEFAULT_PORT)]
    return rules, scraped


def needs_labels(policy: Policy) -> bool:
    """Return whether a policy's checks select pods by the revision labels."""
    return any(
        not is_parallel(policy.strategy) or re.search(f"{REVISION_LABEL}|{ROLE_LABEL}", check.query or "")
        for step in policy.steps
        for check in step.checks
        if not check.external
    )


def find_monitors(known: ClusterFacts) -> list[Object]:
    """Return the monitors that checks read the workloads' pods through."""
    scrapes = list(_list_scrapes(known))
    found = {}
    for target in (target for target in list_targets(known) if target.monitor != _ROUTER_MONITOR):
        monitors = [
            scrape.monitor for scrape in scrapes if scrape.selects(target) and scrape.reads_port(target)
        ]
        # Ours skip the pods that another one scrapes.
        monitors = [monitor for monitor in monitors if not _is_fitted(monitor)] or monitors
        for monitor in [monitor for monitor in monitors if not advise_on_labels(monitor)] or monitors:
            found[_title(monitor)] = monitor
    return list(found.values())


def _is_fitted(monitor: Object) -> bool:
    return name_of(monitor) in _SHIPPED and any(
        rule.get("action") == "drop" for rule in _relabelings(monitor)
    )


def advise_on_labels(monitor: Object) -> list[str]:
    """Return the edit that lets checks use the user's monitor; none if it keeps the labels already."""
    kept = sequence(at(monitor, "spec", "podTargetLabels"))
    missing = [label for label in _REVISION_LABELS if label not in kept and not _is_copied(label, monitor)]
    if not missing:
        return []
    patch = json.dumps({"spec": {"podTargetLabels": [*kept, *missing]}}, separators=(",", ":"))
    namespace = ["-n", namespace_of(monitor)] if namespace_of(monitor) else []
    command = ["kubectl", *namespace, "patch", text(monitor["kind"]).lower(), name_of(monitor)]
    command += ["--type", "merge", "-p", patch]
    return [f"Let {_title(monitor)} keep the revision labels: `{shlex.join(command)}`"]


def _is_copied(label: str, monitor: Object) -> bool:
    """Return whether a relabeling stores a pod label under the name that `podTargetLabels` would give it."""
    source = _meta_label(label)
    for rule in _relabelings(monitor):
        if rule.get("targetLabel") == source.removeprefix(_meta_label("")):
            return True
        if text(rule.get("action")).lower() == "labelmap" and rule.get("replacement") in (None, "$1", "${1}"):
            prefix, _, group = text(rule.get("regex")).partition("(")
            if prefix == _meta_label("") and source.startswith(prefix + group.rstrip(".+*)")):
                return True
    return False


def _relabelings(monitor: Object) -> list[Object]:
    endpoints = sequence(at(monitor, "spec", "podMetricsEndpoints") or at(monitor, "spec", "endpoints"))
    return [mapping(rule) for endpoint in endpoints for rule in sequence(at(endpoint, "relabelings"))]


def _title(monitor: Object) -> str:
    return f"{monitor['kind']} " + f"{namespace_of(monitor)}/{name_of(monitor)}".lstrip("/")


def _list_scrapes(known: ClusterFacts) -> Iterator[_Scrape]:
    for monitor in known.of_kind(*MONITOR_KINDS):
        if _is_unused(monitor, known):
            continue
        spec = mapping(monitor.get("spec"))
        selector = mapping(spec.get("selector"))
        names = sequence(at(spec, "namespaceSelector", "matchNames")) or [namespace_of(monitor)]
        namespaces = [] if at(spec, "namespaceSelector", "any") else [text(name) for name in names if name]
        # Another path, such as a mesh proxy's /stats/prometheus, has other metrics.
        endpoints = [
            endpoint
            for endpoint in map(mapping, sequence(spec.get("podMetricsEndpoints") or spec.get("endpoints")))
            if (text(endpoint.get("path")) or "/metrics").rstrip("/").endswith("/metrics")
        ]
        if monitor["kind"] == "PodMonitor":
            yield _Scrape(monitor, namespaces, selector, list(_list_pod_ports(endpoints, None)))
            continue
        for service in known.of_kind("Service"):
            namespace = namespace_of(service)
            pods = mapping(at(service, "spec", "selector"))
            if pods and _reaches(namespaces, namespace) and _labels_of(service).may_match(selector):
                ports = list(_list_pod_ports(endpoints, service))
                yield _Scrape(monitor, [namespace] if namespace else namespaces, {"matchLabels": pods}, ports)


def _is_unused(monitor: Object, known: ClusterFacts) -> bool:
    """Return whether there are Prometheus objects, and none of them selects the monitor."""
    field = "podMonitorSelector" if monitor["kind"] == "PodMonitor" else "serviceMonitorSelector"
    selectors = [at(server, "spec", field) for server in known.of_kind("Prometheus")]
    return bool(selectors) and not any(
        isinstance(selector, dict) and _labels_of(monitor).may_match(selector) for selector in selectors
    )


def _list_pod_ports(endpoints: Sequence[Object], service: Object | None) -> Iterator[Json]:
    for endpoint in endpoints:
        name = endpoint.get("port")
        if service is None or not name:
            yield name or endpoint.get("portNumber") or endpoint.get("targetPort")
            continue
        for entry in map(mapping, sequence(at(service, "spec", "ports"))):
            if entry.get("name") == name:
                yield entry.get("targetPort") or entry.get("port")


def _labels_of(value: Object) -> PodLabels:
    return PodLabels(mapping(at(value, "metadata", "labels")))


def _reaches(namespaces: Sequence[str], namespace: str) -> bool:
    return not namespaces or not namespace or namespace in namespaces


def _drop(
    namespaces: Sequence[str], selector: Object, identity: Mapping[str, str], number: int
) -> list[Json]:
    """Return the relabelings that drop the selected pods. `number` keeps their temporary labels unique."""
    rules: list[Json] = []
    conditions = [(_NAMESPACE, _one_of(namespaces) if namespaces else _ANY)]
    conditions += [(_meta_label(label), pattern) for label, pattern in identity.items()]
    for label, value in mapping(selector.get("matchLabels")).items():
        conditions.append((_meta_label(label), _one_of([value])))
    for expression in map(mapping, sequence(selector.get("matchExpressions"))):
        label = text(expression.get("key"))
        operator = expression.get("operator")
        values = _one_of(sequence(expression.get("values")))
        if operator == "In":
            conditions.append((_meta_label(label), values))
        elif operator == "NotIn":
            # Prometheus's regular expressions have no negation.
            mark = f"__tmp_excluded_{number + len(rules)}"
            rules.append(
                {**_matching([(_meta_label(label), values)]), "targetLabel": mark, "replacement": "x"}
            )
            conditions.append((mark, ""))
        else:
            conditions.append((_meta_label(label, "labelpresent"), "true" if operator == "Exists" else ""))
    return [*rules, {"action": "drop", **_matching(conditions)}]


def _set_port(target: _ScrapeTarget) -> Object:
    conditions = [
        (_NAMESPACE, target.namespace),
        *((_meta_label(label), pattern) for label, pattern in target.identity.items()),
        ("__address__", "(.+):[0-9]+"),
    ]
    return {**_matching(conditions), "targetLabel": "__address__", "replacement": f"$1:{target.engine_port}"}


def _matching(conditions: Sequence[tuple[str, str]]) -> Object:
    return {
        "sourceLabels": [label for label, _ in conditions],
        "regex": ";".join(pattern for _, pattern in conditions),
    }


def _meta_label(label: str, prefix: str = "label") -> str:
    return f"__meta_kubernetes_pod_{prefix}_{re.sub('[^a-zA-Z0-9]', '_', label)}"


def _one_of(values: Sequence[Json]) -> str:
    return f"(?:{'|'.join(re.escape(str(value)) for value in values)})"
