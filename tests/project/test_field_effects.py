"""Every field of the settings and of our own kinds is classified by when it can have no effect.

A new field fails here until somebody has read where it is used. If some kind, strategy, proof or other
setting makes it do nothing, add a rule to `source/lint/fields.py` or `api/settings/lint.py`. Otherwise list
it below.
"""

from typing import get_args

from pydantic import BaseModel

from gitops_rollout.api.policy.calendar_schema import FreezeModel
from gitops_rollout.api.policy.chart_release_schema import ReleaseSpec
from gitops_rollout.api.policy.schema import RolloutModel
from gitops_rollout.api.settings.integrations import NotifySettings
from gitops_rollout.api.settings.lint import PIPELINE_RULES, RECEIVER_RULES
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.source.lint.fields import RULES

ALWAYS_USED = {
    "SettingsModel": "pipelines identity signing cache limits timeout",
    "PipelineModel": "name source output credentials defaultNamespace others maxConcurrent cluster forge "
    "previews allowedNamespaces allowedClusterKinds",
    "SourceModel": "url branch signatures",
    "SignersModel": "allowedSignersFile gpgKeysFile",
    "OutputModel": "url branch root foreignRoots",
    "CredentialsPairModel": "source output",
    "GitHubAppModel": "id keyFile",
    "ClusterModel": "observe status",
    "MetricsModel": "url headers matchLabels",
    "ForgeModel": "type url repository",
    "IdentityModel": "name mail",
    "LimitsModel": "fileBytes depth nodes documents",
    "RolloutModel": "suspend revisionHistoryLimit onNewRevision windows",
    "WindowModel": "cron duration tz",
    "StepModel": "name",
    "CapacityModel": "maxSurge",
    "GatewayModel": "targetPort implementation timeouts",
    "HeaderModel": "name value",
    "PickerModel": "name port template replicas",
    "ProfileModel": "pools weightedPools headers services",
    "AdoptModel": "revisionLabel",
    "LabelModel": "key value",
    "ReleaseGroupModel": "name",
    "FreezeModel": "from reason",
    "ReleaseSpec": "chart valuesFiles values fileValues releaseName kubeVersion apiVersions from repository",
    "ReleaseOrigin": "kind name file ignoreFields",
    "FileValue": "name path",
}
"""Used whenever the mapping that holds them is."""

REFUSED_WHERE_UNUSED = {
    "PipelineModel": "apply defaultPolicy",
    "SourceModel": "paths",
    "ChartRepositoryModel": "usernameFile usernameEnv passwordFile passwordEnv caFile plainHttp",
    "ReleaseSpec": "version",
    "ReleaseOrigin": "sourceFile skipVerify valuesFiles",
    "ClusterModel": "inCluster context kubeconfig",
    "MetricsModel": "tokenFile tokenEnv usernameFile usernameEnv passwordFile passwordEnv",
    "ForgeModel": "tokenFile tokenEnv githubApp independentApproval",
    "SigningModel": "sshKeyFile gpgKeyFile gpgPassphraseFile",
    "RolloutModel": "proof strategy parking deletion replicasFrom policyRef route gateway routerPolicy",
    "StepModel": "traffic",
    "CheckModel": "name noData requests renamedModels ignoredModels vectorLength answerChanges timeout "
    "contextLength compareAnswers loadTest",
    "ProbeKeyModel": "namespace workload keyFile",
    "ProbeTlsModel": "namespace workload caFile serverName",
    "GatewayModel": "parentRefs hostnames matches component backend",
    "ReleaseGroupModel": "components",
    "ContractModel": "edge contract",
    "RouterPolicyModel": "mode port path auth tls",
    "RouterAuthModel": "tokenFile certificateFile keyFile",
    "RouterTlsModel": "caFile serverName",
}
"""A combination in which they could do nothing is an error."""

WARNED_ELSEWHERE = {
    "SettingsModel": "notify",  # SETTING_INEFFECTIVE under `once`
    "PipelineModel": "after knownFields relaxedRules confirmDeletion",  # the name matches nothing
    "RolloutModel": "workload failureThreshold",  # POLICY_UNUSED, and source/lint/{steps,checks}.py
    "StepModel": "replicas soak gate checks",
    "TrafficModel": "header weight",
    "CheckModel": "query preset engine max min onFailure warmup minRequests maxRatio external beforeTraffic"
    " lowTraffic",
    "ReleaseGroupModel": "revisionAffinity",
    "FreezeModel": "until namespaces",
    "PinnedVersion": "name",
}
"""They get a warning that needs more than a row in a table."""

USED_ON_DEMAND = {
    "SettingsModel": "kustomize helm",
    "PipelineModel": "kthena dynamo dynamoVersion crds metrics configMaps chartRepositories",
    "ChartRepositoryModel": "url",
    "ReleaseSpec": "hooks crds pinnedVersions",
    "PinnedVersion": "version appVersion",
}
"""They describe the installation, and apply as soon as the source holds something that needs them."""

FOR_THE_SERVICE = {
    "SettingsModel": "interval jitter listen webhooks replicas auth metricsListen",
    "NotifyModel": "name form url urlFile",
    "WebhooksModel": "secretFile secretEnv",
    "PlaceModel": "inCluster context kubeconfig",
    "AuthModel": "tokenFile tokenEnv",
}
"""`run` always uses them. Other commands share its settings file, and evidently neither poll nor listen."""


def models_in(annotation):
    if isinstance(annotation, type) and issubclass(annotation, BaseModel):
        yield annotation
    for argument in get_args(annotation):
        yield from models_in(argument)


def fields_of(model, prefix=""):
    """Yield the path of each field below a model, and its name as `Model.field`."""
    for name, field in model.model_fields.items():
        written = field.alias or name
        yield f"{prefix}{written}", f"{model.__name__}.{written}"
        for nested in models_in(field.annotation):
            yield from fields_of(nested, f"{prefix}{written}.")


def fields_with_a_rule():
    paths_by_model = {
        RolloutModel: [rule.path for rule in RULES],
        Pipeline: [path for rule in PIPELINE_RULES for path in rule.paths],
        NotifySettings: [path for rule in RECEIVER_RULES for path in rule.paths],
    }
    return {dict(fields_of(model))[path] for model, paths in paths_by_model.items() for path in paths}


def test_every_field_is_classified_exactly_once():
    tables = (ALWAYS_USED, REFUSED_WHERE_UNUSED, WARNED_ELSEWHERE, USED_ON_DEMAND, FOR_THE_SERVICE)
    listed = [
        f"{model}.{name}" for table in tables for model, names in table.items() for name in names.split()
    ]
    models = (Settings, RolloutModel, FreezeModel, ReleaseSpec)
    existing = {name for model in models for _, name in fields_of(model)}
    assert sorted([*listed, *fields_with_a_rule()]) == sorted(existing)
