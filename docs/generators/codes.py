"""Write the data of `gitops-rollout explain` from the tables in the manual: `make codes`."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DATA = ROOT / "gitops_rollout/api/codes.json"
CODES, ON_CALL = ROOT / "docs/reference/codes.md", ROOT / "docs/operate/on-call.md"


def entries() -> dict[str, dict[str, str]]:
    """Return the explanation of each code, state and alert."""
    explanations: dict[str, dict[str, str]] = {}
    for page in (CODES, ON_CALL):
        for section in re.split(r"^## ", page.read_text(encoding="utf-8"), flags=re.MULTILINE):
            explanations |= dict(_table_rows(section))
    return explanations


def _table_rows(section: str) -> Iterator[tuple[str, dict[str, str]]]:
    """Parse a section's table. One "For pods:" line can replace its column about pods."""
    for_all_rows = re.search(r"^For pods: (.*)$", section, re.MULTILINE)
    waits = "it waits for " if "| what it waits for |" in section else ""
    for line in section.splitlines():
        if line.startswith("| `"):
            name, what, *pods, do = (_strip_markdown(cell) for cell in line.strip("| ").split(" | "))
            effect = pods[0] if pods else _strip_markdown(for_all_rows[1]) if for_all_rows else ""
            yield name, {"what": f"{waits}{what}", "pods": effect, "do": do}


def _strip_markdown(cell: str) -> str:
    return re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", cell).replace("`", "").strip()


def render_json() -> str:
    return json.dumps(entries(), indent=1, ensure_ascii=False) + "\n"


if __name__ == "__main__":
    DATA.write_text(render_json(), encoding="utf-8")
