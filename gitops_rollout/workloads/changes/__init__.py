"""Revision comparison shared by all workload kinds.

`diff` lists changed values as `SpecChanges`. `references` finds the ConfigMaps, Secrets and other objects
that a revision needs. `controller_upgrade` has `UpgradeImpact`, the prediction of what a controller upgrade
restarts.

`client_changes` predicts the changes that clients will notice, and `model_weights` finds the values that
choose a model's weights. `shared_cache` finds an external KV cache that two revisions use.
All three read flags through `command_lines`. `in_place_images` covers controllers that change the images
of running pods.
"""
