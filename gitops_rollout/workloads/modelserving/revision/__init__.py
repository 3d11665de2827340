"""The definition of a ModelServing revision, and the effect of moving from one to another.

Start with `canonical_form`, which decides whether two specs are the same revision; `controls` holds the
fields outside it. `diff` lists changed values, `restarts` counts affected pods, and `impact` combines both
with warnings. `update_method` covers updates in place and surge, and `coordination` roles that move in step.
`spelling` keeps the chart version labels of unchanged roles. `kthena_history` reads Kthena's own
ControllerRevisions, and `controller_upgrade` predicts the effects of a Kthena upgrade, with
`upgrade_to_v1_1`.
"""
