"""Validation of a DynamoGraphDeployment, its updates and its rollout policy.

Start with `check`, which lists the rules and error codes for one document; the rules are in `names`,
`components`, `role_rules`, `lpx_rules`, `engine_rules`, `runtime_rules`, `provider_overrides`, `pods`,
`experimental_features`, `graph_settings`, `rollout_block` and `operator_support`. `immutable_fields` and
`mixed_revisions` compare with an earlier spec, and `policy_rules` checks the rollout policy.

`versions` knows which release of the operator has each rule and field. `second_graph` finds the parts that
may fail when the graph runs twice.
"""
