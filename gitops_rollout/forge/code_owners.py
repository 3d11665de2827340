"""Warn if the source has a CODEOWNERS file, because it requests no reviews on gate pull requests.

GitHub and GitLab read CODEOWNERS from a pull request's base branch, and the output branch has none. Gitea
reads the default branch's, whose paths are those of the source.
"""

from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.infra.ports import Trees

_FOLDERS = (".github/", ".gitlab/", ".gitea/", ".forgejo/", "", "docs/")


def find_code_owners(trees: Trees, commit: str) -> str:
    """Return the path of a commit's CODEOWNERS file; empty if it has none."""
    paths = (f"{folder}CODEOWNERS" for folder in _FOLDERS)
    return next((path for path in paths if trees.read(commit, path)), "")


def describe_unasked_owners(source: Trees, commit: str, forge: ForgeSettings | None) -> str:
    """Return a warning if the source has code owners, and nobody is asked in their place."""
    if forge is None or forge.reviewers or not (path := find_code_owners(source, commit)):
        return ""
    verb = "are not" if forge.kind in (ForgeKind.GITHUB, ForgeKind.GITLAB) else "may not be"
    return (
        f"The code owners in {path} {verb} asked to review gates, and any writer's approval counts. "
        "To ask them, list them under forge.reviewers."
    )
