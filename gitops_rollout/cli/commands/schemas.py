"""The `schemas` command."""

from pathlib import Path
from typing import Annotated

import typer

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.cli.printing import console
from gitops_rollout.setup.init.editor_support import SCHEMAS, read_schema, schema_path


def schemas(folder: Annotated[Path, typer.Argument(help="The root of the checkout")] = Path()) -> None:
    """Write JSON Schemas for your editor.

    They describe the settings and the policies, and replace those that `init` wrote into FOLDER/.schemas.

    Examples:
      gitops-rollout schemas
    """
    for name in SCHEMAS:
        path = schema_path(folder, name)
        try:
            path.parent.mkdir(exist_ok=True)
            path.unlink(missing_ok=True)  # never write through a link
            path.write_text(read_schema(name), encoding="utf-8")
        except OSError as error:
            raise BadSettings(f"{error.filename}: {error.strerror}; name a writable folder") from None
        console.out.print(f"Wrote {path}", markup=False, emoji=False)
