"""A revision's pool: its selector, port, name and rendered object."""

from copy import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import Object, at, mapping
from gitops_rollout.api.policy.gateway import Backend, Gateway, Picker
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.revisions.record import Revision
from gitops_rollout.workloads.routes.gateway_api.render import render_pool
from gitops_rollout.workloads.routes.gateway_api.schema.inferencepool import pool_problems
from gitops_rollout.workloads.routes.pools import (
    MAX_POOL_NAME_LENGTH,
    NoPool,
    Pool,
    build_pool,
    pools_overlap,
    with_unique_name,
)
from tests.drawn import drawn
from tests.workloads.modelserving.manifests import pod, role, serving
from tests.workloads.routes.route_specs import (
    GATEWAY,
    KEY,
    build_revision,
    is_valid_and_defaulted,
    labelled_revision,
    resolved_gateway,
)

KTHENA = "modelserving.volcano.sh"
IDENTITY = {f"{KTHENA}/name": "chat", f"{KTHENA}/role": "decode", f"{KTHENA}/entry": "true"}
REVISION = f"{KTHENA}/revision"
OURS = "gitops-rollout.io/revision"
TERMS = replace(resolved_gateway(GATEWAY), port=8000)
type Labels = dict[str, str]
LABELS = st.dictionaries(st.sampled_from(["track", "app", "tier"]), st.sampled_from(["a", "b"]))


def listening(
    *ports: int, sidecar: int | None = None, image: str = "engine:1", labels: Labels | None = None
) -> Object:
    """Build the workload `chat` with these container ports and pod labels."""
    main: Any = pod(image, ports=[{"containerPort": port} for port in ports])
    if sidecar is not None:
        main["spec"]["containers"].append(
            {"name": "proxy", "image": "proxy:1", "ports": [{"containerPort": sidecar}]}
        )
    return serving(role(entry={"metadata": {"labels": {**(labels or {})}}, **main}))


def pool_of(revision: Revision, gateway: Gateway = TERMS, key: WorkloadKey = KEY) -> Pool:
    return build_pool(MODEL_SERVING, key, revision, gateway)


def adopting(key: str, value: str) -> Gateway:
    return replace(TERMS, adopt=(key, value))


def test_54_1_a_selector_holds_the_revision_label_and_the_identity() -> None:
    revision = labelled_revision(serving())
    assert pool_of(revision).selector == {**IDENTITY, OURS: revision.id}


def test_54_2_only_entry_pods_are_selected() -> None:
    workers = role(workerReplicas=3, workerTemplate=pod())
    assert pool_of(labelled_revision(serving(workers))).selector[f"{KTHENA}/entry"] == "true"


def test_a_role_with_a_label_of_its_own_is_selected_by_that() -> None:
    injection = Injection({"decode": {"gitops-rollout.io/role-revision": "d1"}})
    assert pool_of(build_revision(serving(), injection)).selector == {
        **IDENTITY,
        "gitops-rollout.io/role-revision": "d1",
    }


def test_another_role_is_another_selector() -> None:
    value = serving(role("server"), role("decode"))
    gateway = replace(TERMS, component="server")
    assert pool_of(labelled_revision(value), gateway).selector[f"{KTHENA}/role"] == "server"


def test_a_revision_without_the_role_has_no_pool() -> None:
    with pytest.raises(NoPool, match="no server that could serve"):
        pool_of(labelled_revision(serving()), replace(TERMS, component="server"))


def test_adopted_revision_is_selected_by_the_configured_label() -> None:
    assert pool_of(build_revision(serving()), adopting(REVISION, "6d8f")).selector == {
        **IDENTITY,
        REVISION: "6d8f",
    }


def test_adopted_revision_needs_a_revision_label() -> None:
    with pytest.raises(NoPool, match=r"adopt\.revisionLabel"):
        pool_of(build_revision(serving()))


def test_custom_adoption_label_must_be_on_the_pods() -> None:
    revision = build_revision(listening(8000, labels={"track": "blue"}))
    assert pool_of(revision, adopting("track", "blue")).selector == {**IDENTITY, "track": "blue"}
    with pytest.raises(NoPool, match="no pod of decode"):
        pool_of(revision, adopting("track", "green"))


def test_injected_label_takes_precedence_over_the_adoption_label() -> None:
    assert REVISION not in pool_of(labelled_revision(serving()), adopting(REVISION, "6d8f")).selector


@drawn(60)
@given(LABELS, LABELS)
def test_pools_of_two_labelled_revisions_never_overlap(one: Labels, other: Labels) -> None:
    before, after = (
        labelled_revision(listening(8000, labels=one)),
        labelled_revision(listening(8000, image="engine:2", labels=other)),
    )
    for a, b in ((before, after), (after, before)):
        assert not pools_overlap(pool_of(a), pool_of(b), endpoint(b))
        assert not selects(pool_of(a), entry_pod_labels(b))


@drawn(100)
@given(LABELS, LABELS, st.sampled_from(["track", "app", REVISION]), st.sampled_from(["a", "b"]))
def test_overlap_detects_an_adopted_pool_selecting_the_next_revision(
    one: Labels, other: Labels, key: str, value: str
) -> None:
    if key != REVISION:
        one = {**one, key: value}
    before, after = (
        build_revision(listening(8000, labels=one)),
        labelled_revision(listening(8000, image="engine:2", labels=other)),
    )
    adopted = pool_of(before, adopting(key, value))
    assert pools_overlap(adopted, pool_of(after), endpoint(after)) == selects(
        adopted, entry_pod_labels(after)
    )
    assert not selects(pool_of(after), entry_pod_labels(before))


def endpoint(revision: Revision) -> Endpoint | None:
    return MODEL_SERVING.endpoint(revision.text, "chat", "decode")


def entry_pod_labels(revision: Revision) -> Labels:
    """Return the labels of a revision's entry pods, with a made-up value for the controller's
    revision hash.
    """
    entry = endpoint(revision)
    assert entry is not None
    injected = revision.injection.labels.get("*", {})
    return {REVISION: f"hash-of-{revision.id}", **entry.labels, **entry.template_labels, **injected}


def selects(pool: Pool, labels: Labels) -> bool:
    return pool.selector.items() <= labels.items()


def test_without_an_endpoint_only_differing_label_values_rule_out_overlap() -> None:
    pool = pool_of(labelled_revision(serving()))
    apart = replace(pool, selector={**pool.selector, OURS: "another"})
    assert pools_overlap(pool, pool, None)
    assert not pools_overlap(pool, apart, None)


def test_53_2_each_revision_has_its_own_port() -> None:
    gateway = replace(TERMS, port=None)
    ports = [pool_of(labelled_revision(listening(port)), gateway).port for port in (8000, 8300)]
    assert ports == [8000, 8300]


def test_configured_port_overrides_the_container_port() -> None:
    assert pool_of(labelled_revision(listening(8000)), replace(TERMS, port=9000)).port == 9000


@pytest.mark.parametrize(
    ("value", "declares"),
    [
        (listening(), "declares none"),
        (listening(8000, 9090), "declares 8000, 9090"),
        (listening(sidecar=8000), "declares none"),
    ],
)
def test_missing_or_ambiguous_port_requires_target_port(value: Object, declares: str) -> None:
    with pytest.raises(NoPool, match=rf"write gateway\.targetPort: decode .* {declares}"):
        pool_of(labelled_revision(value), replace(TERMS, port=None))


def test_a_sidecars_port_is_not_the_servers() -> None:
    assert pool_of(labelled_revision(listening(8000, sidecar=9090)), replace(TERMS, port=None)).port == 8000


NAMES = st.from_regex(r"[a-z][-a-z0-9]{0,58}[a-z0-9]", fullmatch=True)


@given(NAMES)
def test_a_name_is_short_and_ends_in_the_revision(name: str) -> None:
    revision = labelled_revision(serving())
    pool = pool_of(revision, key=replace(KEY, name=name))
    assert len(pool.name) <= MAX_POOL_NAME_LENGTH == 50
    assert pool.name.endswith(f"-{revision.id}")
    assert pool.filename == f"pool-{revision.id}.yaml"


@given(NAMES, st.text("ab", min_size=1, max_size=3))
def test_other_workloads_have_other_names(name: str, more: str) -> None:
    revision = labelled_revision(serving())
    first, other = (pool_of(revision, key=replace(KEY, name=n)) for n in (name, name + more))
    assert first.name != other.name
    assert first.selector[f"{KTHENA}/name"] != other.selector[f"{KTHENA}/name"]


def test_unused_name_is_kept() -> None:
    pool, other = pool_of(labelled_revision(listening(8000))), pool_of(labelled_revision(listening(8300)))
    assert with_unique_name(pool, ()) == with_unique_name(pool, [other]) == pool


def test_published_pool_keeps_its_name() -> None:
    pool = pool_of(labelled_revision(serving()))
    there = replace(pool, name="chat-of-old")
    assert with_unique_name(pool, [there]) == there


@pytest.mark.parametrize(
    "other", [{"port": 9000}, {"picker": Picker("p", 9002)}, {"backend": Backend.SERVICE}, {"selector": {}}]
)
def test_name_collision_adds_a_deterministic_suffix(other: dict[str, Any]) -> None:
    pool = pool_of(labelled_revision(serving()))
    renamed = with_unique_name(pool, [replace(pool, **other)])
    assert renamed == with_unique_name(pool, [replace(pool, **other)])
    assert renamed.same(pool)
    assert renamed.name.startswith(f"{pool.name}-")
    assert renamed.filename != pool.filename


def test_endpoint_picker_is_named_after_the_revision_and_fails_closed() -> None:
    revision = labelled_revision(serving())
    pool = pool_of(revision, replace(TERMS, picker=Picker("{revision}-picker", 9002)))
    assert at(render_pool(KEY, pool), "spec", "endpointPickerRef") == {
        "group": "",
        "kind": "Service",
        "name": f"{revision.id}-picker",
        "port": {"number": 9002},
        "failureMode": "FailClose",
    }


@drawn(40)
@given(LABELS, st.none() | st.just(Picker("{revision}-p", 9002)), st.integers(1, 65535), NAMES)
def test_the_crd_takes_every_pool_and_adds_nothing_to_it(
    labels: Labels, picker: Picker | None, port: int, name: str
) -> None:
    key = replace(KEY, name=name)
    pool = pool_of(labelled_revision(listening(labels=labels)), replace(TERMS, port=port, picker=picker), key)
    rendered = render_pool(key, pool)
    assert pool_problems(rendered) == ()
    assert is_valid_and_defaulted(rendered)


def test_service_spells_out_all_static_defaults() -> None:
    gateway = replace(TERMS, backend=Backend.SERVICE, picker=Picker("p", 9002))
    pool = pool_of(labelled_revision(serving()), gateway)
    assert render_pool(KEY, pool)["spec"] == {
        "type": "ClusterIP",
        "selector": dict(pool.selector),
        "ports": [{"name": "http", "port": 8000, "protocol": "TCP", "targetPort": 8000}],
        "sessionAffinity": "None",
        "internalTrafficPolicy": "Cluster",
    }
    assert pool.reference == {"group": "", "kind": "Service", "name": pool.name, "port": 8000}


@pytest.mark.parametrize("backend", Backend)
def test_pool_carries_ownership_labels(backend: Backend) -> None:
    pool = pool_of(labelled_revision(serving()), replace(TERMS, backend=backend))
    metadata = mapping(render_pool(KEY, pool)["metadata"])
    assert (metadata["name"], metadata["namespace"]) == (pool.name, "serving")
    assert metadata["labels"] == {
        "app.kubernetes.io/managed-by": "gitops-rollout",
        "gitops-rollout.io/kind": "ModelServing",
        "gitops-rollout.io/workload": "chat",
        "gitops-rollout.io/revision": pool.revision,
    }


def test_a_suffix_makes_no_name_too_long() -> None:
    key = WorkloadKey("serving", "ModelServing", "a" * 45)
    pool = pool_of(labelled_revision(listening(8000)), key=key)
    other = with_unique_name(pool, [replace(pool, port=1)])
    assert (len(other.name) <= MAX_POOL_NAME_LENGTH, other.name == pool.name) == (True, False)


def test_a_template_that_overwrites_the_controllers_label_has_no_pods() -> None:
    hidden = listening(8000, labels={"modelserving.volcano.sh/entry": "false"})
    with pytest.raises(NoPool, match="overwrites"):
        pool_of(labelled_revision(hidden))
