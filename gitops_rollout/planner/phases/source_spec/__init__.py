"""React to changes in the source.

Start with `sync`. It calls `policy_changes`, then `spec_changes` for the revision and the controls.
`replica_ownership` hands replica counts over to an autoscaler, `deletion_guard` stops mass deletions, and
`respelling` reports restarts that were avoided. `config_maps` decides which ConfigMap versions the spec and
the recorded revisions use. `image_updates` keeps stable's pod labels where images are updated in place.
`resizing` keeps a count that came with new pods away from other revisions. `succession` chooses among
the source's revisions, and keeps one that may not start from ending a running rollout.
`started_rollback` lets a rollback finish first.
"""
