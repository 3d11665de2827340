"""explain: what a code, a state or an alert means, what it means for pods, and what to do."""

from difflib import get_close_matches
from typing import Annotated

import typer
from rich.markup import escape

from gitops_rollout.api.codes import PARTS, codes
from gitops_rollout.cli import screen
from gitops_rollout.cli.options import Form, Output
from gitops_rollout.errors import BadSettings


def explain(
    words: Annotated[
        list[str],
        typer.Argument(metavar="CODE…", help="Codes, states and alerts, such as CHECK_FAILED or Soaking"),
    ],
    form: Output = Form.TEXT,
) -> None:
    """Say what a code or a state means, what it means for pods, and what to do."""
    known = codes()
    spelled = {name.lower(): name for name in known}
    found = {name: known[name] for name in (_named(word, spelled) for word in words)}
    if form is Form.JSON:
        screen.show_json({name: {**entry} for name, entry in found.items()})
        return
    for name, entry in found.items():
        screen.out.print(f"[bold]{name}[/]")
        for key, title in PARTS:
            if entry[key]:
                screen.out.print(f"  {title:<10}  {escape(entry[key])}")


def _named(word: str, spelled: dict[str, str]) -> str:
    """Find what somebody typed, as a message shows it or not: `[check_failed]`."""
    typed = word.strip("[]").lower()
    if typed not in spelled:
        near = get_close_matches(typed, spelled, 1)
        hint = f"; is it {spelled[near[0]]}?" if near else ": look in the brackets after a message"
        raise BadSettings(f"there is no code or state {word}{hint}")
    return spelled[typed]
