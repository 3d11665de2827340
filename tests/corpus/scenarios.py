"""The rollout states saved in the corpus, each reached by commits, merges and commands as a team would.

The name of a function in `SCENARIOS` is the name of its folder in the corpus.
"""

from collections.abc import Callable, Mapping

import yaml

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests import gitrepo
from tests.reconcile.support import services
from tests.reconcile.support.scenarios import STEPS
from tests.reconcile.support.specs import config, policy, routed, serving
from tests.reconcile.support.world import World
from tests.workloads.revisions.support.graphs import chat_graph
from tests.workloads.revisions.support.histories import legacy_revision, legacy_role

ROUTE = """\
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: chat, namespace: serving}
spec:
  parentRefs: [{name: edge}]
  hostnames: [chat.example.com]
  rules: [{backendRefs: [{name: chat, port: 8000}]}]
"""
BY_ROLE = "  rolloutStrategy: {type: RoleRollingUpdate}\n"


def wants(world: World, image: str = "engine:1", **more: object) -> None:
    """Commit an image for `chat` under a three-step policy, and run passes until nothing changes."""
    text = serving(image=image, policy="steps", **more)  # type: ignore[arg-type]
    world.commit({"specs/chat.yaml": text, **STEPS})
    world.settle()


def merged(world: World, *steps: str) -> None:
    """Merge the gates of these steps, in order."""
    for step in steps:
        (gate,) = [name for name in world.refs() if "-chat/" in name]
        assert step in gate, gate
        gitrepo.merge(world.output, "main", gate)
        world.settle()


def ordered(world: World, command: Command) -> None:
    """Run a command and the passes that follow it."""
    world.poll(command)
    world.settle()


def stable(world: World) -> None:
    wants(world)


def offered(world: World) -> None:
    stable(world)
    wants(world, "engine:2")


def first_step(world: World) -> None:
    offered(world)
    merged(world, "1")


def half(world: World) -> None:
    first_step(world)
    merged(world, "50pct")


def everything(world: World) -> None:
    """The last step is merged, and the `complete` gate is open."""
    half(world)
    merged(world, "100pct")


def completed(world: World) -> None:
    everything(world)
    merged(world, "complete")


def replaced(world: World) -> None:
    """A third revision is offered in mid-rollout."""
    half(world)
    wants(world, "engine:3")


def taken_over(world: World) -> None:
    """The third revision has replaced the candidate."""
    replaced(world)
    merged(world, "50pct")


def rolling_back(world: World) -> None:
    half(world)
    wants(world)


def declined(world: World) -> None:
    first_step(world)
    ordered(world, Command.DECLINE)


def aborted(world: World) -> None:
    first_step(world)
    ordered(world, Command.ABORT)


def held(world: World) -> None:
    """A completed rollback by command that is still held, without a policy."""
    world.commit({"specs/chat.yaml": serving(image="engine:1")})
    world.settle()
    with world.open() as pipeline:
        (report,) = pipeline.preview(world.now).workloads
    assert report.state is not None
    world.commit({"specs/chat.yaml": serving(image="engine:2")})
    world.settle()
    merged(world, "all", "complete")
    ordered(world, Command(CommandKind.ROLLBACK, revision=report.state.stable))
    merged(world, "all", "complete")


def asked_to_go(world: World) -> None:
    """The workload is removed from the source, and its first deletion gate is open."""
    world.commit({"specs/b.yaml": serving("b"), "other/c.yaml": serving("c")})
    stable(world)
    world.commit({"specs/chat.yaml": None})
    world.settle()


def unprotected(world: World) -> None:
    """The first deletion gate is merged, which removes the prune protection."""
    asked_to_go(world)
    merged(world, "delete")


def by_role(world: World) -> None:
    wants(world, extra=BY_ROLE)
    wants(world, "engine:2", extra=BY_ROLE)
    merged(world, "all")


def with_others(world: World) -> None:
    """A rollout at its first step, with a pass-through object and an unused policy in the source."""
    world.commit({"specs/notes.yaml": config(), "specs/p.yaml": policy("other", "{soak: 1h}")})
    first_step(world)


def with_baseline(world: World) -> None:
    stable(world)
    ordered(
        world,
        Command(CommandKind.IMPORT, legacy_objects=(legacy_revision({"data": [legacy_role("engine:0")]}),)),
    )
    wants(world, "engine:2")


def graph(world: World, engine: str = "engine:a") -> None:
    world.commit({"specs/chat.yaml": emit(chat_graph(engine=engine))})
    world.settle()


def graph_offered(world: World) -> None:
    graph(world)
    graph(world, "engine:b")


def graph_moved(world: World) -> None:
    graph_offered(world)
    merged(world, "all")


def attached(world: World) -> None:
    world.commit({"specs/chat.yaml": serving(), "specs/rollout.yaml": routed(route="chat")})
    world.commit({"specs/route.yaml": ROUTE})
    world.settle()
    merged(world, "attach", "attach-traffic")


def marked_requests(world: World) -> None:
    attached(world)
    world.commit({"specs/chat.yaml": serving(image="engine:2")})
    world.settle()
    merged(world, "canary", "canary-traffic")


def half_of_the_requests(world: World) -> None:
    marked_requests(world)
    merged(world, "half", "half-traffic")


def draining(world: World) -> None:
    half_of_the_requests(world)
    world.commit({"specs/chat.yaml": serving()})
    world.settle()


def behind_services(world: World) -> None:
    own = services.service({"nvidia.com/dynamo-graph-deployment-name": "chat"})
    routes = ["Service/chat-frontend", "Service/chat"]
    world.commit({"specs/chat.yaml": services.graph(), "specs/service.yaml": own})
    world.commit({"specs/rollout.yaml": services.rollout(services.GRAPH, routes)})
    world.settle()
    world.commit({"specs/chat.yaml": services.graph("engine:2")})
    world.settle()
    merged(world, "50pct", "50pct-traffic")


def resized(world: World) -> None:
    """Offer half as many groups, each with a worker. Stable keeps its own count."""
    wants(world, replicas=4)
    spec = yaml.safe_load(serving(image="engine:2", policy="steps", replicas=2))
    for role in spec["spec"]["template"]["roles"]:
        role |= {"workerReplicas": 1, "workerTemplate": role["entryTemplate"]}
    world.commit({"specs/chat.yaml": emit(spec)})
    world.settle()


def vetoed(world: World) -> None:
    """Offer a later commit that still has an aborted image."""
    aborted(world)
    merged(world, "complete")
    spec = serving(image="engine:2", policy="steps")
    world.commit({"specs/chat.yaml": f"{spec}            args: [--fix]\n"})
    world.settle()


SCENARIOS: Mapping[str, Callable[[World], None]] = {
    scenario.__name__: scenario
    for scenario in (
        stable,
        offered,
        first_step,
        half,
        everything,
        completed,
        replaced,
        taken_over,
        rolling_back,
        declined,
        aborted,
        held,
        asked_to_go,
        unprotected,
        by_role,
        with_others,
        with_baseline,
        graph,
        graph_offered,
        graph_moved,
        attached,
        marked_requests,
        half_of_the_requests,
        draining,
        behind_services,
        resized,
        vetoed,
    )
}
