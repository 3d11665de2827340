"""Journeys under Kthena v1.1, from a user's files: updates in place, immutable fields and the upgrade."""

from dataclasses import dataclass

import pytest
import yaml

from gitops_rollout.cluster.observe.replicas.pod_health import summarize_pods
from tests import gitrepo
from tests.cli.shell import Team, create_team, run
from tests.reconcile.support.specs import policy, routed, serving
from tests.workloads.modelserving import manifests

pytestmark = pytest.mark.slow

IN_PLACE = "  rolloutStrategy: {type: ServingGroupRollingUpdate, updateMethod: InPlace}\n"
HEADLESS = "  plugins: [{name: headless-service, type: BuiltIn}]\n"
STEPS = "{steps: [1, 100%]}"
CHECKED = "{steps: [1, 100%], soak: 10m, checks: [{name: up, query: 'min(up{{pods}})', min: 1}]}"
PARALLEL = "{strategy: Parallel, renames: Accepted, steps: [1, 100%]}"
CHAT = ("ms/chat", "-n", "serving")


@dataclass(frozen=True)
class Users(Team):
    kthena: str = "v1.1"

    @property
    def where(self):
        return (*super().where[:-1], self.kthena)

    def push(self, manifest, spec=STEPS):
        self.commit({"policy.yaml": policy(spec=spec), "chat.yaml": manifest})
        self.settle()

    def approve(self):
        assert self("gate", "approve", *CHAT).code == 0
        self.settle()

    def gate_text(self):
        (gate,) = self.gates()
        return " ".join(gitrepo.git(self.output, "log", "-1", "--format=%B", gate).split())

    def objects(self):
        """Return the published ModelServings by name."""
        paths = gitrepo.git(self.output, "ls-tree", "-r", "--name-only", "main").split()
        found = (
            gitrepo.read(self.output, "main", path) for path in paths if "/capacity/modelserving" in path
        )
        return {value["metadata"]["name"]: value["spec"] for value in map(yaml.safe_load, found)}

    def pod_template(self):
        return self.objects()["chat"]["template"]["roles"][0]["entryTemplate"]


@pytest.fixture
def users(tmp_path):
    return Users(create_team(tmp_path).folder)


def chat(image="engine:1", extra=IN_PLACE, container=""):
    return serving(image=image, policy="steps", extra=extra) + (
        f"            {container}\n" if container else ""
    )


def test_a_new_image_alone_changes_nothing_else_in_the_pods_and_abort_restores_it(users):
    users.push(chat())
    users.push(chat(container="args: [--fast]"))
    assert "more than the images of regular containers changes in decode" in users.gate_text()
    while users.gates():
        users.approve()
    stable = users.pod_template()
    assert "gitops-rollout.io/revision" in stable["metadata"]["labels"]

    users.push(chat("engine:2", container="args: [--fast]\n            env: []"))
    assert "in place: only containers restart" in users.gate_text()
    assert "NOT_IN_PLACE" not in users.gate_text()
    users.approve()
    assert yaml.dump(users.pod_template()) == yaml.dump(stable).replace("engine:1", "engine:2")
    assert users.objects()["chat"]["rolloutStrategy"]["rollingUpdateConfiguration"]["partition"] == 3

    assert users("abort", *CHAT).code == 0
    assert users.pod_template() == stable


def test_the_last_gate_of_an_update_in_place_asks_to_compare_images(users):
    users.push(chat(), "{}")
    users.push(chat("engine:2"), "{steps: [100%]}")
    users.approve()
    assert "The pods of decode have the same labels in both revisions" in users.gate_text()
    assert "-l modelserving.volcano.sh/name=chat -o 'custom-columns=" in users.gate_text()


def test_checks_need_the_label_and_the_gate_says_what_that_costs(users):
    users.push(chat())
    users.push(chat("engine:2"))
    assert "in place" in users.gate_text()
    users.push(chat("engine:2"), CHECKED)
    assert "re-created despite updateMethod InPlace: the checks select" in users.gate_text()
    assert "only containers restart" not in users.gate_text()
    users.approve()
    assert "gitops-rollout.io/revision" in users.pod_template()["metadata"]["labels"]


def test_a_revision_whose_label_stable_inherited_gets_another_when_checks_need_it(users):
    users.push(chat("engine:0", ""))
    for manifest in (chat("engine:1", ""), chat("engine:2")):
        users.push(manifest, "{}")
        while users.gates():
            users.approve()
    inherited = users.pod_template()["metadata"]["labels"]
    users.push(chat("engine:1"), CHECKED)
    users.approve()
    assert users.pod_template()["metadata"]["labels"] != inherited


def test_checks_that_come_after_the_first_step_are_reported_as_mixed(users):
    users.push(chat())
    users.push(chat("engine:2"))
    users.approve()
    users.push(chat("engine:2"), CHECKED)
    assert "measured together with stable's" in users("status", *CHAT, "-o", "json").out


@pytest.mark.parametrize(
    ("extra", "spec", "expected"),
    [
        (IN_PLACE, STEPS, "in place: only containers restart"),
        (IN_PLACE, CHECKED, "the checks select each revision's metrics by its label"),
        (IN_PLACE, PARALLEL, "under strategy Parallel every revision is a new object"),
        (IN_PLACE + HEADLESS, STEPS, "the plugin headless-service does not support it"),
    ],
)
def test_diff_says_whether_pods_are_updated_in_place(tmp_path, extra, spec, expected):
    for name, image in (("old", "engine:1"), ("new", "engine:2")):
        (tmp_path / f"{name}.yaml").write_text(f"{chat(image, extra)}---\n{policy(spec=spec)}")
    shown = " ".join(
        run("diff", tmp_path / "old.yaml", tmp_path / "new.yaml", "--kthena", "v1.1").out.split()
    )
    assert expected in shown
    assert ("only containers restart" in shown) is ("NOT_IN_PLACE" not in shown)
    assert (
        "NOT_IN_PLACE" in run("validate", tmp_path / "new.yaml", "--kthena", "v1.1", "-o", "json").out
    ) is ("NOT_IN_PLACE" in shown)


def test_a_pod_counts_as_updated_once_kthena_says_so_and_its_restart_is_no_crash():
    def pod(state, restarts):
        return {
            "metadata": {"name": "p", "annotations": {"modelserving.volcano.sh/inplace-update-state": state}},
            "status": {
                "conditions": [{"type": "Ready", "status": "True"}],
                "containerStatuses": [{"name": "main", "restartCount": restarts}],
            },
        }

    def summary(state, restarts):
        health = summarize_pods([pod(state, restarts)], ())
        return health.ready, [entry.count for entry in health.restarts]

    assert summary('{"expected": {"main": 3}}', 2) == (0, [])
    assert summary('{"expected": {"main": 3}, "done": true}', 3) == (1, [])
    assert summary('{"expected": {"main": 3}, "done": true}', 5) == (1, [2])
    assert summary("{broken", 1) == (1, [1])


def two_roles(second, strategy):
    roles = "".join(
        f"    - {{name: {name}, replicas: 2, workerReplicas: 0, "
        "entryTemplate: {spec: {containers: [{name: main, image: e}]}}}\n"
        for name in ("prefill", second)
    )
    head = serving(policy="steps", extra=f"  rolloutStrategy: {strategy}\n").partition("    - name: decode")[
        0
    ]
    return head + roles


def test_parallel_changes_immutable_fields_and_leaves_stable_as_it_was_created(users):
    budget = "evictionStrategy: {protectionLevel: Role, roleMinAvailable: {%s: 1}}"
    coordination = "type: RoleRollingUpdate, roleCoordination: {maxSkew: %s, roles: [prefill, %s]}"
    users.push(two_roles("decode", f"{{{coordination % ('10%', 'decode')}, {budget % 'decode'}}}"))
    before = users.objects()["chat"]
    renamed = two_roles("serve", f"{{{coordination % ('20%', 'serve')}, {budget % 'serve'}}}")
    users.commit({"chat.yaml": renamed})
    refused = users("once")
    assert ("IMMUTABLE" in refused.out + refused.err, users.gates()) == (True, [])

    users.push(renamed, PARALLEL)
    users.approve()
    (candidate,) = (spec for name, spec in users.objects().items() if name != "chat")
    assert candidate["rolloutStrategy"]["roleCoordination"]["maxSkew"] == "20%"
    assert users("abort", *CHAT).code == 0
    stable = users.objects()["chat"]
    assert stable["template"] == before["template"]
    assert stable["rolloutStrategy"]["roleCoordination"] == before["rolloutStrategy"]["roleCoordination"]
    assert "serve" not in yaml.dump(stable)


def coordinated_pair(image, instances, gpus):
    decode = manifests.pod(image, resources={"limits": {"nvidia.com/gpu": gpus}})
    coordination = {"maxSkew": "50%", "dependencies": [{"role": "prefill", "dependsOn": ["decode"]}]}
    roles = manifests.role("prefill", replicas=2), manifests.role("decode", decode, replicas=instances)
    value = manifests.serving(*roles, rolloutStrategy={**manifests.BY_ROLE, "roleCoordination": coordination})
    return yaml.safe_dump(value)


def test_no_gate_opens_for_a_rollout_whose_abort_kthena_would_refuse(users, tmp_path):
    old, new = coordinated_pair("engine:1", 1, 2), coordinated_pair("engine:2", 2, 1)
    users.push(old)
    users.commit({"chat.yaml": new})
    assert "could not be aborted" in " ".join(users("once").err.split())
    assert not users.gates()
    for name, text in {"old.yaml": old, "new.yaml": new}.items():
        (tmp_path / name).write_text(text)
    shown = run("diff", tmp_path / "old.yaml", tmp_path / "new.yaml", "--kthena", "v1.1")
    assert "could not be aborted" in " ".join(shown.err.split())

    users.push(coordinated_pair("engine:1", 2, 2))
    users.push(coordinated_pair("engine:2", 4, 1))
    assert users.gates()


def test_by_role_only_the_role_with_a_new_image_alone_keeps_its_labels(users):
    both = two_roles("decode", "{type: RoleRollingUpdate, updateMethod: InPlace}")
    users.push(both)
    users.push(both.replace("image: e}", "image: f}", 1).replace("image: e}", "image: e, args: [x]}"))
    assert "prefill: RESTART, 8 pods (entry, in place" in users.gate_text()
    assert "more than the images of regular containers changes in decode" in users.gate_text()
    users.approve()
    roles = users.objects()["chat"]["template"]["roles"]
    assert ["metadata" in role["entryTemplate"] for role in roles] == [False, True]


@pytest.mark.parametrize(
    ("strategy", "expected"),
    [
        ("{updateMethod: InPlace}", "the route selects each revision's pods by its label"),
        ("{type: RoleRollingUpdate, roleCoordination: {maxSkew: 10%}}", "a route needs partitions"),
    ],
)
def test_validate_says_what_a_route_rules_out(tmp_path, strategy, expected):
    route = routed().replace("    targetPort", "    component: decode\n    targetPort")
    (tmp_path / "chat.yaml").write_text(f"{two_roles('decode', strategy)}---\n{route}---\n{policy()}")
    assert expected in run("validate", tmp_path / "chat.yaml", "--kthena", "v1.1", "-o", "json").out


def upgrade(team):
    result = run("doctor", "upgrade", "--from", "v1.0", "--kthena", "v1.1", *team.where[:6], "-o", "json")
    (workload,) = result.json["workloads"]
    return result.code, workload["restarts"], workload["breakage"]


def test_doctor_upgrade_finds_what_breaks_although_nothing_restarts(tmp_path):
    users = Users(create_team(tmp_path).folder, "v1.0")
    users.push(chat(extra=""))
    assert upgrade(users) == (0, "no", [])

    workers = "workerReplicas: 1\n      workerTemplate: {spec: {containers: [{name: main, image: e}]}}"
    extra = "  plugins: [{name: demo-pod-tweaks}]\n"
    extra += "  rolloutStrategy: {rollingUpdateConfiguration: {maxUnavailable: 5}}\n"
    users.push(chat(extra=extra).replace("workerReplicas: 0", workers))
    users.approve()
    code, restarts, (abort, address, limit) = upgrade(users)
    assert (code, restarts) == (4, "no")
    assert "changes spec.plugins, so it could not be aborted" in abort
    assert "ENTRY_ADDRESS" in address
    assert "maxUnavailable: 5 is more than the 4 replicas" in limit
    shown = run("doctor", "upgrade", "--from", "v1.0", "--kthena", "v1.1", *users.where[:6]).out
    assert all(word in shown for word in ("BREAKS", "ENTRY_ADDRESS", "ModelBooster", "ordinals"))


@pytest.mark.parametrize(("option", "written"), [((), "v1.0"), (("--kthena", "1.1.0"), "v1.1")])
def test_init_always_writes_the_version(tmp_path, option, written):
    run("init", "a.git", "b.git", "--config", tmp_path / "settings.yaml", *option)
    assert yaml.safe_load((tmp_path / "settings.yaml").read_text())["pipelines"][0]["kthena"] == written
