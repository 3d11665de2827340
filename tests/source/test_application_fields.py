"""The fields that Argo CD 3.6 and 3.7 added to an Application."""

import pytest

from gitops_rollout.api.json_values import with_at
from gitops_rollout.source.lint.manifests.sync_fields import Scope, classify_fields, list_unknown_fields
from tests.setup.manifests import deployment

APPLICATION = {"kind": "Application", "spec": {"syncPolicy": {"automated": {"prune": True}}}}


@pytest.mark.parametrize(
    ("path", "value", "holds"),
    [
        ("syncPolicy.automated.rollbackAware", True, False),
        (
            "syncPolicy.manualDefaults",
            {"prune": False, "dryRun": True, "applyOnly": True, "force": True},
            False,
        ),
        ("source.directory.disableExtensionFilter", False, False),
        ("source.directory.disableExtensionFilter", True, True),
    ],
)
def test_only_a_field_that_changes_the_files_that_are_read_holds_a_hand_over(path, value, holds):
    application = with_at(APPLICATION, ("spec", *path.split(".")), value)
    assert list_unknown_fields(application) == []
    assert [field.path for field in classify_fields(application, Scope([deployment()]))] == [path] * holds
