"""A ModelServing with a `maxUnavailable` on its roles."""

from tests.corpus.scenarios import BY_ROLE
from tests.reconcile.support.specs import serving


def spec(limit=None, image="engine:1", instances=4, strategy=BY_ROLE):
    written = f"\n      maxUnavailable: {limit}" if limit else ""
    text = serving(image=image, replicas=2, extra=strategy)
    return text.replace("      replicas: 1", f"      replicas: {instances}{written}")
