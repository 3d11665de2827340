"""Validate and run user commands.

`dispatch` maps each `CommandKind` to a validator and a handler. The larger commands have their own modules:
`rollback`, `promote`, `verdicts` (results of external checks) and `baselines` (`import-history`).
"""
