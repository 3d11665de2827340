"""A sync object edits the entries of its folder's kustomization, and an overlay has the same effect."""

import pytest

from gitops_rollout.source.kustomize.kustomization_file import NotBuilt
from gitops_rollout.source.sync_overlays import (
    REPLACES,
    add_edits,
    edit_in_place,
    list_reproduced,
    translate_edits,
)

BASE = {"images": [{"name": "engine", "newName": "vllm", "newTag": "v1"}], "commonAnnotations": {"a": "1"}}


@pytest.mark.parametrize(
    ("source", "entry"),
    [
        ({"kustomize": {"images": ["engine=mirror:v2"]}}, {"newName": "mirror", "newTag": "v2"}),
        ({"kustomize": {"images": ["engine:v2"]}}, {"newTag": "v2"}),
        ({"kustomize": {"images": ["engine=*:v2"]}}, {"newName": "vllm", "newTag": "v2"}),
        ({"images": [{"name": "engine", "digest": "sha256:1"}]}, {"newName": "vllm", "digest": "sha256:1"}),
        ({"images": [{"name": "engine", "newName": "mirror"}]}, {"newName": "mirror", "newTag": "v1"}),
    ],
)
def test_image_override_edits_the_entry_of_the_same_name(source, entry):
    assert edit_in_place(BASE, source, "")["images"] == [{"name": "engine", **entry}]


def test_annotations_of_an_application_join_those_of_the_folder():
    edited = edit_in_place(BASE, {"kustomize": {"commonAnnotations": {"b": "2"}}}, "")
    assert edited["commonAnnotations"] == {"a": "1", "b": "2"}


def test_image_with_a_variable_of_argocd_is_refused():
    with pytest.raises(NotBuilt, match=r"source\.kustomize\.images"):
        edit_in_place(BASE, {"kustomize": {"images": ["engine:${ARGOCD_APP_REVISION}"]}}, "")


def test_overlay_overrides_an_image_by_the_name_that_its_base_gives_it():
    spec = {"images": [{"name": "engine", "newTag": "v2"}]}
    syncer = {"kind": "Kustomization", "metadata": {"name": "llm"}, "spec": spec}
    marked = {"metadata": {"annotations": {REPLACES: "Kustomization/llm"}}}
    overlay = add_edits(marked, translate_edits(spec, "overlay", BASE).values())
    assert overlay["images"] == [{"name": "vllm", "newTag": "v2"}]
    assert "images" in list_reproduced(syncer, {"overlay": overlay})
    spec["images"][0]["newTag"] = "v3"
    assert "images" not in list_reproduced(syncer, {"overlay": overlay})
