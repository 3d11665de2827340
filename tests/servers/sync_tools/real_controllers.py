"""Run the real controllers of Flux or Argo CD. CONTRIBUTING.md lists the variables that name them.

Argo CD's application controller always listens on every address, so they run only under `tests/e2e/isolated`.
"""

import json
import os
import shutil
import subprocess
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import yaml

from tests.servers.api_server import ApiServer, Process, wait_until
from tests.servers.ports import reserve_port
from tests.upstream.pod_process import is_listening, path_from, require_isolation

_CRD_VARIABLES = {"flux": ("FLUX_SOURCE_CRDS", "FLUX_KUSTOMIZE_CRDS"), "argocd": ("ARGOCD_CRDS",)}
_HOST = "127.0.0.1"
Commands = Mapping[str, tuple[int, list[str]]]
"""By program: a port on which it listens once it has started, and its variables and command line."""


def read_crds(name: str) -> list[Any]:
    """Return the tool's CRDs, or skip the test."""
    variables = [*_CRD_VARIABLES[name]]
    if name == "flux" and "FLUX_HELM_CONTROLLER" in os.environ:
        variables.append("FLUX_HELM_CRDS")
    files = [file for variable in variables for file in sorted(path_from(variable).glob("*.yaml"))]
    values = (value for file in files for value in yaml.load_all(file.read_bytes(), yaml.CSafeLoader))
    return [value for value in values if value and value.get("kind") == "CustomResourceDefinition"]


@contextmanager
def run_controllers(name: str, server: ApiServer, folder: Path, authority: bytes) -> Iterator[None]:
    require_isolation()
    kubeconfig = server.kubeconfig() | {"current-context": "test"}
    kubeconfig["contexts"][0]["context"]["namespace"] = "argocd" if name == "argocd" else "flux-system"
    (folder / "kubeconfig").write_text(json.dumps(kubeconfig))
    with ExitStack() as stack:
        # Short, because it holds a Unix socket.
        scratch = stack.enter_context(TemporaryDirectory(dir="/tmp"))
        variables = [f"HOME={folder}", f"TMPDIR={scratch}", f"KUBECONFIG={folder / 'kubeconfig'}"]
        variables.append(f"PATH={folder}:{os.environ['PATH']}")
        if authority:
            for host in (_HOST, "localhost"):  # Argo CD looks a certificate up by the host's name
                (folder / host).write_bytes(authority)
            variables += [f"SSL_CERT_FILE={folder / _HOST}", f"ARGOCD_TLS_DATA_PATH={folder}"]
        build_commands = _flux_commands if name == "flux" else _argocd_commands
        commands = build_commands(folder, Path(scratch), lambda: stack.enter_context(reserve_port()))
        for program, (port, command) in commands.items():
            process = Process(["env", "-i", *variables, *command], folder / f"{program}.log")
            process.start()
            stack.callback(process.end)
            wait_until(lambda port=port, process=process: is_listening(port) or process.has_ended)
            assert not process.has_ended, process.log.read_text()[-1000:]
        yield


def _flux_commands(folder: Path, scratch: Path, new_port: Callable[[], int]) -> Commands:
    storage, health = new_port(), new_port()
    (folder / "artifacts").mkdir(exist_ok=True)
    source = [
        str(path_from("FLUX_SOURCE_CONTROLLER")),
        "--metrics-addr=0",
        f"--health-addr={_HOST}:{new_port()}",
        f"--storage-path={folder / 'artifacts'}",
        f"--storage-addr={_HOST}:{storage}",
        f"--storage-adv-addr={_HOST}:{storage}",
    ]
    kustomize = [
        str(path_from("FLUX_KUSTOMIZE_CONTROLLER")),
        "--metrics-addr=0",
        f"--health-addr={_HOST}:{health}",
        "--requeue-dependency=2s",
    ]
    commands = {"source-controller": (storage, source), "kustomize-controller": (health, kustomize)}
    if binary := os.environ.get("FLUX_HELM_CONTROLLER"):
        port = new_port()
        flags = ["--metrics-addr=0", f"--health-addr={_HOST}:{port}", "--requeue-dependency=2s"]
        commands["helm-controller"] = (port, [binary, *flags])
    return commands


def _argocd_commands(folder: Path, scratch: Path, new_port: Callable[[], int]) -> Commands:
    # Git asks `argocd` on the PATH for credentials.
    (folder / "argocd").unlink(missing_ok=True)
    (folder / "argocd").symlink_to(path_from("ARGOCD_BINARY"))
    # The repo server runs this script of Argo CD's image for every commit.
    Path(shutil.copyfile(path_from("ARGOCD_VERIFY_SCRIPT"), folder / "git-verify-wrapper.sh")).chmod(0o755)
    redis, repositories, metrics, probe = (new_port() for _ in range(4))
    variables = [
        "ARGOCD_FAKE_IN_CLUSTER=true",
        "ARGOCD_GPG_ENABLED=false",
        f"ARGOCD_ASK_PASS_SOCK={scratch / 'ask-pass'}",
        f"ARGOCD_PLUGINSOCKFILEPATH={scratch}",
    ]
    usage = subprocess.check_output(
        ["env", "ARGOCD_BINARY_NAME=argocd-repo-server", folder / "argocd", "--help"], text=True
    )
    no_client_ca = " --client-ca-path=" if "--client-ca-path" in usage else ""  # 3.4 lacks the flag
    flags = {
        "repo-server": (
            repositories,
            f"--address={_HOST} --port={repositories} --metrics-address={_HOST} --metrics-port={new_port()} "
            f"--redis={_HOST}:{redis} --disable-tls{no_client_ca}",
        ),
        "application-controller": (
            metrics,
            f"--metrics-port={metrics} --redis={_HOST}:{redis} "
            f"--repo-server={_HOST}:{repositories} --repo-server-plaintext",
        ),
        "applicationset-controller": (
            probe,
            f"--metrics-addr=0 --probe-addr={_HOST}:{probe} --webhook-addr={_HOST}:{new_port()} "
            f"--argocd-repo-server={_HOST}:{repositories} --repo-server-plaintext",
        ),
    }
    cache = [
        str(path_from("ARGOCD_REDIS")),
        "--bind",
        _HOST,
        "--port",
        str(redis),
        "--save",
        "",
        "--dir",
        str(scratch),
    ]
    return {"redis": (redis, cache)} | {
        program: (
            port,
            [*variables, f"ARGOCD_BINARY_NAME=argocd-{program}", str(folder / "argocd"), *line.split()],
        )
        for program, (port, line) in flags.items()
    }
