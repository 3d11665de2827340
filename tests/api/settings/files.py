"""Build and parse settings files."""

from gitops_rollout.api.settings.schema import read_settings
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.documents.load import Limits, load


def parse_settings(text: str) -> Settings:
    (document,) = load(text.encode(), Limits())
    return read_settings(document.value)


def pipeline_yaml(extra: str = "", source: str = "{url: /a}", output: str = "{url: /b}") -> str:
    return f"pipelines: [{{source: {source}, output: {output}{extra}}}]"
