"""A stand-in for the Prometheus operator: it turns the live PodMonitors into lists of targets."""

import re

from tests.e2e import monitoring
from tests.e2e.cluster import list_objects


def update_targets(server, pods, folder):
    targets = {"targets.json": [], "honored.json": []}
    for monitor in list_objects(server, "/apis/monitoring.coreos.com/v1/podmonitors"):
        for pod in pods:
            if "podIP" in pod["status"] and _selects(monitor, pod):
                for endpoint in monitor["spec"]["podMetricsEndpoints"]:
                    file = "honored.json" if endpoint.get("honorLabels") else "targets.json"
                    targets[file] += _targets(monitor, endpoint, pod)
    for file, listed in targets.items():
        monitoring.write_targets(listed, folder / file)


def _selects(monitor, pod):
    spec, labels = monitor["spec"], pod["metadata"]["labels"]
    namespaces = spec.get("namespaceSelector", {})
    names = namespaces.get("matchNames", [monitor["metadata"]["namespace"]])
    tests = {"In": lambda key, values: labels.get(key) in values, "Exists": lambda key, _: key in labels}
    return (
        (namespaces.get("any") or pod["metadata"]["namespace"] in names)
        and spec["selector"].get("matchLabels", {}).items() <= labels.items()
        and all(
            tests[each["operator"]](each["key"], each.get("values"))
            for each in spec["selector"].get("matchExpressions", ())
        )
    )


def _targets(monitor, endpoint, pod):
    metadata, (container,) = pod["metadata"], pod["spec"]["containers"]
    of_pod = {re.sub(r"\W", "_", name): value for name, value in metadata["labels"].items()}
    labels = {
        "job": "{namespace}/{name}".format_map(monitor["metadata"]),
        "namespace": metadata["namespace"],
        "pod": metadata["name"],
        "container": container["name"],
        "endpoint": endpoint["port"],
    }
    for name in monitor["spec"].get("podTargetLabels", ()):
        labels[re.sub(r"\W", "_", name)] = metadata["labels"].get(name, "")
    for rule in endpoint.get("relabelings", ()):
        assert (rule["action"], "regex" in rule) == ("replace", False), rule
        (source,) = rule["sourceLabels"]
        labels[rule["targetLabel"]] = of_pod.get(source.removeprefix("__meta_kubernetes_pod_label_"), "")
    return [
        {"targets": [f"{pod['status']['podIP']}:{port['containerPort']}"], "labels": labels}
        for port in container["ports"]
        if port["name"] == endpoint["port"]
    ]
