"""A policy or a route that cannot be used is reported with the true cause: absent, unreadable or refused."""

import pytest

from tests.source.source_repo import key, serving

BROKEN = "kind: [\n"
ROUTE = """\
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: front, namespace: serving}
spec:
  parentRefs: [{name: edge}]
  rules: [{backendRefs: [{name: chat, port: 8000}]}]
"""
REFERENCES = [
    ("policyRef: careful", "POLICY_UNKNOWN"),
    ("route: front", "ROUTE_UNKNOWN"),
    ("route: HTTPRoute/front", "ROUTE_UNKNOWN"),
    ("route: ModelRoute/front", "ROUTE_UNKNOWN"),
]


def message_for(repo, reference, code, files):
    rollout = f"""\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {{name: chat, namespace: serving}}
spec: {{workload: ms/chat, {reference}}}
"""
    repo.write({"specs/chat.yaml": serving("chat"), "specs/own.yaml": rollout, **files})
    (problem,) = (found for found in repo.read().policy(key("chat")).problems if found.code == code)
    return problem.message


@pytest.mark.parametrize(("reference", "code"), REFERENCES)
def test_reference_is_missing_only_while_every_file_is_readable(repo, reference, code):
    assert "is not in the source" in message_for(repo, reference, code, {})
    message = message_for(repo, reference, code, {"specs/broken.yaml": BROKEN})
    assert "may be in specs/broken.yaml, which cannot be read" in message
    assert "is not in the source" not in message


def test_route_that_is_defined_twice_is_called_refused(repo):
    files = {"specs/a.yaml": ROUTE, "specs/b.yaml": ROUTE}
    message = message_for(repo, "route: front", "ROUTE_UNKNOWN", files)
    assert message == "HTTPRoute front in namespace serving is refused; correct it"
