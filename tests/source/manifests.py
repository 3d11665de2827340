"""Small manifests of any kind, and their classification without a repository."""

from dataclasses import replace

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.source.classify.classification import ParseOptions, classify_document
from gitops_rollout.workloads.registry import KINDS

CIPHERTEXT = "ENC[AES256_GCM,data:bm90IHJlYWw=,iv:bm90IHJlYWw=,tag:bm90IHJlYWw=,type:str]"
SOPS = f"sops:\n    lastmodified: 2026-03-01T08:00:00Z\n    mac: {CIPHERTEXT}\n    version: 3.13.1"


def manifest(api_version, kind, body="", annotations=""):
    metadata = f"{{name: chat, namespace: serving, annotations: {{{annotations}}}}}"
    return f"apiVersion: {api_version}\nkind: {kind}\nmetadata: {metadata}\n{body}\n"


def graph(container_fields=""):
    container = f"{{name: main, image: 'registry.example.com/dynamo:1.0.0', {container_fields}}}"
    component = f"{{name: Frontend, type: frontend, podTemplate: {{spec: {{containers: [{container}]}}}}}}"
    spec = f"spec: {{backendFramework: vllm, components: [{component}]}}"
    return manifest("nvidia.com/v1beta1", "DynamoGraphDeployment", spec)


def encrypted(kind="Secret", values="", annotations=""):
    """Return an object as SOPS writes it; `values` holds further lines of its data."""
    return manifest("v1", kind, f"data:\n    token: {CIPHERTEXT}\n{values}{SOPS}", annotations)


def classify(text, *, built=False, **options):
    (document,) = load(text.encode(), Limits())
    document = replace(document, index=0) if built else document
    return classify_document(document, "specs/a.yaml", ParseOptions(KINDS, **options))[0]


def warnings_of(text, **options):
    return [warning.code for warning in classify(text, **options).warnings]
