"""The settings file of an installation.

Each setting is declared once, as a field of a frozen pydantic model. Start with `Settings` and `Pipeline` in
`settings`. Their parts are in `credentials`, `integrations` and `chart_repositories`, and the validated
types in `field_types`, `dynamo_version` and `relaxed_rules`. `read_settings` in `parsing` reads the file.

`locations` validates and compares Git URLs, branches and folders, and `source_forge` locates the source
repository on the forge. `lint` warns about settings without effect, and `shared_metrics` finds the pipelines
that share a Prometheus. `secret_files` names files as keys of the service's Secret, and `installed` adapts
committed settings to its pod.

No I/O: secrets are only named here, and read where they are used.
"""
