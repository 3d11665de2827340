"""Write docs/rollout.svg, the picture in Concepts, by simulating the demo's rollout: `make docs`."""

import tempfile
from contextlib import chdir
from pathlib import Path

from typer.testing import CliRunner

from gitops_rollout.cli.app import app
from tests.preview.simulate.judge.strict import judge_by_default

ROOT = Path(__file__).resolve().parents[2]
PICTURE = ROOT / "docs/rollout.svg"


def render_picture(folder: Path) -> str:
    """Simulate an image update under the demo's policy in `folder`, and return the SVG."""
    specs = ROOT / "examples/05-canary-by-requests/specs"
    before = (specs / "chat.yaml").read_text(encoding="utf-8")
    (folder / "before.yaml").write_text(before, encoding="utf-8")
    (folder / "after.yaml").write_text(before.replace("0.10.1", "0.10.2"), encoding="utf-8")
    policy = (ROOT / "examples/demo-policy.yaml").read_text(encoding="utf-8")
    (folder / "policy.yaml").write_text(
        policy.replace("timeouts: {drain: 0s}", "soak: 10m"), encoding="utf-8"
    )
    options = ["--policy", "policy.yaml", "--kthena", "v1.0", "--svg", "run.svg"]
    with chdir(folder), judge_by_default():
        result = CliRunner().invoke(app, ["simulate", "before.yaml", "after.yaml", *options])
    if result.exit_code:
        raise RuntimeError(result.output) from result.exception
    return (folder / "run.svg").read_text(encoding="utf-8")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        PICTURE.write_text(render_picture(Path(scratch)), encoding="utf-8")
