"""The definition of a DynamoGraphDeployment revision, and the effect of moving from one to another.

Start with `canonical_form`, which decides whether two specs are the same revision after applying `defaults`;
`variables` adds the graph's environment. `controls` holds the fields outside it, among them Grove's
`budgets`. `spelling` keeps unchanged components as they were written. `diff` lists changed values, `restarts`
finds the components that restart, and `impact` reports both. `update_limits` counts the replicas that the
operator stops at once. `mid_update` describes an interrupted update, and `controller_upgrade` an upgrade of
the operator.
"""
