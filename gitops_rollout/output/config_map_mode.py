"""Record the setting `configMaps` on the output branch, for commands that run without the settings file.

Every command is a whole pass. If `abort --source … --output …` assumed another mode, it would treat a
changed ConfigMap unlike the service. The setting is a commit trailer, so that changing it changes no file and
voids no gate. Earlier releases wrote no trailer for their default, so a commit without one means today's.
"""

import copy

from gitops_rollout.api.config_maps import ConfigMapMode
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.output.commit_message import SOURCE_TRAILER
from gitops_rollout.output.listing import Output

_TRAILER = "Config-Maps: "
_MAX_COMMITS = 1000
"""How many merged gates and manual edits may follow the last commit of a pass."""


def mode_trailers(pipeline: Pipeline) -> tuple[str, ...]:
    """Return the trailers that record the setting in the commits of a pass."""
    return (f"{_TRAILER}{pipeline.config_maps}",)


def with_recorded_mode(pipeline: Pipeline, output: Output) -> Pipeline:
    """If a pipeline has no `configMaps` setting of its own, take it from the last commit of a pass."""
    if not pipeline.config_maps_from_output or output.head is None:
        return pipeline
    for commit in output.repository.changed_on_first_parent(output.head, output.root, _MAX_COMMITS):
        lines = output.repository.info(commit).message.splitlines()
        if any(line.startswith(SOURCE_TRAILER) for line in lines):
            modes = (mode for mode in ConfigMapMode if f"{_TRAILER}{mode}" in lines)
            return copy.replace(pipeline, config_maps=next(modes, pipeline.config_maps))
    return pipeline
