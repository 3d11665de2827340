"""Test the folder that `init --deploy` writes. tests/manual/test_production.py installs and runs it."""

import base64
import subprocess

import pytest
import yaml

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.cluster.observe.attached_policies import PolicyReader
from gitops_rollout.infra.git.local_trees import DiskTree
from gitops_rollout.service.pipeline.settings_file import load_settings
from gitops_rollout.setup.deploy.installation import build_installation
from gitops_rollout.setup.deploy.plan import PLAN_FILE, parse_plan
from gitops_rollout.setup.deploy.self_sync import PlaceInSource
from gitops_rollout.setup.deploy.sync import SyncTool, detect_sync_tool
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.survey.folders import SourceFiles
from tests.cli.shell import run
from tests.project.checkout import build_kustomization
from tests.setup.specs import serving
from tests.workloads.routes.pickers.specs import GROUPS, ONE_POOL, objective

pytestmark = pytest.mark.slow

URL = "https://git.example.com:3000/team/specs.git"
LOGIN = {"passwordFile": "/home/ada/token"}
PIPELINE = {
    "source": {"url": URL},
    "output": {"url": URL, "branch": "rollouts"},
    "credentials": {"source": LOGIN, "output": LOGIN},
    "forge": {"type": "gitea", "caFile": "/home/ada/ca.crt"},
    "cluster": {"context": "production"},
}
SECRETS = "/run/secrets/gitops-rollout"


def live(kind, namespace, name, spec, **rest):
    return {"kind": kind, "metadata": {"namespace": namespace, "name": name}, "spec": spec, **rest}


def cluster_with(*objects, served=()):
    return ClusterFacts(objects, served=frozenset({*served, *(value["kind"] for value in objects)}))


def install(folder, pipelines, tool=None, cluster=None, image="registry.test:5000/rollout:1.2", **options):
    """Write an installation. Return it, and its built objects by kind and name."""
    installation = build_installation(
        {"pipelines": pipelines}, image, tool, cluster or ClusterFacts(), **options
    )
    for name, content in installation.files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(content, encoding="utf-8")
    return installation, build(folder)


def build(folder):
    return {(value["kind"], value["metadata"]["name"]): value for value in build_kustomization(folder)}


def pod_settings(objects):
    (text,) = (
        value["data"]["gitops-rollout.yaml"]
        for value in objects.values()
        if "gitops-rollout.yaml" in value.get("data", ())
    )
    return yaml.safe_load(text)


def logins(installation):
    return parse_plan(installation.files[PLAN_FILE].encode()).home.logins


def run_secrets_script(folder, **files):
    """Run the script with a kubectl that only logs. Return the `create` commands."""
    log, kubectl = folder / "calls", folder / "bin/kubectl"
    kubectl.parent.mkdir()
    kubectl.write_text(f'#!/bin/sh\necho "$*" >> {log}\n')
    kubectl.chmod(0o755)
    environment = {
        "PATH": f"{kubectl.parent}:/usr/bin:/bin",
        **{name: str(path) for name, path in files.items()},
    }
    subprocess.run(
        ["sh", folder / "create-secrets.sh"], env=environment, check=True, stdin=subprocess.DEVNULL
    )
    return [line for line in log.read_text().splitlines() if " create " in line]


def test_one_overlay_has_forge_cluster_prometheus_and_authority(tmp_path):
    prometheus = live("Service", "obs", "thanos-query", {"ports": [{"port": 9090, "targetPort": 10902}]})
    api_server = live("Service", "default", "kubernetes", {"ports": [{"port": 443, "targetPort": 8443}]})
    pipeline = {**PIPELINE, "metrics": {"url": "http://localhost:9090"}}
    installation, objects = install(tmp_path, [pipeline], SyncTool.FLUX, cluster_with(prometheus, api_server))
    (in_pod,) = read_settings(pod_settings(objects)).pipelines
    assert (in_pod.cluster.context, in_pod.metrics.url) == (None, "http://thanos-query.obs.svc:9090")
    assert (in_pod.forge.token.file, in_pod.output.ca_file) == (f"{SECRETS}/password", f"{SECRETS}/ca")
    (container,) = objects["Deployment", "gitops-rollout"]["spec"]["template"]["spec"]["containers"]
    assert container["image"] == "registry.test:5000/rollout:1.2"
    anywhere = objects["NetworkPolicy", "gitops-rollout"]["spec"]["egress"][1]["ports"]
    assert {port["port"] for port in anywhere} >= {3000, 8443, 10902}
    bindings = {name for kind, name in objects if kind == "ClusterRoleBinding"}
    assert bindings >= {"gitops-rollout-observe", "gitops-rollout-dry-run"}
    assert installation.protection_scripts == ("protect-branch.sh",)
    token, authority = tmp_path / "my token", tmp_path / "ca.crt"
    token.touch()
    authority.touch()
    (ours,) = run_secrets_script(tmp_path, PASSWORD_FILE=token, CA_FILE=authority, SKIP_LOGINS=1)
    assert ours.startswith("--context=production create secret generic gitops-rollout-git")
    assert f"--from-file=password={token} --from-file=ca={authority}" in ours
    secret = objects["GitRepository", "rollouts"]["spec"]["secretRef"]["name"]
    assert [(login.namespace, login.secret) for login in logins(installation)] == [("flux-system", secret)]


def test_the_secrets_script_can_check_its_files_first_and_names_the_variable_of_a_missing_one(tmp_path):
    install(tmp_path, [PIPELINE], SyncTool.FLUX)
    token = tmp_path / "token"
    token.touch()

    def check(**variables):
        files = dict.fromkeys(("PASSWORD_FILE", "CA_FILE"), str(token))
        environment = {"PATH": "", "CHECK_ONLY": "1"} | files | variables  # so it cannot run kubectl
        command = ["/bin/sh", str(tmp_path / "create-secrets.sh")]
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)

    assert check().returncode == 0
    missing = check(PASSWORD_FILE="absent")
    assert (missing.returncode, "set PASSWORD_FILE" in missing.stderr) == (1, True)


@pytest.mark.parametrize("served", [(), ("SecurityContextConstraints",)])
def test_the_pod_reaches_any_resolver_and_leaves_its_ids_to_openshift(tmp_path, served):
    _, objects = install(tmp_path, [PIPELINE], cluster=cluster_with(served=served))
    context = objects["Deployment", "gitops-rollout"]["spec"]["template"]["spec"]["securityContext"]
    assert {context.get(name) for name in ("runAsUser", "runAsGroup", "fsGroup")} == {
        None if served else 10001
    }
    assert objects["NetworkPolicy", "gitops-rollout"]["spec"]["egress"][0] == {
        "ports": [{"protocol": protocol, "port": port} for port in (53, 5353) for protocol in ("UDP", "TCP")]
    }


def test_a_service_that_applies_gets_no_dry_run_policy_and_no_sync_objects(tmp_path):
    _, objects = install(tmp_path, [{**PIPELINE, "apply": True}])
    assert ("ClusterRoleBinding", "gitops-rollout-apply") in objects
    assert not {kind for kind, _ in objects} & {
        "ValidatingAdmissionPolicy",
        "Kustomization",
        "ApplicationSet",
    }


def test_flux_reads_the_output_with_the_access_that_it_has_to_the_source(tmp_path):
    access = {"url": "ssh://git@git.example.com:3000/team/specs", "secretRef": {"name": "deploy-key"}}
    cluster = cluster_with(live("GitRepository", "flux", "specs", {**access, "ref": {"branch": "main"}}))
    installation, objects = install(tmp_path, [PIPELINE], SyncTool.FLUX, cluster)
    source, parent = objects["GitRepository", "rollouts"], objects["Kustomization", "rollouts"]
    assert source["spec"].items() >= {**access, "ref": {"branch": "rollouts"}}.items()
    assert source["metadata"]["namespace"] == parent["spec"]["targetNamespace"] == "flux"
    assert [login.secret for login in logins(installation)] == ["deploy-key"]


@pytest.mark.parametrize("tool", SyncTool)
@pytest.mark.parametrize(("has_token", "start"), [(False, "ssh://git@"), (True, "https://")])
def test_github_is_read_with_a_deploy_key_unless_the_user_has_a_token(tool, has_token, start):
    urls = {side: {"url": f"https://github.com/acme/{side}.git"} for side in ("source", "output")}
    installation = build_installation(
        {"pipelines": [PIPELINE | urls | {"forge": {"type": "github"}}]},
        None,
        tool,
        ClusterFacts(),
        settings_file="../gitops-rollout.yaml",
        place=PlaceInSource("install", "gitops-rollout.yaml"),
        has_token=has_token,
    )
    output, source = logins(installation)
    assert (output.url, source.url) == tuple(
        f"{start}github.com/acme/{side}.git" for side in ("output", "source")
    )
    assert output.secret != source.secret
    assert output.url in installation.files["sync.yaml"]
    assert source.url in installation.files["self-sync.yaml"]


@pytest.mark.parametrize(
    "change", [{"apply": True}, {"source": {"url": URL, "signatures": {"gpgKeysFile": "keys"}}}]
)
def test_no_sync_tool_applies_the_installation_under_direct_apply_or_past_signatures(change):
    place = PlaceInSource("install", "gitops-rollout.yaml")
    installation = build_installation(
        {"pipelines": [PIPELINE | change]},
        None,
        SyncTool.FLUX,
        ClusterFacts(),
        settings_file="../s",
        place=place,
    )
    assert "self-sync" not in str(installation.files)


def test_argocd_gets_the_url_project_and_root_of_each_pipeline(tmp_path):
    spelled = URL.removesuffix(".git")
    runs_chat = {"resources": [{"group": "workload.serving.volcano.sh", "kind": "ModelServing"}]}
    cluster = cluster_with(
        live("Application", "cd", "apps", {"project": "platform", "source": {"repoURL": spelled}}),
        live(
            "Application", "cd", "chat", {"project": "llm", "source": {"repoURL": spelled}}, status=runs_chat
        ),
    )
    pipelines = [
        {**PIPELINE, "name": name, "output": {**PIPELINE["output"], "root": f"rollouts/{name}"}} | changes
        for name, changes in (("staging", {}), ("production", {"cluster": {"context": "other"}}))
    ]
    installation, objects = install(tmp_path, pipelines, SyncTool.ARGOCD, cluster, home=PIPELINE["cluster"])
    workloads = objects["ApplicationSet", "staging.gitops-rollout-workloads"]
    (generator,), template = workloads["spec"]["generators"], workloads["spec"]["template"]
    assert (workloads["metadata"]["namespace"], template["spec"]["project"]) == ("cd", "llm")
    assert (generator["git"]["repoURL"], generator["git"]["revision"]) == (spelled, "rollouts")
    assert generator["git"]["directories"][0] == {"path": "rollouts/staging/*/*/capacity"}
    assert template["spec"]["destination"]["namespace"] == "{{index .path.segments 2}}"
    # The other cluster gets its own file, and its own login.
    assert not any(name.startswith("production") for _, name in objects)
    assert "rollouts/production/*/*/capacity" in installation.files["sync-production.yaml"]
    assert pod_settings(objects)["pipelines"][1]["cluster"]["kubeconfig"] == f"{SECRETS}/kubeconfig"
    (remote,) = installation.remotes
    assert (remote.kubectl, remote.sync_files) == ("kubectl --context=other", ("sync-production.yaml",))


def test_monitors_get_the_labels_that_prometheus_selects(tmp_path):
    selector = {"matchLabels": {"release": "stack"}}
    cluster = cluster_with(
        live("Prometheus", "obs", "stack", {"podMonitorSelector": selector, "ruleSelector": selector}),
        live("PodMonitor", "dynamo-system", "dynamo-frontend", {}),
        served=("PrometheusRule", "ModelServing", "DynamoGraphDeployment"),
    )
    pipeline = {**PIPELINE, "metrics": {"url": "http://prometheus.obs:9090"}}
    _, objects = install(tmp_path, [pipeline], SyncTool.FLUX, cluster)
    monitors = {name: value for (kind, name), value in objects.items() if kind == "PodMonitor"}
    assert monitors.keys() == {"gitops-rollout", "rollout-checks-kthena", "rollout-checks-kthena-router"}
    assert {value["metadata"]["labels"]["release"] for value in monitors.values()} == {"stack"}
    (rule,) = objects["NetworkPolicy", "gitops-rollout-metrics"]["spec"]["ingress"]
    assert rule["from"][0]["namespaceSelector"]["matchLabels"] == {"kubernetes.io/metadata.name": "obs"}


def test_the_sync_tool_is_the_one_that_reads_the_source():
    application = live("Application", "argocd", "chat", {"source": {"repoURL": URL}})
    assert detect_sync_tool(cluster_with(application, served=["GitRepository"]), URL) is SyncTool.ARGOCD
    assert detect_sync_tool(cluster_with(served=["GitRepository"]), URL) is SyncTool.FLUX
    with pytest.raises(BadSettings, match="--sync"):
        detect_sync_tool(cluster_with(served=["GitRepository", "Application"]), URL)


def test_init_commits_the_folder_and_uses_an_app_over_https(user):
    user.has({"specs/chat.yaml": serving()})
    user.git("remote", "set-url", "origin", "git@localhost:acme/specs.git")
    key = user.folder / "app.pem"
    key.write_text("the private key")
    app = ("--forge", "github", "--github-app", "Iv23li", "--key-file", key)
    user("init", "--deploy", "install", "--sync", "Flux", *app, "--commit")
    assert not [name for kind, name in build(user.checkout / "install") if kind == "ConfigMap"]
    secret, config_map = yaml.safe_load_all(user("install", "--print-config").out)
    assert base64.b64decode(secret["data"]["key"]) == b"the private key"
    (in_pod,) = pod_settings({"": config_map})["pipelines"]
    assert in_pod["output"] == user.pipelines[0]["output"]
    assert (in_pod["output"]["url"], in_pod["output"]["flux"]) == ("https://localhost/acme/specs.git", True)
    assert in_pod["credentials"]["output"] == {"githubApp": {"id": "Iv23li", "keyFile": f"{SECRETS}/key"}}
    assert user.git("status", "--porcelain") == ""
    assert "the private key" not in user.git("show")
    assert str(user.folder) not in user.git("show")


def test_committed_settings_find_each_machines_own_files(user, monkeypatch):
    user.has({"specs/chat.yaml": serving()})
    user.git("remote", "set-url", "origin", "https://localhost/acme/specs.git")
    user("init", "--password-file", user.folder / "token", "--commit")

    def find_token(checkout):
        return load_settings(checkout / "gitops-rollout.yaml").pipelines[0].output.credentials.password_file

    user.git("clone", "-q", ".", str(other := user.folder / "other"))
    assert (find_token(user.checkout), find_token(other)) == (
        str(user.folder / "token"),
        f"{SECRETS}/password",
    )
    monkeypatch.setenv("PASSWORD_FILE", "/keys/mine")
    assert find_token(other) == "/keys/mine"


@pytest.mark.parametrize("applies", [True, False])
def test_the_role_may_apply_every_kind_of_the_source(tmp_path, applies):
    kinds = {
        "DynamoModel": "nvidia.com/v1alpha1",
        "NetworkPolicy": "networking.k8s.io/v1",
        "Ingress": "networking.k8s.io/v1",
        "ConfigMap": "v1",
        "Secret": "v1",
    }
    objects = (
        {"apiVersion": version, "kind": kind, "metadata": {"name": "other", "namespace": "serving"}}
        for kind, version in kinds.items()
    )
    (tmp_path / "specs").mkdir()
    (tmp_path / "specs/objects.yaml").write_text(yaml.safe_dump_all(objects))
    pipeline = {**PIPELINE, "source": {"url": URL, "paths": ["specs"]}, "apply": applies}
    installation, built = install(tmp_path, [pipeline], source=SourceFiles(DiskTree(tmp_path), ""))
    rules = built.get(("ClusterRole", "gitops-rollout-apply-others"), {}).get("rules", [])[1:]
    added = {"networking.k8s.io": ["ingresses", "networkpolicies"], "nvidia.com": ["dynamomodels"]}
    assert {rule["apiGroups"][0]: rule["resources"] for rule in rules} == (added if applies else {})
    assert ("dynamomodels.nvidia.com" in str(installation.notes.found)) == applies


@pytest.mark.parametrize(
    ("resource", "verb", "is_granted"),
    [
        ("pods", "watch", True),
        ("leases", "update", True),
        ("pods", "delete", False),
        ("pods/exec", "get", False),
        ("secrets", "get", False),
        ("*", "list", False),
    ],
)
def test_the_service_gets_only_the_harmless_permissions_of_the_sources_roles(
    tmp_path, resource, verb, is_granted
):
    rule = {"apiGroups": [""], "resources": [resource], "verbs": [verb]}
    metadata = {"name": "picker", "namespace": "serving"}
    role = {
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "Role",
        "metadata": metadata,
        "rules": [rule],
    }
    (tmp_path / "specs").mkdir()
    (tmp_path / "specs/role.yaml").write_text(yaml.safe_dump(role))
    pipeline = {**PIPELINE, "source": {"url": URL, "paths": ["specs"]}, "apply": True}
    installation, built = install(tmp_path, [pipeline], source=SourceFiles(DiskTree(tmp_path), ""))
    assert (rule in built["ClusterRole", "gitops-rollout-apply-others"]["rules"]) == is_granted
    assert ("Role picker" in str(installation.notes.to_do)) != is_granted


@pytest.mark.parametrize("group", GROUPS)
def test_the_role_may_move_an_objective(tmp_path, group):
    (tmp_path / "specs").mkdir()
    (tmp_path / "specs/gold.yaml").write_text(objective(ONE_POOL, version="v1alpha2", group=group))
    pipeline = {**PIPELINE, "source": {"url": URL, "paths": ["specs"]}, "apply": True}
    _, built = install(tmp_path, [pipeline], source=SourceFiles(DiskTree(tmp_path), ""))
    rule = built["ClusterRole", "gitops-rollout-apply-others"]["rules"][-1]
    assert (rule["apiGroups"], rule["resources"]) == ([group], ["inferenceobjectives"])
    assert {"create", "patch"} <= set(rule["verbs"])


def test_existing_settings_are_deployed_as_they_are(user):
    user.has({"specs/chat.yaml": serving()})
    user("init", "--commit")
    before = user.pipelines
    user.write({"gitops-rollout.yaml": yaml.safe_dump({"pipelines": before})})
    for arguments, remedy in ((("--namespace", "llm"), "was edited"), (("--sync", "flux"), "flux: true")):
        refused = run("init", "--deploy", "install", *arguments)
        assert (refused.code, remedy in " ".join(refused.err.split())) == (2, True)
    proposal = user.init("--deploy", "install", "--sync", "argo-cd")
    assert user.pipelines == before
    assert ("ApplicationSet", "gitops-rollout-workloads") in build(user.checkout / "install")
    assert any(line.startswith(f"A pod cannot reach {user.origin}") for line in proposal["toDo"])


@pytest.mark.parametrize(
    ("arguments", "cause"),
    [
        (("--deploy", "specs/install"), "would publish"),
        (("--deploy", "specs"), "not an empty folder"),
        (("--deploy", "install", "--image", "Two Words"), "--image"),
        (("--deploy", "install", "--sync", "fleet"), "flux or argocd"),
        (("--sync", "flux"), "need --deploy"),
        (("--github-app", "1"), "--key-file"),
    ],
)
def test_bad_options_write_nothing(user, arguments, cause):
    user.has({"specs/chat.yaml": serving()})
    result = run("init", *arguments)
    assert (result.code, cause in " ".join(result.err.split())) == (2, True)
    assert user.git("status", "--porcelain") == ""


def test_commands_find_the_settings_that_the_environment_names(user, monkeypatch):
    user.has({"specs/chat.yaml": serving()})
    user("init", "--config", "../settings.yaml", "--no-policy")
    monkeypatch.setenv("GITOPS_ROLLOUT_CONFIG", "../settings.yaml")
    assert "chat" in user("status").out


def test_the_role_may_list_the_policy_kinds_of_the_cluster(tmp_path):
    def crd(name, kind, field):
        schema = {"openAPIV3Schema": {"properties": {"spec": {"properties": {field: {}}}}}}
        versions = [{"name": "v1", "served": True, "schema": schema}]
        spec = {"group": name.partition(".")[2], "names": {"kind": kind}, "versions": versions}
        return {"metadata": {"name": name}, "spec": spec}

    crds = (
        crd("guards.example.com", "Guard", "targetReference"),
        crd("widgets.example.com", "Widget", "size"),
        crd("authpolicies.kuadrant.io", "AuthPolicy", "targetRef"),
    )
    reader = PolicyReader(
        lambda _version, kind, _namespace: crds if kind == "CustomResourceDefinition" else ()
    )
    clusters = {"shipped": ClusterFacts(), "fitted": ClusterFacts(policies=reader.read(""))}
    shipped, fitted = (
        install(tmp_path / name, [PIPELINE], cluster=cluster)[1]["ClusterRole", "gitops-rollout-observe"][
            "rules"
        ]
        for name, cluster in clusters.items()
    )
    assert fitted == [*shipped, {"apiGroups": ["example.com"], "resources": ["guards"], "verbs": ["list"]}]
