"""A workload without workers opens no gate, and wakes as the new revision, under each strategy."""

import re

import pytest
import yaml

from tests.cli.shell import run
from tests.reconcile.support.services import rollout
from tests.source.capacity_specs import KINDS, workload


@pytest.mark.slow
@pytest.mark.parametrize("replicas", [0, 2])
@pytest.mark.parametrize("is_parallel", [False, True])
@pytest.mark.parametrize("kind", KINDS)
def test_only_the_new_revision_loads_after_one_merge(tmp_path, kind, is_parallel, replicas):
    route = "Service/chat-router" if is_parallel and kind != "ModelServing" else None
    fields = {} if is_parallel else {"strategy": None, "renames": None}
    files = {
        tmp_path / "before.yaml": yaml.dump(workload(kind, 0)),
        tmp_path / "after.yaml": re.sub(r"image: \S+", r"\g<0>1", yaml.dump(workload(kind, replicas))),
        tmp_path / "policy.yaml": rollout(kind, route, proof="Cluster", **fields),
    }
    for path, content in files.items():
        path.write_text(content)
    before, after, policy = files

    result = run("simulate", before, after, "--policy", policy)

    assert result.code == 0, result.out + result.err
    assert f"Model loads: {replicas}." in result.out
    assert result.out.count("opens gate") == bool(replicas)
