"""Copies and revisions are protected while pods need them, and lose that before their files are removed."""

import pytest
import yaml

from gitops_rollout.workloads.rendering.prune_protection import PRUNE_PROTECTION, is_protected
from tests import gitrepo
from tests.cli.shell import create_team
from tests.cli.support.config_maps import CHAT, engine, reader
from tests.reconcile.support.specs import policy

pytestmark = pytest.mark.slow


def published_objects(team):
    paths = gitrepo.git(team.output, "ls-tree", "-r", "--name-only", "main", "rollouts/serving/chat").split()
    records = (path for path in paths if "/revisions/" in path or "/configmaps/" in path)
    return {path: yaml.safe_load(gitrepo.read(team.output, "main", path)) for path in records}


def test_only_what_runs_is_protected_and_no_push_removes_a_protected_object(tmp_path):
    team = create_team(tmp_path)
    team.configure("configMaps: Versioned")
    before = {}

    def after(*command):
        """Run a command, and return the protected copies' dtypes, and how many records are protected."""
        nonlocal before
        assert team(*command).code == 0
        objects = published_objects(team)
        assert [path for path in before.keys() - objects.keys() if is_protected(before[path])] == []
        before = objects
        protected = [
            item
            for item in objects.values()
            if PRUNE_PROTECTION.items() <= item["metadata"]["annotations"].items()
        ]
        copies = [
            yaml.safe_load(item["data"]["engine.yaml"]) for item in protected if item["kind"] == "ConfigMap"
        ]
        return {copy["dtype"] for copy in copies}, len(protected) - len(copies)

    limits = policy(spec="{steps: [100%], revisionHistoryLimit: 1, rollbackWindow: 0}")
    team.commit({"chat.yaml": reader(), "engine.yaml": engine("bf16"), "policy.yaml": limits})
    assert after("once") == (set(), 1)  # the first pods use the plain name
    for old, new in (("bf16", "fp8"), ("fp8", "fp4")):
        team.commit({"engine.yaml": engine(new)})
        assert after("once") == ({old, new}, 2)
        assert after("gate", "approve", *CHAT, "--step", "100pct") == ({old, new}, 2)
        assert after("gate", "approve", *CHAT, "--step", "complete") == ({new}, 1)
    # The offer is withdrawn in the pass that lowers the limit, so its files must wait for the next change.
    team.commit({"engine.yaml": engine("int8")})
    assert after("once") == ({"fp4", "int8"}, 2)
    team.commit({"engine.yaml": engine("fp4"), "policy.yaml": limits.replace("Limit: 1", "Limit: 0")})
    assert (after("once"), after("once"), len(before)) == (({"fp4"}, 0), ({"fp4"}, 0), 4)
    team.commit({"chat.yaml": reader(replicas=5)})
    assert (after("once"), len(before)) == (({"fp4"}, 0), 2)
    team.commit({"chat.yaml": None})
    assert after("once") == ({"fp4"}, 0)
    assert after("gate", "approve", *CHAT, "--step", "delete") == (set(), 0)
    after("gate", "approve", *CHAT, "--step", "unprotected")
    assert before == {}
