"""Pods that a step stops while they serve need a preStop hook."""

import pytest
import yaml

from gitops_rollout.source.lint.graceful_stop import describe_abrupt_stop
from tests.workloads.routes.kthena.files import EXAMPLE, with_spec
from tests.workloads.routes.kthena.source import KEY, read_source


@pytest.mark.parametrize(
    ("hook", "grace", "policy", "warns"),
    [
        (None, None, {}, True),
        (None, 300, {}, True),
        ({"sleep": {"seconds": 60}}, None, {}, True),
        ({"sleep": {"seconds": 60}}, 90, {}, False),
        ({"exec": {"command": ["drain"]}}, None, {}, False),
        (None, None, {"steps": ["100%"]}, False),
        (None, None, {"steps": ["100%"], "capacity": {"maxSurge": 1}}, True),
    ],
)
def test_only_pods_that_stop_while_they_serve_need_a_hook(hook, grace, policy, warns):
    template = yaml.safe_load(EXAMPLE["chat.yaml"])["spec"]["template"]
    pod = template["roles"][0]["entryTemplate"]["spec"]
    pod["terminationGracePeriodSeconds"] = grace or 30
    pod["containers"][0]["lifecycle"] = {"preStop": hook} if hook else {}
    source = read_source(
        with_spec(with_spec(EXAMPLE, "chat.yaml", template=template), "rollout.yaml", **policy)
    )
    advice = describe_abrupt_stop(source.kinds[KEY.kind], source.policy(KEY).policy, source.specs[KEY])
    assert ("pods of server" in advice and "preStop" in advice) is warns


@pytest.mark.parametrize(
    ("hook", "flags", "warns"),
    [
        ({"sleep": {"seconds": 5}}, [], True),
        ({"exec": {"command": ["/bin/sh", "-c", "sleep 5"]}}, [], True),
        ({"exec": {"command": ["sleep", "120"]}}, [], True),
        ({"sleep": {"seconds": 60}}, [], False),
        ({"sleep": {"seconds": 5}}, ["--shutdown-timeout=60"], False),
        ({"sleep": {"seconds": 5}}, ["--shutdown-timeout", "90"], True),
        ({"sleep": {"seconds": 5}}, ["--config", "/etc/vllm.yaml"], False),
        (None, ["--shutdown-timeout=60"], True),
    ],
)
def test_vllm_needs_a_long_sleep_or_a_shutdown_timeout(hook, flags, warns):
    template = yaml.safe_load(EXAMPLE["chat.yaml"])["spec"]["template"]
    pod = template["roles"][0]["entryTemplate"]["spec"]
    pod["terminationGracePeriodSeconds"] = 90
    pod["containers"][0] |= {
        "command": ["vllm", "serve", "/models/chat"],
        "args": flags,
        "lifecycle": {"preStop": hook} if hook else {},
    }
    source = read_source(with_spec(EXAMPLE, "chat.yaml", template=template))
    advice = describe_abrupt_stop(source.kinds[KEY.kind], source.policy(KEY).policy, source.specs[KEY])
    assert ("--shutdown-timeout" in advice, bool(advice)) == (warns, warns)
