"""HelmReleases, Applications and the documents that make a pipeline render them."""

import yaml

FLUX_SOURCE = "source.toolkit.fluxcd.io/v1"


def document(api_version, kind, name="chat", namespace="serving", **fields):
    metadata = {"name": name, "namespace": namespace} if namespace else {"name": name}
    return "---\n" + yaml.safe_dump({"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields})


def opt_in(kind="HelmRelease", **origin):
    pins = [{"name": "llm", "version": "0.1.0"}]
    spec = {"from": {"kind": kind, **origin}, "pinnedVersions": pins}
    return document("gitops-rollout.io/v1alpha1", "ChartRelease", spec=spec)


def helm_release(namespace="serving", **spec):
    return document(
        "helm.toolkit.fluxcd.io/v2", "HelmRelease", "chat", namespace, spec={"interval": "10m", **spec}
    )


def remote_release(url, version="0.1.0", namespace="serving", **spec):
    """Return a HelmRelease and its source."""
    if url.startswith("oci"):
        source = {"url": f"{url}/llm", "ref": {"tag": version}, "insecure": True, "interval": "10m"}
        release = helm_release(namespace, chartRef={"kind": "OCIRepository", "name": "llm"}, **spec)
        return release + document(FLUX_SOURCE, "OCIRepository", "llm", namespace, spec=source)
    chart = {"chart": "llm", "version": version, "sourceRef": {"kind": "HelmRepository", "name": "llm"}}
    source = document(FLUX_SOURCE, "HelmRepository", "llm", namespace, spec={"url": url})
    return helm_release(namespace, chart={"spec": chart}, **spec) + source


def application(*sources, **spec):
    spec |= {"sources": [*sources], "destination": {"namespace": "serving"}}
    return document("argoproj.io/v1alpha1", "Application", namespace="argocd", spec=spec)


def kustomization(*resources, post_build=None, **fields):
    if post_build is not None:
        fields["metadata"] = {"annotations": {"gitops-rollout.io/post-build": yaml.safe_dump(post_build)}}
    return yaml.safe_dump({"resources": [*resources], **fields})
