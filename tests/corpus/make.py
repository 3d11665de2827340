"""Generate the corpus for the current output format: `python -m tests.corpus.make format-2`.

A corpus is generated once, by the version that introduces the format. Never regenerate it: its purpose is to
preserve what that version wrote.
"""

import sys
import tempfile
from pathlib import Path

from tests.corpus.bundles import FOLDER, pack
from tests.corpus.scenarios import SCENARIOS
from tests.corpus.stored_keys import list_keys
from tests.reconcile.support.world import World


def main(version: str) -> None:
    """Generate the scenarios that are missing from a format's corpus. Existing ones are kept."""
    for name, scenario in SCENARIOS.items():
        folder = FOLDER / version / name
        if folder.exists():
            continue
        with tempfile.TemporaryDirectory() as work:
            world = World(Path(work) / "world")
            scenario(world)
            pack(world, folder)
        print(name)
    keys = FOLDER / version / "keys.txt"
    if not keys.exists():
        keys.write_text("".join(f"{line}\n" for line in list_keys()), encoding="utf-8")


if __name__ == "__main__":
    main(sys.argv[1])
