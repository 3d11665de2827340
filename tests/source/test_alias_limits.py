"""The limits on aliases also hold for files that only kustomize reads."""

import json

import pytest

from tests.api.documents.oversized import ALIAS_BOMB
from tests.source.source_repo import codes, config, kustomize_runner


@pytest.mark.parametrize(
    ("resource", "patches"),
    [(ALIAS_BOMB, []), ("", [{"patch": config("a") + ALIAS_BOMB}])],
    ids=["file", "patch"],
)
def test_kustomize_is_not_given_aliases_beyond_the_limits(repo, resource, patches):
    kustomization = json.dumps({"resources": ["a.yaml"], "patches": patches})
    repo.write({"specs/kustomization.yaml": kustomization, "specs/a.yaml": config("a") + resource})
    assert codes(repo.read(repo.reader(builder=kustomize_runner()))) == [
        ("specs/kustomization.yaml", "LIMIT")
    ]
