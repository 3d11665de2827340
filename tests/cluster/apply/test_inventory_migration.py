"""Test the migration of inventories that are named after the pipeline, as release f067b3e wrote them."""

import json
from pathlib import Path
from typing import Any

import pytest
import yaml

from gitops_rollout.cluster.apply.inventory import fingerprint_of
from tests import gitrepo
from tests.cluster.support.applying import (
    ApplyingPipeline,
    apply_output_head,
    codes,
    create_applying_pipeline,
    notes,
    open_applier,
    pipeline_with_same_name,
)
from tests.cluster.support.crashes import CrashingApplier, Killed
from tests.reconcile.support.specs import config, serving
from tests.servers.api_server import ApiServer
from tests.servers.crds import PLURALS


@pytest.fixture
def team(server: ApiServer, tmp_path: Path) -> ApplyingPipeline:
    return create_applying_pipeline(server, tmp_path)


def apply_as_before(team: ApplyingPipeline, files: dict[str, Any], root: str = "rollouts") -> None:
    """Publish and apply as the old release did: no owner id, and an inventory named after the pipeline."""
    team.commit(files)
    team("once", port=1)
    output = Path(team.overrides.get("output", {}).get("url", team.team.output))
    for path in gitrepo.paths(output):
        parts = path.split("/", 3)
        if (
            len(parts) < 4
            or parts[:2] != [root, team.namespace]
            or path.endswith(("kustomization.yaml", "rollout.yaml"))
        ):
            continue
        value = yaml.safe_load(gitrepo.read(output, "main", path))
        live = team.server.apply(value, PLURALS[value["kind"]], manager="gitops-rollout").body
        line = {key: value[key] for key in ("apiVersion", "kind")} | {
            "namespace": team.namespace,
            "name": value["metadata"]["name"],
            "file": parts[3],
            "oid": gitrepo.git(output, "rev-parse", f"main:{path}").strip(),
            "uid": fingerprint_of(live).uid,
            "writes": fingerprint_of(live).managed_fields_hash,
        }
        add_line(team, parts[2], gitrepo.head(output) or "", line)


def add_line(team: ApplyingPipeline, folder: str, head: str, line: dict[str, str]) -> None:
    pipeline = team.overrides.get("name", team.namespace)
    name = f"{pipeline}.{team.namespace}.{folder}".removesuffix("._others")
    record = team.get("ConfigMap", name)
    lines = json.loads(record.body["data"]["items"]) if record.status == 200 else []
    metadata = {"name": name, "namespace": team.namespace, "labels": {"gitops-rollout.io/pipeline": pipeline}}
    data = {"head": head, "tree": "", "items": json.dumps([*lines, line])}
    team.server.apply(
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}, "configmaps"
    )


def old_records(team: ApplyingPipeline) -> list[str]:
    names = (
        item["metadata"]["name"] for item in team.server.ask("GET", team.path("ConfigMap")).body["items"]
    )
    return [name for name in names if name.startswith(f"{team.namespace}.")]


def test_a_migration_survives_crashes_and_finishes_pending_changes(team: ApplyingPipeline) -> None:
    apply_as_before(team, {"chat.yaml": serving(), "notes.yaml": config(), "other.yaml": config("other")})
    workload = team.get("ModelServing", "chat").body["metadata"]
    team.commit({"notes.yaml": config(value="two"), "other.yaml": None})
    team("once", port=1)
    with open_applier(team) as cluster:
        for effects in range(1, 20):
            try:
                assert apply_output_head(team, CrashingApplier(cluster, effects)).problems == ()
                break
            except Killed:
                continue
    assert effects > 2
    assert (notes(team), team.get("ConfigMap", "other").status, old_records(team)) == ({"a": "two"}, 404, [])
    after = team.get("ModelServing", "chat").body["metadata"]
    assert (after["uid"], after["generation"]) == (workload["uid"], workload["generation"])
    assert "gitops-rollout.io/owner" in after["annotations"]
    assert team.once() == {"written": [], "removed": [], "errors": [], "unreached": ""}


@pytest.mark.parametrize("differing", ["repository", "root"])
def test_a_shared_inventory_is_split_and_nothing_is_deleted(team: ApplyingPipeline, differing: str) -> None:
    second = pipeline_with_same_name(team, differing)
    apply_as_before(team, {"chat.yaml": serving(), "notes.yaml": config()})
    apply_as_before(second, {"own.yaml": config("own")}, "b" if differing == "root" else "rollouts")
    before = team.objects().keys()
    assert (codes(second), codes(team), codes(second)) == ([], [], [])
    assert (team.objects().keys(), old_records(team)) == (before, [])


def test_an_object_that_two_pipelines_applied_stays_with_the_last_writer(team: ApplyingPipeline) -> None:
    second = pipeline_with_same_name(team, "repository")
    second.overrides["name"] = "staging"
    apply_as_before(second, {"notes.yaml": config(value="staging").replace("{a:", "{b: b, a:")})
    apply_as_before(team, {"notes.yaml": config()})
    assert (codes(second), codes(team), codes(second)) == (["LIVE_DIFFERS"], [], ["OWNED_ELSEWHERE"])
    assert notes(team) == {"a": "one"}


def test_an_object_of_another_tool_in_an_old_inventory_is_not_deleted(team: ApplyingPipeline) -> None:
    theirs = {"metadata": {"name": "notes"}, "data": {"a": "one", "b": "two"}}
    team.server.ask("POST", f"{team.path('ConfigMap')}?fieldManager=helm", theirs)
    apply_as_before(team, {"notes.yaml": config(), "other.yaml": config("other")})
    assert codes(team) == []
    team.commit({"notes.yaml": None})
    assert (codes(team), codes(team), notes(team)) == (["LEFT_BEHIND"], [], theirs["data"])


@pytest.mark.parametrize(("adopted", "expected"), [(False, (["LEFT_BEHIND"], 200)), (True, ([], 404))])
def test_an_account_without_fields_is_reported_or_adopted(
    team: ApplyingPipeline, adopted: bool, expected: tuple[list[str], int]
) -> None:
    account = "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: engine, namespace: serving}\n"
    apply_as_before(team, {"account.yaml": account, "notes.yaml": config()})
    assert codes(team) == []
    if adopted:
        assert team("adopt", "--take").code == 0
    team.commit({"account.yaml": None})
    path = f"/api/v1/namespaces/{team.namespace}/serviceaccounts/engine"
    assert (codes(team), team.server.ask("GET", path).status) == expected
