"""Follow the on-call page on a real API server, whose Kthena is a stand-in."""

import json
from datetime import UTC, datetime

import pytest

from tests.cluster.conftest import groups
from tests.manual.guide import follows
from tests.servers.engine import Engines

__all__ = ["groups"]
OLD, NEW = "registry.example.com/vllm:0.10.1", "registry.example.com/vllm:0.10.2"


@pytest.mark.slow
@follows("operate/on-call.md")
def test_a_crash_loop_is_found_and_aborted_and_a_completed_rollout_is_rolled_back(guide, groups):
    settings = guide.folder / "gitops-rollout.yaml"
    settings.write_text(json.dumps(groups.settings), encoding="utf-8")
    guide.replace("-n serving", f"-n {groups.namespace}")
    # No pod runs here, so this `kubectl exec` runs its command locally.
    guide.stand_in("kubectl", 'while [ "$1" != -- ]; do shift; done; shift; exec "$@"')
    groups.engines, groups.pace = Engines(groups.server, groups.namespace), 120
    groups.until("Stable")
    groups.player.stuck.add(NEW)
    groups.change("0.10.1", "0.10.2")
    groups.until("WaitingForProof", merges=1)

    guide.run(until="rollback")
    groups.until("Aborted")
    assert groups.images() == {OLD: 4}

    groups.change("0.10.2", "0.10.3")
    groups.until("Stable")
    assert OLD not in groups.images()
    guide.run()
    groups.now = datetime.now(UTC)  # the command has read the real clock, and the passes have run ahead
    groups.until("Held")
    assert groups.images() == {OLD: 4}
