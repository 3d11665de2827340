"""A rejected value is recognised in a later revision, however that spells it."""

import pytest

from gitops_rollout.planner.state.veto import VetoedValue
from gitops_rollout.workloads.deployment.kind import DeploymentKind
from gitops_rollout.workloads.revisions.changed_fields import Field, compare_fields, read_fields
from tests.reconcile.support.deployments import deployment

A, B = (f"@sha256:{letter * 64}" for letter in "ab")


def read(image="engine:1", **container):
    return read_fields(DeploymentKind(), deployment(image, **container), ())


def keeps(stable, rejected, later):
    values = [VetoedValue.read(stable, rejected, field) for field in compare_fields(stable, rejected)]
    assert values
    return any(value.is_in(later, stable) for value in values)


@pytest.mark.parametrize(
    ("stable", "rejected", "later", "is_kept"),
    [
        ("engine:1", "engine:2", f"engine:2{A}", True),
        ("engine:1", f"engine:2{A}", "engine:2", True),
        ("engine:1", f"engine:2{A}", f"engine{A}", True),
        ("engine:1", f"engine:2{A}", f"engine:3{A}", True),
        ("engine:1", "engine:2", "mirror.example.com:5000/team/engine:2", True),
        ("engine:1", "engine", "engine:latest", True),
        ("engine:1", f"engine:1{A}", f"engine:1{A}", True),
        (f"engine:1{A}", "engine:1", "engine:1", True),
        ("engine:1", f"engine:2{A}", f"engine:2{B}", False),
        ("engine:1", f"engine:1{A}", "engine:1", False),
        ("engine:1", "engine:2", "engine:20", False),
        ("engine:1", "engine:2", "other:2", False),
    ],
)
def test_image(stable, rejected, later, is_kept):
    assert keeps(read(stable), read(rejected), read(later)) is is_kept


@pytest.mark.parametrize(
    ("later", "is_kept"),
    [
        ({"args": ["--max-len", "8", "--log"]}, True),
        ({"args": ["--max_len=8"]}, True),
        ({"command": ["sh", "-c", "serve \\\n --max-len '8'"]}, True),
        ({"args": ["--max-len=8"], "name": "renamed"}, True),
        ({"args": ["--max-len=9"]}, False),
        ({"args": ["--min-len=8"]}, False),
    ],
)
def test_flag(later, is_kept):
    assert keeps(read(args=["--max-len=4"]), read(args=["--max-len=8"]), read(**later)) is is_kept


@pytest.mark.parametrize(("args", "is_kept"), [(["--log"], True), (["--a-b"], False), (["--a_b"], False)])
def test_removed_flag(args, is_kept):
    assert keeps(read(args=["--a-b"]), read(), read(args=args)) is is_kept


@pytest.mark.parametrize(
    ("later", "is_kept"),
    [("log: debug\n  size: 8\n", True), ("log: debug\nsize: 6\n# tuned\n", False), ("log: info\n", False)],
)
def test_line_of_a_file(later, is_kept):
    def file(text):
        return {Field(path=("data", "engine.yaml")): (text,)}

    assert keeps(file("log: info\nsize: 4\n"), file("log: info\n# tuned\nsize: 8\n"), file(later)) is is_kept


def test_value_of_an_earlier_release_has_no_marks_and_still_matches():
    stable, rejected = read(), read("engine:2")
    (field,) = compare_fields(stable, rejected)
    value = VetoedValue.read(stable, rejected, field)
    assert VetoedValue(value.field, value.digest).is_in(read("engine:2", args=["--log"]), stable)
