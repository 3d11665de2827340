"""Reformat a gate's commit message as the title and Markdown body of its pull request.

Almost none of a gate's wording is here, so that a user who merges with plain Git sees the same text as a
reviewer on the forge; the package's docstring says where it is. This module adds the forge's ways to abort
and decline, the warning on an edited branch, links and Markdown formatting. It hides the `Rollout-` trailers
in an HTML comment, from which `gate_of` reads them back.

An open gate keeps its commit across an upgrade, so the patterns here also match the messages of earlier
releases.
"""

import re
from dataclasses import replace

from gitops_rollout.api.pull_request import PullRequest, PullRequestContent
from gitops_rollout.api.text.controls import single_line
from gitops_rollout.api.text.markdown import escape_markdown
from gitops_rollout.output.gates.metadata import GateBranch
from gitops_rollout.output.gates.text.context import DETAILS_HEADING
from gitops_rollout.output.gates.text.external_checks_section import AWAITING_VERDICT
from gitops_rollout.output.gates.text.title_and_summary import STAYS
from gitops_rollout.output.gates.text.what_changes_section import DIFF_HEADING
from gitops_rollout.output.render.diff_text import BLOCK_INDENT

MAX_BODY_CHARS = 60_000
"""Bodies are truncated to this length, which every forge accepts."""
_MAX_TITLE_CHARS = 200
_LABEL = re.compile(
    r"^- (Retry|Policy weakened|Rollback|Warning|Waiting|Stopped|On merge|Change|Pods|Result|Checks|Next"
    r"|To abort|To decline|On failure|Downtime|Waits|Merge|Then|Restarts|To stop):",
    re.MULTILINE,
)
_FORGE_ALTERNATIVES = (
    (r"^- To abort: (?=run )", "- To abort: comment `/rollout abort`, or "),
    (r"^- To decline: .*$", f"- To decline: close this pull request; {STAYS}"),
    (r"^- To stop: .*$", "- To stop: close this to stay here, comment `/rollout abort` to go back to stable"),
)
"""Patterns for the summary lines that name CLI commands, and their replacements on a forge."""
_COMMIT = re.compile(r"^((?:- [a-z ]+: )?\w+ \([^`\n]*?\bcommit )([0-9a-f]{10})\b", re.MULTILINE)
"""Matches the source commit in the description of a revision."""
_AFTER_LIST = re.compile(r"^((?:- |  ).*\n)(?=\w)", re.MULTILINE)
"""Without a blank line, Markdown treats a sentence after a list as part of the last item."""
_REPORT = re.compile(r"^  Report: `(https?://[^\s<>`]+)`$", re.MULTILINE)
_DIFF = re.compile(rf"^{DIFF_HEADING}\n\n((?:{BLOCK_INDENT}.*\n)+)", re.MULTILINE)
_KEPT_COMMITS = 5
"""Of the commits that awaited a verdict, a pull request lists this many oldest and this many newest."""
_EDITED_WARNING = (
    "**Edited: the diff no longer matches this description.** This gate's branch has manual commits. "
    "Read the diff, or delete the branch to restore the original gate. Changes belong in the source."
)
_APPROVE_ONE = " To approve only one, merge its own branch."
"""Earlier releases ended a group's message with this.

It is removed because members have no pull request of their own, so following it would bypass reviews.
"""
_CLOSING_NOTE = re.compile(r"\A> \*\*.*\*\*\n\n")


def render_pull_request(
    gate: GateBranch,
    previous_number: int,
    source_url: str = "",
    awaiting_commits: tuple[str, ...] = (),
    number_sign: str = "#",
) -> PullRequestContent:
    """Build the title and body of a gate's pull request.

    `previous_number` is that of the preceding pull request, or 0. `source_url` is the source repository's web
    URL, if known. `awaiting_commits` are the commits that the body already lists as awaiting an external
    check's verdict.
    """
    title, _, rest = gate.message.partition("\n")
    text, _, trailers = rest.strip().rpartition("\n\n")
    text = escape_markdown(_truncate(text))
    for pattern, replacement in _FORGE_ALTERNATIVES:
        text = re.sub(pattern, replacement, text, count=1, flags=re.MULTILINE)
    text = _LABEL.sub(r"- **\1:**", text)
    text = text.replace(_APPROVE_ONE, "")
    text = _AFTER_LIST.sub(r"\1\n", text)
    text = _REPORT.sub(r"  Report: <\1>", text)
    if source_url:
        text = _COMMIT.sub(rf"\1[\2]({source_url}/commit/\2)", text)
    text = _DIFF.sub(_fence_diff, _fold_details(text), count=1)
    hidden_trailers = [line for line in trailers.splitlines() if line.startswith("Rollout-")]
    if gate.edited:
        text = f"{_EDITED_WARNING}\n\n{text}"
    if previous_number:
        text += f"\n\nPrevious gate: {number_sign}{previous_number}."
        hidden_trailers.append(f"Rollout-Follows: {previous_number}")
    if gate.commit not in awaiting_commits and any(
        state in AWAITING_VERDICT for _, state in gate.metadata.checks
    ):
        awaiting_commits = (*awaiting_commits, gate.commit)
    listed = dict.fromkeys((*awaiting_commits[:_KEPT_COMMITS], *awaiting_commits[-_KEPT_COMMITS:]))
    hidden_trailers += [f"Rollout-Commits: {' '.join(listed)}"] if listed else []
    body = [text, "", "<!--", *hidden_trailers, "-->"]
    return PullRequestContent(single_line(title[:_MAX_TITLE_CHARS]), "\n".join(body), gate.draft)


def with_closing_note(request: PullRequest, note: str) -> PullRequestContent:
    """Return the pull request's text with a note at the top on what became of it, replacing any
    earlier note.
    """
    body = _CLOSING_NOTE.sub("", request.content.body)
    return replace(request.content, body=f"> **{single_line(note)}**\n\n{body}")


def has_closing_note(request: PullRequest) -> bool:
    """Check whether a pull request already has a note on what became of it."""
    return _CLOSING_NOTE.match(request.content.body) is not None


def _fold_details(text: str) -> str:
    visible, heading, details = text.rpartition(f"\n\n{DETAILS_HEADING}\n\n")
    return f"{visible}\n\n<details><summary>Details</summary>\n\n{details}\n\n</details>" if heading else text


def _fence_diff(block: re.Match[str]) -> str:
    """Have the forge colour the diff. The fence is longer than any run of backticks in it."""
    fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", block[1]))])
    lines = (line.removeprefix(BLOCK_INDENT) for line in block[1].splitlines())
    return "\n".join([f"{fence}diff", *lines, fence, ""])


def _truncate(text: str) -> str:
    if len(text) <= MAX_BODY_CHARS:
        return text
    return f"{text[:MAX_BODY_CHARS].rpartition(chr(10))[0]}\n\n… the commit message has the rest."
