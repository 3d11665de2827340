"""Test which roles are warned about for lacking a readiness probe."""

from types import SimpleNamespace

import pytest

from gitops_rollout.source.lint.readiness import describe_missing_probe
from tests.planner.support.stage import KEY

ENGINE = {"image": "vllm/vllm-openai:1"}
GPU = {"resources": {"limits": {"nvidia.com/gpu": 1}}}
READY = {"readinessProbe": {"httpGet": {"path": "/health", "port": 8000}}}
SIDECAR = {"image": "runtime:1", "args": ["--engine", "vllm"]}


@pytest.mark.parametrize(
    ("containers", "is_warned"),
    [
        ([ENGINE], True),
        ([{"image": "custom:1", **GPU}], True),
        ([ENGINE | {"livenessProbe": READY["readinessProbe"]}], True),
        ([ENGINE | GPU, SIDECAR | READY], True),
        ([ENGINE | GPU | READY, SIDECAR], False),
        ([ENGINE | {"startupProbe": READY["readinessProbe"]}], False),
        ([{"image": "proxy:1"}], False),
    ],
)
def test_only_the_model_servers_own_probe_counts(containers, is_warned):
    role = {"name": "server", "entryTemplate": {"spec": {"containers": containers}}}
    spec = SimpleNamespace(key=KEY, text={"spec": {"template": {"roles": [role]}}})
    assert ("pods of server have no readiness probe" in describe_missing_probe(spec)) is is_warned
