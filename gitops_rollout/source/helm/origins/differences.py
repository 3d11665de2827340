"""Report the fields of a HelmRelease or Application, and of its sources, that are not reproduced.

A new release is refused for them. One that the pipeline has published goes on with a warning, because an
upgrade of gitops-rollout or of the sync tool must not stop its rollouts.
"""

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from difflib import get_close_matches

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.problems import Problem
from gitops_rollout.source.helm.release import NotRendered
from gitops_rollout.source.lint.manifests.sync_fields import list_unknown_fields

_INPUTS = (
    *(
        "values",
        "valuesFrom",
        "valuesFiles",
        "valueFiles",
        "valuesObject",
        "valuesKey",
        "targetPath",
        "value",
    ),
    *("helm", "parameters", "fileParameters", "releaseName", "targetNamespace", "namespace"),
    *("postRenderers", "kustomize", "patches", "images", "newName", "newTag", "commonMetadata"),
)


@dataclass(frozen=True, slots=True)
class Difference:
    field: str
    """As `spec.from.ignoreFields` names it."""
    reason: str
    refuses_new: bool = True
    refuses_published: bool = False


def find_unknown_fields(kind: str, spec: Json, prefix: str = "") -> Iterator[Difference]:
    for path in list_unknown_fields({"kind": kind, "spec": spec}):
        if path.startswith("syncPolicy.") and kind == "Application":  # `adopt` checks the live ones
            continue
        # To go on after such a slip would publish the chart without its values.
        near = get_close_matches(path.rpartition(".")[2][:60], _INPUTS, n=1, cutoff=0.8)
        reason = f"it may be `{near[0]}`, misspelt or misplaced" if near else "this release does not know it"
        field = "".join(letter if letter.isprintable() else "?" for letter in f"{prefix}spec.{path[:200]}")
        yield Difference(field, reason, refuses_published=bool(near))


def check_differences(
    differences: Collection[Difference], ignored: Collection[str], *, is_published: bool
) -> Iterator[Problem]:
    """Yield a warning for each difference that is not ignored, or raise NotRendered."""
    for difference in dict.fromkeys(differences):
        if difference.field in ignored:
            continue
        message = (
            f"{difference.field} is not reproduced: {difference.reason}. To go on without it, list it in "
            "spec.from.ignoreFields of the ChartRelease"
        )
        if difference.refuses_published if is_published else difference.refuses_new:
            raise NotRendered("HELM_UNSUPPORTED", message)
        yield Problem(code="NO_EFFECT", message=message)
