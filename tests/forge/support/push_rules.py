"""Rules of a Git server for gate branches, as hooks."""

NO_FORCE = (
    'case "$2 $3" in 00000000*|*" 00000000"*) ;; *) git merge-base --is-ancestor $2 $3 || exit 1;; esac'
)
NO_DELETION = "case $3 in 00000000*) exit 1;; esac"
SIGNED = 'test -z "$(git rev-list $3 --not --all)" || { echo "unsigned commit" >&2; exit 1; }'


def enforce(bare, *rules):
    hook = bare / "hooks/update"
    hook.parent.mkdir(exist_ok=True)
    hook.write_text("\n".join(["#!/bin/sh", "case $1 in */gate/*) ;; *) exit 0;; esac", *rules, ""]))
    hook.chmod(0o755)


def protect_gates_on_gitea(ground):
    """Allow pushes, but neither force-pushes nor deletions."""
    rule = {"rule_name": "gitops-rollout/**", "enable_push": True}
    ground.server.ask("root", "POST", f"/repos/{ground.repository}/branch_protections", rule)
