"""A published object's file is rewritten only when its content differs, whatever its formatting."""

import json
from collections.abc import Callable

import pytest

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Object
from gitops_rollout.output.render.object_files import render_live_object

VALUE: Object = {"kind": "ModelServing", "metadata": {"name": "chat"}, "spec": {"replicas": 1}}
OURS = render_live_object(VALUE, None, 3, protect=True)
SPELLINGS: dict[str, Callable[[bytes], bytes]] = {
    "ours": lambda raw: raw,
    "other quotes": lambda raw: raw.replace(b'"3"', b"'3'"),
    "JSON": lambda raw: json.dumps(load_single_or_none(raw)).encode(),
    "another number in a comment": lambda raw: b'# gitops-rollout.io/seq: "2"\n' + raw,
}


@pytest.mark.parametrize("spelling", SPELLINGS)
def test_equivalent_file_keeps_its_bytes(spelling: str) -> None:
    before = SPELLINGS[spelling](OURS)
    assert render_live_object(VALUE, before, 9, protect=True) == before


@pytest.mark.parametrize("spelling", SPELLINGS)
@pytest.mark.parametrize("edit", [b"replicas: 2", b"replicas: true"])
def test_edited_file_is_rewritten_with_a_new_sequence_number(spelling: str, edit: bytes) -> None:
    before = SPELLINGS[spelling](OURS.replace(b"replicas: 1", edit))
    assert render_live_object(VALUE, before, 9, protect=True) == OURS.replace(b'"3"', b'"9"')
