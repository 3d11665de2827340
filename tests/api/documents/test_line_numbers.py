"""Finding the line number of a field path in a YAML file, for error messages."""

import pytest

from gitops_rollout.api.documents.line_numbers import line_of

FILE = b"""\
kind: First
---
kind: Second
spec:
  roles:
  - name: decode
    replicas: 1
  - name: prefill
    containers: [{name: main,
                  image: x}]
"""


@pytest.mark.parametrize(
    ("document", "path", "line"),
    [
        (1, "kind", 1),
        (2, "spec.roles[1].containers[main].image", 10),
        (2, "spec.roles[decode].replicas", 7),
        (2, "spec.roles[decode].absent.below", 6),
        (2, "", 3),
        (3, "kind", 0),
    ],
)
def test_path_resolves_to_its_line(document: int, path: str, line: int) -> None:
    assert line_of(FILE, document, path) == line


def test_unreadable_file_gives_line_zero() -> None:
    assert line_of(b"a: [", 1, "a") == 0
