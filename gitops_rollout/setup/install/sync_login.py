"""Create and save a read-only Git login for Flux or Argo CD. The service's credentials are never reused."""

import base64
import os
import secrets
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from urllib.parse import urlsplit

from gitops_rollout.api.errors import Refused, RolloutError
from gitops_rollout.api.json_values import Object, name_of
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.api.settings.locations import repository_id
from gitops_rollout.api.settings.settings import OutputSettings, Pipeline, Settings, SourceSettings
from gitops_rollout.api.settings.source_forge import source_forge
from gitops_rollout.forge.providers.credentials import ReadLogin
from gitops_rollout.forge.providers.read_logins import (
    create_deploy_key,
    create_token,
    read_host_keys,
)
from gitops_rollout.service.pipeline.connections import connect_forge
from gitops_rollout.setup.deploy.plan import SitePlan, SyncLogin
from gitops_rollout.setup.deploy.sync import READ_SECRET, SyncTool
from gitops_rollout.setup.install.admin import as_administrator
from gitops_rollout.setup.install.folder import FIELD_MANAGER, read_objects, save_object
from gitops_rollout.setup.sync_secrets import (
    ARGOCD_SECRET_TYPE,
    Access,
    assess_login,
    is_http,
    is_offered,
    read_login,
    select_argocd_secrets,
)

_USABLE = (Access.READ, Access.UNTESTED)
_GITEA_HINT = "Gitea creates one only if ADMIN_TOKEN is a site administrator's, and has the scope write:user"


@dataclass(frozen=True)
class LoginInstaller:
    site: SitePlan
    plan: SyncLogin
    settings: Settings
    ask: Callable[[str], str]
    """Asks the user for a secret. Returns "" if nobody can answer."""

    @property
    def tool(self) -> SyncTool:
        return SyncTool(self.plan.tool)

    @property
    def is_due(self) -> bool:
        """Whether the Secret that `install` manages is needed, and is missing, unfit or being replaced."""
        if not self.plan.secret.endswith(READ_SECRET):
            return False
        own = next((secret for secret in self._secrets if name_of(secret) == self.plan.secret), None)
        if own is not None:
            return self._is_given or self._assess(read_login(own)) not in _USABLE
        return not self._secrets and (self.tool is SyncTool.FLUX or not self._is_public)

    def list_other_logins(self) -> Iterator[tuple[str, Access]]:
        """Yield the user's own Secrets with which the tool reads the repository. They stay as they are."""
        for secret in self._secrets:
            if not name_of(secret).endswith(READ_SECRET):
                try:
                    access = self._assess(read_login(secret))
                except RolloutError:  # the tool may use an address that only the cluster reaches
                    continue
                yield f"{self.plan.namespace}/{name_of(secret)}", access

    def install(self) -> str:
        """Return a line for the user. Raises RolloutError."""
        was_shared = any(self._assess(read_login(secret)) is Access.SERVICE for secret in self._secrets)
        files = self._read_server_files()
        login = self._read_given() if self._is_given else self._create_or_ask()
        if (access := self._assess(login)) not in _USABLE:
            raise Refused(f"the login for {self.tool.display_name} {access.value}. {self._remedy}")
        for value, manager in self._build_objects(login, files):
            save_object(self.site, value, manager)
        return (
            f"{self.tool.display_name} had the service's credentials, so rotate those." if was_shared else ""
        )

    @cached_property
    def _pipeline(self) -> Pipeline:
        return next(each for each in self.settings.pipelines if each.name == self.plan.pipeline)

    @property
    def _repository(self) -> SourceSettings | OutputSettings:
        return self._pipeline.source if self.plan.is_source else self._pipeline.output

    @property
    def _forge(self) -> ForgeSettings | None:
        return source_forge(self._pipeline) if self.plan.is_source else self._pipeline.forge

    @property
    def _ca_file(self) -> str | None:
        return os.environ.get("READ_CA_FILE") or self._repository.ca_file

    @property
    def variable(self) -> str:
        """The one with which the user supplies the login."""
        return "READ_TOKEN_FILE" if is_http(self.plan.url) else "READ_KEY_FILE"

    @property
    def _is_given(self) -> bool:
        return bool(os.environ.get(self.variable))

    @property
    def _remedy(self) -> str:
        kind = "token" if is_http(self.plan.url) else "private SSH key"
        remedy = f"Set {self.variable} to a file with a {kind} that can only read {self.plan.url}"
        if is_http(self._repository.url) and not is_http(self.plan.url):
            return f"{remedy}. For a token, set READ_TOKEN_FILE, and write the folder again with `init`"
        return remedy

    @property
    def _is_public(self) -> bool:
        return is_http(self.plan.url) and is_offered("git-upload-pack", self._tested_url, None, self._ca_file)

    @property
    def _tested_url(self) -> str:
        """The tool's own address may resolve only in the cluster."""
        own = self._repository.url
        return own if is_http(own) and is_http(self.plan.url) else self.plan.url

    @cached_property
    def _secrets(self) -> list[Object]:
        namespace = f"--namespace={self.plan.namespace}"
        if self.tool is SyncTool.FLUX:
            return (
                read_objects(self.site, namespace, f"secret/{self.plan.secret}") if self.plan.secret else []
            )
        labelled = read_objects(self.site, namespace, "secrets", f"--selector={ARGOCD_SECRET_TYPE}")
        return select_argocd_secrets(labelled, self.plan.url)

    def _assess(self, login: ReadLogin | None) -> Access:
        if login is None:
            return Access.UNTESTED
        return assess_login(login, self._tested_url, self._ca_file, self.settings.pipelines)

    def _read_given(self) -> ReadLogin:
        content = _read_file(os.environ[self.variable])
        return ReadLogin(content.strip() if is_http(self.plan.url) else content)

    def _create_or_ask(self) -> ReadLogin:
        forge = self._forge
        try:
            return self._create(forge)
        except RolloutError as error:
            is_gitea = forge and forge.kind in (ForgeKind.GITEA, ForgeKind.FORGEJO) and is_http(self.plan.url)
            hint = f". {_GITEA_HINT}" if is_gitea else ""
            cause = f"no read-only login could be created for {self.tool.display_name}: {error}{hint}"
        if is_http(self.plan.url) and (
            token := self.ask(f"{cause}.\nA token that can only read {self.plan.url}")
        ):
            return ReadLogin(token.strip())
        raise Refused(f"{cause}. {self._remedy}")

    def _create(self, forge: ForgeSettings | None) -> ReadLogin:
        if forge is None:
            raise Refused("the settings name no forge")
        timeout = self.settings.timeout
        name = f"gitops-rollout-{self.tool}-{secrets.token_hex(4)}"
        creator = as_administrator(forge)
        if not is_http(self.plan.url):
            return create_deploy_key(creator, name, timeout)
        with closing(connect_forge(forge, self._repository.branch, timeout)) as client:
            return create_token(creator, client.own_login(), name, timeout)

    def _read_server_files(self) -> dict[str, str]:
        """Return the files by which the tool verifies the server, under Flux's keys."""
        if is_http(self.plan.url):
            return {"ca.crt": _read_file(self._ca_file)} if self._ca_file else {}
        if self.tool is not SyncTool.FLUX:
            return {}  # Argo CD has one list of hosts for all repositories
        credentials = self._repository.credentials
        if file := os.environ.get("KNOWN_HOSTS_FILE") or (credentials and credentials.known_hosts_file):
            return {"known_hosts": _read_file(file)}
        if keys := self._forge and read_host_keys(self._forge, self.settings.timeout):
            host = repository_id(self.plan.url).partition("/")[0]
            return {"known_hosts": "".join(f"{host} {key}\n" for key in keys)}
        raise Refused(f"Flux needs the host key of {self.plan.url}. Set KNOWN_HOSTS_FILE to a file with it")

    def _build_objects(self, login: ReadLogin, files: dict[str, str]) -> Iterator[tuple[Object, str]]:
        """Yield each with its field manager."""
        is_flux = self.tool is SyncTool.FLUX
        if is_http(self.plan.url):
            data = {"username": login.username, "password": login.secret}
        else:
            data = {"identity" if is_flux else "sshPrivateKey": login.secret}
        metadata: Object = {"name": self.plan.secret, "namespace": self.plan.namespace}
        if is_flux:
            data |= files
        else:
            data["url"] = self.plan.url
            metadata["labels"] = {ARGOCD_SECRET_TYPE: "repository"}
            if "ca.crt" in files:
                host = urlsplit(self.plan.url).hostname or ""
                shared: Object = {"name": "argocd-tls-certs-cm", "namespace": self.plan.namespace}
                # A manager for each host, or the next apply would remove this one's certificate.
                yield _build("ConfigMap", shared, {host: files["ca.crt"]}), f"{FIELD_MANAGER}-{host}"
        encoded: Object = {key: base64.b64encode(value.encode()).decode() for key, value in data.items()}
        yield _build("Secret", metadata, encoded), FIELD_MANAGER


def _build(kind: str, metadata: Object, data: Object) -> Object:
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, "data": data}


def _read_file(path: str) -> str:
    try:
        return Path(path).expanduser().read_text(encoding="utf-8")
    except (OSError, UnicodeError) as error:
        raise Refused(f"{path} cannot be read: {getattr(error, 'strerror', 'it is not UTF-8')}") from None
