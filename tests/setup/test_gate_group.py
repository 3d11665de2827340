"""`init` lets workloads that share an image share their merges."""

import pytest

from tests.reconcile.support.specs import serving
from tests.setup.specs import model_server

pytestmark = pytest.mark.slow


def test_workloads_with_different_images_get_no_group(user):
    user.has({"specs/chat.yaml": serving("chat", "vllm:1"), "specs/code.yaml": serving("code", "sglang:1")})
    user.init()
    assert "gateGroup" not in user.pipelines[0]


def test_a_workload_that_shares_an_image_still_rolls_out_alone(user):
    user.has({f"specs/{name}.yaml": serving(name, "vllm:1") for name in ("chat", "code")})
    user.init()
    assert user.pipelines[0]["gateGroup"] is True
    user.push()
    user("once")
    user.change_image("specs/chat.yaml")
    user.push()
    user("once")
    assert len(user.gates()) == 1
    user("gate", "approve", "chat")


def test_a_second_run_adds_no_group_to_an_existing_pipeline(user):
    user.has({"specs/chat.yaml": model_server("chat")})
    user.init()
    user.has({f"specs/{name}.yaml": model_server(name) for name in ("code", "math")})
    user.init()
    assert "gateGroup" not in user.pipelines[0]
