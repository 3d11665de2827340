"""Keep the derivation of policies out of the tests of other mechanisms.

Such a test writes the few fields that it is about. Here, every other field has the value that the changelog
names for turning its default off: one step, no soak, no checks, no route, no capacity limit, and
`onFailure: Hold`. The tests in `DERIVING`, those marked `derived`, and subprocesses use the real defaults.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from unittest.mock import patch

import pytest
import yaml

_FOLDERS = (
    "bench",
    "commits",
    "defaults",
    "manual",
    "node",
    "project",
    "sdk",
    "setup",
    "stories",
    "trial",
    "upgrade",
)
DERIVING = tuple(f"tests/{name}" for name in _FOLDERS)


@contextmanager
def nothing_derived() -> Iterator[None]:
    # `init` always derives, so it must not bind the replacement by a first import inside this block.
    import gitops_rollout.setup.planner  # noqa: F401, PLC0415  # slow to import
    from gitops_rollout.source.derivation import between_offers, derive  # noqa: PLC0415
    from gitops_rollout.source.derivation.canary import Canary  # noqa: PLC0415

    def merge_only(subject, **_options):
        merged = subject.source.policy_with(subject.key, None, subject.default_policy)
        return derive.DerivedPolicy(Canary(key=subject.key), merged)

    with (
        patch.object(derive, "derive_policy", merge_only),
        patch.object(between_offers, "derive_standing_fields", lambda _subject: None),
    ):
        yield


def write_out(workload, written=None, **fields):
    """Return a RevisionRollout with the fields that `init -o json` shows as derived for a workload."""
    spec = {
        "workload": f"{workload['kind']}/{workload['name']}",
        **workload["derived"],
        "renames": "Accepted",
    }
    spec["checks"] = [
        {"onFailure": "Rollback", **({"preset": check} if isinstance(check, str) else check)}
        for check in spec.get("checks", ())
    ]
    for check in spec["checks"]:
        is_probe = check["preset"] == "probe"
        check.update({"compareAnswers": True, "loadTest": True} if is_probe else {"lowTraffic": "Pass"})
    own = next(yaml.safe_load_all(written))["spec"] if written else {}
    if gateway := spec.get("gateway", {}) | own.get("gateway", {}):
        own["gateway"] = gateway
    metadata = {"name": workload["name"], "namespace": workload["namespace"]}
    document = {"apiVersion": "gitops-rollout.io/v1alpha1", "kind": "RevisionRollout", "metadata": metadata}
    return yaml.safe_dump(document | {"spec": spec | own | fields})


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    """This covers the fixtures of a module too."""
    if item.nodeid.startswith(DERIVING) or item.get_closest_marker("derived"):
        return (yield)
    with nothing_derived():
        return (yield)
