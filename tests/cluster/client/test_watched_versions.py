"""An answer is kept only while a watch would report its change."""

from unittest.mock import Mock

import pytest

from gitops_rollout.api.errors import ClusterUnavailable, NotServed
from gitops_rollout.cluster.client.watched_versions import (
    ALL_NAMESPACES,
    NOT_SERVED_SECONDS,
    Watched,
    WatchedCluster,
    WatchedVersions,
)

SERVICES = Watched("v1", "Service")


def watching(*watches, **options):
    view = WatchedCluster(Mock(), WatchedVersions(**options))
    for watched in watches:
        view.versions.record_change(watched, ALL_NAMESPACES)
    return view


@pytest.mark.parametrize(
    ("changed", "read_again"), [("a", ["a", ""]), ("other", [""]), (ALL_NAMESPACES, ["a", "b", ""])]
)
def test_a_change_outdates_its_namespace_and_the_whole_cluster(changed, read_again):
    view = watching(SERVICES)
    for _ in range(2):
        view.cluster.reset_mock()
        for namespace in ("a", "b", ""):
            view.listed("v1", "Service", namespace, {})
        view.versions.record_change(SERVICES, changed)
    assert [call.args[2] for call in view.cluster.listed.call_args_list] == read_again


@pytest.mark.parametrize("is_open", [True, False], ids=["an object changes", "the watch opens"])
def test_an_answer_that_an_event_overtakes_is_not_kept(is_open):
    view = watching(*[SERVICES] * is_open)
    view.cluster.live.side_effect = lambda *_: view.versions.record_change(SERVICES, "a" if is_open else "")
    view.live("v1", "Service", "a", "chat")
    view.live("v1", "Service", "a", "chat")
    assert view.cluster.live.call_count == 2


@pytest.mark.parametrize(("labels", "requests"), [({"ours": "chat"}, 1), ({"app": "chat"}, 2), ({}, 2)])
def test_a_filtered_watch_covers_only_requests_with_its_label(labels, requests):
    view = watching(Watched("v1", "Pod", "ours"))
    view.listed("v1", "Pod", "a", labels)
    view.listed("v1", "Pod", "a", labels)
    assert view.cluster.listed.call_count == requests


def test_a_failure_is_not_kept():
    view = watching(SERVICES)
    view.cluster.live.side_effect = [ClusterUnavailable("it does not answer"), {"metadata": {}}]
    with pytest.raises(ClusterUnavailable):
        view.live("v1", "Service", "a", "chat")
    assert view.live("v1", "Service", "a", "chat") == {"metadata": {}}


def test_a_kind_that_is_installed_later_is_found_and_watched():
    clock, requested = Mock(return_value=0), []
    view = watching(clock=clock, request_watch=requested.append)
    view.cluster.listed.side_effect = [NotServed("install the CRD"), ()]
    for _ in range(2):
        with pytest.raises(NotServed, match="install the CRD"):
            view.listed("example.com/v1", "Route", "a", {})
    assert not requested
    clock.return_value = NOT_SERVED_SECONDS
    assert view.listed("example.com/v1", "Route", "a", {}) == ()
    assert requested == [Watched("example.com/v1", "Route")]
