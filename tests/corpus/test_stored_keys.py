"""The keys and fixed values of the rollout file change only together with its format."""

from hashlib import sha256

import pytest

from gitops_rollout.planner.state.format_version import FORMAT
from tests.corpus.bundles import FOLDER
from tests.corpus.stored_keys import list_keys

RELEASED = {
    3: "c88c77a08eff10a4",
    4: "1132bcf1ab5180ba",
    5: "6a2399e8f22ea3fb",
    6: "e73042df28835571",
    7: "d00f789309c36721",
}
"""The start of the SHA-256 of each released format's `keys.txt`."""


def test_stored_keys_are_those_of_the_format():
    recorded = (FOLDER / f"format-{FORMAT}" / "keys.txt").read_text(encoding="utf-8").splitlines()
    remedy = (
        f"Format {FORMAT} is released, so raise FORMAT to {FORMAT + 1}"
        if FORMAT in RELEASED
        else f"Format {FORMAT} is not released yet, so write its corpus again"
    )
    assert list_keys() == recorded, (
        "An earlier release would take the rollout file for damaged, and undo its last step or abort. "
        f"{remedy}; tests/upgrade/README.md has the steps."
    )


@pytest.mark.parametrize("number", RELEASED)
def test_released_format_gains_no_key(number):
    digest = sha256((FOLDER / f"format-{number}" / "keys.txt").read_bytes()).hexdigest()
    assert digest.startswith(RELEASED[number]), f"format {number} is released: raise FORMAT instead"
