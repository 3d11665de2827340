"""Build and parse settings files."""

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.settings.settings import Settings


def parse_settings(text: str) -> Settings:
    (document,) = load(text.encode(), Limits())
    return read_settings(document.value)


def pipeline_yaml(extra: str = "", source: str = "{url: /a}", output: str = "{url: /b}") -> str:
    return f"pipelines: [{{source: {source}, output: {output}{extra}}}]"
