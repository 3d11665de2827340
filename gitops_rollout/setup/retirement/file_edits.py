"""Collect edits to the documents of a repository."""

import re
from collections.abc import Callable
from dataclasses import dataclass, field

from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.documents.text_edits import edit_document
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, with_at
from gitops_rollout.setup.retirement.stopping import REMARK, remove_field
from gitops_rollout.source.survey.builds import Builder

_SEPARATOR = re.compile(r"^(?=---\s)", re.MULTILINE)
_START = re.compile(r"^(?=[a-zA-Z]+:)", re.MULTILINE)
Selector = Callable[[Object], bool]


@dataclass
class FileEdits:
    builder: Builder
    files: dict[str, str] = field(default_factory=dict)
    """The new content of each changed file; empty for one to delete."""

    def read(self, file: str) -> str:
        return self.files[file] if file in self.files else self.builder.read_text(file)

    def change(
        self, file: str, selects: Selector, change: Callable[[Object], Object], *, has_remark: bool = False
    ) -> bool:
        """Change the selected documents, and return whether there were any. An empty result removes one."""
        parts = _SEPARATOR.split(self.read(file))
        is_found = False
        for index, part in enumerate(parts):
            value = mapping(load_single_or_none(part.encode(), Limits()))
            if not value or not selects(value):
                continue
            is_found = True
            remark = REMARK.replace("\n", "\r\n") if "\r\n" in part else REMARK
            wanted = change(value)
            edited = edit_document(part, wanted) if wanted else ""
            # At the start of a line, it cannot be the same comment inside a patch.
            edited = re.sub(f"(?m)^{re.escape(remark)}", "", edited) if wanted != value else part
            parts[index] = _START.sub(remark, edited, count=1) if has_remark and wanted != value else edited
        if "".join(parts) != self.read(file):
            self.files[file] = "".join(parts)
        return is_found

    def append(self, file: str, documents: str) -> None:
        content = self.read(file)
        self.files[file] = content.removesuffix("\n") + "\n---\n" + documents if content else documents

    def add_entry(self, file: str, selects: Selector, path: tuple[str, ...], entry: Json) -> bool:
        def add(value: Object) -> Object:
            entries = sequence(at(value, *path))
            return value if entry in entries else with_at(value, path, [*entries, entry])

        return self.change(file, selects, add)

    def remove_entries(self, file: str, path: tuple[str, ...], is_removed: Callable[[Json], bool]) -> None:
        def remove(value: Object) -> Object:
            kept = [entry for entry in sequence(at(value, *path)) if not is_removed(entry)]
            return with_at(value, path, kept) if kept else remove_field(value, path)

        self.change(file, lambda value: any(map(is_removed, sequence(at(value, *path)))), remove)
