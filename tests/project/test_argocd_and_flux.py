"""Test the Argo CD and Flux manifests in deploy/.

They must apply each output folder unchanged and independently, so that an unhealthy workload never delays a
traffic change or a rollback.
"""

from pathlib import Path
from typing import Any

import pytest
import yaml

from gitops_rollout.output.render.flux import FLUX_FILES, render_flux
from tests.project.checkout import ROOT, build_kustomization, checkout_files, read_yaml_documents


def read_aggregates(*names: str) -> list[Any]:
    """Read the named aggregate Kustomizations, each of which covers all workloads."""
    return [o for name in names for o in read_yaml_documents(ROOT / f"deploy/flux/aggregates/{name}.yaml")]


ARGO = {o["metadata"]["name"]: o for o in build_kustomization(ROOT / "deploy/argocd")}
FLUX = {o["kind"]: o for o in build_kustomization(ROOT / "deploy/flux")}
REPOSITORY = FLUX["GitRepository"]["metadata"]["name"]
PARENT_KUSTOMIZATION = FLUX["Kustomization"]["spec"]
AGGREGATES = {o["metadata"]["name"]: o for o in read_aggregates("capacity", "traffic", "cluster")}
WORKLOADS = ARGO["gitops-rollout-workloads"]["spec"]
OTHERS, CLUSTER = (ARGO[f"gitops-rollout-{name}"]["spec"] for name in ("others", "cluster"))
KUSTOMIZATIONS = {name: o["spec"] for name, o in AGGREGATES.items()}
HALVES = {"capacity": ["serving/chat", "serving/search"], "traffic": ["serving/chat"]}


@pytest.fixture(scope="module")
def listed(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Any]:
    """The specs of the generated per-folder Kustomizations, with the parent Kustomization's patches
    applied.
    """
    folder: Path = tmp_path_factory.mktemp("output")
    rendered = render_flux("rollouts", HALVES, ["serving/_others", "_cluster"], dict.fromkeys(FLUX_FILES))
    for path, raw in rendered.files.items():
        (folder / path).parent.mkdir(exist_ok=True)
        (folder / path).write_bytes(raw or b"")
    overlay = {
        "resources": ["_flux"],
        "namespace": PARENT_KUSTOMIZATION["targetNamespace"],
        "patches": PARENT_KUSTOMIZATION["patches"],
    }
    (folder / "kustomization.yaml").write_text(yaml.safe_dump(overlay))
    return {o["metadata"]["name"]: o["spec"] for o in build_kustomization(folder)}


def keys(value: Any) -> set[str]:
    """Collect every key of a document, at any depth."""
    match value:
        case dict():
            return set(value).union(*(keys(child) for child in value.values()))
        case list():
            return set().union(*(keys(child) for child in value))
        case _:
            return set()


def paths(spec: Any) -> set[str]:
    return {d["path"] for generator in spec["generators"] for d in generator["git"]["directories"]}


def sync_options(spec: Any) -> list[str]:
    return list(spec["template"]["spec"]["syncPolicy"]["syncOptions"])


def test_capacity_and_traffic_are_applications_of_their_own() -> None:
    assert paths(WORKLOADS) == {"rollouts/*/*/capacity", "rollouts/*/*/traffic"}
    assert WORKLOADS["template"]["metadata"]["name"].endswith(".{{.path.basename}}")


def test_no_application_applies_what_another_applies() -> None:
    assert (paths(OTHERS), paths(CLUSTER)) == ({"rollouts/*/_others"}, {"rollouts/_cluster"})
    assert all("FailOnSharedResource=true" in sync_options(spec) for spec in (WORKLOADS, OTHERS, CLUSTER))


def test_no_sync_depends_on_another() -> None:
    manifests = [
        document
        for path in checkout_files("deploy/argocd/*.yaml", "deploy/flux/*.yaml", "deploy/flux/*/*.yaml")
        for document in read_yaml_documents(path)
    ]
    forbidden = {
        "dependsOn",
        "readyExpr",
        "healthChecks",
        "strategy",
        "argocd.argoproj.io/sync-wave",
        "argocd.argoproj.io/hook",
    }
    assert len(manifests) >= 8
    assert not forbidden & keys(manifests)


def test_argo_cd_retries_with_the_newest_commit_and_not_for_ever() -> None:
    for spec in (WORKLOADS, OTHERS, CLUSTER):
        retry = spec["template"]["spec"]["syncPolicy"]["retry"]
        assert (retry["refresh"], retry["backoff"]["maxDuration"]) == (True, "30s")
        assert retry["limit"] > 0


def test_argocd_cannot_take_a_new_commit_for_drift() -> None:
    for spec in (WORKLOADS, OTHERS, CLUSTER):
        assert "argocd.argoproj.io/manifest-generate-paths" not in spec["template"]["metadata"]["annotations"]


def health_checked_kinds(spec: Any) -> set[str]:
    return {check["kind"] for check in spec.get("healthCheckExprs", [])}


def test_traffic_and_capacity_check_the_health_of_their_own_kinds_only() -> None:
    assert {name: health_checked_kinds(spec) for name, spec in KUSTOMIZATIONS.items()} == {
        "rollouts-capacity": {"ModelServing", "DynamoGraphDeployment"},
        "rollouts-traffic": {"HTTPRoute", "InferencePool"},
        "rollouts-cluster": set(),
    }


def test_traffic_and_capacity_have_the_same_sync_settings() -> None:
    alike = [
        {key: value for key, value in KUSTOMIZATIONS[name].items() if key not in {"path", "healthCheckExprs"}}
        for name in ("rollouts-capacity", "rollouts-traffic")
    ]
    assert alike[0] == alike[1]


def test_flux_applies_each_folder_by_itself(listed: dict[str, Any]) -> None:
    assert {name: spec["path"] for name, spec in listed.items()} == {
        "cluster": "./rollouts/_cluster",
        "serving.others": "./rollouts/serving/_others",
        "serving.chat.capacity": "./rollouts/serving/chat/capacity",
        "serving.chat.traffic": "./rollouts/serving/chat/traffic",
        "serving.search.capacity": "./rollouts/serving/search/capacity",
    }
    assert {spec["sourceRef"]["name"] for spec in listed.values()} == {REPOSITORY}


@pytest.mark.parametrize("half", ["capacity", "traffic"])
def test_folders_use_the_same_health_checks_as_their_aggregate(listed: dict[str, Any], half: str) -> None:
    single, aggregate = listed[f"serving.chat.{half}"], KUSTOMIZATIONS[f"rollouts-{half}"]
    assert single["healthCheckExprs"] == aggregate["healthCheckExprs"]
    assert (single["timeout"], single["wait"], single["prune"]) == (
        aggregate["timeout"],
        aggregate["wait"],
        aggregate["prune"],
    )


def test_only_workload_folders_are_pruned_with_their_kustomization(listed: dict[str, Any]) -> None:
    assert {name.rpartition(".")[2]: spec["deletionPolicy"] for name, spec in listed.items()} == {
        "capacity": "MirrorPrune",
        "traffic": "MirrorPrune",
        "others": "Orphan",
        "cluster": "Orphan",
    }


def test_cluster_scoped_objects_are_never_pruned(listed: dict[str, Any]) -> None:
    argo = CLUSTER["template"]["spec"]["syncPolicy"]["automated"].get("prune", False)
    assert (argo, listed["cluster"]["prune"], KUSTOMIZATIONS["rollouts-cluster"]["prune"]) == (False,) * 3


def test_long_kustomization_names_are_truncated_and_stay_distinct() -> None:
    long = [f"serving/{'a' * 60}{end}" for end in "bc"]
    rendered = render_flux("rollouts", {"capacity": long}, [], dict.fromkeys(FLUX_FILES))
    names = [o["metadata"]["name"] for o in yaml.safe_load_all(rendered.files[FLUX_FILES[1]] or b"")]
    assert [len(name) for name in names] == [63, 63]
    assert len(set(names)) == 2


def test_nothing_is_changed_on_its_way_to_the_cluster(listed: dict[str, Any]) -> None:
    rewriting = {
        "patches",
        "postBuild",
        "commonMetadata",
        "targetNamespace",
        "namePrefix",
        "nameSuffix",
        "images",
        "force",
        "kustomize",
    }
    assert not rewriting & keys([ARGO, AGGREGATES, *listed.values()])
    assert not [
        o for spec in (WORKLOADS, OTHERS) for o in sync_options(spec) if o.startswith(("Replace", "Force"))
    ]


def test_argo_cd_deletes_removed_workloads_but_keeps_pass_through_objects() -> None:
    assert WORKLOADS["template"]["metadata"]["finalizers"] == ["resources-finalizer.argocd.argoproj.io"]
    assert "syncPolicy" not in WORKLOADS
    assert OTHERS["syncPolicy"] == CLUSTER["syncPolicy"] == {"preserveResourcesOnDeletion": True}


def test_argo_cd_ignores_no_differences() -> None:
    assert "ignoreDifferences" not in keys(ARGO)
    assert not [o for o in sync_options(WORKLOADS) if o.startswith("RespectIgnoreDifferences")]


def test_argo_cd_uses_server_side_diff_and_apply() -> None:
    for spec in (WORKLOADS, OTHERS, CLUSTER):
        annotations = spec["template"]["metadata"]["annotations"]
        assert annotations["argocd.argoproj.io/compare-options"] == "ServerSideDiff=true"
        assert "ServerSideApply=true" in sync_options(spec)


def test_flux_reads_one_repository_and_applies_what_is_written() -> None:
    assert {name: spec["path"] for name, spec in KUSTOMIZATIONS.items()} == {
        "rollouts-cluster": "./rollouts/_cluster",
        "rollouts-capacity": "./rollouts/_capacity",
        "rollouts-traffic": "./rollouts/_traffic",
    }
    assert {spec["sourceRef"]["name"] for spec in (PARENT_KUSTOMIZATION, *KUSTOMIZATIONS.values())} == {
        REPOSITORY
    }


def test_deleting_a_top_level_kustomization_orphans_its_objects() -> None:
    assert {spec["deletionPolicy"] for spec in (PARENT_KUSTOMIZATION, *KUSTOMIZATIONS.values())} == {"Orphan"}


def test_a_rollback_waits_a_minute_at_most_for_an_unhealthy_candidate() -> None:
    assert {spec["timeout"] for spec in KUSTOMIZATIONS.values()} == {"1m"}
