"""The configured kinds are part of the key under which parsed files are cached."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

PROGRAM = """
from gitops_rollout.workloads.registry import known_kinds
from gitops_rollout.source.classify.classification import ParseOptions
print(ParseOptions(known_kinds()).cache_key)
"""


def test_two_processes_share_their_parsed_files():
    first, second = (subprocess.check_output([sys.executable, "-c", PROGRAM]) for _ in range(2))
    assert first == second
