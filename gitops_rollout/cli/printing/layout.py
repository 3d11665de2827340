"""Fit text to the output: its width, its encoding, and a terminal's control characters.

Users' text reaches the terminal only through `plain`. Commands and URLs are never cut or wrapped, so that
they can be copied.
"""

import locale
import textwrap

from rich.cells import cell_len, set_cell_size
from rich.text import Text

from gitops_rollout.cli.printing.console import out
from gitops_rollout.reconcile.report.reasons import Health

PIPE_WIDTH = 80
_LABEL_WIDTH = 9
_ASCII = str.maketrans(
    {"✖": "x", "●": "*", "◐": ">", "‖": "=", "✔": "+", "○": "o", "→": "->", "…": "...", "×": "x"}
)
HEALTH_MARKS = {
    Health.FAILED: ("✖", "red"),
    Health.WARNING: ("!", "yellow"),
    Health.NEEDS_APPROVAL: ("●", "magenta"),
    Health.PROGRESSING: ("◐", "cyan"),
    Health.PAUSED: ("‖", "blue"),
    Health.HEALTHY: ("✔", "green"),
}
"""The symbol and colour of each health. The symbol alone tells them apart."""


def width() -> int:
    """Return the columns that a line may take."""
    return out.width if out.is_terminal else PIPE_WIDTH


def plain(text: str) -> str:
    """Return one line without control characters, in ASCII unless the locale and the stream are UTF-8."""
    line = "".join(letter if letter.isprintable() else " " if letter.isspace() else "?" for letter in text)
    if all(name.lower().startswith("utf") for name in (out.encoding, locale.getencoding())):
        return line
    return line.translate(_ASCII).encode("ascii", "replace").decode()


def cut(text: str, columns: int) -> str:
    """Shorten a text to at most `columns`, at its end."""
    line, dots = plain(text), plain("…")
    if cell_len(line) <= columns:
        return line
    return set_cell_size(line, max(0, columns - len(dots))).rstrip() + dots


def cut_middle(name: str, columns: int) -> str:
    """Shorten a name in its middle, because similar names tend to differ at their ends."""
    line, dots = plain(name), plain("…")
    kept = max(2, columns - len(dots))
    return line if len(line) <= columns else f"{line[: kept - kept // 2]}{dots}{line[-(kept // 2) :]}"


def wrap(text: str, columns: int) -> list[str]:
    """Break a text into at least one line. Words and URLs stay whole."""
    return textwrap.wrap(plain(text), max(1, columns), break_long_words=False, break_on_hyphens=False) or [""]


def show_line(text: str, style: str = "") -> None:
    """Print a text as it is, on one line."""
    out.print(Text(plain(text), style))


def show_wrapped(text: str, style: str = "", indent: str = "") -> None:
    for line in wrap(text, width() - len(indent)):
        show_line(indent + line, style)


def show_field(label: str, text: str, style: str = "", *, indent: int = _LABEL_WIDTH) -> None:
    """Print `Label:   text`, wrapped below itself. Without a label, continue the field above."""
    line = plain(text)
    has_command = "gitops-rollout " in line or "kubectl " in line
    wrapped = wrap(line, max(20, width() - indent))
    for index, part in enumerate([line] if has_command else wrapped):
        heading = f"{label}:" if label and not index else ""
        out.print(Text.assemble(heading.ljust(indent), (part, style)))


def show_command(purpose: str, command: str) -> None:
    """Print a command on a line of its own, exactly as it must be typed."""
    show_line(f"{purpose}:")
    out.print(Text(f"  {command}", "bold"))
