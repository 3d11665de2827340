"""Remember the options and files of `init`, so that a run with more options can revise the unedited files.

The record is kept in the checkout's Git folder, because the options name files of the user's machine.
"""

import hashlib
import json
import os
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from pydantic import TypeAdapter

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.semantics.paths import format_path, iter_scalars
from gitops_rollout.infra.git.checkout import Checkout
from gitops_rollout.infra.git.local_trees import ask_checkout
from gitops_rollout.setup.policies import OVERLAY_FOLDER, POLICY_FOLDER
from gitops_rollout.setup.synced.overlays import BUILD_FOLDER

_PATH_OPTIONS = ("password_file", "ca_file", "kubeconfig", "key_file", "deploy")
_REPLACES = {
    "automatic": ("approve_once",),
    "approve_once": ("automatic",),
    "apply": ("sync", "sync_context"),
    "sync": ("apply",),
    "sync_context": ("apply",),
    "github_app": ("password_file",),
    "password_file": ("github_app", "key_file"),
}
"""The earlier options that an option cancels, because they exclude each other."""
_PIPELINE_OF: dict[str, Callable[[str], str]] = {
    **dict.fromkeys(
        ("context", "sync_context"), lambda entry: entry.partition("=")[0] if "=" in entry else ""
    ),
    "prometheus": lambda entry: split_prometheus(entry)[0],
    "prometheus_label": lambda entry: split_label(entry)[0],
}
"""The options whose entries replace only the earlier ones of the same pipeline."""


@dataclass(frozen=True, slots=True)
class EarlierRun:
    """The result of all runs so far. The default stands for none."""

    options: dict[str, Any] = field(default_factory=dict)
    digests: dict[Path, str] = field(default_factory=dict)
    """The digest of each file as it was written."""
    settings: dict[str, Any] = field(default_factory=dict)
    """The settings that the options gave."""

    def combine(self, given: Mapping[str, Any]) -> dict[str, Any]:
        """Return the earlier options, updated with the given ones."""
        cancelled = {other for name in given for other in _REPLACES.get(name, ())}
        options = {name: value for name, value in self.options.items() if name not in cancelled} | dict(given)
        if "frontend" in given:
            options["frontend"] = [*dict.fromkeys((*self.options.get("frontend", ()), *given["frontend"]))]
        for name, pipeline_of in _PIPELINE_OF.items():
            if name in given:
                named = set(map(pipeline_of, given[name]))
                others = [entry for entry in self.options.get(name, ()) if pipeline_of(entry) not in named]
                options[name] = [*others, *given[name]]
        return options

    def list_edited(self) -> set[Path]:
        return {file for file in self.digests if os.path.lexists(file) and not self.is_unedited(file)}

    def is_unedited(self, file: Path) -> bool:
        with suppress(OSError, UnicodeError):
            return not file.is_symlink() and _digest(file.read_text(encoding="utf-8")) == self.digests.get(
                file
            )
        return False

    def check_edited_settings(self, config: Path, present: Object, wanted: Object) -> None:
        """Raise BadSettings unless the edited settings have the changes that the new options need."""
        if edits := list_edits(self.settings, present, wanted):
            raise BadSettings(
                f"{config} was edited, so it is kept, and nothing was written. For these options, "
                f"{'; '.join(edits)}. Then run this again"
            )

    def with_files(self, files: Mapping[Path, str]) -> EarlierRun:
        digests = {file: _digest(content) for file, content in files.items()}
        return EarlierRun(self.options, self.digests | digests, self.settings)


def load_run(checkout: Checkout | None, config: Path) -> EarlierRun:
    """Return the run that wrote `config`. Without a readable record, no file counts as written by `init`."""
    if os.path.lexists(config) and (record := _locate_record(checkout, config)):
        with suppress(OSError, ValueError, TypeError):
            run = TypeAdapter(EarlierRun).validate_json(record.read_bytes())
            run.options.update(
                {name: Path(run.options[name]) for name in _PATH_OPTIONS if name in run.options}
            )
            if isinstance(url := run.options.get("prometheus"), str):  # earlier releases took only one
                run.options["prometheus"] = [url]
            return run
    return EarlierRun()


def save_run(run: EarlierRun, checkout: Checkout | None, config: Path) -> None:
    if record := _locate_record(checkout, config):
        with suppress(OSError):  # a later run then keeps every file
            record.write_bytes(TypeAdapter(EarlierRun).dump_json(run))


def list_edits(generated: Object, present: Object, wanted: Object) -> list[str]:
    before = dict(_flatten(generated))
    now = dict(_flatten(present))
    after = dict(_flatten(wanted))
    return [
        f"set {path} to {after[path]}" if path in after else f"remove {path}"
        for path in before | after
        if after.get(path) not in (before.get(path), now.get(path))
    ]


def is_permanent(file: Path) -> bool:
    """No overlay is revised: its sync object may be gone, and new pinned versions would restart pods."""
    if OVERLAY_FOLDER in file.parts:
        return BUILD_FOLDER in file.parts or not re.search(r"-(rollout|service)(-\d+)?\.yaml$", file.name)
    return file.name == "kustomization.yaml" and POLICY_FOLDER not in file.parts


def _locate_record(checkout: Checkout | None, config: Path) -> Path | None:
    if checkout is None or not (folder := ask_checkout(checkout.root, "rev-parse", "--absolute-git-dir")):
        return None
    # The paths in the record start from the current folder.
    place = ascii([os.path.relpath(path, checkout.root) for path in (Path.cwd(), config)])
    return Path(folder, f"gitops-rollout-init-{_digest(place)[:12]}.json")


def _flatten(settings: Object) -> Iterator[tuple[str, str]]:
    return ((format_path(path), json.dumps(value)) for path, value in iter_scalars(settings))


def _digest(content: str) -> str:
    return hashlib.sha256(content.encode()).hexdigest()


def split_prometheus(argument: str) -> tuple[str, str]:
    """Return the pipeline, or "", and the URL, which may itself contain `=`."""
    named = re.fullmatch(r"([^=:/]*)=(.*)", argument)
    return (named[1], named[2]) if named else ("", argument)


def split_label(argument: str) -> tuple[str, str, str]:
    """Return the pipeline, or "", and the label's name and value. Raises BadSettings."""
    parts = re.fullmatch(r"(?:([^=]*)=)?([A-Za-z_]\w*)=(.+)", argument, re.ASCII)
    if parts is None:
        raise BadSettings("--prometheus-label: write [PIPELINE=]NAME=VALUE, such as prod-eu=cluster=eu-1")
    return parts[1] or "", parts[2], parts[3]
