"""The file that `init --deploy` writes for `install`: each cluster, and the manifests to apply there."""

import hashlib
import json
from dataclasses import dataclass, field

from pydantic import JsonValue, TypeAdapter

from gitops_rollout.api.json_values import Object, at, sequence
from gitops_rollout.setup.proposal.home import PLACE_FIELDS, place_of

PLAN_FILE = ".plan"
"""It has no extension, so that no sync tool takes it for a manifest."""


@dataclass(frozen=True, slots=True)
class SitePlan:
    """One cluster's part."""

    place: dict[str, JsonValue]
    """The cluster, as the settings name it."""
    folder: str
    """Empty for the service's own cluster."""
    sync_files: tuple[str, ...] = ()
    namespaces: tuple[str, ...] = ()
    """Those that hold one of its roles, and may not exist yet."""


@dataclass(frozen=True, slots=True)
class InstallPlan:
    layout: str = ""
    """The result of `digest_layout` for the settings that the folder was written for."""
    home: SitePlan = field(default_factory=lambda: SitePlan({}, ""))
    remotes: tuple[SitePlan, ...] = ()
    protection_scripts: tuple[str, ...] = ()

    def render(self) -> str:
        return TypeAdapter(InstallPlan).dump_json(self, indent=2).decode() + "\n"


def parse_plan(raw: bytes) -> InstallPlan:
    """Raises ValueError."""
    return TypeAdapter(InstallPlan).validate_json(raw)


def digest_layout(settings: Object) -> str:
    """Return a digest of the settings on which the accounts and the sync objects depend."""
    layout = [
        [
            *(at(pipeline, name) for name in ("name", "apply")),
            *(at(pipeline, "output", name) for name in ("url", "branch", "root")),
            *(place_of(at(pipeline, name)) for name in PLACE_FIELDS),
        ]
        for pipeline in sequence(settings.get("pipelines"))
    ]
    return hashlib.sha256(json.dumps(layout, sort_keys=True).encode()).hexdigest()[:12]
