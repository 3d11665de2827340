"""Validation, immutable fields, surge and detection under Kthena v1.1, and its fields under older ones."""

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.settings.relaxed_rules import RelaxedRule
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from gitops_rollout.workloads.replica_size import check_abort
from gitops_rollout.workloads.revisions.record import NO_INJECTION
from gitops_rollout.workloads.validation.upstream import UpstreamRules
from tests.workloads.checker import KindChecker
from tests.workloads.modelserving.manifests import BY_ROLE, pod, role, rolling, serving, warning_codes

KIND = ModelServingKind(CONTROLLERS[Kthena.V1_1], version_assumed=False)
V1_1, PARALLEL = KindChecker(KIND), KindChecker(KIND.under(Strategy.PARALLEL))
STRATEGY = "spec.rolloutStrategy"
HEADLESS = [{"name": "headless-service", "type": "BuiltIn"}]
GPUS = {"limits": {"nvidia.com/gpu": 8}}


def under(version):
    return KindChecker(ModelServingKind(CONTROLLERS[version]))


def errors(value, checker=V1_1):
    return [(problem.path, problem.code) for problem in checker.checked(value).problems]


def warnings(value, checker=V1_1):
    return [(warning.path, warning.code) for warning in checker.accepted(value).warnings]


def coordinated(*roles, **coordination):
    roles = roles or (role("prefill", replicas=2), role("decode", replicas=8))
    return serving(
        *roles, rolloutStrategy={**BY_ROLE, "roleCoordination": {"maxSkew": "10%", **coordination}}
    )


def evicting(**budget):
    return serving(rolloutStrategy={"evictionStrategy": budget})


NEW_FIELDS = {
    "updateMethod": serving(rolloutStrategy={"updateMethod": "InPlace"}),
    "progressDeadlineSeconds": serving(rolloutStrategy={"progressDeadlineSeconds": 600}),
    "evictionStrategy": evicting(minAvailable=3),
    "roleCoordination": coordinated(),
}


@pytest.mark.parametrize("field", NEW_FIELDS)
def test_a_new_field_is_accepted_only_under_v1_1(field):
    assert errors(NEW_FIELDS[field]) == []
    for version in (Kthena.V0_4, Kthena.V1_0):
        (problem,) = under(version).checked(NEW_FIELDS[field]).problems
        assert (problem.path, problem.code) == (f"{STRATEGY}.{field}", "UNKNOWN_FIELD")
        assert "--kthena v1.1" in problem.message


@pytest.mark.parametrize("field", ["updateMethod", "progressDeadlineSeconds", "evictionStrategy"])
def test_a_new_control_restarts_nothing(field):
    assert V1_1.update(serving(), NEW_FIELDS[field]).verdict is Verdict.CONTROL_ONLY


def test_the_default_update_method_is_no_change():
    recreating = serving(rolloutStrategy={"updateMethod": "Recreate"})
    assert V1_1.update(serving(), recreating).verdict is Verdict.NO_CHANGE


def waits(role_name, *needed):
    return {"role": role_name, "dependsOn": [*needed]}


@pytest.mark.parametrize(
    ("value", "path", "code"),
    [
        (serving(rolloutStrategy={"updateMethod": "Patch"}), "updateMethod", "ENUM"),
        (serving(rolloutStrategy={"progressDeadlineSeconds": 59}), "progressDeadlineSeconds", "RANGE"),
        (
            serving(rolloutStrategy=rolling(maxUnavailable=5)),
            "rollingUpdateConfiguration.maxUnavailable",
            "RANGE",
        ),
        (serving(rolloutStrategy=rolling(partition=5)), "rollingUpdateConfiguration.partition", "RANGE"),
        (evicting(), "evictionStrategy.minAvailable", "REQUIRED"),
        (evicting(minAvailable=5), "evictionStrategy.minAvailable", "RANGE"),
        (evicting(minAvailable="most"), "evictionStrategy.minAvailable", "INT_OR_PERCENT"),
        (evicting(protectionLevel="Role", minAvailable=1), "evictionStrategy.roleMinAvailable", "REQUIRED"),
        (
            evicting(protectionLevel="Role", roleMinAvailable={"decode": 2}),
            "evictionStrategy.roleMinAvailable.decode",
            "RANGE",
        ),
        (
            evicting(protectionLevel="Role", roleMinAvailable={"other": 1}),
            "evictionStrategy.roleMinAvailable.other",
            "UNKNOWN_ROLE",
        ),
        (coordinated(maxSkew=10), "roleCoordination.maxSkew", "RANGE"),
        (coordinated(maxSkew="0%"), "roleCoordination.maxSkew", "RANGE"),
        (coordinated(roles=["decode"]), "roleCoordination.roles", "REQUIRED"),
        (coordinated(roles=["decode", "other"]), "roleCoordination.roles", "UNKNOWN_ROLE"),
        (
            coordinated(dependencies=[waits("decode", "other")]),
            "roleCoordination.dependencies",
            "UNKNOWN_ROLE",
        ),
        (
            coordinated(dependencies=[waits("decode", "prefill"), waits("prefill", "decode")]),
            "roleCoordination.dependencies",
            "STRATEGY",
        ),
        (
            serving(role("a"), role("b"), rolloutStrategy={"roleCoordination": {"maxSkew": "10%"}}),
            "roleCoordination",
            "STRATEGY",
        ),
    ],
)
def test_what_the_webhook_rejects_is_rejected(value, path, code):
    assert errors(value) == [(f"{STRATEGY}.{path}", code)]


@pytest.mark.parametrize("field", ["evictionStrategy", "roleCoordination", "updateMethod"])
@pytest.mark.parametrize(
    "junk",
    [7, ["x"], {"roles": 3, "dependencies": [5, {"dependsOn": [1]}], "maxSkew": [], "minAvailable": {}}],
)
def test_a_value_of_the_wrong_type_is_an_error_and_no_crash(field, junk):
    assert "TYPE" in {code for _, code in errors(serving(rolloutStrategy={field: junk}))}


@pytest.mark.parametrize(
    ("prefill", "decode", "fits"),
    [
        (1, 3, True),
        (1, 5, False),
        ("50%", "50%", True),
        ("50%", 4, True),
        ("40%", "50%", False),
        (None, 1, False),
    ],
)
def test_coordinated_partitions_must_be_one_share(prefill, decode, fits):
    value = coordinated(
        role("prefill", replicas=2, partition=prefill), role("decode", replicas=8, partition=decode)
    )
    assert (errors(value) == []) is fits


def test_a_rule_belongs_to_the_versions_whose_webhook_has_it():
    too_many, large_surge = rolling(maxUnavailable=5, partition=9), rolling(maxSurge="200%")
    assert errors(serving(rolloutStrategy=too_many), under(Kthena.V1_0)) == []
    assert errors(serving(rolloutStrategy=large_surge)) == []
    unread_limit = serving(role(replicas=4, maxUnavailable=2))
    assert [version for version in Kthena if errors(unread_limit, under(version))] == [
        Kthena.V0_4,
        Kthena.V1_0,
    ]


def test_limits_are_not_held_against_a_count_that_an_autoscaler_sets():
    strategy = {**rolling(maxUnavailable=2), "evictionStrategy": {"minAvailable": 3}}
    assert errors(serving(replicas=None, rolloutStrategy=strategy)) == []


def test_a_setting_that_v1_1_ignores_is_a_warning():
    misplaced = serving(rolloutStrategy={**rolling(partition=2), **BY_ROLE})
    path = f"{STRATEGY}.rollingUpdateConfiguration"
    assert (warnings(misplaced), errors(misplaced, under(Kthena.V1_0))) == (
        [(path, "NO_EFFECT")],
        [(path, "STRATEGY")],
    )
    assert KIND.observed.read(misplaced) is not None
    deadline = NEW_FIELDS["progressDeadlineSeconds"]
    assert warnings(deadline) == [(f"{STRATEGY}.progressDeadlineSeconds", "NO_EFFECT")]


def test_workers_need_the_headless_service_plugin_from_v1_1_and_not_before():
    workers = role(workerReplicas=1, workerTemplate=pod())
    assert warnings(serving(workers)) == [("spec.plugins", "NO_ENTRY_ADDRESS")]
    assert (
        warnings(serving(workers, plugins=HEADLESS)) == warnings(serving(workers), under(Kthena.V1_0)) == []
    )
    assert warnings(serving(workers, plugins=HEADLESS), under(Kthena.V1_0)) == [
        ("spec.plugins[0].name", "UNKNOWN_PLUGIN")
    ]
    elsewhere = [{**HEADLESS[0], "scope": {"roles": ["router"]}}]
    assert warnings(serving(workers, role("router"), plugins=elsewhere)) == [
        ("spec.plugins", "NO_ENTRY_ADDRESS")
    ]


def addressed(address, workers=1, **spec):
    worker = pod(env=[{"name": "ENTRY_ADDRESS", "value": address}])
    return serving(role(workerReplicas=workers, workerTemplate=worker), **spec)


@pytest.mark.parametrize(
    ("checker", "spec", "counts"),
    [
        (V1_1, {}, True),
        (V1_1, {"plugins": HEADLESS}, False),
        (KindChecker(ModelServingKind()), {}, True),
        (KindChecker(ModelServingKind(CONTROLLERS[Kthena.V1_0], version_assumed=False)), {}, False),
    ],
    ids=["v1.1", "v1.1 with the plugin", "unknown", "v1.0"],
)
def test_entry_address_is_a_change_unless_kthena_is_known_to_overwrite_it(checker, spec, counts):
    old, new = addressed("a", **spec), addressed("b", **spec)
    impact = checker.update(old, new)
    assert impact.verdict is (Verdict.RESTART if counts else Verdict.NO_CHANGE)
    assert bool(impact.changes) is counts
    forms = [checker.kind.canonical(checker.accepted(side).text) for side in (old, new)]
    assert (forms[0] != forms[1]) is counts
    assert [code for _, code in warnings(new, checker)].count("NO_EFFECT") == (not counts)


def test_an_unused_worker_template_makes_the_plugin_rewrite_the_entry_pod():
    idle, other = (role(workerTemplate=pod(image)) for image in ("worker:1", "worker:2"))
    added = V1_1.update(serving(plugins=HEADLESS), serving(idle, plugins=HEADLESS))
    assert added.verdict is Verdict.RESTART
    assert [(change.path, change.note) for change in added.changes] == [("decode/worker", "")]
    assert V1_1.update(serving(), serving(idle)).verdict is Verdict.NO_CHANGE
    edited = V1_1.update(serving(idle, plugins=HEADLESS), serving(other, plugins=HEADLESS))
    assert edited.verdict is Verdict.NO_CHANGE


@pytest.mark.parametrize(
    ("plugins", "expected"),
    [
        (HEADLESS * 2, ("spec.plugins[1].name", "DUPLICATE_NAME")),
        ([{**HEADLESS[0], "scope": {"target": "Entry"}}], ("spec.plugins[0].scope.target", "ENUM")),
        ([{**HEADLESS[0], "scope": {"target": "Worker"}}], ("spec.plugins[0].scope.target", "ENUM")),
    ],
)
def test_plugins_for_which_kthena_creates_no_pod_are_refused(plugins, expected):
    assert errors(serving(plugins=plugins)) == [expected]
    assert errors(serving(plugins=plugins), KindChecker(ModelServingKind())) == [expected]


def test_an_eviction_budget_may_be_a_maximum():
    assert errors(evicting(maxUnavailable=9)) == []
    assert errors(evicting(protectionLevel="Role", roleMaxUnavailable={"decode": "50%"})) == []


def test_pod_fields_of_v1_1_are_refused_before_it():
    template = pod()
    certificate = {"signerName": "a/b", "keyType": "ED25519", "userAnnotations": {"a/b": "c"}}
    template["spec"] |= {
        "workloadRef": {"name": "chat", "podGroup": "all"},
        "volumes": [{"name": "keys", "projected": {"sources": [{"podCertificate": certificate}]}}],
    }
    value = serving(role(entry=template))
    assert errors(value) == []
    assert [code for _, code in errors(value, under(Kthena.V1_0))] == ["UNKNOWN_FIELD"] * 2


def test_gang_minimums_may_be_removed_but_not_changed():
    def gang(**policy):
        return serving(template={"roles": [role(replicas=2)], "gangPolicy": policy})

    old = gang(minRoleReplicas={"decode": 1})
    assert V1_1.update(old, gang()).verdict is Verdict.CONTROL_ONLY
    assert V1_1.update(old, gang(minRoleReplicas={"decode": 2})).verdict is Verdict.REJECT


UNCOORDINATED = serving(role("prefill", replicas=2), role("decode", replicas=8), rolloutStrategy=BY_ROLE)


@pytest.mark.parametrize(
    ("old", "new", "path"),
    [
        (serving(), serving(plugins=HEADLESS), "spec.plugins"),
        (serving(), serving(role("serve")), "spec.template.roles"),
        (UNCOORDINATED, coordinated(), f"{STRATEGY}.roleCoordination"),
        (coordinated(), UNCOORDINATED, f"{STRATEGY}.roleCoordination"),
        (coordinated(), coordinated(maxSkew="20%"), f"{STRATEGY}.roleCoordination"),
    ],
)
def test_an_immutable_field_changes_only_under_parallel(old, new, path):
    (refusal,) = V1_1.update(old, new).rejections
    assert (refusal.path, refusal.code, "strategy: Parallel" in refusal.message) == (path, "IMMUTABLE", True)
    assert PARALLEL.update(old, new).rejections == ()
    assert KIND.canonical(V1_1.accepted(old).text) != KIND.canonical(V1_1.accepted(new).text)


def test_an_immutable_field_may_be_respelled():
    scoped = [{"name": "headless-service", "type": "BuiltIn", "scope": {"target": "All"}}]
    assert V1_1.update(serving(plugins=HEADLESS), serving(plugins=scoped)).verdict is Verdict.NO_CHANGE
    orders = coordinated(roles=["prefill", "decode"]), coordinated(roles=["decode", "prefill"])
    assert V1_1.update(*orders).verdict is Verdict.NO_CHANGE


def test_plugins_stay_mutable_before_v1_1_or_if_the_rule_is_relaxed():
    old, new = serving(), serving(plugins=[{"name": "demo-pod-tweaks", "type": "BuiltIn"}])
    relaxed = ModelServingKind(KIND.controller, upstream=UpstreamRules((RelaxedRule("IMMUTABLE"),)))
    assert under(Kthena.V1_0).update(old, new).verdict is Verdict.RESTART
    assert "IMMUTABLE" in warning_codes(KindChecker(relaxed).update(old, new))


def test_a_dependency_needs_room_for_both_revisions_if_its_caller_changes_too():
    def pair(prefill, decode):
        roles = role("prefill", pod(prefill)), role("decode", pod(decode))
        return coordinated(*roles, dependencies=[waits("prefill", "decode")])

    assert [refusal.code for refusal in V1_1.update(pair("a", "a"), pair("b", "b")).rejections] == ["RANGE"]
    assert V1_1.update(pair("a", "a"), pair("a", "b")).rejections == ()


@pytest.mark.parametrize("prefill", ["a", "b"], ids=["decode alone", "both roles"])
def test_a_rollout_is_refused_if_kthena_would_refuse_its_abort(prefill):
    def pair(image, instances, gpus):
        decode = pod("a", resources={"limits": {"nvidia.com/gpu": gpus}})
        roles = role("prefill", pod(image), replicas=2), role("decode", decode, replicas=instances)
        return coordinated(*roles, dependencies=[waits("prefill", "decode")])

    def check(old, new, checker=V1_1):
        return check_abort(
            checker.kind, checker.accepted(pair("a", *old)), checker.accepted(pair(prefill, *new))
        )

    (refusal,) = check((1, 2), (2, 1))
    assert "could not be aborted" in refusal.message
    assert check((1, 2), (2, 1), PARALLEL) == check((2, 2), (4, 1)) == ()
    assert check((1, 2), (2, 2)) == ()  # with the same size, stable gets the higher count too


def test_a_role_that_does_not_move_gets_the_partition_that_coordination_needs():
    spec = V1_1.accepted(coordinated())
    rendered = KIND.render(spec.text, spec.controls, NO_INJECTION, {"prefill": 1})
    assert [entry["partition"] for entry in rendered["spec"]["template"]["roles"]] == [1, 4]


def test_surge_is_stated_in_pods_and_gpus():
    def surging(image, **strategy):
        roles = role("decode", pod(image, resources=GPUS), replicas=2), role("router")
        return serving(*roles, rolloutStrategy={**rolling(maxSurge="50%"), **strategy})

    (surge,) = (found for found in V1_1.update(surging("a"), surging("b")).warnings if found.code == "SURGE")
    assert "2 extra groups" in surge.message
    assert "6 pods and 32 GPUs are ADDED" in surge.message
    assert "SURGE" not in warning_codes(PARALLEL.update(surging("a"), surging("b")))
    in_place = (surging(image, updateMethod="InPlace") for image in "ab")
    assert "SURGE" not in warning_codes(V1_1.update(*in_place))


def test_surge_of_a_role_counts_in_every_group():
    def surging(image):
        decode = role("decode", pod(image, resources=GPUS), replicas=2, maxSurge=1, maxUnavailable=0)
        return serving(decode, role("router", maxSurge=1), rolloutStrategy=BY_ROLE)

    (surge,) = V1_1.update(surging("a"), surging("b")).warnings
    assert (surge.path, "4 pods and 32 GPUs" in surge.message) == ("decode/maxSurge", True)


@pytest.mark.parametrize(
    ("strategy_fields", "role_fields", "version"),
    [(["updateMethod"], ["partition"], Kthena.V1_1), ([], [], Kthena.V1_0)],
)
def test_the_crd_tells_v1_1_from_main(strategy_fields, role_fields, version):
    def having(**fields):
        return {"properties": fields}

    strategy, item = (
        having(**{name: {"type": "string"} for name in names}) for names in (strategy_fields, role_fields)
    )
    schema = having(spec=having(rolloutStrategy=strategy, template=having(roles={"items": item})))
    found = KIND.observed.versions(
        {"spec": {"versions": [{"storage": True, "schema": {"openAPIV3Schema": schema}}]}}
    )
    assert (found[0], Kthena.V1_1 in found) == (version, version is Kthena.V1_1)
