"""`init` lets one production cluster go first."""

import json
from pathlib import Path

import pytest

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.setup.proposal.layout import plan_layout
from gitops_rollout.setup.proposal.order import order_production
from gitops_rollout.setup.proposal.settings import Notes
from gitops_rollout.source.survey.units import Unit
from tests.cli.shell import run
from tests.setup.fleet import fleet
from tests.setup.specs import overlays

slow = pytest.mark.slow


def order(workloads_by_folder, first=""):
    units = [
        Unit(folder, frozenset(WorkloadKey("serving", "ModelServing", name) for name in names.split()))
        for folder, names in workloads_by_folder.items()
    ]
    ordered = order_production(plan_layout(units, ()).environments, first, (), (), Notes())
    return ", ".join("<".join((found.name, *found.after)) for found in ordered)


def after(user):
    return {pipeline["name"]: pipeline.get("after") for pipeline in user.pipelines}


@pytest.mark.parametrize(
    ("folders", "expected"),
    [
        ("staging prod-us prod-eu", "staging, prod-eu<staging, prod-us<prod-eu"),
        ("prod-us prod-eu", "prod-eu, prod-us<prod-eu"),
        ("dev stg us-prod eu-prod", "dev, stg<dev, eu-prod<stg, us-prod<eu-prod"),
        ("production-us-east-1 production-eu", "production-eu, production-us-east-1<production-eu"),
        ("staging/eu prod/eu prod/us", "staging, prod-eu<staging, prod-us<prod-eu"),
        ("eu/prod us/prod", "eu-prod, us-prod<eu-prod"),
        ("staging tokyo dublin local", "local, staging, dublin<staging, tokyo<dublin"),
        ("eastus2 westeurope", "eastus2, westeurope<eastus2"),
        ("prod-a prod-canary", "prod-canary, prod-a<prod-canary"),
        ("staging canary prod", "staging, default<staging, prod<default"),
        ("non-prod prod", "non-prod, prod<non-prod"),
        ("staging prod alice bob", "alice, bob, staging, prod<staging"),
        ("a100 h100", "a100, h100"),
    ],
)
def test_usual_layouts_get_one_first_cluster(folders, expected):
    assert order({f"clusters/{folder}": "chat" for folder in folders.split()}) == expected


def test_each_workload_starts_in_one_cluster_and_unrelated_ones_do_not_wait():
    folders = {
        "staging": "chat ocr",
        "prod-a": "chat",
        "prod-b": "chat ocr",
        "prod-c": "ocr",
        "prod-d": "tts",
    }
    assert order(folders, first="prod-a") == (
        "staging, prod-a<staging, prod-b<prod-a<staging, prod-c<prod-b, prod-d<staging"
    )


@slow
@pytest.mark.parametrize("kind", ["ModelServing", "Deployment"])
def test_smallest_running_fleet_goes_first(user, kind):
    files = fleet("staging", "prod-ap", "prod-eu", "prod-us", ap=0, us=2)
    if kind == "Deployment":
        pod = "{metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: 'vllm/vllm-openai:1'}]}}"
        files = {
            name: "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: chat, namespace: serving}\n"
            f"spec: {{replicas: {count}, selector: {{matchLabels: {{a: b}}}}, template: {pod}}}\n"
            for name, count in zip(files, (1, 0, 4, 2), strict=True)
        }
    user.has(files)
    assert any("starts in prod-us" in note for note in user.init()["assumed"])
    expected = {"staging": None, "prod-us": ["staging"], "prod-eu": ["prod-us"], "prod-ap": ["prod-us"]}
    assert after(user) == expected


@slow
@pytest.mark.usefixtures("tools")
def test_overlays_that_rename_a_workload_are_chained(user):
    user.has(overlays("prod-eu", "prod-us", extra="namespace: llm-{name}\nnameSuffix: -x{name}"))
    user("init")
    assert after(user) == {"prod-eu": None, "prod-us": ["prod-eu"]}


@slow
def test_choice_is_checked_and_remembered(user):
    user.has(fleet("staging", "prod-eu", "prod-us"))
    for name in ("prod-ue", "staging"):
        refused = run("init", "--first", name)
        assert (refused.code, "choose one of prod-eu, prod-us" in refused.err) == (2, True)
    user("init")
    user("init", "--first", "prod-us")
    user("init", "--kthena", "v1.0")
    assert after(user) == {"staging": None, "prod-us": ["staging"], "prod-eu": ["prod-us"]}


@slow
def test_new_smaller_region_follows_the_existing_first(user):
    user.has(fleet("staging", "prod-eu", "prod-us"))
    user("init")
    before = after(user)
    user.has(fleet("prod-ap", ap=1))
    assert "after: [prod-eu]" in " ".join(run("init").out.split())
    user("init", "--kthena", "v1.0")
    assert list(after(user).items()) == [*before.items(), ("prod-ap", ["prod-eu"])]


@slow
def test_existing_regions_that_start_together_are_reported_and_kept(user):
    user.has(fleet("staging", "prod-eu", "prod-us"))
    user("init")
    settings = Path("gitops-rollout.yaml")
    settings.write_text(settings.read_text().replace("  - prod-eu\n", "  - staging\n"))
    assert any("--first" in task for task in user.init("--spare-gpus", "4")["toDo"])
    assert after(user)["prod-us"] == ["staging"]


@slow
def test_each_pipeline_can_have_its_own_prometheus_and_labels(user):
    user.has(fleet("staging", "prod-eu", "prod-us"))
    shared, own = "http://all.monitoring.svc/tenant=a", "http://staging.monitoring.svc/tenant=b"
    user("init", "--prometheus", shared)
    (record,) = Path(".git").glob("gitops-rollout-init-*.json")
    earlier = json.loads(record.read_text())
    earlier["options"]["prometheus"] = shared  # as earlier releases wrote it
    record.write_text(json.dumps(earlier))
    user("init", "--prometheus", f"staging={own}", "--prometheus-label", "prod-eu=cluster=eu")
    user("init", "--prometheus-label", "prod-us=cluster=us")
    assert [pipeline["metrics"] for pipeline in user.pipelines] == [
        {"url": own},
        {"url": shared, "matchLabels": {"cluster": "eu"}},
        {"url": shared, "matchLabels": {"cluster": "us"}},
    ]


@slow
@pytest.mark.parametrize(
    "arguments",
    [
        "--prometheus qa=http://a.monitoring.svc",
        "--prometheus prod-eu=",
        "--prometheus prod-eu=ftp://a",
        "--prometheus http://a.monitoring.svc --prometheus http://b.monitoring.svc",
        "--prometheus-label cluster",
        "--prometheus-label prod-eu=cluster=eu",
        "--prometheus-label prod-eu=eu --prometheus http://a.monitoring.svc",
        "--prometheus-label qa=cluster=eu --prometheus http://a.monitoring.svc",
    ],
)
def test_bad_metrics_options_are_named(user, arguments):
    user.has(fleet("prod-eu", "prod-us"))
    refused = run("init", *arguments.split())
    assert (refused.code, f"{arguments.split()[0]}:" in refused.err) == (2, True), refused.err


@slow
@pytest.mark.parametrize("names", [("prod",), ("staging", "prod-eu", "prod-us")])
def test_ordered_pipelines_let_a_running_rollout_finish(user, names):
    user.has(fleet(*names))
    modes = [user.policy(workload).get("onNewRevision") for workload in user.init()["workloads"]]
    assert modes == ["Wait" if len(names) > 1 else None] * len(names)
