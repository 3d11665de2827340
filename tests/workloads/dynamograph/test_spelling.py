"""An unchanged component keeps its published spelling when the source rewrites it in an equivalent form.

The operator hashes the literal text, so publishing the new spelling would restart the pods.
"""

from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.api.policy.policy import Policy
from tests.planner.support.graphs import GraphStage, graph

OLD, NEW, NEWER = "engine:1.0.0", "engine:2.0.0", "engine:3.0.0"
SIZES = {"Frontend": 1, "Decode": 2, "Prefill": 1}
WRITTEN_OUT: Object = {"sharedMemorySize": "8Gi", "experimental": {}}


def source_graph(frontend: str, decode: str = OLD, respelled: Object | None = None) -> Object:
    """Build a graph with these frontend and decode images. `respelled` adds fields to decode."""
    value = graph(OLD, SIZES)
    for component, image in zip(sequence(at(value, "spec", "components")), (frontend, decode), strict=False):
        container = mapping(sequence(at(component, "podTemplate", "spec", "containers"))[0])
        container["image"] = image
    mapping(sequence(at(value, "spec", "components"))[1]).update(respelled or {})
    return value


def published_decode(stage: GraphStage) -> Object:
    (only,) = stage.graphs.values()
    return mapping(sequence(at(only, "spec", "components"))[1])


def decode_after_each(*states: Object) -> list[Object]:
    """Roll out each graph in turn and return the published decode component after each."""
    stage = GraphStage(states[0], Policy())
    components = [published_decode(stage.settle())]
    for state in states[1:]:
        stage.source(state).settle()
        while stage.gate is not None:
            stage.merge()
        components.append(published_decode(stage))
    return components


def test_a_respelled_component_stays_as_it_was_when_another_changes() -> None:
    before, after = decode_after_each(source_graph(OLD), source_graph(NEW, OLD, WRITTEN_OUT))
    assert before == after


def test_spelling_survives_later_revisions_and_a_revert() -> None:
    components = decode_after_each(
        source_graph(OLD),
        source_graph(NEW, OLD, WRITTEN_OUT),
        source_graph(NEWER),
        source_graph(OLD),
        source_graph(NEWER, OLD, WRITTEN_OUT),
    )
    assert components == [components[0]] * 5


def test_reverted_component_gets_its_original_spelling_back() -> None:
    first, _, third = decode_after_each(
        source_graph(OLD), source_graph(OLD, NEW), source_graph(NEW, OLD, WRITTEN_OUT)
    )
    assert "sharedMemorySize" not in third
    assert first["podTemplate"] == _without_template_metadata(third)["podTemplate"]


def _without_template_metadata(component: Object) -> Object:
    """Drop the pod template's metadata, which holds the injected revision label."""
    template = mapping(component["podTemplate"])
    return {**component, "podTemplate": {key: part for key, part in template.items() if key != "metadata"}}


def test_changed_component_is_published_in_its_new_spelling() -> None:
    _, after = decode_after_each(source_graph(OLD), source_graph(OLD, NEW, WRITTEN_OUT))
    assert after["sharedMemorySize"] == "8Gi"
