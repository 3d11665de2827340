"""Test which error responses of a dry run count as a refusal of the object."""

import json
from types import SimpleNamespace

import pytest
from kubernetes.client.rest import ApiException
from kubernetes.dynamic.exceptions import api_exception

from gitops_rollout.api.errors import ClusterUnavailable, NotReadable
from gitops_rollout.cluster.client.reader import KubernetesDryRun

MANIFEST = {"apiVersion": "example.com/v1", "kind": "Model", "metadata": {"name": "chat", "namespace": "a"}}


def ask(status, message):
    error = ApiException(status)
    error.body = message and json.dumps({"message": message})

    def patch(**_):
        raise api_exception(error)

    resource = SimpleNamespace(get=lambda **_: SimpleNamespace(data=b"{}"), patch=patch)
    return KubernetesDryRun(SimpleNamespace(resource=lambda *_: resource)).find_refusal(MANIFEST, {})


@pytest.mark.parametrize(
    ("status", "message"),
    [
        (403, 'admission webhook "a" denied the request: no'),
        (403, "ValidatingAdmissionPolicy 'a' with binding 'a' denied request: no"),
        (403, 'models "chat" is forbidden: exceeded quota: models'),
        (409, 'admission webhook "a" denied the request: no'),
        (422, "spec.replicas: Invalid value"),
        (500, "failed to create typed patch object: .spec.a: field not declared in schema"),
    ],
)
def test_refusal_is_quoted(status, message):
    assert ask(status, message) == message


@pytest.mark.parametrize(
    ("status", "message", "error"),
    [
        (403, 'models "chat" is forbidden: User "me" cannot patch resource "models"', NotReadable),
        (403, "ValidatingAdmissionPolicy 'owned.gitops-rollout.io' denied request", NotReadable),
        (403, "this proxy is read-only", NotReadable),
        (400, 'admission webhook "a" does not support dry run', NotReadable),
        (404, 'namespaces "a" not found', NotReadable),
        (500, 'Internal error occurred: failed calling webhook "a"', ClusterUnavailable),
        (502, "", ClusterUnavailable),
    ],
)
def test_error_that_is_not_about_the_object_is_no_refusal(status, message, error):
    with pytest.raises(ClusterUnavailable) as raised:
        ask(status, message)
    assert type(raised.value) is error
