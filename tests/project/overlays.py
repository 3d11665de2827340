"""The kustomizations in deploy/ that install the service."""

from tests.project.checkout import ROOT, checkout_files

OVERLAYS = sorted(path.parent for path in checkout_files("deploy/overlays/*/kustomization.yaml"))
SERVICES = [ROOT / "deploy/base", *OVERLAYS]
