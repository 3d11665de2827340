"""Follow the advice of a hold, as its reader would."""

import re
from dataclasses import replace

from gitops_rollout.planner.state.inputs import Command, CommandKind


def override_hold(simulation):
    """Run the `promote --override` that the present hold names."""
    world = simulation.world
    # The command counts as a merge.
    approved = world.monitor.ledger.approved_revisions | {world.snapshot.state.offered}
    world.monitor.ledger = replace(world.monitor.ledger, approved_revisions=approved)
    remedy = world.services[0].last_rendered.plan.hold.remedy
    (step,) = re.findall(r"promote .+? --to (\S+) --override", remedy)
    command = Command(CommandKind.PROMOTE, step=step, reason="agreed", override=True)
    assert simulation.actors._ordered(command)
    world.step("command", "promote")
