"""Install staging and production below a central Argo CD or Flux with three commands, and leave again.

Three API servers with Kubernetes' controllers, the sync tool and Gitea are real. The service is a process
with its generated settings, Secret and accounts. Kubelets, clients and `kubectl exec` are stand-ins.
"""

import base64
import json
import os
import pty
import re
import signal
import subprocess
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field

import pytest
import yaml

from tests.cli.shell import BIN
from tests.cluster.support.installation import OURS
from tests.commits.node import CONTROLLERS, FAILED, Node
from tests.manual.guide import follows
from tests.manual.pod import running_service_pods
from tests.manual.production import NAMESPACE, Production, open_production
from tests.programs import program
from tests.project.checkout import ROOT
from tests.servers.api_server import TOKEN, serve, wait_until
from tests.servers.sync_tools import argocd, flux, real_controllers, repeating, run_sync_tool
from tests.servers.sync_tools.objects import Objects, reference, with_metadata
from tests.service.in_process import serve_post_handler
from tests.setup.charts import app_of_apps
from tests.setup.manifests import deployment, service

pytestmark = [pytest.mark.real, pytest.mark.slow, pytest.mark.timeout(3000)]
NAMES = ("staging", "prod")
INIT = (
    "gitops-rollout init --deploy install --image registry.acme.example/gitops-rollout:1 --commit "
    "--context staging=staging --context prod=prod --sync-context hub "
    "--forge gitea --password-file ~/token --ca-file ~/ca.crt"
)
WINDOW = {"kind": "deny", "schedule": "0 0 25 12 *", "duration": "1h", "namespaces": ["shop"]}


class Team(Production):
    def until(self, holds):
        """Wait for longer, and send fewer webhooks: three clusters keep a small machine busy."""
        deadline = time.monotonic() + 900
        while not holds():
            assert time.monotonic() < deadline
            self.tool.refresh()
            time.sleep(6)


@dataclass
class Cluster:
    node: Node
    answers: list[str] = field(default_factory=list)

    def call(self):
        self.node.settle()
        self.answers += self.node.call(NAMESPACE)

    def list_servers(self):
        """Return the image's tag of each Deployment."""
        return {
            value["metadata"]["name"]: value["spec"]["template"]["spec"]["containers"][0]["image"][-2:]
            for value in self.node.objects.list("apps/v1", "Deployment")
        }


def specs(tag):
    workload = deployment()
    workload["spec"]["replicas"] = 2
    container = {
        "name": "engine",
        "image": f"vllm/vllm-openai:{tag}",
        "args": ["--model=chat", "--port=8000"],
        "resources": {"limits": {"nvidia.com/gpu": 1}},
    }
    workload["spec"]["template"]["spec"]["containers"] = [
        container | {"ports": [{"name": "http", "containerPort": 8000}]}
    ]
    route = service()
    route["spec"]["ports"] = [{"name": "http", "port": 80, "targetPort": 8000}]
    return {f"envs/{name}/chat.yaml": yaml.safe_dump_all([workload, route]) for name in NAMES}


def argocd_files(team, servers):
    """Staging's owner is the member of a set, and production's is a plain child."""
    for name, server in servers.items():
        config = {
            "bearerToken": TOKEN,
            "tlsClientConfig": {"caData": base64.b64encode(server.authority).decode()},
        }
        secret = with_metadata(
            reference("v1", "Secret", "argocd", name),
            "labels",
            {"argocd.argoproj.io/secret-type": "cluster", "env": name},
        )
        team.apply(
            secret
            | {
                "stringData": {
                    "name": name,
                    "server": f"https://127.0.0.1:{server.port}",
                    "config": json.dumps(config),
                }
            }
        )

    def deploying(name):
        return {
            "project": "models",
            "source": {"repoURL": team.url, "targetRevision": "main", "path": f"envs/{name}"},
            "destination": {"name": name, "namespace": NAMESPACE},
            "syncPolicy": {"automated": {"prune": True, "selfHeal": True}},
        }

    template = {"metadata": {"name": "chat-{{.name}}"}, "spec": deploying("{{.name}}")}
    generators = [{"clusters": {"selector": {"matchLabels": {"env": "staging"}}}}]
    members = {"goTemplate": True, "generators": generators, "template": template}
    project = {"sourceRepos": ["*"], "destinations": [{"name": "*", "namespace": "*"}]}
    # An owner that is revived also finds the policies in its folder.
    project["clusterResourceWhitelist"] = [{"group": "gitops-rollout.io", "kind": "RolloutPolicy"}]
    return {
        "hub/project.yaml": reference(argocd.SET[0], "AppProject", "argocd", "models") | {"spec": project},
        "hub/staging.yaml": reference(*argocd.SET, "argocd", "chat") | {"spec": members},
        "hub/prod.yaml": reference(*argocd.APPLICATION, "argocd", "chat-prod") | {"spec": deploying("prod")},
    }


def chart_values(tag):
    """Staging's tag is in a values file, and production's is in the values of its parent chart."""
    helm = {"parameters": [{"name": "tag", "value": tag}]}
    prod = {"name": "chat-prod", "path": "charts/llm", "helm": helm}
    return {
        "charts/llm/staging.yaml": f"tag: {tag}\n",
        "apps/production.yaml": yaml.safe_dump({"apps": [prod]}),
    }


def with_charts(team, owners):
    """Both owners deploy a chart, and an app-of-apps chart renders production's."""
    source = {"path": "charts/llm", "helm": {"valueFiles": ["{{.name}}.yaml"]}}
    owners["hub/staging.yaml"]["spec"]["template"]["spec"]["source"] |= source
    parent = owners.pop("hub/prod.yaml")
    parent["metadata"]["name"] = "apps"
    parent["spec"]["source"] |= {"path": "apps", "helm": {"valueFiles": ["production.yaml"]}}
    parent["spec"]["destination"] = {"server": "https://kubernetes.default.svc", "namespace": "argocd"}
    owners["hub/apps.yaml"] = parent
    files = app_of_apps(folder="apps", url=team.url)
    files["apps/templates/apps.yaml"] = re.sub(
        "destination: .*",
        f"destination: {{name: prod, namespace: {NAMESPACE}}}",
        files["apps/templates/apps.yaml"],
    )
    return files | {
        "charts/llm/Chart.yaml": "apiVersion: v2\nname: llm\nversion: 0.1.0\n",
        "charts/llm/values.yaml": "tag: v0\n",
        "charts/llm/templates/all.yaml": specs("{{ .Values.tag }}")["envs/prod/chat.yaml"],
        **chart_values("v1"),
    }


def flux_files(team, servers):
    """A neighbour depends on production's owner, and never becomes healthy."""

    def syncing(name, path, **fields):
        spec = {"sourceRef": {"kind": "GitRepository", "name": "specs"}, "interval": "10m", "prune": True}
        return reference(*flux.KUSTOMIZATION, "flux-system", name) | {"spec": spec | {"path": path, **fields}}

    files = {}
    for name, server in servers.items():
        kubeconfig = json.dumps(server.kubeconfig() | {"current-context": "test"})
        team.apply(reference("v1", "Secret", "flux-system", name) | {"stringData": {"value": kubeconfig}})
        files[f"hub/{name}.yaml"] = syncing(
            f"chat-{name}", f"envs/{name}", kubeConfig={"secretRef": {"name": name}}
        )
    files["hub/shop.yaml"] = syncing("shop", "shop", dependsOn=[{"name": "chat-prod"}])
    files["shop/texts.yaml"] = reference("v1", "ConfigMap", "default", "texts")
    return files


@pytest.fixture(params=["real-argocd", "real-flux"])
def fleet(request, guide, populated, tmp_path, monkeypatch):
    """Return the team, which acts on the hub, and the clusters in which its model runs."""
    has_charts = request.param == "argocd-charts"
    name = "argocd" if has_charts else request.param.removeprefix("real-")
    if has_charts:
        helm = os.path.dirname(program("helm"))
        monkeypatch.setenv("PATH", helm, prepend=":")
        guide.environment["PATH"] += f":{helm}"
    real_controllers.read_crds(name)  # skips before any server starts
    with ExitStack() as stack:
        servers = {}
        config = {"apiVersion": "v1", "kind": "Config", "clusters": [], "users": [], "contexts": []}
        for context in ("hub", *NAMES):
            (tmp_path / context).mkdir()
            servers[context] = stack.enter_context(serve(tmp_path / context))
            own = servers[context].kubeconfig()
            config["clusters"].append(own["clusters"][0] | {"name": context})
            config["users"].append(own["users"][0] | {"name": context})
            config["contexts"].append({"name": context, "context": {"cluster": context, "user": context}})
        guide.shell(f"mkdir -p ~/.kube && cat > ~/.kube/config <<'END'\n{json.dumps(config)}\nEND")
        hub = servers.pop("hub")
        tool = stack.enter_context(
            run_sync_tool(name, hub, tmp_path, real=True, authority=populated.authority.read_bytes())
        )
        stack.enter_context(hub.collecting(tmp_path / "hub"))
        for context, server in servers.items():
            Objects(server).create(reference("v1", "Namespace", "", NAMESPACE), "admin")
            stack.enter_context(server.collecting(tmp_path / context, *CONTROLLERS, "serviceaccount-token"))
        team = Team(guide, populated, tool, None, "")
        owners = (argocd_files if name == "argocd" else flux_files)(team, servers)
        files = with_charts(team, owners) if has_charts else specs("v1")
        team.create_repository(files | {path: yaml.safe_dump(value) for path, value in owners.items()})
        root = team.sync_folder("root", "hub")
        unpruned = {"syncPolicy": {"automated": {"prune": False}}}
        if name == "flux":
            missing = {"apiVersion": "apps/v1", "kind": "Deployment", "namespace": "default", "name": "shop"}
            unpruned = {"prune": False, "healthChecks": [missing], "timeout": "5s", "retryInterval": "5s"}
        tool.objects.patch(root, {"spec": unpruned}, "kubectl")
        clusters = {context: Cluster(Node(server)) for context, server in servers.items()}
        for cluster in clusters.values():
            team.until(lambda cluster=cluster: cluster.call() or len(cluster.node.pods) == 2)
            cluster.answers.clear()
            stack.enter_context(repeating(cluster.call, 2))
        stack.enter_context(running_service_pods(guide, hub, tmp_path))
        yield team, clusters


def kill_install(guide, command, step, is_due=lambda: True):
    options = {"cwd": guide.folder, "env": guide.environment, "text": True, "start_new_session": True}
    with subprocess.Popen(
        ["sh", "-c", f"{BIN}/{command} 2>&1"], stdout=subprocess.PIPE, **options
    ) as process:
        assert any(print(line, end="") or re.match(rf"\[.*\] {step}", line) for line in process.stdout)
        wait_until(is_due)
        os.killpg(process.pid, signal.SIGKILL)


def shorten_rollouts(guide):
    """The stand-in pods answer no probe."""
    for file in (
        *guide.folder.glob("envs/*/*rollout*.yaml"),
        *guide.folder.glob("rollout-*/**/*-rollout.yaml"),
    ):
        policy = yaml.safe_load(file.read_text())
        kept = {
            name: policy["spec"][name]
            for name in ("workload", "strategy", "route", "renames")
            if name in policy["spec"]
        }
        policy["spec"] = kept | {"steps": ["100%"], "checks": [], "soak": "0s", "timeouts": {"drain": "5s"}}
        file.write_text(yaml.safe_dump(policy))
    guide.shell(
        "sed -i 's/^interval: .*/interval: 5s/' gitops-rollout.yaml; git commit -qam 'Review the policies'"
    )


def roll_out(team, clusters, tag, files=specs):
    def has_finished(cluster):
        with suppress(AssertionError):  # the service may not have set the gate's status yet
            team._merge_pull_requests()
        return [*cluster.list_servers().values()] == [tag]

    team.push(files(tag))
    for cluster in clusters.values():
        team.until(lambda cluster=cluster: has_finished(cluster))


def commit_unrelated(team, number):
    """Change the AppProject's windows, or add an object to the parent's folder."""
    files = {
        f"hub/note-{number}.yaml": yaml.safe_dump(
            reference("v1", "ConfigMap", team.tool.namespace, f"note-{number}")
        )
    }
    if team.tool.name == "argocd":
        project = yaml.safe_load((team.guide.folder / "hub/project.yaml").read_text())
        project["spec"]["syncWindows"] = [WINDOW | {"duration": f"{number}h"}]
        files["hub/project.yaml"] = yaml.safe_dump(project)
    team.push(files)
    team.until(
        lambda: team.tool.objects.get(reference("v1", "ConfigMap", team.tool.namespace, f"note-{number}"))
    )
    for _ in range(3):
        team.tool.refresh()
        time.sleep(6)


@pytest.fixture
def receiver():
    """Return the URL of a receiver of notifications, and the messages of the failures that it gets."""
    messages = []

    def receive(body):
        messages.extend(failure["message"] for failure in json.loads(body)["data"].get("failures", ()))
        return 200, {}

    with serve_post_handler(receive) as url:
        yield url, messages


def revive_and_stop_again(team, staging, messages):
    """Under Argo CD, this is the state of a hand-over of 0.5.0 after a commit to the AppProject's windows."""
    guide = team.guide
    guide.shell(
        f"kubectl --context staging apply --server-side -f {ROOT}/manifests/crds"
    )  # for the policy beside it
    if team.tool.name == "flux":
        owner = reference(*flux.KUSTOMIZATION, "flux-system", "chat-staging")
        team.tool.objects.patch(owner, {"spec": {"suspend": None}}, "flux")
    else:
        record = yaml.safe_load((guide.folder / ".retired-owners").read_text())
        del record["owners"][0]
        first = guide.shell("git show $(git rev-list --max-parents=0 HEAD):hub/staging.yaml")
        team.push({".retired-owners": yaml.safe_dump(record), "hub/staging.yaml": first})
    team.until(lambda: "chat" in staging.list_servers())
    assert "is a second copy, with 2 pods and 2 GPUs" in guide.shell("gitops-rollout status")
    team.until(lambda: any("is a second copy, with 2 pods and 2 GPUs" in message for message in messages))

    stopped = guide.shell("gitops-rollout adopt --take --push -p staging")
    print(stopped)
    guide.shell(re.findall(r"run: (kubectl .*) \[", stopped)[0])
    commit_unrelated(team, 3)
    assert "hand-over" not in guide.shell("gitops-rollout status")


def list_syncers(team):
    kinds = [flux.KUSTOMIZATION] if team.tool.name == "flux" else [argocd.APPLICATION, argocd.SET]
    return {value["metadata"]["name"] for kind in kinds for value in team.tool.objects.list(*kind)}


def give_back(team, name):
    """Take each printed step, until none is left."""

    def take_step():
        printed = team.guide.shell(f"gitops-rollout give-back --restart -p {name}")
        print(printed)
        team.guide.shell("git push -q")
        for command in re.findall(r"^ +(kubectl .*)", printed, re.MULTILINE):
            team.guide.shell(command)
        return "Afterwards" not in printed

    team.until(take_step)


@follows("start/production.md", "Before you start")
def test_a_fleet_is_installed_despite_kills_stays_handed_over_and_leaves_for_good(guide, receiver, fleet):
    team, clusters = fleet
    url, messages = receiver
    first_pods = {name: set(cluster.node.pods) for name, cluster in clusters.items()}
    first_syncers = list_syncers(team)

    summary = guide.shell(INIT)
    print(summary)
    assert "not followed" not in " ".join(summary.split())
    (command,) = re.findall(r"gitops-rollout install[^#\n]*", summary)
    guide.shell(f"echo 'notify: [{{name: chat, url: {url}}}]' >> gitops-rollout.yaml")
    shorten_rollouts(guide)
    guide.shell("git push -q")

    def is_released():
        live = clusters["staging"].node.objects.get(reference("apps/v1", "Deployment", NAMESPACE, "chat"))
        keys = [*live["metadata"].get("labels", ()), *live["metadata"]["annotations"]]
        return not any(key.endswith(("tracking-id", "fluxcd.io/name")) for key in keys)

    kill_install(guide, f"{command} --yes", "Hand over", is_released)
    kill_install(guide, f"{command} --yes", "Save", lambda: time.sleep(1) or True)
    kill_install(guide, f"{command} --yes", "Wait for the service")
    print(guide.shell(f"{command} --yes"))
    assert {name: set(cluster.node.pods) for name, cluster in clusters.items()} == first_pods
    assert guide.shell("git status --porcelain") == ""
    assert all(f"name: chat-{name}" in guide.shell("git show origin/main:.retired-owners") for name in NAMES)

    roll_out(team, clusters, "v2")
    renamed = {name: cluster.list_servers() for name, cluster in clusters.items()}
    assert not any("chat" in servers for servers in renamed.values())
    commit_unrelated(team, 1)
    assert {name: cluster.list_servers() for name, cluster in clusters.items()} == renamed
    assert "hand-over" not in guide.shell("gitops-rollout status")

    revive_and_stop_again(team, clusters["staging"], messages)
    assert clusters["staging"].list_servers() == renamed["staging"]

    for name in NAMES:
        give_back(team, name)
    commit_unrelated(team, 2)
    assert list_syncers(team) == first_syncers
    assert "waited-for" not in guide.shell("cat hub/*")
    assert team.tool.name == "argocd" or "dependsOn" in guide.shell("cat hub/shop.yaml")
    for objects in (team.tool.objects, *(cluster.node.objects for cluster in clusters.values())):
        assert objects.get(reference("v1", "ServiceAccount", OURS, OURS)) is None
        for kind in ("ClusterRoleBinding", "RoleBinding"):
            assert OURS not in str(objects.list("rbac.authorization.k8s.io/v1", kind))
    assert all(cluster.list_servers() == {"chat": "v2"} for cluster in clusters.values())
    team.push(specs("v3"))
    team.until(lambda: all(cluster.list_servers() == {"chat": "v3"} for cluster in clusters.values()))
    assert not any(FAILED in cluster.answers for cluster in clusters.values())


@pytest.mark.parametrize("fleet", ["argocd-charts"], indirect=True)
@follows("start/production.md", "Before you start")
def test_applications_of_a_chart_and_of_the_clusters_generator_are_handed_over_and_back(guide, fleet):
    team, clusters = fleet
    first_pods = {name: set(cluster.node.pods) for name, cluster in clusters.items()}
    template = guide.shell("cat apps/templates/apps.yaml")

    summary = guide.shell(INIT)
    print(summary)
    (command,) = re.findall(r"gitops-rollout install[^#\n]*", summary)
    shorten_rollouts(guide)
    guide.shell("git push -q")
    installed = guide.shell(f"{command} --yes")
    print(installed, guide.shell("git show"))
    assert "Installed." in installed
    assert {name: set(cluster.node.pods) for name, cluster in clusters.items()} == first_pods

    roll_out(team, clusters, "v2", chart_values)
    renamed = {name: cluster.list_servers() for name, cluster in clusters.items()}
    assert not any("chat" in servers for servers in renamed.values())
    commit_unrelated(team, 1)
    assert {name: cluster.list_servers() for name, cluster in clusters.items()} == renamed
    assert not re.search("hand-over|retired", guide.shell("gitops-rollout status"))

    for name in NAMES:
        give_back(team, name)
    assert guide.shell("cat apps/templates/apps.yaml") == template
    team.push(chart_values("v3"))
    team.until(lambda: all(cluster.list_servers() == {"chat": "v3"} for cluster in clusters.values()))
    assert not any(FAILED in cluster.answers for cluster in clusters.values())


def answer_install(guide, command, keys):
    """Run a command with a terminal as its input. Return its exit code and its output."""
    keyboard, terminal = pty.openpty()
    os.write(keyboard, keys)
    options = {"cwd": guide.folder, "env": guide.environment, "stdin": terminal, "text": True}
    done = subprocess.run(
        ["sh", "-c", f"{BIN}/{command} 2>&1"], stdout=subprocess.PIPE, check=False, **options
    )
    os.close(keyboard)
    os.close(terminal)
    print(done.stdout)
    return done.returncode, " ".join(done.stdout.split())


@follows("start/production.md", "Before you start")
def test_install_asks_once_and_ends_with_what_its_options_have_left_undone(guide, populated, tmp_path):
    with open_production(guide, populated, tmp_path, "argocd", real=False) as team:
        team.create_repository({"models/chat.yaml": specs("v1")["envs/prod/chat.yaml"]})
        owner = team.tool.objects.get(team.sync_folder("models", "models"))
        team.until(lambda: team.list("/apis/apps/v1", "deployments"))
        declared = reference(*argocd.APPLICATION, "argocd", "models") | {"spec": owner["spec"]}
        team.push(dict.fromkeys(("boot/models.yaml", "old/models.yaml"), yaml.safe_dump(declared)))
        guide.shell(re.sub("--context.*hub", "--context production", INIT) + "; git push -q")
        command = "gitops-rollout install --no-protect --accept Application/models:retirement"
        before = guide.shell("git ls-remote origin; kubectl get namespaces,appprojects -A -o name")

        for keys in (b"n\n", b"\n", b"\x04"):
            code, output = answer_install(guide, command, keys)
            assert (code, output.count("Go ahead?"), "[1/" in output) == (3, 1, False)
            assert output.endswith("refused nothing was changed")
        assert guide.shell("git ls-remote origin; kubectl get namespaces,appprojects -A -o name") == before

        with running_service_pods(guide, team.server, tmp_path):
            code, first = answer_install(guide, command, b"y\n")
            assert (code, first.count("Go ahead?"), "Installed" in first) == (0, 1, False)
            closing = first.partition("left to do:")[2]
            assert "Application/models -n argocd is stopped only in the cluster" in closing
            assert "The branch rollouts is not protected" in closing

            second = guide.shell("gitops-rollout install --yes").partition("left to do:")[2]
            assert ("only in the cluster" in second, "not protected" in second) == (True, False)

            guide.shell("git rm -q old/models.yaml; git commit -qm 'Declare it once'; git push -q")
            assert "Installed." in guide.shell("gitops-rollout install --yes")
