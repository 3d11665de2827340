"""The options and the help of `init`."""

from gitops_rollout.api.settings.locations import DEFAULT_SETTINGS_FILE
from gitops_rollout.cli.decorators import handled
from gitops_rollout.cli.init import options
from gitops_rollout.cli.options import (
    DynamoOption,
    DynamoVersionOption,
    FormatOption,
    KthenaOption,
    OutputFormat,
)


@handled
def init(
    source: options.Source = None,
    output: options.Output = None,
    config: options.Config = DEFAULT_SETTINGS_FILE,
    kthena: KthenaOption = None,
    form: FormatOption = OutputFormat.TEXT,
    *,
    dynamo: DynamoOption = None,
    dynamo_version: DynamoVersionOption = None,
    path: options.Paths = None,
    source_branch: options.SourceBranch = None,
    output_branch: options.OutputBranch = None,
    password_file: options.PasswordFile = None,
    ca_file: options.CaFile = None,
    forge: options.Forge = None,
    namespace: options.Namespace = None,
    context: options.Contexts = None,
    kubeconfig: options.Kubeconfig = None,
    prometheus: options.Prometheus = None,
    apply: options.Apply = False,
    gateway: options.Gateway = "",
    gateway_implementation: options.Implementation = "",
    hostname: options.Hostname = "",
    frontend: options.Frontends = None,
    spare_gpus: options.SpareGpus = None,
    accept_downtime: options.AcceptDowntime = None,
    automatic: options.Automatic = False,
    approve_once: options.ApproveOnce = False,
    policy: options.Policy = None,
    commit: options.Commit = False,
    dry_run: options.DryRun = False,
    github_app: options.GitHubApp = None,
    key_file: options.KeyFile = None,
    deploy: options.Deploy = None,
    image: options.Image = None,
    sync: options.Sync = None,
    fetch_charts: options.FetchCharts = False,
    chart_login: options.ChartLogin = None,
    first: options.First = None,
    prometheus_label: options.PrometheusLabels = None,
    sync_context: options.SyncContexts = None,
    service_context: options.ServiceContext = None,
) -> None:
    """Write settings and propose a canary policy.

    It finds the workloads in the specs, and proposes a validated canary policy for each that has none. A
    cluster is read only if you name one. It never pushes. If you name OUTPUT, it
    prints the policies, and writes them only with --commit, --deploy or a policy option.

    --deploy also writes the folder for `install`. Run init again to add what is missing, or with more
    options to revise the files that it wrote. It keeps those that were edited.

    Examples:
      gitops-rollout init --commit
      gitops-rollout init --context production --gateway gateways/edge
      gitops-rollout init --deploy install --context production --sync flux
      gitops-rollout init specs.git rollouts.git --kthena v1.1
    """
