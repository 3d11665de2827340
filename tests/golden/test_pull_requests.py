"""Golden copies of the title and body of every pull request in three examples."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from gitops_rollout.output.gates.branches import GateOwner, read_open_gates
from gitops_rollout.output.gates.text.pull_request_body import render_pull_request
from gitops_rollout.reconcile.publisher import GATE_REF_PATTERN
from tests.golden.conftest import Golden
from tests.project.checkout import ROOT
from tests.reconcile.support.world import World, codes

pytestmark = pytest.mark.slow

EXAMPLES = {
    "14-in-place": ("0.10.1", "0.10.2"),
    "05-canary-by-requests": ("0.10.1", "0.10.2"),
    "06-graph-by-requests": ("1.1.0", "1.1.1"),
}


def merge_all_gates(world: World) -> Iterator[tuple[str, str]]:
    """Merge every gate, yielding its step and the text of its pull request."""
    while True:
        report = world.poll()
        assert "EDIT_PUT_BACK" not in codes(report)
        if not world.gates() and report.wake_at is not None:
            world.now = report.wake_at
            continue
        if not world.gates():
            return
        with world.open() as pipeline:
            (open_gate,) = read_open_gates(
                pipeline.output,
                pipeline.output.refs(GATE_REF_PATTERN),
                GateOwner(pipeline.committer, pipeline.pipeline.output.branch_and_root),
            )
        pull_request = render_pull_request(open_gate, 0, "https://git.example.com/team/specs")
        assert "By merging you confirm" in pull_request.body
        yield open_gate.metadata.step, f"# {pull_request.title}\n\n{pull_request.body}\n"
        world.merge(open_gate.branch)


@pytest.mark.parametrize("example", EXAMPLES)
def test_pull_requests_match_the_golden_texts(example: str, tmp_path: Path, golden: Golden) -> None:
    world, (old, new), pages = World(tmp_path), EXAMPLES[example], list[tuple[str, str]]()
    files = {
        f"specs/{file.name}": file.read_text("utf-8")
        for file in (ROOT / "examples" / example / "specs").iterdir()
    }
    for version in (old, new):
        world.commit({path: text.replace(old, version) for path, text in files.items()})
        pages += merge_all_gates(world)
    golden(
        f"pull-requests/{example}",
        {f"{i:02}-{step}.md": page.encode() for i, (step, page) in enumerate(pages)},
    )
