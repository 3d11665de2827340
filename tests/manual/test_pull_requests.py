"""The examples of docs/guides/pull-requests.md. tests/forge runs these features on each forge."""

import re

import pytest
import yaml

from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.forge.commands.syntax import parse_command
from tests.manual.guide import DOCS, follows

pytestmark = pytest.mark.slow

PAGE = (DOCS / "guides/pull-requests.md").read_text(encoding="utf-8")


def test_every_comment_command_is_shown_and_accepted():
    commands = [parse_command(*line).command for line in re.findall(r"`/rollout (\w+) ?([^`]*)`", PAGE)]
    kinds = {str(command.kind) for command in commands}
    assert kinds == {"abort", "decline", "retry", "promote", "rollback", "resume"}
    assert "p99 is 9s" in {command.reason for command in commands}


@follows("guides/pull-requests.md")
def test_the_settings_are_valid(guide):
    pipeline = {
        "source": {"url": "https://github.com/acme/specs"},
        "output": {"url": "https://github.com/acme/rollouts"},
        "credentials": {side: {"passwordFile": "/secrets/token"} for side in ("source", "output")},
        "forge": {"type": "github", **yaml.safe_load(re.search(r"`(independentApproval: \w+)`", PAGE)[1])},
        **yaml.safe_load(re.search(r"`(previews: [^`]*)`", PAGE)[1]),
    }
    settings = read_settings({"pipelines": [pipeline], **yaml.safe_load(guide.block("webhooks:"))})
    (read,) = settings.pipelines
    assert (read.forge.independent_approval, read.previews.repository) == (True, "acme/specs")
