"""Describe revisions to users by their images and source commit, since an id alone is just a hash."""

from collections.abc import Collection

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.semantics.memoize import memoize_by_value
from gitops_rollout.api.semantics.paths import find_fields
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import Revision

_MAX_IMAGES = 2


@memoize_by_value
def list_images(text: Object) -> tuple[str, ...]:
    """Return the container images in a revision's fields (`Revision.text`), in order of appearance."""
    return tuple(image for _, image in find_fields(text, {"image"}) if isinstance(image, str))


def describe_revision(revision: Revision) -> str:
    """Return `r4f0c2a9b1d (vllm:0.10.2, commit 8a1c2e9f00)`. Registries and duplicates are omitted.

    The copies of ConfigMaps follow the images, since they may be all that sets the revision apart.
    """
    short = [*dict.fromkeys(image.rpartition("/")[2] for image in list_images(revision.text))]
    more = ["…"] if len(short) > _MAX_IMAGES else []
    copies = [version.copy_name for version in revision.config_maps if version.uses_copy]
    more += [f"ConfigMap {first_few(copies)}"] if copies else []
    commit = [f"commit {revision.commit[:10]}"] if revision.commit else []
    return f"{revision.id} ({', '.join([*short[:_MAX_IMAGES], *more, *commit])})"


def describe_revision_by_id(history: History | None, revision: str | None) -> str:
    """Describe the revision with this id; just the id if it is not recorded."""
    recorded = history.get(revision) if history is not None else None
    return describe_revision(recorded) if recorded is not None else revision or "nothing"


def describe_revisions(history: History, revisions: Collection[str | None]) -> dict[str, str]:
    """Return descriptions of these revisions by id, so that callers need not keep their texts in memory."""
    return {revision.id: describe_revision(revision) for revision in history if revision.id in revisions}
