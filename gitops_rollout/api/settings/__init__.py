"""The settings file of an installation.

`settings` holds the frozen values (`Settings`, `Pipeline`) that the rest of the program uses; start there.
`read_settings` in `schema` validates the parsed file with pydantic and builds them, helped by
`credentials_schema`, `integrations_schema` and `field_types`. `locations` validates and compares Git URLs,
branches and folders, and `source_forge` locates the source repository on the forge. `lint` warns about
settings without effect. No I/O: secrets are only named here, and read where they are used.

Three settings have their own modules: `chart_repositories`, `dynamo_version` and `relaxed_rules`.
`shared_metrics` finds the pipelines that share a Prometheus.
"""
