"""Follow the guide to Kthena's router as far as the output branch. The router runs in tests/upstream."""

import pytest

from tests.manual.guide import follows
from tests.manual.rollout_pages import (
    approve,
    block,
    example,
    problem_codes,
    publish_and_clone,
    published,
    revision_rollout,
)

pytestmark = pytest.mark.slow

PAGE = "guides/kthena-router.md"
FILES = {name: example(f"12/{name}") for name in ("chat.yaml", "route.yaml", "server.yaml")}


@follows(PAGE)
def test_generated_route_replaces_the_original_and_splits_traffic(guide, team):
    publish_and_clone(guide, team, FILES)
    (guide.folder / "specs/rollout.yaml").write_text(guide.block("RevisionRollout"))
    guide.run()
    assert list(published(team, "ModelRoute")) == ["chat-rollout"]

    team.commit({"chat.yaml": FILES["chat.yaml"].replace("0.10.1", "0.10.2")})
    team.settle()
    approve(team, "canary", "canary-traffic", "tenth-traffic")
    targets = published(team, "ModelRoute")["chat-rollout"]["spec"]["rules"][-1]["targetModels"]
    assert [target["weight"] for target in targets] == [90, 10]
    assert {"chat", *(target["modelServerName"] for target in targets)} == set(published(team, "ModelServer"))


def test_name_references_let_an_overlay_rename_the_objects(tmp_path):
    kustomization = f"namePrefix: eu-\nresources: [{', '.join(FILES)}]\n"
    assert "NAME_DANGLING" in problem_codes(tmp_path, {**FILES, "kustomization.yaml": kustomization})
    configured = {
        "kustomization.yaml": f"{kustomization}configurations: [names.yaml]\n",
        "names.yaml": block(PAGE, "nameReference"),
    }
    assert problem_codes(tmp_path, configured) == []


def test_detaching_brings_the_original_route_back(team):
    team.commit(FILES)
    team.settle()
    team.commit({"rollout.yaml": block(PAGE, "RevisionRollout")})
    team.settle()
    approve(team, "attach", "attach-traffic")

    team.commit({"rollout.yaml": revision_rollout("ms/chat", strategy="Parallel", renames="Accepted")})
    team.settle()
    assert set(published(team, "ModelRoute")) == {"chat", "chat-rollout"}
    approve(team, "detach", "unprotected")
    assert list(published(team, "ModelRoute")) == ["chat"]
