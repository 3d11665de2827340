"""Apply the size limits to YAML that another program will read, before that program expands its aliases."""

import re

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.text.decoding import to_utf8

_ANCHOR = re.compile(rb"[\s\[{,]&[\w-]")


def find_alias_overflow(raw: bytes, limits: Limits) -> str:
    """Return why YAML with aliases exceeds a limit, or "". Any other fault is left to the program."""
    if b"*" not in raw or not _ANCHOR.search(to_utf8(raw)):
        return ""
    try:
        load(raw, limits)
    except Unreadable as error:
        return error.problem.message if error.problem.code == "LIMIT" else ""
    return ""
