"""Source commits by several people."""

from tests import gitrepo
from tests.reconcile.support.specs import serving


def commit_as(world, who, files, branch="main", body=""):
    """Commit with `who` as the author and as the subject."""
    gitrepo.commit_files(world.source, branch, files, f"{who}\n\n{body}")
    amended = gitrepo.git(world.source, "cat-file", "commit", branch).replace("Ada <ada@", f"{who} <{who}@")
    commit = gitrepo.git(world.source, "hash-object", "-t", "commit", "-w", "--stdin", stdin=amended.encode())
    gitrepo.point(world.source, branch, commit)
    return commit


def reading_notes(image="engine:1"):
    """Return the workload chat, whose pods read the ConfigMap notes."""
    return serving(image=image) + "            envFrom: [{configMapRef: {name: notes}}]\n"
