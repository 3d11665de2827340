"""The options of `init`, as annotated types for Typer."""

from pathlib import Path
from typing import Annotated

import typer

from gitops_rollout.api.gateway_profiles import PROFILES
from gitops_rollout.cli.options import expand_home

OWN_OUTPUT_BRANCH = "rollouts"
"""The output branch if the source repository also holds the output."""
_GIT, _CLUSTER, _POLICY = "Repositories", "Cluster", "Proposed policies"
_DEPLOY = "Installation"


def _option(flag: str, metavar: str | None, panel: str, description: str) -> object:
    return typer.Option(flag, metavar=metavar, help=description, rich_help_panel=panel)


Source = Annotated[
    str | None, typer.Argument(help="URL or path of the spec repository (default: this checkout's origin)")
]
Output = Annotated[
    str | None,
    typer.Argument(
        help=f"URL or path of the output repository (default: branch {OWN_OUTPUT_BRANCH} of the source)"
    ),
]
Config = Annotated[Path, typer.Option("--config", "-c", help="Settings file to write", callback=expand_home)]
Paths = Annotated[
    list[str] | None,
    _option("--path", "FOLDER", _GIT, "Folder with specs; may be repeated (default: detected)"),
]
SourceBranch = Annotated[
    str | None,
    _option("--source-branch", "BRANCH", _GIT, "Branch with the specs (default: the default branch)"),
]
OutputBranch = Annotated[
    str | None, _option("--output-branch", "BRANCH", _GIT, "Branch that Argo CD or Flux applies")
]
PasswordFile = Annotated[
    Path | None,
    _option("--password-file", "FILE", _GIT, "File with a token for both repositories, over HTTPS"),
]
GitHubApp = Annotated[
    str | None, _option("--github-app", "ID", _GIT, "Client ID of a GitHub App to use instead of a token")
]
KeyFile = Annotated[Path | None, _option("--key-file", "FILE", _GIT, "Private key of that GitHub App")]
CaFile = Annotated[
    Path | None, _option("--ca-file", "FILE", _GIT, "Certificate authority of a private Git server or forge")
]
Forge = Annotated[
    str | None,
    _option("--forge", "TYPE", _GIT, "Open gates as pull requests: github, gitlab, gitea or forgejo"),
]
Namespace = Annotated[
    str | None,
    typer.Option("--namespace", "-n", help="Namespace of manifests that name none", rich_help_panel=_CLUSTER),
]
Contexts = Annotated[
    list[str] | None,
    _option(
        "--context", "[PIPELINE=]NAME", _CLUSTER, "Kubeconfig context to inspect and observe; may be repeated"
    ),
]
SyncContexts = Annotated[
    list[str] | None,
    _option("--sync-context", "[PIPELINE=]NAME", _CLUSTER, "Context of a central Argo CD or Flux"),
]
ServiceContext = Annotated[
    str | None,
    _option(
        "--service-context",
        "NAME",
        _DEPLOY,
        "Context to run the service in (default: the sync tool's, or the first in production)",
    ),
]
Kubeconfig = Annotated[
    Path | None,
    _option("--kubeconfig", "FILE", _CLUSTER, "Kubeconfig; alone, it selects its current context"),
]
Prometheus = Annotated[
    list[str] | None,
    _option(
        "--prometheus",
        "[PIPELINE=]URL",
        _CLUSTER,
        "Prometheus for the checks; may be repeated (default: detected in the cluster)",
    ),
]
PrometheusLabels = Annotated[
    list[str] | None,
    _option(
        "--prometheus-label",
        "[PIPELINE=]NAME=VALUE",
        _CLUSTER,
        "Label of a cluster's series in a shared Prometheus (default: detected)",
    ),
]
First = Annotated[
    str | None,
    _option(
        "--first", "PIPELINE", _CLUSTER, "Production cluster to start in (default: a canary, or the smallest)"
    ),
]
Apply = Annotated[
    bool, _option("--apply", None, _CLUSTER, "Let the service apply the output, without Argo CD or Flux")
]
Gateway = Annotated[
    str, _option("--gateway", "[NAMESPACE/]NAME", _POLICY, "Gateway for new routes, instead of a Service")
]
Implementation = Annotated[
    str, _option("--gateway-implementation", "NAME", _POLICY, f"One of {', '.join(PROFILES)}")
]
Hostname = Annotated[
    str, _option("--hostname", "HOST", _POLICY, "Hostname of new routes, such as {name}.example.com")
]
Frontends = Annotated[
    list[str] | None,
    _option("--frontend", "NAME", _POLICY, "Component of a graph that its new route leads to"),
]
SpareGpus = Annotated[
    int | None,
    typer.Option(
        "--spare-gpus",
        metavar="N",
        min=0,
        help="GPUs that a rollout may add (default: the cluster's free GPUs)",
        rich_help_panel=_POLICY,
    ),
]
FetchCharts = Annotated[
    bool,
    _option(
        "--fetch-charts", None, _POLICY, "Fetch the remote charts of model servers, and let passes do so"
    ),
]
ChartLogin = Annotated[
    list[str] | None,
    _option(
        "--chart-login",
        "URL=FOLDER",
        _POLICY,
        "Allow a private chart repository; FOLDER has username and password, or ca.crt",
    ),
]
AcceptDowntime = Annotated[
    bool | None,
    _option(
        "--accept-downtime/--no-accept-downtime",
        None,
        _POLICY,
        "Stop a single replica first if a second cannot run (default: ask in a terminal if GPUs are short)",
    ),
]
Automatic = Annotated[
    bool, _option("--automatic", None, _POLICY, "Advance without approvals while the checks pass")
]
ApproveOnce = Annotated[
    bool, _option("--approve-once", None, _POLICY, "Let one merge approve all steps of a rollout")
]
Policy = Annotated[
    bool | None,
    _option(
        "--policy/--no-policy", None, _POLICY, "Write the policies even if OUTPUT is named, or propose none"
    ),
]
Deploy = Annotated[
    Path | None,
    _option(
        "--deploy", "FOLDER", _DEPLOY, "Also write the manifests that run the service and sync its output"
    ),
]
Image = Annotated[str | None, _option("--image", "IMAGE", _DEPLOY, "The service's image in your registry")]
Sync = Annotated[
    str | None, _option("--sync", "TOOL", _DEPLOY, "flux or argocd (default: detected in the cluster)")
]
Commit = Annotated[bool, typer.Option("--commit", help="Commit the new files, and nothing else; never push")]
DryRun = Annotated[bool, typer.Option("--dry-run", help="Print the files instead of writing them")]
