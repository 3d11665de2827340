"""`validate` warns of a policy for a full cluster whose proof cannot see one."""

import pytest

from tests.cli.shell import run
from tests.reconcile.support.specs import policy, serving


@pytest.mark.parametrize(
    ("fields", "warns"),
    [
        ("capacity: {maxSurge: 1}", True),
        ("capacity: {maxSurge: 0, maxUnavailable: 1}", True),
        ("capacity: {maxSurge: 1}, proof: Cluster", False),
        ("capacity: {maxUnavailable: 1}", False),
    ],
)
def test_limited_surge_needs_cluster_proof(tmp_path, fields, warns):
    (tmp_path / "chat.yaml").write_text(serving(replicas=4, policy="steps"), encoding="utf-8")
    spec = f"{{steps: [100%], strategy: Parallel, renames: Accepted, {fields}}}"
    (tmp_path / "policy.yaml").write_text(policy(spec=spec), encoding="utf-8")
    result = run("validate", tmp_path)
    assert "1 workload valid" in result.out + result.err
    assert ("ROOM_UNSEEN" in result.out + result.err) == warns
