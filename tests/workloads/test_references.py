"""The kind and name by which pods refer to an object that generates a Secret."""

from gitops_rollout.api.json_values import Json
from gitops_rollout.workloads.changes.references import produced_object


def test_an_external_secret_is_known_by_the_name_of_the_secret_that_it_makes() -> None:
    value: Json = {"kind": "ExternalSecret", "metadata": {"name": "a"}, "spec": {"target": {"name": "b"}}}
    assert produced_object(value) == ("Secret", "b")
    assert produced_object({"kind": "SealedSecret", "metadata": {"name": "a"}}) == ("Secret", "a")
