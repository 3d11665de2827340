"""Leave out the fields of a request that stable's API refuses, as some hosted models do. No I/O.

Only stable decides. A candidate that alone refuses a field would also refuse the clients that send it.
"""

import re
from collections.abc import Collection

from gitops_rollout.api.json_values import Object

_SUCCESSORS = {"max_tokens": "max_completion_tokens", "temperature": ""}
_UNSUPPORTED = re.compile(r"unsupported|not support|deprecated|unrecognized|unknown|instead", re.IGNORECASE)


def find_refused_field(status: int, error: str) -> str:
    """Return the field that a server's error message calls unsupported, or ""."""
    if status not in (400, 422) or not _UNSUPPORTED.search(error):
        return ""
    return next((name for name in _SUCCESSORS if name in error), "")


def translate(body: Object, refused: Collection[str]) -> Object:
    names = {name: _SUCCESSORS.get(name, "") if name in refused else name for name in body}
    return {new: body[name] for name, new in names.items() if new}


def read_token_limit(body: Object | None) -> int:
    limits = ((body or {}).get(name) for name in ("max_tokens", "max_completion_tokens"))
    return next((limit for limit in limits if isinstance(limit, int)), 0)
