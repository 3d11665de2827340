"""Scale property tests and parameter lists: small in CI, and at full size in the long suite."""

import os
from typing import Any

from hypothesis import settings

LONG = os.environ.get("GITOPS_ROLLOUT_LONG") == "1"
SEED = int(os.environ.get("GITOPS_ROLLOUT_SEED") or 0)
"""Selects other examples for the property tests and the simulator. With 0, they are the fixed ones."""


def drawn(most: int, **more: Any) -> settings:
    """Return Hypothesis settings with `most` examples in the long suite, and a quarter of that otherwise."""
    return settings(max_examples=most if LONG else max(2, most // 4), **more)
