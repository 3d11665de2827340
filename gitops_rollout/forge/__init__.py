"""Integration with GitHub, GitLab and Gitea: gate pull requests, comment commands and merge previews.

Gates are Git branches and work without a forge. This package runs after the reconciler, shows each gate as a
pull request, and feeds what users do there back into further passes. Start with `sync.PullRequestSync`, which
drives one sync and keeps its state between passes in `cache.ForgeCache`. Both do I/O.

- `pull_requests`: opening and updating gate pull requests, reviewers, and commit statuses.
- `commands`: `/rollout` commands in comments.
- `previews`: the comment on a source pull request that shows what merging it would do.
- `results`: the comment with a rollout's progress and result.
- `protection_script`: the script with which an administrator protects the output branch.
- `providers`: the HTTP clients that implement the Forge protocol.

`idle_gates` saves the requests for unchanged gates, and `isolation` keeps one gate's error from stopping the
others. `merge_refusals` tells a merge that must wait from one that needs a repair. `code_owners` warns of a
CODEOWNERS file without effect, and `token_expiry` of a token that expires soon.
"""
