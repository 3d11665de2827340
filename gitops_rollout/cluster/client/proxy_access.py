"""Translate a kubeconfig context into the probe's way through the API server."""

import ssl

from requests.utils import should_bypass_proxies

from gitops_rollout.api.errors import BadSettings, ClusterUnavailable
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.client.connection import load_client_configuration, path_segment
from gitops_rollout.infra.net.pod_proxy import PodProxy
from gitops_rollout.infra.net.tls import create_tls_context


def load_pod_proxy(settings: ClusterSettings, namespace: str) -> PodProxy | None:
    """Return None without usable credentials, which the pass reports anyway."""
    try:
        config = load_client_configuration(settings)
        tls = create_tls_context(config.ssl_ca_cert)
        if config.cert_file:
            tls.load_cert_chain(config.cert_file, config.key_file)
    except BadSettings, ClusterUnavailable, OSError:
        return None
    if not config.verify_ssl:
        tls.check_hostname = False
        tls.verify_mode = ssl.CERT_NONE
    token = config.auth_settings().get("BearerToken")
    return PodProxy(
        pods_url=f"{config.host}/api/v1/namespaces/{path_segment(namespace)}/pods",
        tls=tls,
        headers={"Authorization": str(token["value"])} if token else {},
        server_name=config.tls_server_name,
        http_proxy=None if should_bypass_proxies(config.host, None) else config.proxy,
    )
