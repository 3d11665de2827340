"""Test that viewers cannot multiply the load on a backend, or be held up by it."""

from threading import Event

from gitops_rollout.service.dashboard.live_data import BackgroundCache

WAIT = 60


def test_a_value_is_loaded_again_only_when_it_has_expired():
    now, loads = [0], iter(range(9))
    cache = BackgroundCache(30, clock=lambda: now[0])
    values = []
    for now[0] in (0, 1, 29, 30, 31):
        values.append(cache.get("key", lambda: next(loads), WAIT))
    assert values == [0, 0, 0, 1, 1]


def test_a_slow_load_is_repeated_less_often():
    now = [0]

    def load():
        now[0] += 20
        return now[0]

    cache = BackgroundCache(30, clock=lambda: now[0])
    assert cache.get("key", load, WAIT) == 20
    now[0] = 219
    assert cache.get("key", load, WAIT) == 20


def test_one_load_runs_at_a_time_and_the_queue_is_bounded():
    started, release, loaded = Event(), Event(), []

    def hang():
        loaded.append("hangs")
        started.set()
        return release.wait(WAIT)

    cache = BackgroundCache(30, capacity=2)
    assert [cache.get("hangs", hang) for _ in range(50)] == [None] * 50
    assert started.wait(WAIT)
    assert cache.get("queued", lambda: loaded.append("queued")) is None
    assert cache.get("beyond", lambda: loaded.append("beyond"), WAIT) is None
    assert loaded == ["hangs"]
    release.set()
    while cache.get("last", lambda: "done", WAIT) is None:
        pass
    assert loaded == ["hangs", "queued"]


def test_a_bug_in_one_load_is_logged_and_does_not_stop_the_next(caplog):
    cache = BackgroundCache(30)
    assert cache.get("bug", lambda: 1 / 0, WAIT) is None
    assert cache.get("fine", lambda: 1, WAIT) == 1
    assert "ZeroDivisionError" in caplog.text


def test_a_value_from_long_ago_is_not_shown_while_it_is_reloaded():
    now, release = [0], Event()
    cache = BackgroundCache(30, clock=lambda: now[0])
    assert cache.get("key", lambda: "old", WAIT) == "old"
    now[0] = 60
    assert cache.get("key", lambda: release.wait(WAIT)) == "old"
    now[0] = 3600
    assert cache.get("key", lambda: "unused") is None
    release.set()
