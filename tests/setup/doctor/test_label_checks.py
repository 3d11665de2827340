"""Before a workload's first rollout, `doctor` tells from the monitors whether its labels will be stored."""

import json
import shlex
from types import SimpleNamespace

import pytest

from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.setup.doctor.metric_checks import check_monitors
from tests.planner.support.graphs import KEY, graph
from tests.project.checkout import ROOT, read_yaml_documents

(SHIPPED,) = read_yaml_documents(ROOT / "deploy/checks/dynamo/podmonitor.yaml")
LABELS = SHIPPED["spec"]["podTargetLabels"]
FITTED = json.loads(json.dumps(SHIPPED))
FITTED["spec"]["podMetricsEndpoints"][0]["relabelings"] = [{"action": "drop"}]


def monitor(component, port, kept=()):
    spec = {
        "namespaceSelector": {"any": True},
        "selector": {"matchLabels": {"nvidia.com/dynamo-component-type": component}},
        "podMetricsEndpoints": [{"port": port}],
        "podTargetLabels": [*kept],
    }
    return {"kind": "PodMonitor", "metadata": {"name": component, "namespace": "dynamo"}, "spec": spec}


def check(monitors):
    observer = SimpleNamespace(list_if_allowed=lambda _, kind, __: monitors if kind == "PodMonitor" else ())
    return check_monitors(observer, KEY, graph("engine:1.0.0"))


@pytest.mark.parametrize(
    ("monitors", "answer"),
    [
        ([monitor("frontend", "http")], "no"),
        ([monitor("frontend", "http", LABELS)], "yes"),
        ([monitor("frontend", "http", LABELS), monitor("decode", "system")], "no"),
        ([monitor("frontend", "http", LABELS), monitor("planner", "metrics")], "yes"),
        ([SHIPPED, monitor("frontend", "http")], "yes"),
        ([FITTED, monitor("frontend", "http")], "no"),
        ([], "unknown"),
        (Unreadable("forbidden"), "unknown"),
    ],
)
def test_the_monitors_that_scrape_the_workload_decide(monitors, answer):
    assert check(monitors).answer == answer


def test_the_printed_command_keeps_the_labels_that_a_monitor_has():
    *command, patch = shlex.split(check([monitor("frontend", "http", ["team"])]).description.split("`")[1])
    assert command == shlex.split("kubectl -n dynamo patch podmonitor frontend --type merge -p")
    assert json.loads(patch) == {"spec": {"podTargetLabels": ["team", *LABELS]}}
