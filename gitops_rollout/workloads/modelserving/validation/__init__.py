"""Validation of a ModelServing, its updates and its rollout policy.

Start with `check`, which lists the rules and error codes for one document; the rules are in `names`,
`spec_settings` and `pods`. `kthena_version` adds the checks that depend on the controller version, with
`strategy_options` and `plugins`. `own_labels` finds Kthena's labels that a template overwrites.
`immutable_fields` compares with the last accepted spec, and `policy_rules` checks the rollout policy.
"""
