"""Value types that every other package shares.

Start with `workload` (`WorkloadKey`, `Spec`), `problems` (`Problem`, an error or warning about user input)
and `json_values` (accessors for manifests held as plain dicts). `impact` describes the effect of a change on
pods, `failures` the outages of external systems, and `pull_request` the forge's objects. `config_maps` has
the types of versioned ConfigMaps. `controllers` and `gateway_profiles` name the Kthena, Dynamo and Gateway
API implementations that users can select. `base_model` and `validation` support the pydantic models that
validate user input, and `value_model` those that the program then keeps as its policies and settings.

`errors` classifies exceptions by what happens next. `hold` is the reason why a due step must wait, `targets`
has each revision's addresses for a user's own route, and `rbac` describes permissions. `duration` parses
durations, and `kind_names` the spellings of a kind. `failure_odds` is the sequential test for a share of
failed requests. `pipeline_graph` orders pipelines, and `images` parses references to container images.

Sub-packages: `policy` (rollout policies), `settings` (the settings file), `metrics` (built-in checks),
`router` (the routers' management API), `spelling` (values as people type them) and `text` (masking and
escaping). `documents` reads and writes YAML, and `semantics` decides whether two Kubernetes values are equal.
Nothing here does I/O, except for reading bundled data files, as `codes` does.
"""
