"""Only `publish` writes the candidate's traffic."""

import re
from pathlib import Path

from gitops_rollout import rollout

WRITE = re.compile(r"(with_published\(|replace\((\w+\.)*published,)[^)]*\b(weight|split|header)=")


def test_one_module_writes_the_weight():
    package = Path(rollout.__file__).parent
    writers = [path for path in package.rglob("*.py") if WRITE.search(path.read_text("utf-8"))]
    assert writers == [package / "allocation/publish.py"]
