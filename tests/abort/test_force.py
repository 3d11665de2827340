"""`abort --force`, typed on the command line and as a comment, and the gate of a shrunken stable."""

import pytest

from tests import gitrepo
from tests.abort.installation import BAD, STABLE, Installation, workload_args
from tests.forge.support.fake_testbeds import on_github
from tests.forge.support.testbed import MEL
from tests.reconcile.support.specs import policy

pytestmark = pytest.mark.slow

CHAT = workload_args("chat")
ROUTED = """
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: ModelServing/chat
  gateway: {parentRefs: [{name: edge}], backend: Service, targetPort: 8000}
"""
TERMS = "{strategy: Parallel, renames: Accepted, steps: [50%, 100%], capacity: {maxSurge: 2}}"


def weight(site):
    return site.read("chat", "rollout.yaml")["state"]["published"].get("weight") or 0


@pytest.fixture
def site(tmp_path):
    """The candidate has half of the traffic, and stable half of its replicas."""
    with on_github(tmp_path) as ground:
        site = Installation(tmp_path, ground)
        files = {"specs/policy.yaml": policy("steps", TERMS), "specs/route.yaml": ROUTED}
        gitrepo.commit_files(gitrepo.make_bare(site.source), "main", files)
        for image, gates in ((STABLE, 1), (BAD, 3)):
            site.offer(image, {"chat": "steps"})
            site.serve()
            for _ in range(gates):
                assert site.serve().code == 0
                assert site.as_service("gate", "approve", *CHAT).code == 0
        assert (site.serve().code, weight(site)) == (0, 50)
        yield site


def test_abort_names_the_kept_traffic_and_force_moves_it(site):
    printed = " ".join(site.as_service("abort", *CHAT).out.split())
    assert (weight(site), "keeps 50% of the traffic" in printed, "--force" in printed) == (50, True, True)
    assert (site.as_service("abort", *CHAT, "--force").code, weight(site)) == (0, 0)
    assert "--force" in site.as_service("history", *CHAT).out


def test_gate_without_surge_states_the_traffic_while_its_replicas_load(site):
    terms = TERMS.replace("maxSurge: 2", "maxSurge: 0, maxUnavailable: 1")
    gitrepo.commit_files(site.source, "main", {"specs/policy.yaml": policy("steps", terms)})
    site.serve()
    body = site.gates("chat")[0].content.body
    assert ("get 66% of traffic at once" in body, "in parallel" in body) == (True, False)


def test_comment_forces_an_abort(site):
    site.ground.comment(MEL, site.gates("chat")[0].number, "/rollout abort --force wrong answers")
    assert (site.serve().code, weight(site)) == (0, 0)
