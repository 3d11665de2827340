"""Router-only rollouts of a v1alpha1 graph."""

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from tests.planner.support.graphs import SIZES, GraphStage
from tests.planner.support.router_only import NEW, OLD, ROUTER_GATES, WORKERS, attached

TYPES: dict[str, Object] = {
    "Frontend": {"componentType": "frontend"},
    "Decode": {"componentType": "worker", "subComponentType": "decode"},
    "Prefill": {"componentType": "worker", "subComponentType": "prefill"},
}


def alpha(router: str, **fields: Json) -> Object:
    """Build a v1alpha1 graph whose frontend has this image and these extra fields."""
    services: Object = {
        name: {
            **TYPES[name],
            "replicas": count,
            "extraPodSpec": {"mainContainer": {"image": router if name == "Frontend" else WORKERS}},
            **(fields if name == "Frontend" else {}),
        }
        for name, count in SIZES.items()
    }
    return {
        "apiVersion": "nvidia.com/v1alpha1",
        "kind": "DynamoGraphDeployment",
        "metadata": {"name": "chat", "namespace": "serving"},
        "spec": {"services": services},
    }


def services(stage: GraphStage) -> dict[str, Object]:
    """Return the services of each published graph."""
    return {name: mapping(at(manifest, "spec", "services")) for name, manifest in stage.graphs.items()}


def replicas(stage: GraphStage) -> list[dict[str, Json]]:
    return [
        {name: at(service, "replicas") for name, service in each.items()} for each in services(stage).values()
    ]


def test_worker_namespace_is_appended_to_the_envs_of_the_service() -> None:
    written: Json = [{"name": "LEVEL", "value": "debug"}]
    stage = attached(wanted=alpha(OLD, envs=written)).source(alpha(NEW, envs=written)).settle()
    stage.through("canary")
    frontend = next(by_name["Frontend"] for name, by_name in services(stage).items() if name != "chat")
    place: Object = {"name": "DYN_NAMESPACE_PREFIX", "value": "serving-chat"}
    assert at(frontend, "envs") == [*sequence(written), place]


def test_router_only_rollout_completes() -> None:
    stage = attached(wanted=alpha(OLD)).source(alpha(NEW)).settle().through(*ROUTER_GATES)
    assert replicas(stage) == [{**SIZES, "Frontend": 0}, {"Frontend": 2}]


def test_service_with_its_own_namespace_forces_a_full_graph() -> None:
    fields: Json = [{"name": "DYN_NAMESPACE", "value": "serving-other"}]
    stage = attached(wanted=alpha(OLD, envs=fields)).source(alpha(NEW, envs=fields)).settle()
    assert "WHOLE_GRAPH" in stage.codes


def test_rollback_reuses_the_worker_graph() -> None:
    stage = attached(wanted=alpha(OLD)).source(alpha(OLD)).settle()
    stage.source(alpha(NEW)).settle().through(*ROUTER_GATES)
    assert replicas(stage.source(alpha(OLD)).settle().through("all")) == [
        SIZES,
        {"Frontend": 2},
    ]
