"""Read each side of a comparison with its own version of the settings file.

Only the fields that decide which objects a pipeline has are taken. A pull request must not be able to choose
programs or chart repositories, or to relax the rules that judge it.
"""

from collections.abc import Collection
from dataclasses import dataclass

from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import at, mapping, sequence
from gitops_rollout.api.settings.parsing import settings_from_urls
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.preview.diff.locations import Location

_FIELDS = {
    "default_namespace": "defaultNamespace",
    "default_policy": "defaultPolicy",
    "config_maps": "configMaps",
    "others": "others",
}


@dataclass(frozen=True, slots=True)
class OwnSettings:
    file: str
    """The path of the settings file in the repository."""
    overridden: Collection[str] = ()
    """The attributes of the pipeline that options have set."""

    def read(self, location: Location, pipeline: Pipeline) -> Pipeline:
        """Return a pipeline as a location has it; unchanged if that has no valid version of it."""
        raw = location.tree.read(location.commit, self.file) or b""
        listed = [*map(mapping, sequence(at(load_single_or_none(raw, Limits()), "pipelines")))]
        named = [each for each in listed if each.get("name", "default") == pipeline.name or len(listed) == 1]
        if not named:
            return pipeline
        written = {key: named[0][key] for key in _FIELDS.values() if key in named[0]}
        paths = {key: value for key, value in mapping(named[0].get("source")).items() if key == "paths"}
        try:
            (own,) = settings_from_urls("/source", "/output", written | {"source": paths}).pipelines
        except BadSettings:
            return pipeline
        source = pipeline.source.with_derived(paths=own.source.paths, inner_paths=own.source.inner_paths)
        fields = {name: getattr(own, name) for name in _FIELDS if name not in self.overridden}
        return pipeline.with_derived(source=source, **fields)
