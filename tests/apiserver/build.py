"""make apiserver: build the API server that the tests talk to, once, into a cache outside the checkout.

It takes minutes, and is built again when its module changes. KUBEBUILDER_ASSETS is taken instead where it
names a folder with kube-apiserver in it.
"""

import os
import re
from pathlib import Path

import pytest

from tests.built import go_build, make, place_of

MODULE = Path(__file__).parent
NAME = "kube-apiserver"
COMMAND = "make apiserver"
_VERSION = re.compile(r"k8s\.io/kubernetes v1\.(\d+)\.(\d+)")


def place() -> Path:
    """Give where the binary of this module belongs, whether it is there or not."""
    assets = os.environ.get("KUBEBUILDER_ASSETS")
    if assets and (Path(assets) / NAME).is_file():
        return Path(assets) / NAME
    return place_of(MODULE, NAME)


def controllers() -> list[str]:
    """Give the command of the controller manager: one beside the API server, else that of our own module."""
    beside = place().with_name("kube-controller-manager")
    if beside.is_file():
        return [str(beside)]
    if not place_of(MODULE, NAME).is_file():
        pytest.skip(f"KUBEBUILDER_ASSETS has no kube-controller-manager: KUBEBUILDER_ASSETS= {COMMAND}")
    return [str(place_of(MODULE, NAME)), "controllers"]


def build(target: Path) -> None:
    """Build the binary."""
    minor, patch = _VERSION.findall((MODULE / "go.mod").read_text(encoding="utf-8"))[0]
    stamp = "k8s.io/component-base/version."
    flags = f"-s -w -X {stamp}gitVersion=v1.{minor}.{patch} -X {stamp}gitMajor=1 -X {stamp}gitMinor={minor}"
    go_build(MODULE, target, ["-ldflags", flags])


def main() -> None:
    """Build what is missing, and say where it is."""
    target = place()
    if not target.is_file():
        print(f"building {NAME} into {target.parent}: some minutes, once", flush=True)
        make(target, build)
    print(target)


if __name__ == "__main__":
    main()
