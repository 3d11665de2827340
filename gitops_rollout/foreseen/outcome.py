"""How a rollout would go, played under the controllers that a pipeline names. Nothing real is asked."""

from gitops_rollout.api.controllers import RELEASED
from gitops_rollout.api.settings import Pipeline
from gitops_rollout.api.wording import plural
from gitops_rollout.errors import BadSettings
from gitops_rollout.foreseen.chart import chart
from gitops_rollout.foreseen.notice import Going
from gitops_rollout.foreseen.sides import Compared, Side
from gitops_rollout.kinds.modelserving.kind import MODEL_SERVING
from gitops_rollout.rollout.state.draft import Desired, Presence
from gitops_rollout.simulate.play import CALM
from gitops_rollout.simulate.run import Played, played
from gitops_rollout.simulate.wishes import AFTER, BEFORE, NotPlayable, Wish, Wishes


def outcome(one: Compared, before: Side, after: Side, pipeline: Pipeline) -> Going | None:
    """Say how it goes from one side to the other; None where that cannot be played."""
    if one.old is None or one.new is None:
        return None
    states = {
        (name, None): Wish(name, name, Desired(Presence.PRESENT, spec, side.policy(one.key).policy))
        for name, spec, side in ((BEFORE, one.old, before), (AFTER, one.new, after))
    }
    controllers = {"kthena": pipeline.kthena, "dynamo": pipeline.dynamo, "fields": pipeline.known_fields}
    try:
        run = played(Wishes({}, {BEFORE: BEFORE, AFTER: AFTER}, known=states, **controllers), CALM)  # type: ignore[arg-type]
    except (NotPlayable, BadSettings):
        return None
    kthena = f"Kthena {pipeline.kthena or RELEASED}" if one.key.kind == MODEL_SERVING.kind else ""
    who = kthena or (f"Dynamo ({pipeline.dynamo})" if pipeline.dynamo else "Dynamo")
    changed = next((row.tick for row in run.timeline.rows if row.actor == "source"), 0)
    return Going(f"under {who} {_summary(run, changed)}", chart(run.timeline, changed))


def _summary(run: Played, changed: int) -> str:
    rows = run.timeline.rows
    gates = [f"`{row.merges}`" for row in rows if row.merges and row.tick > changed]
    names = f" ({', '.join(gates)})" if gates else ""
    answer = [(row.tick, sum(one.ready for one in row.replicas.values())) for row in run.timeline.samples]
    before = [ready for tick, ready in answer if tick <= changed][-1:]
    least = min((ready for tick, ready in answer if tick > changed), default=0)
    served = f"; at least {least} of {before[0]} replicas always serve" if before and before[0] else ""
    holds = f"; it then holds at {run.holds}" if run.holds else ""
    end = holds if run.fine else "; it does not finish"
    return f"{plural(len(gates), 'merge')}{names}{served}{end}"
