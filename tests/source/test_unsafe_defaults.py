"""`validate` names the protections that a hand-written policy lacks."""

import pytest

from tests.cli.shell import run
from tests.cli.support.local_files import settings
from tests.source.policy_files import CHAT, files, write


@pytest.mark.parametrize(
    ("fields", "words", "warns"),
    [
        ("proof: Manual, replicasFrom: Cluster", "reset the count", True),
        ("proof: Cluster, replicasFrom: Cluster", "reset the count", False),
    ],
)
def test_missing_protection_is_named(tmp_path, fields, words, warns):
    (tmp_path / "settings.yaml").write_text(settings("cluster: {inCluster: true}"))
    specs = write(tmp_path / "specs", files(CHAT, f"soak: 10m, {fields}"))
    result = run("validate", specs, "--config", tmp_path / "settings.yaml")
    assert (result.code, words in result.err) == (0, warns), result.err
