"""Run the conformance command of the router page against the reference router, and read its examples."""

import re

import pytest
import yaml

from tests.cli.shell import start_process
from tests.manual.guide import follows
from tests.manual.rollout_pages import block, example, problem_codes, revision_rollout

pytestmark = pytest.mark.slow

PAGE = "experimental/router-api.md"


@follows(PAGE)
def test_reference_router_passes_the_documented_command(guide):
    token = guide.folder / "token"
    token.write_text("a-token-that-is-only-for-this-test")
    addresses = ("--requests", "127.0.0.1:0", "--control", "127.0.0.1:0")
    with start_process(
        "router", "serve", "--revision", "r4f0c2a9b1d", "--token-file", token, *addresses
    ) as router:
        try:
            requests, control = re.findall(r"127\.0\.0\.1:\d+", router.stderr.readline())
            guide.replace("127.0.0.1:8000", requests)
            guide.replace("127.0.0.1:9090", control)
            assert "streaming" in guide.run()
        finally:
            router.kill()


def test_router_policy_is_valid_for_a_graph_in_place(tmp_path):
    rollout = revision_rollout(
        "dgd/assist",
        strategy="InPlace",
        proof="Cluster",
        gateway={"parentRefs": [{"name": "edge"}], "backend": "Service", "targetPort": 8000},
        **yaml.safe_load(block(PAGE, "routerPolicy")),
    )
    graph = yaml.safe_load(example("06/assist.yaml"))
    graph["spec"] |= yaml.safe_load(block("experimental/in-place-graphs.md", "rollout"))["spec"]
    assert problem_codes(tmp_path, {"graph.yaml": yaml.safe_dump(graph), "rollout.yaml": rollout}) == []
