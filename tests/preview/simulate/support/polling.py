"""Speed up simulations in which most passes would only find that a model still loads."""

from gitops_rollout.preview.simulate.engine import Simulation


def poll_rarely(monkeypatch, interval):
    """Poll at most this often, except while a late poll would look like an idle service."""
    real = Simulation._next_poll

    def next_poll(simulation, progress):
        world, due = simulation.world, real(simulation, progress)
        return due if world.monitor.wants_poll(world) else max(due, world.now + interval)

    monkeypatch.setattr(Simulation, "_next_poll", next_poll)
