"""Each revision's pool holds all roles and ports of the user's pool, and no pod of another revision."""

import shutil
from unittest.mock import patch

import pytest
import yaml

from tests import gitrepo
from tests.reconcile.support.world import World
from tests.workloads.routes.pickers.fleet import KTHENA, ONE_PORT, pairs, role, serving
from tests.workloads.routes.pickers.publishing import merge_all, published
from tests.workloads.routes.pickers.specs import POOL, files, rollout

pytestmark = pytest.mark.slow
TEMPLATE = "implementation: istio, endpointPicker: {template: chat-epp}"
STEPS = "  steps: [50%, 100%]\n"
APP = {"app": "chat"}


def start(tmp_path, chat, gateway=TEMPLATE, **changed):
    world = World(tmp_path)
    world.commit(files(**{"chat": chat, "pool": ONE_PORT, "rollout": rollout(gateway) + STEPS, **changed}))
    merge_all(world)
    return world


def workloads(world):
    paths = (path for path in world.tree() if "/chat/" in path and path.endswith(".yaml"))
    values = (value for path in paths for value in yaml.safe_load_all(world.read(path)))
    return {value["metadata"]["name"]: value for value in values if value.get("kind") == "ModelServing"}


def routed_pools(world):
    (route,) = published(world, "HTTPRoute").values()
    names = [ref["name"] for ref in route["spec"]["rules"][-1]["backendRefs"] if ref["weight"]]
    return [published(world, "InferencePool")[name]["spec"] for name in names]


def selected(world):
    """For each pool with traffic, stable's first, return its roles with their versions."""
    pods = {}
    for name, value in workloads(world).items():
        for part in value["spec"]["template"]["roles"]:
            template = part["entryTemplate"]
            own = {f"{KTHENA}/name": name, f"{KTHENA}/role": part["name"], f"{KTHENA}/entry": "true"}
            version = template["spec"]["containers"][0]["image"].rpartition(".")[2]
            pods[f"{part['name']} {version}"] = template["metadata"]["labels"] | own
    return [
        sorted(
            pod for pod, labels in pods.items() if pool["selector"]["matchLabels"].items() <= labels.items()
        )
        for pool in routed_pools(world)
    ]


def split(world, changed):
    """Commit a revision, and merge until both have traffic. No gate may change the route before that."""
    world.commit({f"specs/{name}.yaml": text for name, text in changed.items()})
    world.settle()
    while len(routed_pools(world)) < 2:
        assert "attach" not in world.gate()
        world.merge()
        world.settle()


def codes(report):
    notes = (note for workload in report.workloads for note in workload.notes)
    return {problem.code for problem in (*report.warnings, *notes)}


def unlabelled(name, version=1):
    return role(name, version, labels=APP)


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        pytest.param(pairs(), pairs(2), [["decode 1", "prefill 1"], ["decode 2", "prefill 2"]], id="pairs"),
        pytest.param(
            serving(role("encode"), role("prefill"), role("decode"), role("cache", labels={})),
            serving(role("encode", 2), role("prefill", 2), role("decode", 2)),
            [["decode 1", "encode 1", "prefill 1"], ["decode 2", "encode 2", "prefill 2"]],
            id="a role outside the pool goes",
        ),
        pytest.param(
            pairs(),
            serving(role("prefill", 2), role("decode", 2), role("cache", 2, labels={})),
            [["decode 1", "prefill 1"], ["decode 2", "prefill 2"]],
            id="a role outside the pool comes",
        ),
        pytest.param(
            serving(unlabelled("server")),
            pairs(2),
            [["server 1"], ["decode 2", "prefill 2"]],
            id="disaggregation begins",
        ),
        pytest.param(
            pairs(),
            serving(unlabelled("server", 2)),
            [["decode 1", "prefill 1"], ["server 2"]],
            id="disaggregation ends",
        ),
        pytest.param(
            serving(unlabelled("small"), unlabelled("large")),
            serving(unlabelled("small", 2), unlabelled("larger", 2)),
            [["large 1", "small 1"], ["larger 2", "small 2"]],
            id="a role is renamed",
        ),
    ],
)
def test_each_pool_holds_the_roles_of_one_revision(tmp_path, before, after, expected):
    world = start(tmp_path, before)
    assert selected(world) == expected[:1]
    split(world, {"chat": after})
    assert selected(world) == expected
    assert len({pool["endpointPickerRef"]["name"] for pool in routed_pools(world)}) == 2
    merge_all(world)
    assert selected(world) == expected[1:]


def test_a_label_may_change_together_with_the_pool(tmp_path):
    world = start(tmp_path, pairs())
    split(
        world,
        {"chat": pairs(2).replace("app: chat", "app: v2"), "pool": ONE_PORT.replace("app: chat", "app: v2")},
    )
    assert selected(world) == [["decode 1", "prefill 1"], ["decode 2", "prefill 2"]]


def test_a_pool_that_is_not_in_the_source_holds_the_roles_with_the_pickers_label(tmp_path):
    world = start(tmp_path, pairs(), TEMPLATE.replace("}", ", port: 9102}"), pool="")
    assert selected(world) == [["decode 1", "prefill 1"]]


def test_a_pool_of_one_role_stays_one(tmp_path):
    pool = ONE_PORT.replace("app: chat", "llm-d.ai/role: decode")
    assert selected(start(tmp_path, pairs(), f"{TEMPLATE}, component: decode", pool=pool)) == [["decode 1"]]


def test_component_does_not_narrow_a_new_route(tmp_path):
    world = start(tmp_path, pairs(), f"{TEMPLATE}, component: decode")
    assert selected(world) == [["decode 1", "prefill 1"]]


def test_a_narrowed_route_stays_with_a_warning_and_widens_without_a_restart(tmp_path):
    with patch("gitops_rollout.workloads.routes.resolve.with_pool_roles", lambda _, gateway: gateway):
        world = start(tmp_path, pairs(), f"{TEMPLATE}, component: decode")
    world.commit({"README": "an unrelated commit"})
    shutil.rmtree(world.cache)  # as after an upgrade
    running = workloads(world)
    assert "POOL_NARROWED" in codes(world.poll())
    assert (selected(world), world.gates()) == ([["decode 1"]], [])

    world.commit({"specs/rollout.yaml": rollout() + STEPS})
    assert "POOL_NARROWED" not in codes(world.poll())
    merge_all(world)
    assert selected(world) == [["decode 1", "prefill 1"]]
    assert [value["spec"] for value in workloads(world).values()] == [running["chat"]["spec"]]


def test_a_service_that_replaces_the_pool_is_said_to_lack_prefill(tmp_path):
    world = World(tmp_path)
    world.commit(files(chat=pairs(), pool=ONE_PORT, rollout=rollout("backend: Service, component: decode")))
    (warning,) = [problem for problem in world.poll().warnings if problem.code == "POOL_NARROWED"]
    assert "InferencePool chat also selects prefill" in warning.message


@pytest.mark.parametrize(("ports", "is_named"), [((8000,), True), ((), False)])
def test_workers_that_listen_behind_the_users_pool_are_named(tmp_path, ports, is_named):
    workers = {"workerReplicas": 1, "workerTemplate": role("decode", ports=ports)["entryTemplate"]}
    world = World(tmp_path)
    world.commit(files(chat=serving(role("prefill"), role("decode") | workers), pool=ONE_PORT))
    assert ("also selects the workers of decode" in str(world.poll().warnings)) == is_named


def test_an_inline_route_takes_the_port_that_the_roles_share(tmp_path):
    chat = serving(role("prefill"), role("decode", ports=(8200,)))
    policy = rollout(f"{TEMPLATE}, parentRefs: [{{name: edge}}]").replace("  route: chat\n", "")
    world = start(tmp_path, chat, rollout=policy, route="")
    assert [pool["targetPorts"] for pool in routed_pools(world)] == [[{"number": 8000}]]


def with_ports(version, ports):
    pool = POOL.replace("{number: 8000}, {number: 8001}", ", ".join(f"{{number: {port}}}" for port in ports))
    return {
        "chat": serving(*(role(name, version, ports=ports) for name in ("prefill", "decode"))),
        "pool": pool,
    }


def numbers(pool):
    return tuple(port["number"] for port in pool["targetPorts"])


PORT_EDITS = [
    ((8000,), (8000, 8001)),
    ((8000, 8001), (8000,)),
    ((8000, 8001), (8000, 8002)),
    ((8000,), (7999, 8000)),
    ((8000, 8001), (9000, 9001)),
]


@pytest.mark.parametrize(("before", "after"), PORT_EDITS, ids=str)
@pytest.mark.parametrize("picker", ["{template: chat-epp}", "{name: 'epp-{revision}', port: 9002}"])
def test_each_revision_keeps_its_own_ports(tmp_path, before, after, picker):
    world = start(
        tmp_path, gateway=f"implementation: istio, endpointPicker: {picker}", **with_ports(1, before)
    )
    split(world, with_ports(2, after))
    assert [*map(numbers, routed_pools(world))] == [before, after]
    merge_all(world)
    assert [*map(numbers, routed_pools(world))] == [after]


@pytest.mark.parametrize(("before", "after"), PORT_EDITS[:4], ids=str)
def test_a_shared_pool_lists_only_the_ports_of_both_revisions(tmp_path, before, after):
    def read_ports():
        (path,) = [path for path in world.tree() if "inferencepool" in path.lower()]
        return numbers(yaml.safe_load(world.read(path))["spec"])

    world = start(tmp_path, rollout="", **with_ports(1, before))
    world.commit({f"specs/{name}.yaml": text for name, text in with_ports(2, after).items()})
    world.settle()
    assert read_ports() == (8000,)
    merge_all(world)
    assert read_ports() == after


def test_the_gate_says_that_one_pool_pairs_two_revisions(tmp_path):
    world = start(tmp_path, pairs(), rollout="")
    world.commit({"specs/chat.yaml": serving(role("prefill"), role("decode", 2))})
    assert "PAIRS_MIXED" not in codes(world.poll())
    world.commit({"specs/chat.yaml": pairs(2)})
    assert "PAIRS_MIXED" in codes(world.poll())
    text = " ".join(gitrepo.git(world.output, "log", "-1", "--format=%B", world.gate()).split())
    assert "InferencePool chat holds both revisions, and HTTPRoute chat leads to it" in text


@pytest.mark.parametrize("strategy", ["ServingGroupRollingUpdate", "RoleRollingUpdate"])
@pytest.mark.parametrize(("kthena", "lost"), [("v1.0", "steps, the probe"), ("v1.1", "the probe")])
def test_the_gate_names_the_roles_that_reload_unchanged(tmp_path, strategy, kthena, lost):
    world = World(tmp_path)
    world.configure(kthena=type(world.pipeline.kthena)(kthena))
    settings = {"rolloutStrategy": {"type": strategy}}
    world.commit(files(chat=pairs(**settings), pool=ONE_PORT))
    merge_all(world)
    world.commit({"specs/chat.yaml": serving(role("prefill"), role("decode", 2), **settings)})
    world.settle()
    text = " ".join(gitrepo.git(world.output, "log", "-1", "--format=%B", world.gate()).split())
    assert "prefill (2 pods, 2 GPUs): unchanged" in text
    assert f"On Kthena {kthena}, `strategy: InPlace`" in text
    assert f"It gives up {lost}" in text
