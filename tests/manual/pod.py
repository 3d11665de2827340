"""Stand in for the kubelet of the service's pod: give a local process the pod's files and variables."""

import base64
import json
import shlex
from contextlib import ExitStack, contextmanager, suppress

import requests
import yaml

from gitops_rollout.api.settings.installed import INSTALLED_VARIABLE, Installed
from tests.cli.shell import BIN
from tests.cluster.support.installation import OURS, service_account_token
from tests.programs import program
from tests.servers.api_server import Process
from tests.servers.ports import reserve_port
from tests.servers.sync_tools import repeating
from tests.servers.sync_tools.objects import Objects, reference

SERVICE = reference("apps/v1", "Deployment", OURS, OURS)


def emulate_pod(_guide, server, folder):
    """Write the live Deployment's volumes below `folder`, and return its container's variables.

    The settings point at those files, and reach the cluster with the token of the pod's account.
    """
    objects = Objects(server)
    pod = objects.get(SERVICE)["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    volumes = {volume["name"]: volume for volume in pod["volumes"]}
    mounts = {mount["mountPath"]: volumes[mount["name"]] for mount in container["volumeMounts"]}
    del mounts["/tmp"]

    def relocate(text):
        for path in mounts:
            text = text.replace(path, f"{folder}{path}")
        return text

    variables = {entry["name"]: entry["value"] for entry in container["env"]}
    # The product's own code adapts the settings, but here, because the result needs other paths.
    installed = (
        Installed(**json.loads(variables.pop(INSTALLED_VARIABLE)))
        if INSTALLED_VARIABLE in variables
        else None
    )

    for path, volume in mounts.items():
        target = folder / path.lstrip("/")
        target.mkdir(parents=True, exist_ok=True)
        if "secret" in volume:
            secret = objects.get(reference("v1", "Secret", OURS, volume["secret"]["secretName"]))
            for name, value in secret["data"].items():
                (target / "next").write_bytes(base64.b64decode(value))
                (target / "next").replace(target / name)
        elif "configMap" in volume:
            config_map = objects.get(reference("v1", "ConfigMap", OURS, volume["configMap"]["name"]))
            for name, text in config_map["data"].items():
                adapted = yaml.safe_dump(installed.adapt(yaml.safe_load(text))) if installed else text
                (target / "next").write_text(_outside_cluster(relocate(adapted), folder / "kubeconfig"))
                (target / "next").replace(target / name)
    assert pod["automountServiceAccountToken"]
    if not (folder / "kubeconfig").exists():
        token = service_account_token(server, OURS, pod["serviceAccountName"])
        (folder / "kubeconfig").write_text(json.dumps(server.kubeconfig(token)))
    variables = {name: relocate(value) for name, value in variables.items()}
    return variables | {"HOME": str(folder), "KUBECONFIG": str(folder / "none")}


def _outside_cluster(text, kubeconfig):
    settings = yaml.safe_load(text)
    for pipeline in settings["pipelines"]:
        own = pipeline.get("syncCluster", pipeline["cluster"])
        assert own.pop("inCluster")
        own |= {"context": "test", "kubeconfig": str(kubeconfig)}
    del settings["listen"]  # its port may be in use
    settings.pop("auth", None)  # it needs `listen`
    return yaml.safe_dump(settings)


def env_command(variables):
    """Return the replacement for `kubectl exec`."""
    return shlex.join(["env", *(f"{name}={value}" for name, value in variables.items())])


@contextmanager
def running_service_pods(guide, server, folder):
    """Run a process for each pod template of the service's Deployment, and let `kubectl exec` reach it.

    The server must not run the Deployment controller. Each process logs to `folder`/pod-GENERATION.log.
    Yield the folders of the pods so far. A changed ConfigMap reaches the running one.
    """
    objects = Objects(server)
    prefix, started = folder / "exec", []
    guide.stand_in(
        "kubectl",
        f'[[ " $* " == *" exec "* ]] || exec {program("kubectl")} "$@"\n'
        f'while [ "$1" != -- ]; do shift; done; shift; exec sh {prefix} "$@"',
    )
    running = mounted = None

    def reconcile():
        nonlocal running, mounted
        live = objects.get(SERVICE)
        template = live and live["spec"]["template"]
        settings = (objects.get(reference("v1", "ConfigMap", OURS, OURS)) or {}).get("data")
        if template != running:
            pod.close()
            running = template
            if live:
                started.append(folder / f"pod-{live['metadata']['generation']}")
                variables = emulate_pod(guide, server, started[-1])
                command = env_command(variables | {"GITOPS_ROLLOUT_METRICS_LISTEN": f"127.0.0.1:{port}"})
                prefix.write_text(f'exec {command} "$@"')
                process = Process(
                    ["sh", str(prefix), f"{BIN}/gitops-rollout", "run"], started[-1].with_suffix(".log")
                )
                process.start()
                pod.callback(process.end)
        elif live and settings and settings != mounted:
            emulate_pod(guide, server, started[-1])
        mounted = settings
        with suppress(requests.ConnectionError):
            if live and requests.get(f"http://127.0.0.1:{port}/readyz", timeout=60).ok:
                counts = dict.fromkeys(
                    ("replicas", "updatedReplicas", "readyReplicas", "availableReplicas"), 1
                )
                objects.patch(
                    live,
                    {"status": {"observedGeneration": live["metadata"]["generation"], **counts}},
                    "kubelet",
                    "/status",
                )

    with reserve_port() as port, ExitStack() as pod, repeating(reconcile, 1):
        yield started
