"""ModelServing revisions agree with Kubernetes' semantic equality: only unequal templates start a rollout.

Kthena's pod template has only labels and annotations as metadata, and takes its scheduler from the
ModelServing. Fuzzed pairs that differ in those missing fields are skipped.
"""

import pytest

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.workloads.revisions.identity import revision_digest
from gitops_rollout.workloads.values import without
from tests.planner.support.stage import KIND, Stage, manifest
from tests.shared import vectors

Pair = tuple[str, Json, Json, bool]


FILLED_IN = "protocol TCP vs absent (default)"
"""A pair that differs as bare pod templates, but is equal once the CRD's default is applied."""


def handwritten_pairs() -> list[Pair]:
    """Return the handwritten pairs, except those with unknown fields or an undecodable side."""
    rows = [
        row for row in vectors("podtemplate-equality-named.json")["cases"] if "unknown" not in row["name"]
    ]
    return [
        (row["name"], read(row["a_yaml"]), read(row["b_yaml"]), row["equal"])
        for row in rows
        if row["equal"] is not None and row["name"] != FILLED_IN
    ]


def undecodable_pairs() -> list[tuple[str, Json, Json]]:
    """Return the pairs of which Kubernetes cannot decode one side."""
    rows = vectors("podtemplate-equality-named.json")["cases"]
    invalid = [row for row in rows if row["equal"] is None]
    return [(row["name"], read(row["a_yaml"]), read(row["b_yaml"])) for row in invalid]


def fuzzed_pairs() -> list[Pair]:
    rows = vectors("podtemplate-equality-fuzz.json")["cases"]
    pairs = [(str(number), row["a"], row["b"], row["equal"]) for number, row in enumerate(rows)]
    return [
        (name, with_kthena_metadata(left), with_kthena_metadata(right), equal)
        for name, left, right, equal in pairs
        if is_comparable_in_kthena(left, right)
    ]


def is_comparable_in_kthena(left: Json, right: Json) -> bool:
    """Check that two templates agree in the fields that Kthena's pod template lacks."""
    sides = [without(mapping(at(side, "metadata")), ("labels", "annotations")) for side in (left, right)]
    return sides[0] == sides[1] and at(left, "spec", "schedulerName") == at(right, "spec", "schedulerName")


def with_kthena_metadata(template: Json) -> Json:
    """Reduce a template's metadata to labels and annotations."""
    metadata = mapping(at(template, "metadata"))
    kept = {name: part for name, part in metadata.items() if name in ("labels", "annotations")}
    return {**mapping(template), "metadata": kept}


def read(text: str) -> Json:
    (only,) = load(text.encode(), Limits())
    return only.value


def with_images(template: Json) -> Json:
    """Add an image to every container that lacks one, because validation requires it."""
    spec = dict(mapping(at(template, "spec")))
    for field in ("containers", "initContainers"):
        if isinstance(spec.get(field), list):
            spec[field] = [{"image": "engine:1", **mapping(container)} for container in sequence(spec[field])]
    return {**mapping(template), "spec": spec}


def serving_with_template(template: Json, *, worker: bool = False) -> Object:
    """Build a ModelServing with this template for its entry pod or its workers."""
    plain: Object = {"spec": {"containers": [{"name": "main", "image": "engine:1"}]}}
    pods: Object = (
        {"entryTemplate": plain, "workerTemplate": template} if worker else {"entryTemplate": template}
    )
    return manifest(4, [{"name": "decode", "replicas": 1, "workerReplicas": int(worker), **pods}])


def form(value: Object) -> bytes:
    return canonical_bytes(
        KIND.canonical({**value, "spec": {"template": mapping(value["spec"])["template"]}})
    )


def mismatches(pairs: list[Pair], *, worker: bool) -> list[str]:
    """Return the names of the pairs that compare differently here than in Kubernetes."""
    return [
        name
        for name, left, right, equal in pairs
        if (
            form(serving_with_template(left, worker=worker))
            == form(serving_with_template(right, worker=worker))
        )
        is not equal
    ]


def test_entry_templates_compare_as_in_kubernetes() -> None:
    pairs = [*handwritten_pairs(), *fuzzed_pairs()]
    assert len(pairs) > 300
    assert mismatches(pairs, worker=False) == []


def test_what_kubernetes_cannot_read_is_refused() -> None:
    pairs = undecodable_pairs()
    assert len(pairs) >= 3
    assert [
        name
        for name, *sides in pairs
        if all(KIND.check(serving_with_template(side), "serving").spec for side in sides)
    ] == []


def test_worker_templates_compare_as_in_kubernetes() -> None:
    assert mismatches([*handwritten_pairs(), *fuzzed_pairs()], worker=True) == []


@pytest.mark.slow
def test_only_unequal_templates_change_the_output_branch() -> None:
    answers = []
    for name, left, right, equal in handwritten_pairs():
        sides = [serving_with_template(with_images(side)) for side in (left, right)]
        if not all(KIND.check(side, "serving").spec for side in sides):
            continue
        stage = Stage(sides[0]).settle()
        before = stage.line.files
        unchanged = stage.source(sides[1]).settle().line.files == before
        answers.append((name, unchanged, equal))
    assert len(answers) > 20
    assert [name for name, unchanged, equal in answers if unchanged is not equal] == []


def test_revision_digests_are_equal_iff_the_templates_are() -> None:
    for _, left, right, equal in handwritten_pairs():
        same = revision_digest(KIND.canonical(serving_with_template(left))) == revision_digest(
            KIND.canonical(serving_with_template(right))
        )
        assert same is equal


def test_22_template_serialized_by_an_older_library_is_the_same_revision() -> None:
    old: Object = {
        "metadata": {"creationTimestamp": None},
        "spec": {"containers": [{"name": "main", "image": "engine:1", "resources": {}, "laterField": None}]},
    }
    new: Object = {"spec": {"containers": [{"name": "main", "image": "engine:1"}]}}
    assert form(serving_with_template(old)) == form(serving_with_template(new))
