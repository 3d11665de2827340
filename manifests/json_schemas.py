"""Build the JSON Schemas for editors from the models, and the schema of the Helm chart's values."""

from typing import Any

from pydantic import BaseModel
from pydantic.json_schema import GenerateJsonSchema, JsonSchemaValue, models_json_schema

from gitops_rollout.api.base_model import ANY_FORM
from gitops_rollout.api.policy.crds import MODELS_BY_KIND
from gitops_rollout.api.policy.parsing import GROUP
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.api.spelling.choices import choice_pattern

_DRAFT = {"$schema": "http://json-schema.org/draft-07/schema#"}
"""The newest draft that every editor supports."""
_REFERENCE = "#/definitions/{model}"
_TYPES = {bool: "boolean", int: "integer", str: "string", list: "array", dict: "object"}
_PUBLISHED_NAMES = {
    "AuthSettings": "AuthModel",
    "Capacity": "CapacityModel",
    "ChartRepository": "ChartRepositoryModel",
    "CheckSpec": "CheckModel",
    "ClusterAccess": "PlaceModel",
    "ClusterSettings": "ClusterModel",
    "Contract": "ContractModel",
    "Credentials": "CredentialsModel",
    "CredentialsPair": "CredentialsPairModel",
    "Expectation": "ExpectModel",
    "ForgeSettings": "ForgeModel",
    "Freeze": "FreezeModel",
    "GitHubApp": "GitHubAppModel",
    "Header": "HeaderModel",
    "Identity": "IdentityModel",
    "MetricsSettings": "MetricsModel",
    "NotifySettings": "NotifyModel",
    "OutputSettings": "OutputModel",
    "Pipeline": "PipelineModel",
    "PolicySpec": "PolicyModel",
    "ProbeKey": "ProbeKeyModel",
    "ProbeTls": "ProbeTlsModel",
    "ReadingLimits": "LimitsModel",
    "ReleaseGroup": "ReleaseGroupModel",
    "RequestSpec": "RequestModel",
    "RequestsSpec": "RequestsModel",
    "RolloutSpec": "RolloutModel",
    "RouterAuth": "RouterAuthModel",
    "RouterSettings": "RouterPolicyModel",
    "RouterTls": "RouterTlsModel",
    "Settings": "SettingsModel",
    "Signers": "SignersModel",
    "Signing": "SigningModel",
    "SourceSettings": "SourceModel",
    "Step": "StepModel",
    "Timeouts": "TimeoutsModel",
    "Traffic": "TrafficModel",
    "WebhookSettings": "WebhooksModel",
    "Window": "WindowModel",
}
"""The names of definitions that differ from their classes. `init` copies the schemas into users'
repositories, so renaming a class must not change them.
"""


def _published_name(name: str) -> str:
    return _PUBLISHED_NAMES.get(name, name)


class _AsWritten(GenerateJsonSchema):
    """Describes what users may write, which is more than the types that the models convert it to."""

    def generate_inner(self, schema: Any) -> JsonSchemaValue:
        """Undo the simplifications that the models make for the CRDs."""
        result = super().generate_inner(schema)
        if result.pop("x-kubernetes-int-or-string", False):
            result["type"] = ["integer", "string"]
        if ANY_FORM.keys() <= result.keys():
            return super().generate_inner({**schema, "metadata": {}})
        return result

    def normalize_name(self, name: str) -> str:
        return _published_name(super().normalize_name(name))

    def model_schema(self, schema: Any) -> JsonSchemaValue:
        result = super().model_schema(schema)
        return result | {"title": _published_name(result["title"])}

    def function_before_schema(self, schema: Any) -> JsonSchemaValue:
        """Let a field with a parser of its own be any scalar, such as `10%` or `30s`."""
        converted = super().function_before_schema(schema)
        if hasattr(schema["function"]["function"], "__self__"):  # a method of the model, not a parser
            return converted
        return {"anyOf": [converted, {"type": ["string", "number"]}]}

    def literal_schema(self, schema: Any) -> JsonSchemaValue:
        return _any_spelling(schema["expected"])

    def enum_schema(self, schema: Any) -> JsonSchemaValue:
        return _any_spelling([member.value for member in schema["members"]])

    def bool_schema(self, schema: Any) -> JsonSchemaValue:
        words = _spelling_pattern(["true", "false", "yes", "no", "on", "off"])
        return {"anyOf": [super().bool_schema(schema), words]}

    def int_schema(self, schema: Any) -> JsonSchemaValue:
        return {**super().int_schema(schema), "type": ["integer", "string"], "pattern": "^[0-9]+$"}

    def default_schema(self, schema: Any) -> JsonSchemaValue:
        """Omit defaults: they are converted values, and an editor would insert 30 for `30s`."""
        return self.generate_inner(schema["schema"])

    def field_title_should_be_set(self, schema: Any) -> bool:  # noqa: ARG002
        return False


def _spelling_pattern(choices: list[str]) -> JsonSchemaValue:
    return {
        "type": "string",
        "pattern": f"^({'|'.join(map(choice_pattern, choices))})$",
        "patternErrorMessage": f"Write one of: {', '.join(choices)}.",
    }


def _any_spelling(choices: list[str]) -> JsonSchemaValue:
    return {"anyOf": [{"enum": choices}, _spelling_pattern(choices)]}


def _define(*models: type[BaseModel]) -> JsonSchemaValue:
    _, schema = models_json_schema(
        [(model, "validation") for model in models], ref_template=_REFERENCE, schema_generator=_AsWritten
    )
    return dict(schema["$defs"])


def build_settings_schema() -> JsonSchemaValue:
    definitions = _define(Settings)
    root = definitions.pop(_published_name(Settings.__name__))
    return {**_DRAFT, **root, "title": "gitops-rollout settings", "definitions": definitions}


def build_policy_schema() -> JsonSchemaValue:
    """Return one schema for all of our kinds. It accepts other kinds, which may share a file with them."""
    rules = [
        {
            "if": {"required": ["kind"], "properties": {"kind": {"const": kind}}},
            "then": {
                "required": ["apiVersion", "metadata", "spec"],
                "properties": {
                    "apiVersion": {"const": f"{GROUP}/v1alpha1"},
                    "spec": {"$ref": _REFERENCE.format(model=_published_name(model.__name__))},
                },
            },
        }
        for kind, model in MODELS_BY_KIND.items()
    ]
    return {
        **_DRAFT,
        "title": "gitops-rollout policies",
        "properties": {"kind": {"type": "string", "examples": [*MODELS_BY_KIND]}},
        "allOf": rules,
        "definitions": _define(*MODELS_BY_KIND.values()),
    }


def build_values_schema(defaults: dict[str, Any]) -> JsonSchemaValue:
    """Return a schema with which Helm refuses a misspelt value, instead of ignoring it."""
    # Helm passes `global` to a subchart, and a parent chart may switch it with `enabled`.
    schema = _schema_of({**defaults, "settings": {}, "resources": {}, "global": {}, "enabled": True})
    schema["properties"]["settings"]["type"] = ["object", "string", "null"]
    return {**_DRAFT, **schema}


def _schema_of(default: Any) -> JsonSchemaValue:
    schema: JsonSchemaValue = {"type": _TYPES[type(default)]}
    if default and isinstance(default, dict):
        fields = {name: _schema_of(value) for name, value in default.items()}
        schema |= {"properties": fields, "additionalProperties": False}
    return schema
