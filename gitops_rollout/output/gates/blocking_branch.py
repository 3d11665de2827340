"""Explain a gate branch that Git cannot create, because another branch has the name of one of its folders."""

from gitops_rollout.infra.ports import Repository


def describe_blocking_branch(output: Repository, ref: str) -> str:
    """Name the branch that is in the way of `ref`, with the remedy; empty if there is none."""
    parts = ref.split("/")
    folders = ["/".join(parts[:length]) for length in range(3, len(parts))]
    for blocking in output.refs(*folders):
        branch = blocking.removeprefix("refs/heads/")
        return f"rename or delete the branch {branch}: Git allows no branch {branch}/… beside it"
    return ""
