"""Verify certificates as kubectl and Git do: by their chain, name and dates.

Python and urllib3 also demand extensions that many private authorities leave out, such as those of older
clusters, and a cluster's authority is hard to replace.
"""

import ssl
from pathlib import Path

from urllib3 import HTTPSConnectionPool, PoolManager
from urllib3.connection import HTTPSConnection
from urllib3.util import create_urllib3_context, resolve_cert_reqs


def create_tls_context(
    ca_file: str | Path | None, purpose: ssl.Purpose = ssl.Purpose.SERVER_AUTH
) -> ssl.SSLContext:
    """Trust the certificates in `ca_file`. Without one, a client trusts the system's authorities."""
    context = ssl.create_default_context(purpose, cafile=ca_file)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context


def accept_private_authorities(manager: PoolManager) -> None:
    """Let the manager's new connections verify certificates like `create_tls_context`."""
    # A SOCKS proxy has pools of its own.
    if manager.pool_classes_by_scheme["https"] is HTTPSConnectionPool:
        manager.pool_classes_by_scheme = {**manager.pool_classes_by_scheme, "https": _Pool}


class _Connection(HTTPSConnection):
    def connect(self) -> None:
        # urllib3 adds the authorities to the context. A shared one would go on trusting a removed authority.
        self.ssl_context = create_urllib3_context(cert_reqs=resolve_cert_reqs(self.cert_reqs))
        self.ssl_context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if not (self.ca_certs or self.ca_cert_dir or self.ca_cert_data):
            self.ssl_context.load_default_certs()
        super().connect()


class _Pool(HTTPSConnectionPool):
    ConnectionCls = _Connection
