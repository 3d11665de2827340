"""Test an apply that crashes between two writes, is overtaken by another process, or finds a
rewound branch.
"""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from gitops_rollout.cluster.apply.inventory import has_our_field_manager
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.cluster.apply.results import ApplyResult
from tests import gitrepo
from tests.cluster.support.applying import (
    ApplyingPipeline,
    apply_output_head,
    create_applying_pipeline,
    open_applier,
)
from tests.cluster.support.crashes import CrashingApplier, Killed
from tests.reconcile.support.specs import config, serving
from tests.servers.api_server import ApiServer


@dataclass
class StallingApplier:
    """An applier that runs `meanwhile` just before the first call of the method named `effect`."""

    cluster: Applier
    effect: str
    meanwhile: Callable[[], object]
    stalled: bool = False

    def __getattr__(self, name: str) -> Any:
        if name == self.effect and not self.stalled:
            self.stalled = True
            self.meanwhile()
        return getattr(self.cluster, name)


@pytest.fixture
def team(server: ApiServer, tmp_path: Path) -> ApplyingPipeline:
    return create_applying_pipeline(server, tmp_path)


def publish(team: ApplyingPipeline, files: dict[str, str | None]) -> None:
    """Commit files and publish them without applying."""
    team.commit(files)
    assert team.team("once").code == 0


def test_apply_resumes_after_a_crash_at_any_write(team: ApplyingPipeline) -> None:
    publish(team, {"chat.yaml": serving(), "notes.yaml": config(), "more.yaml": config("more")})
    with open_applier(team) as cluster:
        assert crash_until_applied(team, cluster) > 2
        assert set(team.objects()) >= {"ModelServing/chat", "ConfigMap/notes", "ConfigMap/more"}
        publish(team, {"notes.yaml": config(value="two"), "more.yaml": None})
        assert crash_until_applied(team, cluster) > 2
        assert "ConfigMap/more" not in team.objects()
        assert apply_output_head(team, cluster) == ApplyResult()


def crash_until_applied(team: ApplyingPipeline, cluster: Applier) -> int:
    """Apply repeatedly, crashing one write later each time. Return the number of crashes."""
    for effects in range(40):
        try:
            apply_output_head(team, CrashingApplier(cluster, effects))
            return effects
        except Killed:
            recorded = {
                f"{item.name.kind}/{item.name.name}" for record in cluster.records() for item in record.items
            }
            assert applied_objects(team) - recorded == set()
    raise AssertionError("it never ends")


def applied_objects(team: ApplyingPipeline) -> set[str]:
    """Return the kind/name of each live object that has our field manager."""
    return {name for name, live in team.objects().items() if has_our_field_manager(live)}


@pytest.mark.parametrize("new", [True, False], ids=["new", "changed"])
@pytest.mark.parametrize("effect", ["keep", "apply"])
def test_an_overtaken_apply_does_not_overwrite_newer_objects(
    team: ApplyingPipeline, effect: str, new: bool
) -> None:
    publish(team, {"notes.yaml": config(value="none"), "chat.yaml": serving(replicas=3)})
    with open_applier(team) as slow, open_applier(team) as fast:

        def overtake() -> None:
            publish(team, {"notes.yaml": config(value="two"), "chat.yaml": serving(replicas=2)})
            apply_output_head(team, fast, clone="fast")

        if not new:
            apply_output_head(team, slow)
            publish(team, {"notes.yaml": config(value="one"), "chat.yaml": serving(replicas=1)})
        late = StallingApplier(slow, effect, overtake)
        apply_output_head(team, late)
        assert late.stalled
        assert team.get("ConfigMap", "notes").body["data"] == {"a": "two"}
        assert team.get("ModelServing", "chat").body["spec"]["replicas"] == 2
        assert apply_output_head(team, slow) == ApplyResult()


def test_a_rewound_branch_prunes_nothing(team: ApplyingPipeline) -> None:
    publish(team, {"chat.yaml": serving()})
    before = gitrepo.head(team.team.output) or ""
    publish(team, {"notes.yaml": config()})
    with open_applier(team) as cluster:
        apply_output_head(team, cluster)
        gitrepo.git(team.team.output, "update-ref", "refs/heads/main", before)
        (problem,) = apply_output_head(team, cluster).problems
        assert (problem.code, "does not descend" in problem.message) == ("LEFT_BEHIND", True)
        assert apply_output_head(team, cluster).problems == (problem,)
    assert team.get("ConfigMap", "notes").status == 200
