"""Cache what the node needs, while there is still a network: its programs, and the images' file systems."""

import json
import subprocess
from pathlib import Path

from tests.programs import cached, install
from tests.project.dockerfile import base_folder, build_image, instructions
from tests.servers.prometheus import fetch

CACHE = cached("node")
BASE_LAYER = CACHE / "base.tar"
SERVICE_LAYER = CACHE / "service.tar"
SERVICE_CONFIG = CACHE / "service.json"
MODEL = CACHE / "chat.gguf"


def pack(root: Path, layer: Path) -> None:
    subprocess.run(["tar", "--create", "--numeric-owner", "--file", layer, "-C", root, "."], check=True)


def main() -> None:
    for name in ("kubelet", "kube-proxy", "upstream-prometheus"):
        install(name)
    for package in ("containerd", "runc", "containernetworking-plugins"):
        if not (CACHE / package).is_dir():
            fetch(CACHE / package, package)
    pack(base_folder(), BASE_LAYER)
    with build_image() as image:
        pack(image.root, SERVICE_LAYER)
    config = {
        "Entrypoint": json.loads(dict(instructions())["ENTRYPOINT"]),
        "Cmd": json.loads(dict(instructions())["CMD"]),
        "Env": [f"{name}={value}" for name, value in image.environment.items()],
        "User": image.user,
        "WorkingDir": image.folder,
    }
    SERVICE_CONFIG.write_text(json.dumps(config), encoding="utf-8")


if __name__ == "__main__":
    main()
