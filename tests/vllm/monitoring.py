"""A real Prometheus that scrapes vLLM with the labels of the shipped PodMonitor."""

import json
import re

from tests.e2e import monitoring
from tests.project.checkout import ROOT, read_yaml_documents
from tests.vllm.servers import PORT

URL = f"http://{monitoring.ADDRESS}"
(_POD_MONITOR,) = read_yaml_documents(ROOT / "deploy/checks/kthena/podmonitor.yaml")


def serve(folder, interval=_POD_MONITOR["spec"]["podMetricsEndpoints"][0]["interval"]):
    return monitoring.serve(folder, interval)


def scrape(folder, pods):
    """Set the targets. `pods` has the metadata of each server's pod."""
    targets = []
    for server, metadata in pods.items():
        labels = {"namespace": metadata["namespace"], "pod": metadata["name"]}
        for name in _POD_MONITOR["spec"]["podTargetLabels"]:
            labels[re.sub(r"\W", "_", name)] = metadata["labels"].get(name, "")
        targets.append({"targets": [f"{server.address}:{PORT}"], "labels": labels})
    (folder / "targets.new").write_text(json.dumps(targets))
    (folder / "targets.new").replace(folder / "targets.json")
