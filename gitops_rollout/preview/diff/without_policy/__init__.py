"""Compare the model servers that have no policy, also in a repository without our settings.

Start with `compare_repositories` in `repositories`.

- Reading: `inventory` builds each side's targets, and `changed_releases` renders their releases.
  `release_values` reads one that cannot be rendered.
- Comparing, without I/O: `servers` pairs the servers, `own_updates` compares one, `pod_sets` reads its pods,
  and `update_doubts` finds what may interrupt their update. `related_objects` finds the objects that a server
  needs, and `request_paths` follows its clients. `chart_values` judges a release by its values.
- Gaps: `unread_files` names the files that nothing has read. `findings` keeps those gaps in which
  `server_signs` suspects a model server.
"""
