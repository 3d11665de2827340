"""`init` tells the clusters in a shared Prometheus apart, or says what to add."""

import json
import time
from types import SimpleNamespace

import pytest

from gitops_rollout.setup.proposal.cluster_labels import Member, find_cluster_label
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from tests.cli.shell import run
from tests.servers import prometheus
from tests.setup.fleet import NAMES, contexts, fleet


def series(address="10.0.0.1", **labels):
    return {"namespace": "serving", "pod": "chat-0", "instance": f"{address}:8000", **labels}


def member(*names, address=None, external=None):
    pod = {"metadata": {"namespace": "serving", "name": "chat-0"}, "status": {"podIP": address}}
    optional = {"Pod": (pod,), "Prometheus": ({"spec": {"externalLabels": external or {}}},)}
    return Member(names, ClusterFacts(optional=optional))


EU, US = member("prod-eu"), member("prod-us")
AT_1, AT_2 = member("prod-eu", address="10.0.0.1"), member("prod-us", address="10.0.0.2")
CASES = {
    "names": ([series(cluster="prod-eu"), series(cluster="prod-us")], [EU, US], "cluster prod-eu prod-us"),
    "contexts": (
        [series(cluster="gpu-1"), series(cluster="k8s-prod-us")],
        [member("gke_acme_gpu-1", "prod-eu"), US],
        "cluster gpu-1 k8s-prod-us",
    ),
    "pods": ([series("10.0.0.2", cluster="a"), series(cluster="b")], [AT_1, AT_2], "cluster b a"),
    "equal addresses": ([series(cluster="a"), series(cluster="b")], [AT_1, AT_1], "  "),
    "pods contradict names": (
        [series(cluster="prod-us"), series("10.0.0.2", cluster="prod-eu")],
        [AT_1, AT_2],
        "  ",
    ),
    "label of pods": ([series(host="a"), series("10.0.0.2", host="b")], [AT_1, AT_2], "  "),
    "external labels": (
        [series(origin="a"), series(origin="b")],
        [member("x", external={"origin": "b"}), member("y", external={"origin": "a"})],
        "origin b a",
    ),
    "external label that is not stored": ([series()], [member("x", external={"cluster": "a"}), US], "  "),
    "cluster without series": ([series(cluster="prod-eu")], [EU, US], "cluster prod-eu "),
    "region with two clusters": (
        [series(region="eu", env="prod"), series(region="eu", env="test"), series(region="us")],
        [EU, US],
        "region  us",
    ),
}


@pytest.mark.parametrize(("stored", "members", "expected"), CASES.values(), ids=CASES)
def test_only_a_certain_label_is_chosen(stored, members, expected):
    label, values = find_cluster_label(stored, members)
    assert [label, *values] == expected.split(" ")


@pytest.fixture(scope="module")
def central(tmp_path_factory):
    """A Prometheus with the same pod in staging, prod-eu, prod-us and gpu-7."""
    now = int(time.time())
    history = {
        f'vllm:num_requests_running{{cluster="{name}",namespace="serving",pod="chat-0-server-0-0"}}': [
            (moment, 1) for moment in range(now - 60, now + 900, 30)
        ]
        for name in (*NAMES, "gpu-7")
    }
    with prometheus.serve(tmp_path_factory.mktemp("prometheus"), history) as url:
        yield url


def labels(user):
    return {pipeline["name"]: pipeline["metrics"].get("matchLabels") for pipeline in user.pipelines}


@pytest.mark.slow
def test_three_clusters_get_their_order_and_labels_without_an_edit(user, server, central):
    user.has(fleet(*NAMES))
    proposal = user.init("--automatic", "--apply", "--prometheus", central, *contexts(user, server))
    assert labels(user) == {name: {"cluster": name} for name in NAMES}
    assert [pipeline.get("after") for pipeline in user.pipelines] == [None, ["staging"], ["prod-eu"]]
    assert "Prometheus" not in str(proposal["toDo"])


@pytest.mark.slow
def test_unknown_cluster_gets_a_task_with_the_stored_values(user, central):
    user.has(fleet("prod-eu", "prod-ap"))
    (task,) = user.init("--prometheus", central)["toDo"]
    assert "gpu-7" in task
    assert "--prometheus-label prod-ap=cluster=VALUE" in task
    assert labels(user) == {"prod-eu": {"cluster": "prod-eu"}, "prod-ap": None}


@pytest.mark.slow
def test_a_terminal_is_asked(user, central, monkeypatch):
    user.has(fleet("prod-eu", "prod-ap"))
    terminal = SimpleNamespace(isatty=lambda: True)
    monkeypatch.setattr(
        "gitops_rollout.cli.handlers.init.sys", SimpleNamespace(stdin=terminal, stdout=terminal)
    )
    monkeypatch.setattr("typer.prompt", lambda *_, **__: "cluster=gpu-7")
    user("init", "--prometheus", central)
    assert labels(user) == {"prod-eu": {"cluster": "prod-eu"}, "prod-ap": {"cluster": "gpu-7"}}


@pytest.mark.slow
def test_labels_survive_an_outage_and_existing_settings_get_a_task(user, central, monkeypatch):
    user.has(fleet("prod-eu", "prod-us"))
    user("init", "--prometheus", central)
    before = labels(user)
    with monkeypatch.context() as outage:
        outage.setattr("gitops_rollout.setup.shared_prometheus.list_series", lambda *_: None)
        user("init", "--kthena", "v1.0")
    assert labels(user) == before
    earlier = [{**pipeline, "metrics": {"url": central}} for pipeline in user.pipelines]
    user.write({"gitops-rollout.yaml": json.dumps({"pipelines": earlier})})
    assert "--prometheus-label prod-us=cluster=prod-us" in " ".join(run("init").out.split())
