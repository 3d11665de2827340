"""Find and install the programs that tests run, such as kubectl, the API server and Gitea.

`python -m tests.programs NAME...` installs conda-forge's builds into the user's cache, with micromamba. A
program that is not in the cache is taken from the PATH. A test that needs a missing program is skipped,
unless `.ci/run` has set GITOPS_ROLLOUT_REQUIRE_PROGRAMS.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NoReturn

import pytest

PACKAGES = {
    "kubectl": "kubernetes-client=1.34.3",
    "kustomize": "kustomize=5.8.1",
    "helm": "kubernetes-helm=4.2.0",
    "helm3": "kubernetes-helm=3.19.0",
    "kube-apiserver": "kubernetes-server=1.34.3",
    "kube-controller-manager": "kubernetes-server=1.34.3",
    "kube-scheduler": "kubernetes-server=1.34.3",
    "kubelet": "kubernetes-node=1.34.3",
    "kube-proxy": "kubernetes-node=1.34.3",
    # Debian's Prometheus, which the other tests run, cannot discover pods.
    "upstream-prometheus": "prometheus=2.34.0",
    "etcd": "etcd=3.4.16",
    "gitea": "gitea=1.25.5",
    "traefik": "traefik=3.7.1",
    "actionlint": "actionlint=1.7.12",
    "llama-server": "llama.cpp=9222",
    "ollama": "ollama=0.24.0",
}
_DYNAMICALLY_LINKED = {"llama-server", "ollama"}
_ONLY_BY_NAME = {"kubelet", "kube-proxy", "upstream-prometheus"}
_PACKAGED_NAMES = {"helm3": "helm", "upstream-prometheus": "prometheus"}


def cached(name: str) -> Path:
    """Return the path of a folder in the user's cache; it need not exist."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    return cache / "gitops-rollout" / name


def folder_of(name: str) -> Path:
    return cached(PACKAGES[name].replace("=", "-"))


def missing(reason: str) -> NoReturn:
    """Skip the test or its module, or fail where every program is required."""
    if os.environ.get("GITOPS_ROLLOUT_REQUIRE_PROGRAMS"):
        pytest.fail(reason)
    pytest.skip(reason, allow_module_level=True)


def program(name: str) -> str:
    """Return the path of a program. GITEA and KUBEBUILDER_ASSETS select other releases of the servers."""
    if name == "gitea" and os.environ.get("GITEA"):
        return os.environ["GITEA"]
    folders = [os.environ.get("KUBEBUILDER_ASSETS"), str(folder_of(name)), os.environ.get("PATH")]
    path = shutil.which(name, path=os.pathsep.join(filter(None, folders)))
    return path or missing(f"{name} is missing: run `make programs`, or put it on the PATH")


def create_conda_prefix(prefix: Path, *arguments: str) -> None:
    """Install packages of conda-forge into a new folder."""
    options = ["--yes", "--quiet", "--override-channels", "--channel", "conda-forge"]
    subprocess.run(["micromamba", "create", *options, "--prefix", prefix, *arguments], check=True)


def create_engine_environment(folder: Path) -> None:
    """Create a Python environment for a model server. Some of their packages have no build for our Python."""
    shutil.rmtree(folder, ignore_errors=True)
    create_conda_prefix(folder, "python=3.13", "pip")


def install(name: str) -> None:
    """Install a program into the cache. It appears there only when it is complete."""
    folder = folder_of(name)
    if (folder / name).is_file():
        return
    if shutil.which("micromamba") is None:
        if shutil.which(name) is None:
            print(f"{name} is missing: install micromamba, or put {name} on the PATH", file=sys.stderr)
        return
    folder.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=folder) as scratch:
        prefix = Path(scratch, "conda")
        options = [] if name in _DYNAMICALLY_LINKED else ["--no-deps"]
        create_conda_prefix(prefix, PACKAGES[name], *options)
        if name in _DYNAMICALLY_LINKED:
            shutil.rmtree(folder / "conda", ignore_errors=True)
            prefix.rename(folder / "conda")
            (folder / name).symlink_to(f"conda/bin/{name}")
        else:
            (prefix / "bin" / _PACKAGED_NAMES.get(name, name)).rename(folder / name)


if __name__ == "__main__":
    for wanted in sys.argv[1:] or sorted(PACKAGES.keys() - _ONLY_BY_NAME):
        install(wanted)
