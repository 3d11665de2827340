"""The `schemas` command."""

from pathlib import Path

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.cli.printing import console
from gitops_rollout.setup.init.editor_support import SCHEMAS, read_schema, schema_path


def schemas(folder: Path) -> None:
    for name in SCHEMAS:
        path = schema_path(folder, name)
        try:
            path.parent.mkdir(exist_ok=True)
            path.unlink(missing_ok=True)  # never write through a link
            path.write_text(read_schema(name), encoding="utf-8")
        except OSError as error:
            raise BadSettings(f"{error.filename}: {error.strerror}; name a writable folder") from None
        console.out.print(f"Wrote {path}", markup=False, emoji=False)
