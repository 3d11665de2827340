"""Verify the certificate of a model server, which may come from a private authority."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from gitops_rollout.api.errors import CredentialsRefused

if TYPE_CHECKING:
    from ssl import SSLContext


@dataclass(frozen=True, slots=True)
class Tls:
    context: SSLContext
    server_name: str | None = None
    """The name in the server's certificate, if it is not that of the URL."""


def load_tls(ca_file: str | None, server_name: str | None, *, checks_name: bool = True) -> Tls:
    """Trust the certificates in `ca_file`, or else the system's authorities. Raises CredentialsRefused."""
    from gitops_rollout.infra.net.tls import create_tls_context  # noqa: PLC0415  # loads urllib3

    try:
        context = create_tls_context(ca_file)
    except OSError, ValueError:
        raise CredentialsRefused(f"{ca_file} cannot be read, or has no certificate in PEM format") from None
    context.check_hostname = checks_name
    return Tls(context, server_name)
