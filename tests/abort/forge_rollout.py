"""Start a rollout on a pipeline that has a forge."""

from pathlib import Path

from tests import gitrepo
from tests.abort.installation import BAD, STABLE, Installation
from tests.forge.support.testbed import ForgeTestbed
from tests.reconcile.support.specs import policy


def start_rollout(ground: ForgeTestbed, folder: Path, terms: str = "{steps: [1, 100%]}") -> Installation:
    """Return an installation in which chat's first gate is open."""
    site = Installation(folder, ground)
    gitrepo.commit_files(gitrepo.make_bare(site.source), "main", {"specs/p.yaml": policy("steps", terms)})
    for image in (STABLE, BAD):
        site.offer(image, {"chat": "steps"})
        assert site.serve().code == 0
    return site
