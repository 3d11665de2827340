"""Write the CRDs and JSON Schemas, and the copies of the manifests for `init` and Helm: `make manifests`.

It also copies the package's version into the chart and the image tags. Tests fail when a file is out of date.
"""

import json
import re
from collections.abc import Iterable
from pathlib import Path

import yaml

from gitops_rollout import __version__
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import at
from gitops_rollout.api.policy.crds import build_crds
from manifests.json_schemas import build_policy_schema, build_settings_schema, build_values_schema

ROOT = Path(__file__).parent.parent
BUNDLE = ROOT / "gitops_rollout/setup/deploy/shipped.json"
_BUNDLED = (
    "deploy/argocd",
    "deploy/base",
    "deploy/checks",
    "deploy/components",
    "deploy/flux",
    "deploy/monitoring",
    "manifests/rbac",
)
CHART = ROOT / "deploy/chart"
_IN_CHART = (
    "deploy/components/*/rights.yaml",
    "deploy/monitoring/*",
    "deploy/overlays/replicas/rights.yaml",
    "manifests/rbac/*/roles.yaml",
)
_BEFORE_VERSION = {
    CHART / "Chart.yaml": "version: |appVersion: ",
    ROOT / "deploy/base/kustomization.yaml": "  newTag: ",
    ROOT / "Dockerfile": "# docker build -t gitops-rollout:",
}


def render_versioned_files(version: str) -> dict[Path, str]:
    return {
        path: re.sub(rf"(?m)^({before})\S+", rf"\g<1>{version}", path.read_text(encoding="utf-8"))
        for path, before in _BEFORE_VERSION.items()
    }


def render_bundle() -> str:
    """Return the files from which `init --deploy` writes an installation, as JSON with one file a line."""
    return _bundle(f"{folder}/**/*" for folder in _BUNDLED)


def render_json_files() -> dict[Path, str]:
    defaults = yaml.safe_load((CHART / "values.yaml").read_text(encoding="utf-8"))
    schemas = {
        ROOT / "gitops_rollout/api/json_schemas/settings.json": build_settings_schema(),
        ROOT / "gitops_rollout/api/json_schemas/policy.json": build_policy_schema(),
        CHART / "values.schema.json": build_values_schema(defaults),
    }
    # On one line, because `init` adds them to the user's first pull request.
    files = {path: json.dumps(schema) + "\n" for path, schema in schemas.items()}
    return files | {BUNDLE: render_bundle(), CHART / "shipped.json": _bundle(_IN_CHART)}


def _bundle(patterns: Iterable[str]) -> str:
    paths = sorted(path for pattern in patterns for path in ROOT.glob(pattern) if path.is_file())
    files = {path.relative_to(ROOT).as_posix(): path.read_text(encoding="utf-8") for path in paths}
    return json.dumps(files, indent=0) + "\n"


if __name__ == "__main__":
    # These come first, because the bundle contains one of them.
    for path, content in render_versioned_files(__version__).items():
        path.write_text(content, encoding="utf-8")
    for crd in build_crds():
        path = Path(__file__).parent / "crds" / f"{at(crd, 'metadata', 'name')}.yaml"
        path.write_text(emit(crd), encoding="utf-8")
    for path, content in render_json_files().items():
        path.write_text(content, encoding="utf-8")
