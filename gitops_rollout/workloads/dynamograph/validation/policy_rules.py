"""Check that a DynamoGraphDeployment can follow its rollout policy.

Each strategy has its own requirements:

- Whole: the operator updates the graph in one step, so neither replicas nor traffic can be split.
- Parallel (also spelt NewGraph): each revision is a separate graph, which needs a new name.
- InPlace: one graph runs both revisions, which needs operator support for `spec.rollout`.

Problem paths are relative to the RevisionRollout's `spec`, and each message suggests a fix.

`policy.gateway` is the route. Users write it as `route` if it `replaces` an HTTPRoute of the source, and
otherwise as `gateway`; problems use the same name.

A contract declares that two components are compatible across revisions. A router policy tells each revision's
routers which workers they may use.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.policy.policy import Policy, Proof, ReplicasFrom
from gitops_rollout.api.policy.strategy import Contract, Strategy, is_parallel
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.dynamo_version import DynamoVersions
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.autoscalers.counts import NEEDS_CLUSTER
from gitops_rollout.workloads.dynamograph import manifest
from gitops_rollout.workloads.dynamograph.constants import ENABLE_GROVE, WORKLOAD_PROVIDER
from gitops_rollout.workloads.dynamograph.controllers import may_be_one_gang, uses_disaggregated_set
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.dynamograph.observation.pod_labels import service_name
from gitops_rollout.workloads.dynamograph.rendering import parallel
from gitops_rollout.workloads.dynamograph.revision.controls import release_groups
from gitops_rollout.workloads.dynamograph.validation import rollout_block
from gitops_rollout.workloads.dynamograph.validation.names import graph_name_room, namespace_name_room
from gitops_rollout.workloads.protocol import ROUTER
from gitops_rollout.workloads.validation.names import SHORTEST_REVISION_NAME
from gitops_rollout.workloads.values import problem


def check_in_place_policy(spec: Spec, policy: Policy) -> Iterator[Problem]:
    """Yield the policy settings that strategy InPlace cannot support."""
    # Both revisions share one Dynamo namespace, so without a router policy a candidate router would also send
    # requests to stable's workers.
    if policy.gateway is not None and not policy.router_policy.managed:
        message = (
            "in an InPlace graph (experimental) every router sees the workers of both revisions, and mode "
            "Isolation sends no router policy. Write routerPolicy: {mode: ManagementAPI, port: ...}, remove "
            "the route, or write strategy: Parallel"
        )
        yield problem("route" if policy.gateway.replaces else "gateway", "POLICY_INVALID", message)
    yield from _check_in_place_affinity(spec, policy)
    yield from _check_in_place_autoscaling(spec, policy)


def _check_in_place_affinity(spec: Spec, policy: Policy) -> Iterator[Problem]:
    """Require a managed router policy for revision affinity, which only routers can enforce."""
    if policy.router_policy.managed:
        return
    message = (
        "revisionAffinity: required needs a router policy: in an InPlace graph (experimental) every router "
        "sees the workers of both revisions. Write a route and routerPolicy: {mode: ManagementAPI, port: "
        "...}, or strategy: Parallel, or remove revisionAffinity"
    )
    for index, group in enumerate(policy.release_groups):
        if group.affine:
            yield problem(f"releaseGroups[{index}].revisionAffinity", "POLICY_INVALID", message)
    declared = map(mapping, sequence(spec.controls.get("releaseGroups")))
    if any(group.get("revisionAffinity") == "required" for group in declared):
        yield problem("strategy", "POLICY_INVALID", f"spec.rollout.releaseGroups of the graph: {message}")


def _check_in_place_autoscaling(spec: Spec, policy: Policy) -> Iterator[Problem]:
    """Reject `replicasFrom: Cluster`, and autoscaled components unless the rollout has a single step.

    A partition is a fixed count, so every added replica would run the candidate (the new revision).
    """
    if policy.replicas_from is ReplicasFrom.CLUSTER:
        message = "per-component partitions need replica counts from the source; write Source"
        yield problem("replicasFrom", "NOT_YET", message)
    scaled = sorted(parallel.autoscaled_components(spec.text, spec.controls))
    if scaled and len(policy.steps) > 1:
        message = (
            f"the cluster scales {', '.join(scaled)}, but a partition protects a fixed number: every added "
            "replica would run the candidate. Write one step, or leave the scaling to the source"
        )
        yield problem("steps", "POLICY_INVALID", message)


_ROLLOUT_PREFIX = "spec.rollout."
_IN_GLOBAL_NAMESPACE = (
    "is in the global Dynamo namespace, where routers of one revision would see workers of the other"
)
_GROVE_SCALES_SINCE = "v1.3"
"""Earlier operators write every count into the PodCliqueSet, whose webhook does not accept zero."""


def check_policy(
    spec: Spec, policy: Policy, operator_mode: Dynamo | None = None, version: str | None = None
) -> Iterator[Problem]:
    """Yield the policy settings that this graph cannot follow. The settings give the mode and version."""
    graph = GraphManifest(spec.text)
    if is_parallel(policy.strategy):
        yield from _check_parallel_settings(policy)
        yield from _check_runs_twice(graph, spec.key.name)
        yield from _check_scales_in_steps(spec, operator_mode, version)
        yield from _check_routed_component(graph, policy)
        yield from _check_room_for_name(graph, spec.key.namespace)
        yield from _check_router_policy(spec, policy)
    elif policy.strategy is Strategy.IN_PLACE:
        if policy.proof is Proof.MANUAL:
            message = (
                "InPlace is experimental for graphs, and needs an observed cluster, to check that the live "
                "CRD keeps spec.rollout; write Whole, or Parallel with a route"
            )
            yield _invalid("strategy", message)
        yield from check_in_place_policy(spec, policy)
        yield from _check_splittable(spec, operator_mode)
        yield from _check_router_policy(spec, policy)
    else:
        yield from _check_whole(policy)
    yield from _check_groups_and_contracts(graph, policy)
    yield from _check_group_members(spec, policy)


def contracts_excuse_groups(spec: Spec, contracts: Sequence[Contract]) -> bool:
    """Return whether the policy's contracts let the graph's groups separate prefill from decode."""
    groups: list[Json] = [
        {"name": name, "components": [*sorted(members)]}
        for name, members in release_groups(spec.controls).items()
    ]
    policy_contracts: list[Json] = [contract.to_json() for contract in contracts]
    graph = _with_rollout_block(GraphManifest(spec.text), groups, policy_contracts)
    return not list(rollout_block.check_prefill_decode_together(graph))


def _with_rollout_block(graph: GraphManifest, groups: list[Json], contracts: list[Json]) -> GraphManifest:
    """Return the graph with its `spec.rollout` replaced by these groups and contracts."""
    block: Object = {"releaseGroups": groups, "compatibility": contracts}
    return GraphManifest({**graph.value, "spec": {**graph.spec, "rollout": block}})


def _invalid(path: str, message: str) -> Problem:
    return problem(path, "POLICY_INVALID", message)


def _check_whole(policy: Policy) -> Iterator[Problem]:
    """Reject routes, router policies and several steps, which a graph that rolls as a whole cannot use."""
    gateway = policy.gateway
    if gateway is not None:
        message = "strategy Whole cannot split traffic; write strategy: Parallel"
        yield _invalid("route" if gateway.replaces else "gateway", message)
    # Without an explicit strategy, the steps may come from a policy shared by many workloads. They then
    # collapse into the graph's single gate.
    if policy.strategy is not None and len(policy.steps) > 1:
        message = "strategy Whole updates the graph in one step; write one step, or strategy: Parallel"
        yield _invalid("steps", message)
    if policy.router_policy.managed:
        message = (
            "a router policy (experimental) needs two revisions to choose from, and strategy Whole has one; "
            "write strategy: Parallel"
        )
        yield _invalid("routerPolicy", message)


def _check_router_policy(spec: Spec, policy: Policy) -> Iterator[Problem]:
    """Check that a router policy comes with a route that targets a router component."""
    gateway = policy.gateway
    if not policy.router_policy.managed:
        return
    if gateway is None:
        yield _invalid("routerPolicy", "a router policy (experimental) needs a route; write route or gateway")
    elif manifest.request_roles(spec.text).get(gateway.component, ROUTER) != ROUTER:
        message = f"{gateway.component} is not a router; send requests to a frontend or an endpoint picker"
        yield _invalid("routerPolicy", f"{message}, or write mode: Isolation")


def _check_parallel_settings(policy: Policy) -> Iterator[Problem]:
    if policy.replicas_from is ReplicasFrom.CLUSTER and policy.proof is not Proof.CLUSTER:
        yield _invalid("replicasFrom", NEEDS_CLUSTER)


def _check_splittable(spec: Spec, mode: Dynamo | None) -> Iterator[Problem]:
    """Check that one graph can run two revisions at once: single-node Deployments, without Grove."""
    graph = GraphManifest(spec.text)
    for component in graph.components():
        if component.multinode:
            why = "runs on several nodes, and cannot be updated in part"
        elif component.is_lpx:
            why = "is of type lpx, whose pods Grove replaces in its own order"
        elif graph.uses_recreate_strategy(component):
            why = "has the strategy Recreate, which stops all pods first"
        elif component.as_v1beta1.get("globalDynamoNamespace") is True:
            why = _IN_GLOBAL_NAMESPACE
        else:
            continue
        yield _invalid("strategy", f"{component.name} {why}; write strategy: Whole")
    if grove := _setting_that_selects_grove(mapping(at(spec.controls, "metadata", "annotations")), mode):
        message = f"{grove}: Grove replaces the pods of a graph in its own order; write strategy: Whole"
        yield _invalid("strategy", message)


def _setting_that_selects_grove(annotations: Object, operator_mode: Dynamo | None) -> str:
    """Return the annotation or setting that explicitly selects Grove, or "". Annotations take precedence."""
    if operator_mode is Dynamo.GROVE and not {WORKLOAD_PROVIDER, ENABLE_GROVE} & annotations.keys():
        return "dynamo: grove"
    if annotations.get(WORKLOAD_PROVIDER) == "grove":
        return f"{WORKLOAD_PROVIDER}: grove"
    # The operator treats every value except "false" as true.
    enabled = annotations.get(ENABLE_GROVE, "false")
    return f"{ENABLE_GROVE}: {enabled}" if enabled != "false" else ""


def _check_runs_twice(graph: GraphManifest, name: str) -> Iterator[Problem]:
    """Check that a second graph can start beside the first, and outlive it."""
    for component in graph.components():
        if component.as_v1beta1.get("globalDynamoNamespace") is True:
            yield _invalid("strategy", f"{component.name} {_IN_GLOBAL_NAMESPACE}; write strategy: Whole")
        if generated := _name_generated_route(mapping(component.as_written.get("ingress"))):
            service = service_name(name, component.name)
            message = (
                f"{component.name} has an ingress, so each revision would get its own {generated} for the "
                f"same host, and requests before any check. Replace ingress with your own {generated} to "
                f"Service {service}, and write route: Service/{service}; or write strategy: Whole"
            )
            yield _invalid("strategy", message)
    for claim in map(mapping, sequence(graph.spec.get("pvcs"))):
        if claim.get("create") is True:
            message = (
                f"the graph owns PersistentVolumeClaim {claim.get('name')}, which would be deleted with it "
                "after the first rollout. Remove the live claim's ownerReferences, commit the claim and "
                "write create: false, or write strategy: Whole"
            )
            yield _invalid("strategy", message)


def _name_generated_route(ingress: Object) -> str:
    """Return the kind that the operator creates from a component's `ingress`, or "" if it creates none."""
    if ingress.get("enabled") is not True:
        return ""
    if ingress.get("ingressControllerClassName") is not None:
        return "Ingress"
    is_meshed = ingress.get("useVirtualService") is True and ingress.get("virtualServiceGateway") is not None
    return "VirtualService" if is_meshed else ""


def _check_scales_in_steps(spec: Spec, mode: Dynamo | None, version: str | None) -> Iterator[Problem]:
    """Check that each component can be counted, and scaled down to zero, on its own."""
    reasons = [
        f"{component.name} is of type lpx, whose pods cannot be counted by replica"
        for component in GraphManifest(spec.text).components()
        if component.is_lpx
    ]
    if uses_disaggregated_set(mode, spec.text, spec.controls):
        reasons.append("the roles of a DisaggregatedSet are not known to scale to zero one by one")
    is_old = version is not None and version in DynamoVersions(before=_GROVE_SCALES_SINCE)
    if is_old and may_be_one_gang(mode, spec.text, spec.controls):
        reasons.append(f"under Grove, scaling a graph to zero needs Dynamo {_GROVE_SCALES_SINCE} or newer")
    yield from (_invalid("strategy", f"{reason}; write strategy: Whole") for reason in reasons)


def _check_routed_component(graph: GraphManifest, policy: Policy) -> Iterator[Problem]:
    gateway = policy.gateway
    target = graph.by_name().get(gateway.component) if gateway is not None else None
    if target is not None and target.multinode:
        message = f"{target.name} runs on several nodes, and only its leaders answer; name a frontend"
        yield _invalid("gateway.component", message)


def _check_room_for_name(graph: GraphManifest, namespace: str) -> Iterator[Problem]:
    """Check that the derived names fit once the graph's name is cut down to its hash."""
    rooms = {f"component {part.name}": graph_name_room(part) for part in graph.components()}
    rooms[f"namespace {namespace}"] = namespace_name_room(namespace)
    for subject, room in rooms.items():
        if room < SHORTEST_REVISION_NAME:
            message = (
                f"a parallel graph's name has at least {SHORTEST_REVISION_NAME} characters, which do not "
                f"fit into a label with that of {subject}; shorten that by "
                f"{SHORTEST_REVISION_NAME - room}, or write strategy: Whole"
            )
            yield _invalid("strategy", message)


def _check_groups_and_contracts(graph: GraphManifest, policy: Policy) -> Iterator[Problem]:
    """Validate the policy's release groups and contracts with the rules for a graph's own `spec.rollout`."""
    policy_contracts: list[Json] = [contract.to_json() for contract in policy.contracts]
    contracts: list[Json] = [*policy_contracts, *sequence(at(graph.spec, "rollout", "compatibility"))]
    groups: list[Json] = [group.to_json() for group in policy.release_groups]
    graph = _with_rollout_block(graph, groups, contracts)
    for rule in (
        rollout_block.check_release_groups,
        rollout_block.check_prefill_decode_together,
        rollout_block.check_contracts,
    ):
        for finding in rule(graph):
            yield replace(finding, path=finding.path.removeprefix(_ROLLOUT_PREFIX), code="POLICY_INVALID")


def _check_group_members(spec: Spec, policy: Policy) -> Iterator[Problem]:
    """Check that policy and graph agree on the release groups, and that one of them receives the traffic."""
    declared = release_groups(spec.controls)
    gateway, groups = policy.gateway, policy.components_by_release_group(declared)
    if policy.release_groups and declared not in ({}, groups):
        message = "spec.rollout.releaseGroups of the graph differs; keep one of the two"
        yield _invalid("releaseGroups", message)
    if gateway and groups and not any(gateway.component in members for members in groups.values()):
        message = (
            f"no release group contains {gateway.component}, which receives the requests; add it to one of "
            f"{', '.join(sorted(groups))}"
        )
        yield _invalid("gateway.component", message)
