"""`validate` refuses a `capacity` whose fields contradict each other."""

import pytest

from tests.cli.shell import run

POLICY = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RolloutPolicy
metadata: {name: canary, namespace: serving}
spec:
  strategy: Parallel
  renames: Accepted
  capacity: """


@pytest.mark.parametrize(
    ("capacity", "remedy"),
    [
        ("{keepStable: true, maxSurge: 1}", "keepStable runs both revisions at full size"),
        ("{keepStable: true, maxUnavailable: 25%}", "keepStable runs both revisions at full size"),
        ("{downtime: Accepted}", "downtime needs a surge of zero"),
        ("{maxSurge: 1, maxUnavailable: 1, downtime: Accepted}", "downtime needs a surge of zero"),
        ("{maxSurge: 0, maxUnavailable: 1, downtime: Never}", "Accepted"),
    ],
)
def test_a_contradiction_is_refused_with_its_remedy(tmp_path, capacity, remedy):
    (tmp_path / "policy.yaml").write_text(POLICY + capacity)
    result = run("validate", str(tmp_path), "-o", "json")
    assert result.code != 0
    assert remedy in result.out
