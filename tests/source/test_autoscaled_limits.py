"""`validate` warns of a limit that Kthena's webhook refuses at a count that an autoscaler may choose."""

import pytest

from tests.cli.shell import run
from tests.reconcile.support.specs import policy, serving

AUTOSCALED = "replicasFrom: Cluster"
STRATEGY = """\
  rolloutStrategy:
    type: ServingGroupRollingUpdate
    rollingUpdateConfiguration: {{maxUnavailable: {}}}
"""


@pytest.mark.parametrize(
    ("limit", "fields", "version", "warns"),
    [
        ("25%", AUTOSCALED, "v1.0", True),
        ("100%", AUTOSCALED, "v1.0", False),
        (2, AUTOSCALED, "v1.0", False),
        (2, AUTOSCALED, "v1.1", True),
        ("25%", "replicasFrom: Source", "v1.0", False),
        ("25%", f"{AUTOSCALED}, strategy: Parallel, renames: Accepted, proof: Cluster", "v1.0", False),
    ],
)
def test_limit_must_fit_a_single_group(tmp_path, limit, fields, version, warns):
    manifest = serving(replicas=4, policy="steps", extra=STRATEGY.format(limit))
    (tmp_path / "chat.yaml").write_text(manifest, encoding="utf-8")
    (tmp_path / "policy.yaml").write_text(policy(spec=f"{{steps: [100%], {fields}}}"), encoding="utf-8")
    result = run("validate", tmp_path, "--kthena", version)
    assert "1 workload valid" in result.out + result.err
    assert ("AUTOSCALER_LIMITS" in result.out + result.err) == warns
