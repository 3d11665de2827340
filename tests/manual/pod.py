"""Stand in for the kubelet of the service's pod: give a local process the pod's files and variables."""

import base64
import json
import shlex
from contextlib import ExitStack, contextmanager, suppress

import requests
import yaml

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

    for path, volume in mounts.items():
        target = folder / path.lstrip("/")
        target.mkdir(parents=True)
        if "secret" in volume:
            secret = objects.get(reference("v1", "Secret", OURS, volume["secret"]["secretName"]))
            for name, value in secret["data"].items():
                (target / name).write_bytes(base64.b64decode(value))
        elif "configMap" in volume:
            config_map = objects.get(reference("v1", "ConfigMap", OURS, volume["configMap"]["name"]))
            for name, text in config_map["data"].items():
                (target / name).write_text(_outside_cluster(relocate(text), folder / "kubeconfig"))
    assert pod["automountServiceAccountToken"]
    token = service_account_token(server, OURS, pod["serviceAccountName"])
    (folder / "kubeconfig").write_text(json.dumps(server.kubeconfig(token)))
    variables = {entry["name"]: relocate(entry["value"]) for entry in container["env"]}
    return variables | {"HOME": str(folder), "KUBECONFIG": str(folder / "none")}


def _outside_cluster(text, kubeconfig):
    settings = yaml.safe_load(text)
    for pipeline in settings["pipelines"]:
        own = pipeline.get("syncCluster", pipeline["cluster"])
        assert own.pop("inCluster")
        own |= {"context": "test", "kubeconfig": str(kubeconfig)}
    del settings["listen"]  # it names every address
    settings.pop("auth", None)  # it needs `listen`
    return yaml.safe_dump(settings)


def env_command(variables):
    """Return the replacement for `kubectl exec`."""
    return shlex.join(["env", *(f"{name}={value}" for name, value in variables.items())])


@contextmanager
def running_service_pods(guide, server, folder):
    """Run a process for each generation of the service's Deployment, and let `kubectl exec` reach it.

    The server must not run the Deployment controller. Each process logs to `folder`/pod-GENERATION.log.
    """
    objects = Objects(server)
    prefix = folder / "exec"
    guide.stand_in(
        "kubectl",
        f'[[ " $* " == *" exec "* ]] || exec {program("kubectl")} "$@"\n'
        f'while [ "$1" != -- ]; do shift; done; shift; exec sh {prefix} "$@"',
    )
    running = None

    def reconcile():
        nonlocal running
        live = objects.get(SERVICE)
        generation = live and live["metadata"]["generation"]
        if generation != running:
            pod.close()
            running = generation
            if live:
                variables = emulate_pod(guide, server, folder / f"pod-{generation}")
                command = env_command(variables | {"GITOPS_ROLLOUT_METRICS_LISTEN": f"127.0.0.1:{port}"})
                prefix.write_text(f'exec {command} "$@"')
                process = Process(
                    ["sh", str(prefix), f"{BIN}/gitops-rollout", "run"], folder / f"pod-{generation}.log"
                )
                process.start()
                pod.callback(process.end)
        with suppress(requests.ConnectionError):
            if live and requests.get(f"http://127.0.0.1:{port}/readyz", timeout=60).ok:
                counts = dict.fromkeys(
                    ("replicas", "updatedReplicas", "readyReplicas", "availableReplicas"), 1
                )
                objects.patch(
                    live, {"status": {"observedGeneration": generation, **counts}}, "kubelet", "/status"
                )

    with reserve_port() as port, ExitStack() as pod, repeating(reconcile, 1):
        yield
