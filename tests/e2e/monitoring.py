"""A real Prometheus that scrapes every pod and keeps only the labels that the shipped PodMonitor keeps.

The targets are listed in a file, because Debian builds Prometheus without Kubernetes discovery.
"""

import json
import re
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

from tests.e2e.cluster import running
from tests.project.checkout import ROOT, read_yaml_documents
from tests.servers import prometheus

ADDRESS = "127.0.0.1:9091"
(_POD_MONITOR,) = read_yaml_documents(ROOT / "deploy/checks/dynamo/podmonitor.yaml")


def serve(folder: Path, interval: str = "2s") -> AbstractContextManager[None]:
    """Scrape the targets of `targets.json`, and with `honor_labels` those of `honored.json`."""
    jobs = []
    for name, stem in (("pods", "targets"), ("honored", "honored")):
        (folder / f"{stem}.json").write_text("[]", encoding="utf-8")
        files = [{"files": [str(folder / f"{stem}.json")]}]
        jobs.append({"job_name": name, "honor_labels": name == "honored", "file_sd_configs": files})
    config = {"global": {"scrape_interval": interval}, "scrape_configs": jobs}
    (folder / "prometheus.yml").write_text(json.dumps(config), encoding="utf-8")
    command = [
        prometheus.program("prometheus"),
        f"--config.file={folder / 'prometheus.yml'}",
        f"--storage.tsdb.path={folder / 'data'}",
        f"--web.listen-address={ADDRESS}",
    ]
    return running(command, folder.parent / "prometheus.log")


def update_targets(pods: list[Any], folder: Path) -> None:
    write_targets([_target(pod) for pod in pods if "podIP" in pod["status"]], folder / "targets.json")


def write_targets(targets: list[Any], file: Path) -> None:
    text = json.dumps(targets)
    if text != file.read_text(encoding="utf-8"):
        file.with_suffix(".new").write_text(text, encoding="utf-8")
        file.with_suffix(".new").replace(file)


def _target(pod: Any) -> Any:
    metadata, (container,) = pod["metadata"], pod["spec"]["containers"]
    # The Prometheus operator adds these three to every target.
    labels = {"namespace": metadata["namespace"], "pod": metadata["name"], "container": container["name"]}
    for name in _POD_MONITOR["spec"]["podTargetLabels"]:
        labels[re.sub(r"\W", "_", name)] = metadata["labels"].get(name, "")
    scraped = {endpoint["port"] for endpoint in _POD_MONITOR["spec"]["podMetricsEndpoints"]}
    ports = [port["containerPort"] for port in container["ports"] if port["name"] in scraped]
    return {"targets": [f"{pod['status']['podIP']}:{port}" for port in ports], "labels": labels}
