"""HTTP clients that implement the Forge protocol for GitHub, GitLab, and Gitea or Forgejo.

Start with `factory.open_forge`, then read `github`, `gitlab` or `gitea`. All requests go through
`api_client.ForgeApi`, within the budget kept in `rate_limit.ForgeAccount`. `credentials` and `github_app`
supply tokens, for Git as well as for the API. `base`, `issue_comments`, `reviews` and `commit_statuses` have
the code that several forges share, and `permissions` finds what an account lacks. `open_requests` keeps the
list of open pull requests current. `read_logins` creates read-only tokens and keys for a sync tool.

`reviews`, `commit_statuses`, `rate_limit` and `github_graphql` do no I/O.
"""
