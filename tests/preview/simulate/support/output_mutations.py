"""Deliberate bugs in the published objects and their sizes, each with the invariants that must catch it."""

from copy import replace
from types import SimpleNamespace

import yaml

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.output.render import traffic, workload
from gitops_rollout.planner import transitions
from gitops_rollout.planner.allocation import limits
from gitops_rollout.planner.phases import timing
from gitops_rollout.planner.routers import router_policy
from gitops_rollout.planner.state.router_bindings import Binding
from gitops_rollout.planner.traffic import routing, selected_revisions
from gitops_rollout.planner.transitions import Transition
from gitops_rollout.preview.simulate.cluster.routers import SimulatedRouters
from gitops_rollout.preview.simulate.controllers.kthena_groups import KthenaGroups
from gitops_rollout.preview.simulate.faults import Faults
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.abort_sweep import start_abort
from tests.preview.simulate.support.full_cluster import play
from tests.preview.simulate.support.mistake_sweep import finish, with_traffic
from tests.preview.simulate.support.mutations import SENTENCES, Mutation
from tests.preview.simulate.support.service_routes import service_source


def _mutation(target, change, policy, invariant, *also, faults="none", **options):
    return Mutation(*target, change, SENTENCES[invariant], policy, faults, also=also, **options)


def _roll_out_behind_service(_policy):
    simulation = prepare_simulation(service_source("serving"), Faults())
    play(simulation)
    return simulation.world


def _from_wrong_state(distort):
    """Render the objects of a rollout from another state than the recorded one."""

    def change(real):
        return lambda context, state, *rest: real(
            context, distort(state) if state.candidate else state, *rest
        )

    return change


def _replacing(old, new):
    """Replace some text in the files of a rollout."""

    def change(real):
        def render(context, state, *rest):
            files = real(context, state, *rest)
            return {path: raw.replace(old, new) if state.candidate else raw for path, raw in files.items()}

        return render

    return change


def _without_stable_graph(state):
    state = replace(state, withdraw=SimpleNamespace(stage="remove"))  # this removes the prune protection
    if not state.published.has_traffic:
        return state
    return replace(state, graphs=tuple(graph for graph in state.graphs if graph.revision != state.stable))


def _with_full_candidate(state):
    if not state.published.has_traffic:
        return state
    return replace(state, graphs=tuple(replace(graph, replicas=None) for graph in state.graphs))


def _with_candidate_in_every_graph(state):
    return replace(state, graphs=tuple(replace(graph, revision=state.candidate) for graph in state.graphs))


def _drops_stable_pool(real):
    def render(context, state, *rest):
        files = real(context, state, *rest)
        dropped = (
            [pool.filename for pool in state.routed.pools if pool.revision == state.stable]
            if state.published.weight
            else []
        )
        return {path: raw for path, raw in files.items() if path.removeprefix("traffic/") not in dropped}

    return render


def _keeps_a_third_backend(real):
    def render(context, state, history, seq):
        files = real(context, state, history, seq)
        if not state.published.weight:
            return files
        pool = next(pool for pool in state.routed.pools if pool.revision == state.stable)
        raw = files[f"traffic/{pool.filename}"].replace(pool.name.encode(), b"former")
        route = yaml.safe_load(files[traffic.ROUTE])
        backends = route["spec"]["rules"][-1]["backendRefs"]
        backends.append({**backends[0], "name": "former"})
        files |= {
            "traffic/former.yaml": raw.replace(state.stable.encode(), b"former"),
            traffic.ROUTE: emit(route).encode(),
        }
        names = [path.removeprefix("traffic/") for path in files if path != traffic.KUSTOMIZATION]
        return {**files, traffic.KUSTOMIZATION: traffic.render_kustomization(names)}

    return render


def _chooses_workers_of_stable(real):
    def bind(kind, history, state, revision):
        binding = real(kind, history, state, revision)
        return Binding(binding.router, dict.fromkeys(binding.chooses, state.stable))

    return bind


def _with_changed_workers_of_stable(real):
    def render(context, state, *rest):
        files = real(context, state, *rest)
        return {path: b"engine:a".join(raw.rsplit(b"engine:b", 1)) for path, raw in files.items()}

    return render


_OBJECTS = (workload, "_render_workload_objects")
_TRAFFIC = (workload, "render_traffic")
OUTPUT_MUTATIONS = {
    "stable's graph is left out": _mutation(
        _OBJECTS,
        _from_wrong_state(_without_stable_graph),
        "routers",
        "graph-outlives-its-requests",
        "routers-have-their-workers",
    ),
    "the candidate gets all replicas with its first traffic": _mutation(
        _OBJECTS, _from_wrong_state(_with_full_candidate), "new-graph-observed", "candidate-grows-by-merge"
    ),
    "stable's graph gets the candidate's template": _mutation(
        _OBJECTS,
        _from_wrong_state(_with_candidate_in_every_graph),
        "parallel-v1.1",
        "nothing-is-changed-in-place",
    ),
    "a partition exceeds the replicas": _mutation(
        _OBJECTS, _replacing(b"partition: 3", b"partition: 9"), "in-place", "partitions-fit"
    ),
    "a component is smaller than its gang": _mutation(
        _OBJECTS,
        _replacing(b"    replicas: 4\n", b"    replicas: 4\n    minAvailable: 5\n"),
        "whole",
        "published-workload-is-admitted",
    ),
    "decode keeps stable's image": _mutation(
        _OBJECTS, _with_changed_workers_of_stable, "new-graph", "workers-are-of-one-revision"
    ),
    "stable's pool is left out": _mutation(_TRAFFIC, _drops_stable_pool, "routed", "pool-outlives-reference"),
    "a weight is negative": _mutation(
        _TRAFFIC, _replacing(b"weight: 10\n", b"weight: -10\n"), "routed", "route-is-valid"
    ),
    "traffic objects lose their owner": _mutation(
        _TRAFFIC, _replacing(b"/managed-by", b"/part-of"), "routed", "traffic-objects-have-owner"
    ),
    "a former revision stays in the route": _mutation(
        _TRAFFIC,
        _keeps_a_third_backend,
        "routed",
        "route-has-at-most-two-revisions",
        "at-most-two-revisions-get-traffic",
        "pools-do-not-overlap",
    ),
    "a Service selects the candidate from its start": _mutation(
        (selected_revisions, "_choose_selector"),
        lambda _real: lambda state, service: service.both or service.selectors[state.stable],
        "routed",
        "service-selects-approved",
        script=_roll_out_behind_service,
    ),
    "routers are bound to another graph's workers": _mutation(
        (router_policy, "_build_binding"), _chooses_workers_of_stable, "told", "chosen-workers-are-found"
    ),
    "a rollout completes without its facts": _mutation(
        (transitions, "REQUIRED_FACTS"),
        lambda real: {**real, Transition.COMPLETE: ()},
        "whole",
        "stable-is-all-that-runs",
    ),
    "a cleanup does not wait for its deadline": _mutation(
        (timing, "cleanup_deadline"),
        lambda real: lambda inputs, *rest: real(inputs, *rest) and inputs.now,
        "init",
        "stable-changes-by-complete",
    ),
    "an abort does not restore stable first": _mutation(
        (routing, "is_stable_undersized"),
        lambda _real: lambda *_: False,
        "routed",
        "traffic-returns-to-restored-stable",
        script=lambda scenario: finish(start_abort(with_traffic(scenario, 100)[0]).world),
    ),
    "stable ignores the partition in the source": _mutation(
        (limits, "stable_need"),
        lambda real: lambda *args, **named: dict.fromkeys(real(*args, **named), 1),
        "new-graph-floor",
        "components-keep-their-floor",
    ),
    # The next three invariants guard against the behaviour of other programs, so those get the bug.
    "the controller ignores maxUnavailable": _mutation(
        (KthenaGroups, "_roll"),
        lambda real: lambda self, desired: real(self, replace(desired, max_unavailable=4)),
        "plain",
        "update-respects-max-unavailable",
    ),
    "the controller ignores the partition": _mutation(
        (KthenaGroups, "_parse"),
        lambda real: lambda self, value: replace(real(self, value), partition=0),
        "plain",
        "stable-keeps-protected-replicas",
    ),
    "routers serve without a policy": _mutation(
        (SimulatedRouters, "with_policy_readiness"),
        lambda _real: lambda _self, pods, _revisions: pods,
        "told",
        "serving-routers-acknowledged",
        faults="router-restarts",
    ),
}
