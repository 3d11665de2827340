"""The models of policies and settings validate user input, and otherwise behave like frozen dataclasses."""

from copy import replace

import pytest
from pydantic import ValidationError

from gitops_rollout.api.policy.policy import Deletion, Policy, PolicySpec
from gitops_rollout.api.settings.settings import SourceSettings
from gitops_rollout.api.validation import validation_problems


def test_misspelt_and_missing_attributes_are_refused():
    with pytest.raises(TypeError, match="url"):
        SourceSettings()
    with pytest.raises(TypeError, match="brunch"):
        replace(SourceSettings(url="specs"), brunch="main")


def test_a_copy_keeps_the_invariants():
    with pytest.raises(ValueError, match="needs proof: Cluster"):
        replace(Policy(), deletion=Deletion.AUTOMATIC)


def test_a_derived_value_does_not_count_as_written():
    spec = PolicySpec.model_validate({"soak": "1m"})
    assert spec.with_derived(suspend=True).model_fields_set == {"soak"}
    assert replace(spec, suspend=True).model_fields_set == {"soak", "suspend"}


@pytest.mark.parametrize("name", ["innerPaths", "credentials"])
def test_users_cannot_write_a_derived_field(name):
    with pytest.raises(ValidationError) as raised:
        SourceSettings.model_validate({"url": "specs", name: None})
    (problem,) = validation_problems(SourceSettings, raised.value, "SETTINGS")
    assert (problem.code, problem.path) == ("UNKNOWN_FIELD", name)
