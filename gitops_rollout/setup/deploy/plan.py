"""The file that `init --deploy` writes for `install`: each cluster, and the manifests to apply there."""

from dataclasses import dataclass, field

from pydantic import JsonValue, TypeAdapter

PLAN_FILE = ".plan"
"""It has no extension, so that no sync tool takes it for a manifest."""


@dataclass(frozen=True, slots=True)
class SyncLogin:
    """The access of Flux or Argo CD to one repository."""

    tool: str
    namespace: str
    url: str
    """As the sync objects spell it."""
    secret: str
    """Empty if Flux reads it without one."""
    pipeline: str
    is_source: bool = False
    """Whether the repository is that pipeline's source, and not its output."""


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
    logins: tuple[SyncLogin, ...] = ()


@dataclass(frozen=True, slots=True)
class InstallPlan:
    layout: str = ""
    """The result of `digest_layout` for the settings that the folder was written for."""
    home: SitePlan = field(default_factory=lambda: SitePlan({}, ""))
    remotes: tuple[SitePlan, ...] = ()
    protection_scripts: tuple[str, ...] = ()
    settings_origin: str = ""
    """The path of the settings in the source; empty if they are elsewhere."""

    def render(self) -> str:
        return TypeAdapter(InstallPlan).dump_json(self, indent=2).decode() + "\n"


def parse_plan(raw: bytes) -> InstallPlan:
    """Raises ValueError."""
    return TypeAdapter(InstallPlan).validate_json(raw)
