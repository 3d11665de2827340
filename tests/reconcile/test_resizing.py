"""A count that comes with new pods applies only to them, if it is lower or the replicas have another size."""

import json

import pytest
import yaml

from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests import gitrepo
from tests.cli.shell import create_team, run
from tests.reconcile.support import services
from tests.reconcile.support.services import service
from tests.reconcile.support.world import codes

pytestmark = pytest.mark.slow

DEFERRED = "COUNT_DEFERRED"
PARALLEL = "strategy: Parallel, renames: Accepted, steps: [50%, 100%]"
IN_PLACE = "steps: [100%]"
both_strategies = pytest.mark.parametrize("policy", [PARALLEL, IN_PLACE], ids=["parallel", "in-place"])


def chat(tag, groups, *, gpus=1, instances=1, workers=0, args=()):
    container = {"name": "main", "image": f"engine:{tag}", "args": [*args]}
    template = {"spec": {"containers": [container | {"resources": {"limits": {"nvidia.com/gpu": gpus}}}]}}
    role = {"name": "decode", "replicas": instances, "workerReplicas": workers, "entryTemplate": template}
    role |= {"workerTemplate": template} if workers else {}
    spec = {"template": {"roles": [role]}} | ({} if groups is None else {"replicas": groups})
    metadata = {"name": "chat", "namespace": "serving"}
    kind = {"apiVersion": "workload.serving.volcano.sh/v1alpha1", "kind": "ModelServing"}
    return yaml.safe_dump(kind | {"metadata": metadata, "spec": spec})


def rollout(policy):
    return (
        "apiVersion: gitops-rollout.io/v1alpha1\nkind: RevisionRollout\n"
        f"metadata: {{name: chat, namespace: serving}}\nspec: {{workload: ms/chat, soak: 0s, {policy}}}\n"
    )


def start(world, policy=PARALLEL, spec=None, **files):
    files |= {"chat": spec or chat(1, 4), "policy": rollout(policy)}
    world.commit({f"specs/{name}.yaml": text for name, text in files.items()})
    world.settle()


def change(world, *args, **fields):
    world.commit({"specs/chat.yaml": chat(*args, **fields)})
    return world.settle()


def published(world, field="groups"):
    """Return the groups, or the instances in each, by the tag of the image."""
    counts = {}
    for path in world.tree():
        if "/capacity/modelserving" in path:
            spec = yaml.safe_load(world.read(path))["spec"]
            (role,) = spec["template"]["roles"]
            tag = int(role["entryTemplate"]["spec"]["containers"][0]["image"].partition(":")[2])
            counts[tag] = (spec if field == "groups" else role).get("replicas", 1)
    return counts


def merge(world):
    world.merge()
    world.settle()


def finish(world):
    for _ in range(12):
        world.later(hours=1)
        world.settle()
        if world.gates():
            merge(world)
        elif len(published(world)) == 1:
            break
    return published(world)


@both_strategies
@pytest.mark.parametrize("gpus", [1, 2], ids=["same-size", "larger"])
def test_stable_keeps_its_count_and_gets_it_back_from_an_abort_and_a_rollback(world, policy, gpus):
    start(world, policy)
    assert DEFERRED in codes(change(world, 2, 2, gpus=gpus))
    assert published(world) == {1: 4}
    assert "stable keeps replicas 4" in " ".join(gitrepo.git(world.output, "log", "-1", world.gate()).split())
    merge(world)
    assert published(world) == ({1: 4, 2: 1} if policy == PARALLEL else {2: 2})
    world.poll(Command.ABORT)
    assert finish(world) == {1: 4}
    world.poll(Command.RETRY)
    assert finish(world) == {2: 2}
    assert DEFERRED not in codes(world.settle())
    world.poll(Command(CommandKind.ROLLBACK))
    assert finish(world) == {1: 4}


@pytest.mark.parametrize(
    "size", [{"workers": 1}, {"args": ["--tensor-parallel-size", "2"]}, {"instances": 2}]
)
def test_workers_parallelism_and_regrouped_roles_are_a_size_too(world, size):
    start(world)
    change(world, 2, 2, **size)
    assert (published(world), published(world, "instances")) == ({1: 4}, {1: 1})
    assert (finish(world), published(world, "instances")) == ({2: 2}, {2: size.get("instances", 1)})


@both_strategies
def test_count_of_a_role_waits_for_its_new_instances(world, policy):
    start(world, policy, chat(1, 2, instances=4))
    change(world, 2, 2, gpus=4, instances=1)
    assert published(world, "instances") == {1: 4}
    finish(world)
    assert published(world, "instances") == {2: 1}


@both_strategies
@pytest.mark.parametrize(("tag", "groups"), [(1, 2), (2, 6), (2, 0)], ids=["alone", "up", "to-zero"])
def test_scaling_alone_up_or_to_zero_needs_no_approval(world, policy, tag, groups):
    start(world, policy)
    assert DEFERRED not in codes(change(world, tag, groups))
    assert published(world) == {1: groups}
    assert "ownCounts" not in world.read("rollouts/serving/chat/rollout.yaml")


@both_strategies
def test_later_counts_scale_stable_down_in_proportion_and_up_beyond_its_own(world, policy):
    start(world, policy, chat(1, 8))
    for groups, stable in ((4, 8), (2, 4), (6, 8), (8, 8), (10, 10), (4, 8), (None, 8)):
        change(world, 2, groups)
        assert published(world) == {1: stable}, groups


def test_counts_scale_both_revisions_during_the_canary(world):
    start(world, spec=chat(1, 8))
    change(world, 2, 4)
    merge(world)
    assert published(world) == {1: 8, 2: 2}
    change(world, 2, 2)
    assert published(world) == {1: 4, 2: 1}
    change(world, 2, 10)
    assert published(world)[1] == 10
    assert finish(world) == {2: 10}


@both_strategies
@pytest.mark.parametrize("gpus", [1, 2], ids=["same-size", "larger"])
def test_a_further_revision_lowers_no_count_either(world, policy, gpus):
    start(world, policy, chat(1, 8))
    change(world, 2, 4, gpus=gpus)
    change(world, 3, 2, gpus=gpus)
    assert published(world) == {1: 8}
    assert finish(world) == {3: 2}


@both_strategies
def test_revert_leaves_stable_untouched(world, policy):
    start(world, policy)
    change(world, 2, 2)
    assert DEFERRED not in codes(change(world, 1, 4))
    assert (published(world), world.gates()) == ({1: 4}, [])


@both_strategies
@pytest.mark.parametrize(
    ("commits", "stable"),
    [
        pytest.param([(1, 4), (2, 4)], 4, id="scaled-first"),
        pytest.param([(2, 8), (2, 4)], 4, id="scaled-afterwards"),
        pytest.param([(2, 4), (3, 4)], 8, id="pods-twice"),
        pytest.param([(2, 4), (2, 2)], 4, id="together-and-scaled"),
    ],
)
def test_commits_that_one_pass_sees_count_one_by_one(world, policy, commits, stable):
    start(world, policy, chat(1, 8))
    for tag, groups in commits:
        world.commit({"specs/chat.yaml": chat(tag, groups)})
    world.settle()
    assert published(world) == {1: stable}
    assert finish(world) == dict(commits[-1:])


def test_scaling_works_while_a_newer_revision_waits_for_the_rollout(world):
    start(world, f"{PARALLEL}, onNewRevision: Wait", chat(1, 8))
    change(world, 2, 8)
    merge(world)
    change(world, 3, 4)
    assert published(world) == {1: 8, 2: 4}
    change(world, 3, 2)
    assert published(world) == {1: 4, 2: 2}


@both_strategies
def test_lower_count_of_a_role_waits_for_its_pods(world, policy):
    start(world, policy, chat(1, 2, instances=4))
    change(world, 2, 2, instances=3)
    assert published(world, "instances") == {1: 4}
    finish(world)
    assert published(world, "instances") == {2: 3}


def test_production_keeps_its_count_while_revisions_queue_and_fail_in_staging(tmp_path):
    team = create_team(tmp_path)
    pipelines = [
        {"name": name, "source": {"url": str(team.source)}, "output": {"url": str(team.output), "root": root}}
        for name, root in (("staging", "staging"), ("prod", "rollouts"))
    ]
    pipelines[1]["after"] = ["staging"]
    team.settings.write_text(json.dumps({"pipelines": pipelines}))
    for tag, groups, stable in ((1, 8, 8), (2, 4, 8), (3, 4, 8), (3, 2, 4), (4, 1, 4)):
        team.commit({"chat.yaml": chat(tag, groups), "policy.yaml": rollout(PARALLEL)})
        team.settle()
        assert yaml.safe_load(team.published())["spec"]["replicas"] == stable, (tag, groups)
    assert team("gate", "approve", "chat", "--pipeline", "staging").code == 0
    assert team("abort", "chat", "--pipeline", "staging").code == 0
    team.settle()
    assert yaml.safe_load(team.published())["spec"]["replicas"] == 4


def list_graph_counts(world):
    graphs = services.published(world, services.GRAPH)
    return sorted(
        (part["name"], part["replicas"]) for graph in graphs for part in graph["spec"]["components"]
    )


def merge_all(world):
    for _ in range(12):
        world.later(hours=1)
        world.settle()
        if world.gates():
            merge(world)


@pytest.mark.parametrize(
    "policy", [f"{PARALLEL}, route: Service/chat-frontend", "strategy: Whole"], ids=["parallel", "whole"]
)
def test_higher_count_waits_together_with_a_lower_one(world, policy):
    files = {"chat": services.graph(frontends=1, workers=4), "policy": rollout(policy).replace("ms/", "dgd/")}
    world.commit({f"specs/{name}.yaml": text for name, text in files.items()})
    world.settle()
    world.commit({"specs/chat.yaml": services.graph("engine:2", frontends=2, workers=2)})
    world.settle()
    assert list_graph_counts(world) == [("Frontend", 1), ("Worker", 4)]
    merge_all(world)
    assert list_graph_counts(world) == [("Frontend", 2), ("Worker", 2)]


def test_one_replica_fewer_keeps_the_steps_in_place(world):
    start(world, "steps: [1, 50%, 100%]")
    change(world, 2, 3)
    partitions = []
    while "complete" not in world.gate():
        merge(world)
        spec = yaml.safe_load(world.read("rollouts/serving/chat/capacity/modelserving.yaml"))["spec"]
        rolling = spec.get("rolloutStrategy", {}).get("rollingUpdateConfiguration", {})
        partitions.append((spec["replicas"], rolling.get("partition", 0)))
    assert partitions == [(3, 2), (3, 1), (3, 0)]


def test_single_new_replica_without_surge_gets_the_gpu_that_its_count_frees(world):
    start(world, f"{PARALLEL}, capacity: {{maxSurge: 0, maxUnavailable: 1}}", chat(1, 2))
    change(world, 2, 1)
    assert published(world) == {1: 2}
    merge(world)
    assert sum(published(world).values()) <= 2
    world.poll(Command.ABORT)
    assert finish(world) == {1: 2}


@both_strategies
def test_later_counts_scale_stable_by_the_same_factor(world, policy):
    start(world, policy)
    for groups, stable in ((2, 4), (3, 6), (1, 2), (0, 0), (2, 4), (None, 4)):
        change(world, 2, groups, gpus=2)
        if groups == 2 and not published(world)[1]:  # waking leaves stable at zero while its gate waits
            world.poll(Command.DECLINE)
            world.settle()
        assert published(world) == {1: stable}, groups


def test_count_that_follows_its_size_in_a_second_commit_does_not_shrink_stable(world):
    start(world)
    change(world, 2, 4, gpus=4)
    change(world, 2, 1, gpus=4)
    assert published(world) == {1: 4}
    assert finish(world) == {2: 1}


@both_strategies
def test_count_that_only_restores_the_gpus_in_a_second_commit_does_not_grow_stable(world, policy):
    start(world, policy, chat(1, 1, gpus=4))
    change(world, 2, 1)
    change(world, 2, 4)
    assert published(world) == {1: 1}
    change(world, 2, 8)
    assert published(world) == {1: 2}
    assert finish(world) == {2: 8}


@both_strategies
def test_third_size_and_revert_each_have_their_own_count(world, policy):
    start(world, policy)
    change(world, 2, 2, gpus=2)
    merge(world)
    running = published(world)
    change(world, 3, 1, gpus=4)
    assert published(world).get(1, 4) == 4
    assert published(world).get(2, 0) <= running[2]
    assert finish(world) == {3: 1}
    change(world, 1, 6)
    assert published(world) == {3: 1}
    assert finish(world) == {1: 6}


def test_stable_that_was_parked_starts_with_the_gpus_of_the_new_spec(world):
    start(world, spec=chat(1, 0, gpus=2))
    change(world, 2, 4)
    assert published(world) == {1: 0}
    world.poll(Command.DECLINE)
    world.settle()
    assert published(world) == {1: 2}


def autoscaler(kind, low, high):
    target = {"apiVersion": "workload.serving.volcano.sh/v1alpha1", "kind": "ModelServing", "name": "chat"}
    version, spec = {
        "HorizontalPodAutoscaler": (
            "autoscaling/v2",
            {"scaleTargetRef": target, "minReplicas": low, "maxReplicas": high},
        ),
        "ScaledObject": (
            "keda.sh/v1alpha1",
            {"scaleTargetRef": target, "minReplicaCount": low, "maxReplicaCount": high},
        ),
        "AutoscalingPolicy": (
            "workload.serving.volcano.sh/v1alpha1",
            {"homogeneousTarget": {"target": {"targetRef": target}, "minReplicas": low, "maxReplicas": high}},
        ),
    }[kind]
    return {
        "apiVersion": version,
        "kind": kind,
        "metadata": {"name": "chat", "namespace": "serving"},
        "spec": spec,
    }


@pytest.mark.parametrize("kind", ["HorizontalPodAutoscaler", "ScaledObject", "AutoscalingPolicy"])
@pytest.mark.parametrize(("gpus", "raised"), [(1, 8), (4, 12)], ids=["same-size", "larger"])
def test_limits_of_an_autoscaler_wait_for_the_new_pods(world, kind, gpus, raised):
    def commit(low, high):
        files = {"chat": chat(2, None, gpus=gpus), "scaler": yaml.safe_dump(autoscaler(kind, low, high))}
        world.commit({f"specs/{name}.yaml": text for name, text in files.items()})
        return world.settle()

    def has_limits(low, high):
        (path,) = (path for path in world.tree() if f"/_others/{kind.lower()}" in path)
        value = yaml.safe_load(world.read(path))
        return value["spec"] == autoscaler(kind, low, high)["spec"]

    policy = f"{IN_PLACE}, replicasFrom: Cluster"
    start(world, policy, chat(1, None), scaler=yaml.safe_dump(autoscaler(kind, 4, 8)))
    assert "EDIT_DEFERRED" in codes(commit(1, 2))
    assert has_limits(4, 8)
    commit(1, 3)
    assert has_limits(4, raised)
    merge(world)
    assert has_limits(1, 3)
    world.poll(Command.ABORT)
    finish(world)
    assert has_limits(4, raised)
    world.poll(Command.RETRY)
    finish(world)
    assert has_limits(1, 3)


@pytest.mark.parametrize(("tag", "limits"), [(1, (1, 2)), (2, (6, 10))], ids=["alone", "up"])
def test_limits_that_change_alone_or_rise_apply_at_once(world, tag, limits):
    def dump(*limits):
        return yaml.safe_dump(autoscaler("HorizontalPodAutoscaler", *limits))

    start(world, f"{IN_PLACE}, replicasFrom: Cluster", chat(1, None), scaler=dump(4, 8))
    world.commit({"specs/chat.yaml": chat(tag, None), "specs/scaler.yaml": dump(*limits)})
    world.settle()
    (path,) = (path for path in world.tree() if "/_others/horizontal" in path)
    spec = yaml.safe_load(world.read(path))["spec"]
    assert (spec["minReplicas"], spec["maxReplicas"]) == limits


@pytest.mark.parametrize(("gpus", "added"), [(1, "1 GPU"), (4, "4 GPUs")], ids=["same-size", "larger"])
def test_diff_says_which_counts_and_limits_wait(tmp_path, gpus, added):
    for name, spec, limits in (("old", chat(1, 4), (4, 8)), ("new", chat(2, 1, gpus=gpus), (1, 2))):
        scaler = yaml.safe_dump(autoscaler("HorizontalPodAutoscaler", *limits))
        (tmp_path / name).mkdir()
        (tmp_path / name / "chat.yaml").write_text("---\n".join((spec, rollout(PARALLEL), scaler)))
    result = run("diff", str(tmp_path / "old"), str(tmp_path / "new"))
    text = " ".join(result.out.split())
    assert "stable keeps replicas 4 until the new revision takes over" in text
    assert "keeps 4 to 8 replicas" in text
    assert f"up to 1 pod and {added} are ADDED" in text


def test_scaling_up_in_mid_rollout_gives_stable_only_its_share(world):
    start(
        world,
        "strategy: Parallel, renames: Accepted, steps: [10%, 20%, 100%], route: Service/chat",
        chat(1, 8),
        service=service({"modelserving.volcano.sh/name": "chat"}),
    )
    change(world, 2, 8)
    while "20pct" not in world.gate():
        merge(world)
    assert published(world) == {1: 8, 2: 1}
    change(world, 2, 10)
    assert published(world) == {1: 9, 2: 1}


def test_gate_counts_removed_pods_by_their_own_gpus(world):
    start(world, IN_PLACE)
    change(world, 2, 1, gpus=4)
    assert "-3 pods, -3 GPUs" in gitrepo.git(world.output, "log", "-1", world.gate())


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        (1, 4, "restarts 1 pod with 1 GPU and adds 3 pods with 3 GPUs"),
        (4, 1, "restarts 1 pod with 4 GPUs and removes 3 pods with 3 GPUs"),
    ],
)
def test_an_in_place_gate_counts_restarted_and_scaled_pods_apart(world, before, after, expected):
    start(world, IN_PLACE, chat(1, before, gpus=after))
    change(world, 2, after, gpus=before)
    assert expected in " ".join(gitrepo.git(world.output, "log", "-1", world.gate()).split())


ROUNDS_BEHIND_SERVICE = f"{PARALLEL}, route: Service/chat, capacity: {{maxSurge: 1}}"
CHAT_SERVICE = service({"modelserving.volcano.sh/name": "chat"})


@pytest.mark.parametrize("capacity", ["", "maxSurge: 1, maxUnavailable: 1"])
def test_rounds_that_would_overload_small_pods_wait_for_another_policy(world, capacity):
    start(world, ROUNDS_BEHIND_SERVICE, chat(1, 6), service=CHAT_SERVICE)
    change(world, 2, 2, gpus=3)
    assert (published(world), list(world.gates())) == ({1: 6}, [])
    world.commit({"specs/policy.yaml": rollout(ROUNDS_BEHIND_SERVICE.replace("maxSurge: 1", capacity))})
    world.settle()
    finish(world)
    assert published(world) == {2: 2}


@pytest.mark.parametrize(
    ("old", "new", "warns"),
    [((6, 1), (2, 3), True), ((2, 2), (4, 1), True), ((3, 2), (2, 3), False), ((2, 1), (4, 1), False)],
)
def test_diff_warns_of_rounds_that_would_overload_small_pods(tmp_path, old, new, warns):
    for tag, (groups, gpus) in enumerate((old, new)):
        (tmp_path / str(tag)).mkdir()
        documents = (chat(tag, groups, gpus=gpus), rollout(ROUNDS_BEHIND_SERVICE), CHAT_SERVICE)
        (tmp_path / str(tag) / "chat.yaml").write_text("---\n".join(documents))
    result = run("diff", str(tmp_path / "0"), str(tmp_path / "1"))
    assert ("overload the smaller pods" in " ".join((result.out + result.err).split())) == warns


@pytest.mark.parametrize(
    ("policy", "gpus", "warns"), [(IN_PLACE, 2, True), (IN_PLACE, 1, False), (PARALLEL, 2, False)]
)
def test_diff_warns_that_larger_replicas_in_place_wait_for_a_node(tmp_path, policy, gpus, warns):
    for tag, size in enumerate((1, gpus)):
        (tmp_path / str(tag)).mkdir()
        documents = (chat(tag, 2, gpus=size), rollout(f"{policy}, proof: Cluster"))
        (tmp_path / str(tag) / "chat.yaml").write_text("---\n".join(documents))
    result = run("diff", str(tmp_path / "0"), str(tmp_path / "1"))
    assert ("each larger replica starts only" in " ".join((result.out + result.err).split())) == warns


@pytest.mark.parametrize(("old", "new", "warns"), [((4, 3), (6, 2), True), ((4, 1), (2, 2), False)])
def test_diff_warns_of_rounds_whose_sizes_do_not_divide(tmp_path, old, new, warns):
    policy = rollout(f"{PARALLEL}, capacity: {{maxSurge: 0, maxUnavailable: 1}}")
    for tag, (groups, gpus) in enumerate((old, new)):
        (tmp_path / str(tag)).mkdir()
        (tmp_path / str(tag) / "chat.yaml").write_text("---\n".join((chat(tag, groups, gpus=gpus), policy)))
    result = run("diff", str(tmp_path / "0"), str(tmp_path / "1"))
    assert ("cannot be replaced evenly" in " ".join((result.out + result.err).split())) == warns


@pytest.mark.parametrize("is_retried", [True, False], ids=["retry", "newer-revision"])
def test_count_alone_scales_stable_while_the_next_attempt_waits_for_an_abort(world, is_retried):
    start(world, spec=chat(1, 8))
    change(world, 2, 8)
    merge(world)
    world.poll(Command.ABORT)
    tag = 2 if is_retried else 3
    if is_retried:
        world.poll(Command.RETRY)
    else:
        change(world, tag, 8)
    assert 2 in published(world)
    assert DEFERRED not in codes(change(world, tag, 6))
    assert published(world)[1] == 6
