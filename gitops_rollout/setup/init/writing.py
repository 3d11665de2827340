"""Write and commit the files of `init`. It replaces only its own unedited files, and the proposed edits."""

import os
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path

from gitops_rollout.api.errors import BadSettings, Refused
from gitops_rollout.infra.git.user_checkout import commit_new_files, list_uncommitted
from gitops_rollout.service.pipeline.local_files import SharedSettings
from gitops_rollout.setup.init.earlier_run import EarlierRun, is_permanent, save_run
from gitops_rollout.setup.init.next_steps import COMMIT_MESSAGE, NextSteps


def write_files(
    files: Mapping[Path, str],
    schemas: Mapping[Path, str],
    steps: NextSteps,
    run: EarlierRun,
    shared: SharedSettings,
) -> None:
    checkout = steps.checkout
    edited = steps.proposal._edits
    edits = {checkout.root / path: content for path, content in edited.items()} if checkout else {}
    if steps.is_committed and checkout and edits and (changed := list_uncommitted(checkout.root, [*edited])):
        raise Refused(f"init edits {changed[0]}, so first commit your own changes to it. Nothing was written")
    with _writing({**files, **schemas, **edits}, steps.config, run, edits.keys()):
        if steps.config in files:
            shared.save_record()
        if steps.is_committed and checkout and (paths := checkout.paths_of([*files, *edits])):
            paths += steps.list_schemas_to_commit()
            if not run.digests or list_uncommitted(checkout.root, paths):
                commit_new_files(checkout.root, paths, COMMIT_MESSAGE)
    save_run(run.with_files({**files, **schemas}), checkout, steps.config)


def explain_kept(run: EarlierRun, written: Collection[Path]) -> dict[str, str]:
    """Return the reason for each file of an earlier run that stays as it is."""
    return {
        str(file): "it was not proposed again, so check that you still need it"
        if run.is_unedited(file)
        else "it was edited, so the new options do not apply to it"
        for file in run.digests
        if file not in written
        and os.path.lexists(file)
        and not (is_permanent(file) and run.is_unedited(file))
    }


@contextmanager
def _writing(
    files: Mapping[Path, str], config: Path, run: EarlierRun, edited: Collection[Path]
) -> Iterator[None]:
    """Write all files, or none if a write or the block fails. Raises BadSettings or Refused."""
    former: dict[Path, bytes | None] = {}
    folders = {folder for file in files for folder in file.parents if not folder.exists()}
    try:
        for file, content in files.items():
            if file != config:
                file.parent.mkdir(parents=True, exist_ok=True)
            before = file.read_bytes() if file in edited or run.is_unedited(file) else None
            with file.open("x" if before is None else "w", encoding="utf-8", newline="") as stream:
                former[file] = before
                stream.write(content)
        yield
        former.clear()
        folders.clear()
    except OSError as error:
        raise BadSettings(f"{error.filename}: {error.strerror}. Nothing was written") from None
    except Refused as error:
        error.add_note("nothing was written. Correct that, or leave out --commit")
        raise
    finally:
        for file, before in former.items():
            if before is None:
                file.unlink(missing_ok=True)
            else:
                file.write_bytes(before)
        for folder in sorted(folders, reverse=True):  # --deploy refuses a folder with anything in it
            with suppress(OSError):
                folder.rmdir()
