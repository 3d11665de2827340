"""The ways to name an object in `confirmDeletion`, and the warnings for entries without effect."""

import pytest

from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.deletion_confirmations import entry_names, match_confirmations

SERVICE = ObjectKey("serving", "", "Service", "chat")
POLICY = ObjectKey("serving", "networking.k8s.io", "NetworkPolicy", "chat")
ROLE = ObjectKey("", "rbac.authorization.k8s.io", "ClusterRole", "system:reader")
WORKLOAD = ObjectKey("serving", "workload.serving.volcano.sh", "ModelServing", "chat")
GATEWAYS = [ObjectKey("edge", f"{group}.io", "Gateway", "a") for group in ("networking.istio", "gateway.k8s")]
PUBLISHED = {key: f"{key.kind}-{key.group}.yaml" for key in (POLICY, ROLE, WORKLOAD, *GATEWAYS)}
PUBLISHED[SERVICE] = "serving/_others/service-chat.yaml"


@pytest.mark.parametrize(
    ("entry", "key"),
    [
        ("Service/chat -n serving", SERVICE),
        ("svc chat --namespace=serving", SERVICE),
        ("-n serving services/chat", SERVICE),
        ("v1/Service/chat", SERVICE),
        ("serving/Service/chat", SERVICE),
        ("Service/serving/chat", SERVICE),
        ("rollouts/serving/_others/service-chat.yaml", SERVICE),
        ("networkpolicies.v1.networking.k8s.io/chat", POLICY),
        ("clusterrole.rbac.authorization.k8s.io/system:reader", ROLE),
        ("ms/chat -n serving", WORKLOAD),
    ],
)
def test_an_unambiguous_spelling_confirms(entry, key):
    result = match_confirmations([entry], PUBLISHED, PUBLISHED)
    assert (result.keys, result.warnings) == ({key}, ())


def test_every_printed_entry_confirms_its_object():
    for key, entry in entry_names(PUBLISHED).items():
        assert match_confirmations([entry], PUBLISHED, PUBLISHED).keys == {key}


@pytest.mark.parametrize(
    ("entry", "reason"),
    [
        ("Service/chat -n other", "matches nothing"),
        ("Service.example.com/chat", "matches nothing"),
        ("chat", "matches nothing"),
        ("", "matches nothing"),
        ("Gateway/a -n edge", "'Gateway.networking.istio.io/a -n edge'"),
        ("ms/chat -n serving", "still in the source"),
    ],
)
def test_an_entry_without_effect_is_reported(entry, reason):
    result = match_confirmations([entry], PUBLISHED, PUBLISHED.keys() - {WORKLOAD})
    (warning,) = result.warnings
    assert (result.keys, warning.code, reason in warning.message) == (set(), "CONFIRMATION_UNUSED", True)
