"""Load and save the JSON files in the cache folder."""

import json
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass, is_dataclass
from datetime import datetime
from functools import cache
from pathlib import Path
from typing import Any

from pydantic import TypeAdapter

_adapter: Callable[..., TypeAdapter[Any]] = cache(TypeAdapter)


@dataclass(frozen=True)
class CacheFile[Content]:
    """A JSON file that is safe to lose. Neither reading nor writing it fails a pass."""

    path: Path
    shape: type[Content]
    """A `dict` type or a dataclass. A new field needs a default, so that older files still load."""

    def load(self) -> Content | None:
        """Return the content, or None if the file is missing, damaged or of another shape."""
        adapter: TypeAdapter[Content] = _adapter(self.shape)
        with suppress(OSError, ValueError, RecursionError):
            return adapter.validate_python(json.loads(self.path.read_bytes()))
        return None

    def save(self, content: Content | None) -> bool:
        """Replace the file, or remove it if `content` is None. Return whether that worked."""
        with suppress(OSError):
            if content is None:
                self.path.unlink(missing_ok=True)
            else:
                write_json_atomically(self.path, content if isinstance(content, dict) else vars(content))
            return True
        return False


def write_json_atomically(path: Path, content: Mapping[str, object]) -> None:
    """Write a JSON cache file atomically, so that a crash leaves the old file intact. Raises OSError."""
    path.parent.mkdir(parents=True, exist_ok=True)
    temporary = path.with_suffix(".new")
    temporary.write_text(json.dumps(content, default=_encode), encoding="utf-8")
    temporary.replace(path)


def _encode(value: object) -> object:
    if isinstance(value, datetime):
        return value.isoformat()
    if is_dataclass(value) and not isinstance(value, type):
        return asdict(value)
    raise TypeError(f"cannot store a {type(value).__name__}")
