"""The impact of editing a graph under the released Dynamo operator: which pods restart, and why."""

import pytest

from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from gitops_rollout.workloads.dynamograph.revision.canonical_form import source_text
from tests.workloads.dynamograph.manifests import (
    affected_components,
    alpha_graph,
    annotated,
    component,
    frontend,
    gpu_pod,
    graph,
    service,
    update,
)
from tests.workloads.modelserving.manifests import changed_paths, pod, warning_codes

NEWER = "engine:1.5.0"
PREFILL = component("prefill", "prefill", replicas=2, podTemplate=gpu_pod(2))
DECODE = component(replicas=3, podTemplate=gpu_pod(4))


def disaggregated_graph(decode: Object = DECODE, router: Object | None = None, **spec: Json) -> Object:
    """Build a graph with a frontend, a prefill worker and a decode worker."""
    return graph(router or frontend(replicas=2), PREFILL, decode, **spec)


def test_an_edit_of_one_worker_restarts_all_workers() -> None:
    impact = update(disaggregated_graph(), disaggregated_graph({**DECODE, "podTemplate": gpu_pod(4, NEWER)}))
    assert impact.verdict is Verdict.RESTART
    assert affected_components(impact) == {"prefill": ("RESTART", 2, 4), "decode": ("RESTART", 3, 12)}
    assert changed_paths(impact) == ["decode/containers[main]/image"]
    assert "WORKERS_ROLL_TOGETHER" in warning_codes(impact)


def test_an_edit_of_the_frontend_restarts_the_frontend() -> None:
    impact = update(
        disaggregated_graph(), disaggregated_graph(router=frontend(replicas=2, podTemplate=pod(NEWER)))
    )
    assert affected_components(impact) == {"router": ("RESTART", 2, 0)}
    assert changed_paths(impact) == ["router/containers[main]/image"]
    assert not warning_codes(impact)


def test_respelled_component_is_not_listed_as_changed() -> None:
    respelled = disaggregated_graph(
        {**DECODE, "sharedMemorySize": "8Gi"}, frontend(replicas=2, podTemplate=pod(NEWER))
    )
    assert changed_paths(update(disaggregated_graph(), respelled)) == ["router/containers[main]/image"]


@pytest.mark.parametrize("kind", [None, "planner", "frontend"])
def test_non_worker_components_restart_alone(kind: str | None) -> None:
    old, new = (component("other", kind, podTemplate=pod(image)) for image in ("e:1.4.0", "e:1.5.0"))
    assert set(affected_components(update(graph(old, DECODE), graph(new, DECODE)))) == {"other"}


@pytest.mark.parametrize(
    ("new", "path"),
    [
        (disaggregated_graph(labels={"team": "a"}), "labels/team"),
        (disaggregated_graph(annotations={"team": "a"}), "annotations/team"),
    ],
)
def test_labels_and_annotations_of_the_spec_restart_every_pod(new: Object, path: str) -> None:
    impact = update(disaggregated_graph(), new)
    assert affected_components(impact) == {
        "router": ("RESTART", 2, 0),
        "prefill": ("RESTART", 2, 4),
        "decode": ("RESTART", 3, 12),
    }
    assert changed_paths(impact) == [path]


def test_pod_template_label_overrides_the_graph_wide_label() -> None:
    own = component(podTemplate={**pod(NEWER), "metadata": {"labels": {"team": "b"}}})
    impact = update(graph(own), graph(own, labels={"team": "a"}))
    assert impact.verdict is Verdict.NO_CHANGE


def test_variables_of_the_spec_reach_the_main_container_of_each_component() -> None:
    common: list[Json] = [{"name": "A", "value": "1"}]
    own = component(podTemplate=pod(NEWER, env=[{"name": "A", "value": "2"}]))
    impact = update(graph(frontend(), own), graph(frontend(), own, env=common))
    assert set(affected_components(impact)) == {"router"}
    assert changed_paths(impact) == ["env[A]"]


def test_a_variable_that_moves_from_the_spec_to_the_components_is_no_change() -> None:
    common: list[Json] = [{"name": "A", "value": "1"}]
    impact = update(
        graph(component(), env=common), graph(component(podTemplate=pod("engine:1.4.0", env=common)))
    )
    assert impact.verdict is Verdict.NO_CHANGE
    assert not impact.changes


def test_annotations_of_the_object_that_shape_pods_restart_them() -> None:
    impact = update(graph(), annotated(graph(), dynamo_kube_discovery_mode="container"))
    assert set(affected_components(impact)) == {"router", "decode"}
    assert changed_paths(impact) == ["metadata/annotations[nvidia.com/dynamo-kube-discovery-mode]"]


def test_multinode_replica_counts_all_its_pods_and_restarts_as_a_whole() -> None:
    old, new = (
        graph(component(replicas=2, multinode={"nodeCount": 3}, podTemplate=gpu_pod(8, image)))
        for image in ("e:1.4.0", "e:1.5.0")
    )
    (only,) = update(old, new).components
    assert (only.pods, only.gpus, only.part) == (6, 48, "leader and worker")
    assert "MOVES_AS_A_WHOLE" in warning_codes(update(old, new))


def test_recreate_strategy_warns() -> None:
    annotations: Object = {"nvidia.com/deployment-strategy": "Recreate"}
    old, new = (
        graph(component(podTemplate={**pod(image), "metadata": {"annotations": annotations}}))
        for image in ("e:1.4.0", "e:1.5.0")
    )
    assert "RECREATES" in warning_codes(update(old, new))


def test_component_with_zero_replicas_restarts_no_pod() -> None:
    old, new = (graph(component(replicas=0, podTemplate=pod(image))) for image in ("e:1.4.0", "e:1.5.0"))
    impact = update(old, new)
    assert affected_components(impact) == {"decode": ("RESTART", 0, 0)}
    assert "NOT_APPLIED_TO_RUNNING_PODS" in warning_codes(impact)


def test_on_delete_strategy_warns_that_running_pods_stay() -> None:
    old, new = (
        annotated(graph(component(podTemplate=pod(image))), grove_update_strategy="OnDelete")
        for image in ("e:1.4.0", "e:1.5.0")
    )
    assert warning_codes(update(old, new)) == {"NOT_APPLIED_TO_RUNNING_PODS"}


def test_new_restart_id_restarts_every_component() -> None:
    impact = update(disaggregated_graph(restart={"id": "1"}), disaggregated_graph(restart={"id": "2"}))
    assert impact.verdict is Verdict.RESTART
    assert set(affected_components(impact)) == {"router", "prefill", "decode"}
    assert changed_paths(impact) == ["restart/id"]
    assert "RESTART_REQUESTED" in warning_codes(impact)


def test_a_restart_that_is_taken_away_restarts_nothing() -> None:
    assert (
        update(disaggregated_graph(restart={"id": "1"}), disaggregated_graph()).verdict
        is Verdict.CONTROL_ONLY
    )


@pytest.mark.parametrize(
    ("old", "new", "path"),
    [
        (graph(), graph(component("router", "frontend"), component(minAvailable=1)), "decode/minAvailable"),
        (graph(), graph(frontend(), component(scalingAdapter={})), "decode/scalingAdapter"),
        (
            graph(),
            graph(rollout={"components": [{"name": "decode", "partition": 1}]}),
            "rollout/components[decode]/partition",
        ),
        (
            graph(),
            annotated(graph(), grove_update_strategy="OnDelete"),
            "metadata/annotations[nvidia.com/grove-update-strategy]",
        ),
    ],
)
def test_controls_restart_nothing(old: Object, new: Object, path: str) -> None:
    impact = update(old, new)
    assert (impact.verdict, changed_paths(impact)) == (Verdict.CONTROL_ONLY, [path])
    assert not affected_components(impact)


@pytest.mark.parametrize(
    ("old", "new", "path"),
    [
        (
            graph(),
            graph(rollout={"compatibility": [{"edge": ["prefill", "decode"], "contract": "nixl/0.7"}]}),
            "contracts",
        ),
        (
            alpha_graph(),
            alpha_graph(
                pvcs=[{"name": "m", "create": True, "size": 1, "storageClass": "s", "volumeAccessMode": "x"}]
            ),
            "pvcs",
        ),
        (alpha_graph(), alpha_graph({"decode": service(ingress={"host": "chat.example"})}), "ingresses"),
    ],
)
def test_revision_that_restarts_no_pod_warns(old: Object, new: Object, path: str) -> None:
    impact = update(old, new)
    assert (impact.verdict, changed_paths(impact)) == (Verdict.CONTROL_ONLY, [path])
    assert "NO_POD_RESTARTS" in warning_codes(impact)


def test_field_ignored_by_the_operator_is_reported_as_inactive() -> None:
    impact = update(alpha_graph(), alpha_graph({"decode": service(autoscaling={"enabled": True})}))
    assert impact.verdict is Verdict.NO_CHANGE
    assert [change.note for change in impact.changes] == ["inactive"]
    assert "INACTIVE" in warning_codes(impact)


def test_inactive_changes_are_listed_in_the_order_of_their_components():
    names = list("abcdefgh")
    old = alpha_graph({name: service() for name in names})
    new = alpha_graph({name: service(autoscaling={"enabled": True}) for name in names})
    assert [change.path[0] for change in update(old, new).changes] == names


def test_unknown_fields_distinguish_recorded_revisions() -> None:
    for old, new in (
        (graph(turbo=1), graph(turbo=2)),
        (graph(component(colour="red")), graph(component(colour="blue"))),
        (alpha_graph({"decode": service(colour="red")}), alpha_graph({"decode": service(colour="blue")})),
        (alpha_graph({"decode": service(type="a")}), alpha_graph({"decode": service(type="b")})),
    ):
        assert DYNAMO_GRAPH.canonical(source_text(old)) != DYNAMO_GRAPH.canonical(source_text(new))


def test_paths_of_v1alpha1_are_those_of_v1beta1() -> None:
    old, new = (service(image=image, replicas=2) for image in ("e:1.4.0", "e:1.5.0"))
    impact = update(alpha_graph({"decode": old}), alpha_graph({"decode": new}))
    assert changed_paths(impact) == ["decode/containers[main]/image"]
    assert affected_components(impact) == {"decode": ("RESTART", 2, 0)}


def test_graph_wide_edit_is_listed_once() -> None:
    value = disaggregated_graph(env=[{"name": "A", "value": "1"}])
    other = disaggregated_graph(env=[{"name": "A", "value": "2"}])
    assert changed_paths(update(value, other)) == ["env[A]/value"]
    assert mapping(value["spec"]) != mapping(other["spec"])


@pytest.mark.parametrize(
    ("tag", "before", "after", "verdict"),
    [
        ("1.4.0", None, "1.4.0", Verdict.NO_CHANGE),
        ("latest", None, "1.4.0", Verdict.NO_CHANGE),
        ("1.5.0", None, "1.5.0", Verdict.NO_CHANGE),
        ("1.4.0", "1.3.0", "1.4.9", Verdict.NO_CHANGE),
        ("1.6.0", "1.3.0", "1.4.9", Verdict.NO_CHANGE),
        ("latest", None, "1.5.0", Verdict.RESTART),
        ("1.5.0", None, "1.6.0", Verdict.RESTART),
        ("1.5.0", None, "1.4.0", Verdict.RESTART),
    ],
)
def test_runtime_version_restarts_pods_only_where_the_operator_hashes_it(
    tag: str, before: str | None, after: str, verdict: Verdict
) -> None:
    override: Object = {} if before is None else {"runtimeVersionOverride": before}
    template = pod(f"engine:{tag}")
    old: Object = {**component(podTemplate=template), **override}
    impact = update(graph(old), graph(component(podTemplate=template, runtimeVersionOverride=after)))
    assert impact.verdict is verdict
    assert bool(impact.changes) is (verdict is Verdict.RESTART)


def test_name_in_a_pod_template_is_no_change() -> None:
    named: Object = {**pod("engine:1.4.0"), "metadata": {"name": "chat", "namespace": "other"}}
    impact = update(graph(component(podTemplate=pod("engine:1.4.0"))), graph(component(podTemplate=named)))
    assert (impact.verdict, impact.changes) == (Verdict.NO_CHANGE, ())
