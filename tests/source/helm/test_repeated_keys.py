"""A chart's output may repeat a key, unless the values differ."""

import pytest

from gitops_rollout.api.documents.load import Limits
from gitops_rollout.source.helm.objects import parse_output
from gitops_rollout.source.helm.release import NotRendered


def parse(first, second):
    output = f"---\n# Source: chart/templates/a.yaml\nlabels:\n  model: {first}\n  model: {second}\n"
    return [rendered.value for rendered in parse_output(output.encode(), Limits())]


@pytest.mark.parametrize(("first", "second"), [("chat", "chat"), ("chat", '"chat"')])
def test_an_equal_value_is_accepted(first, second):
    assert parse(first, second) == [{"labels": {"model": "chat"}}]


@pytest.mark.parametrize(("first", "second"), [("chat", "code"), ("1", "true"), ("1", '"1"')])
def test_another_value_is_refused(first, second):
    with pytest.raises(NotRendered, match="appears twice"):
        parse(first, second)
