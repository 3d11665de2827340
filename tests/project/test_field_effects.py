"""Every field of the settings and of our own kinds is classified by when it can have no effect.

A new field fails here until somebody has read where it is used. If some kind, strategy, proof or other
setting makes it do nothing, add a rule to `source/lint/fields.py` or `api/settings/lint.py`. Otherwise list
it below.
"""

from typing import Annotated, get_args, get_origin

from pydantic import BaseModel

from gitops_rollout.api.base_model import writable_fields, written_type
from gitops_rollout.api.policy.calendar import Freeze
from gitops_rollout.api.policy.chart_release_schema import ReleaseSpec
from gitops_rollout.api.policy.parsing import RolloutSpec
from gitops_rollout.api.settings.integrations import NotifySettings
from gitops_rollout.api.settings.lint import PIPELINE_RULES, RECEIVER_RULES
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.source.lint.fields import RULES

ALWAYS_USED = {
    "Settings": "pipelines identity signing cache limits timeout",
    "Pipeline": "name source output credentials defaultNamespace others maxConcurrent cluster forge "
    "previews allowedNamespaces allowedClusterKinds",
    "SourceSettings": "url branch signatures",
    "Signers": "allowedSignersFile gpgKeysFile",
    "OutputSettings": "url branch root foreignRoots",
    "CredentialsPair": "source output",
    "GitHubApp": "id keyFile",
    "ClusterSettings": "observe status",
    "MetricsSettings": "url headers matchLabels",
    "ForgeSettings": "type url repository",
    "Identity": "name mail",
    "ReadingLimits": "fileBytes depth nodes documents",
    "RolloutSpec": "suspend revisionHistoryLimit onNewRevision windows",
    "Window": "cron duration tz",
    "Step": "name",
    "Capacity": "maxSurge",
    "GatewayModel": "targetPort implementation timeouts",
    "Header": "name value",
    "PickerModel": "name port template replicas",
    "ProfileModel": "pools weightedPools headers services",
    "AdoptModel": "revisionLabel",
    "LabelModel": "key value",
    "ReleaseGroup": "name",
    "Freeze": "from reason",
    "ReleaseSpec": "chart valuesFiles values fileValues releaseName kubeVersion apiVersions from repository",
    "ReleaseOrigin": "kind name file ignoreFields",
    "FileValue": "name path",
}
"""Used whenever the mapping that holds them is."""

REFUSED_WHERE_UNUSED = {
    "Pipeline": "apply defaultPolicy",
    "SourceSettings": "paths",
    "ChartRepository": "usernameFile usernameEnv passwordFile passwordEnv caFile plainHttp",
    "ReleaseSpec": "version",
    "ReleaseOrigin": "sourceFile skipVerify valuesFiles",
    "ClusterSettings": "inCluster context kubeconfig",
    "MetricsSettings": "tokenFile tokenEnv usernameFile usernameEnv passwordFile passwordEnv",
    "ForgeSettings": "tokenFile tokenEnv githubApp independentApproval",
    "Signing": "sshKeyFile gpgKeyFile gpgPassphraseFile",
    "RolloutSpec": "proof strategy parking deletion replicasFrom policyRef route gateway routerPolicy",
    "Step": "traffic",
    "CheckSpec": "name noData requests renamedModels ignoredModels vectorLength answerChanges timeout "
    "contextLength compareAnswers loadTest",
    "ProbeKey": "namespace workload keyFile",
    "ProbeTls": "namespace workload caFile serverName",
    "GatewayModel": "parentRefs hostnames matches component backend",
    "ReleaseGroup": "components",
    "Contract": "edge contract",
    "RouterSettings": "mode port path auth tls",
    "RouterAuth": "tokenFile certificateFile keyFile",
    "RouterTls": "caFile serverName",
}
"""A combination in which they could do nothing is an error."""

WARNED_ELSEWHERE = {
    "Settings": "notify",  # SETTING_INEFFECTIVE under `once`
    "Pipeline": "after knownFields relaxedRules confirmDeletion",  # the name matches nothing
    "RolloutSpec": "workload failureThreshold checks",  # POLICY_UNUSED, and source/lint/{steps,checks}.py
    "Step": "replicas soak gate checks",
    "Traffic": "header weight",
    "CheckSpec": "query preset engine max min onFailure warmup minRequests maxRatio external beforeTraffic"
    " lowTraffic",
    "ReleaseGroup": "revisionAffinity",
    "Freeze": "until namespaces",
    "PinnedVersion": "name",
}
"""They get a warning that needs more than a row in a table."""

USED_ON_DEMAND = {
    "Settings": "kustomize helm",
    "Pipeline": "kthena dynamo dynamoVersion crds metrics configMaps chartRepositories",
    "ChartRepository": "url",
    "ReleaseSpec": "hooks crds pinnedVersions",
    "PinnedVersion": "version appVersion",
}
"""They describe the installation, and apply as soon as the source holds something that needs them."""

FOR_THE_SERVICE = {
    "Settings": "interval jitter listen webhooks replicas auth metricsListen",
    "NotifySettings": "name form url urlFile",
    "WebhookSettings": "secretFile secretEnv",
    "ClusterAccess": "inCluster context kubeconfig",
    "AuthSettings": "tokenFile tokenEnv",
}
"""`run` always uses them. Other commands share its settings file, and evidently neither poll nor listen."""


def models_in(annotation):
    if isinstance(annotation, type) and issubclass(annotation, BaseModel):
        yield annotation
    for argument in (
        [written_type(annotation)] if get_origin(annotation) is Annotated else get_args(annotation)
    ):
        yield from models_in(argument)


def fields_of(model, prefix=""):
    """Yield the path of each field below a model, and its name as `Model.field`."""
    for written, annotation in writable_fields(model).items():
        yield f"{prefix}{written}", f"{model.__name__}.{written}"
        for nested in models_in(annotation):
            yield from fields_of(nested, f"{prefix}{written}.")


def fields_with_a_rule():
    paths_by_model = {
        RolloutSpec: [rule.path for rule in RULES],
        Pipeline: [path for rule in PIPELINE_RULES for path in rule.paths],
        NotifySettings: [path for rule in RECEIVER_RULES for path in rule.paths],
    }
    return {dict(fields_of(model))[path] for model, paths in paths_by_model.items() for path in paths}


def test_every_field_is_classified_exactly_once():
    tables = (ALWAYS_USED, REFUSED_WHERE_UNUSED, WARNED_ELSEWHERE, USED_ON_DEMAND, FOR_THE_SERVICE)
    listed = [
        f"{model}.{name}" for table in tables for model, names in table.items() for name in names.split()
    ]
    models = (Settings, RolloutSpec, Freeze, ReleaseSpec)
    existing = {name for model in models for _, name in fields_of(model)}
    assert sorted([*listed, *fields_with_a_rule()]) == sorted(existing)
