"""Git access: the Repository protocol, implemented with git plumbing commands in a disposable bare clone.

Start with `repository.GitRepository`. It reads through `objects`, `first_parent` and `history_index`, writes
through `fast_import`, and reaches a `remote.Remote` through `transport`. `clone` owns the directory, and
`process` runs git in isolation.

`signing`, `verification`, `dry_run` and `branch_only` are wrappers built on `delegating`; the first two use
`keyring`. `checkout`, `local_trees` and `user_identity` read the user's own checkout and Git identity for the
CLI, and `user_checkout` commits there.

`ref_names`, `rehearsal_ref` (the branch that `doctor` tries) and `push_errors` are pure. The other modules
run git or use the file system, directly or through a wrapped repository.
"""
