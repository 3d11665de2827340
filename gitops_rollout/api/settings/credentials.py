"""The settings for Git credentials, webhook secrets, access tokens and commit signing.

Secrets and keys never appear in the settings file; it only names the file or environment variable that holds
them.
"""

from dataclasses import dataclass
from typing import Annotated

from pydantic import BeforeValidator, Field, model_validator

from gitops_rollout.api.settings.field_types import Line, LocalPath, Text
from gitops_rollout.api.value_model import ValueModel


@dataclass(frozen=True, slots=True)
class Secret:
    """A reference to a secret: either a file or an environment variable. It is read at each use."""

    file: str | None = None
    env: str | None = None


def optional_secret(file: str | None, env: str | None) -> Secret | None:
    """Return a reference to a secret; None if neither a file nor a variable is named."""
    return Secret(file, env) if file or env else None


def _number_as_text(value: object) -> object:
    return str(value) if type(value) is int else value


class GitHubApp(ValueModel):
    """A GitHub App that is installed on the repository."""

    id: Annotated[Line, BeforeValidator(_number_as_text)] = Field(
        description="The app's client ID, or its number."
    )
    key_file: LocalPath = Field(description="A file with the app's private key.")


class Credentials(ValueModel):
    """Where to read the credentials for one Git remote."""

    username_file: LocalPath | None = Field(
        default=None, description="A file with the HTTPS user name, if the server needs one."
    )
    username_env: Text | None = Field(
        default=None, description="An environment variable with the user name, instead of usernameFile."
    )
    password_file: LocalPath | None = Field(
        default=None, description="A file with the HTTPS token or password."
    )
    password_env: Text | None = Field(
        default=None, description="An environment variable with the token, instead of passwordFile."
    )
    github_app: GitHubApp | None = Field(
        default=None, description="Authenticate as a GitHub App, instead of with a password."
    )
    ssh_key_file: LocalPath | None = Field(
        default=None, description="A file with a private SSH key. Needs knownHostsFile."
    )
    known_hosts_file: LocalPath | None = Field(
        default=None, description="A file with the SSH server's host key. Other hosts are refused."
    )

    @model_validator(mode="after")
    def _check_combination(self) -> Credentials:
        if (self.username_file and self.username_env) or (self.password_file and self.password_env):
            raise ValueError("a secret comes from a file or from an environment variable, not from both")
        if self.github_app and (self.password_file or self.password_env):
            raise ValueError("githubApp creates its own token; remove the password")
        if self.ssh_key_file and not self.known_hosts_file:
            raise ValueError("sshKeyFile needs knownHostsFile, to verify the server's host key")
        return self

    @property
    def username(self) -> Secret | None:
        return optional_secret(self.username_file, self.username_env)

    @property
    def password(self) -> Secret | GitHubApp | None:
        return self.github_app or optional_secret(self.password_file, self.password_env)


class WebhookSettings(ValueModel):
    """Where to read the secret that forges sign webhooks with."""

    secret_file: LocalPath | None = Field(
        default=None, description="A file with the secret of the forge's webhook."
    )
    secret_env: Text | None = Field(
        default=None, description="An environment variable with the secret, instead of secretFile."
    )

    @model_validator(mode="after")
    def _require_one_secret(self) -> WebhookSettings:
        if bool(self.secret_file) is bool(self.secret_env):
            raise ValueError("name a secretFile or a secretEnv")
        return self

    @property
    def secret(self) -> Secret:
        """Return the reference to the secrets, of which there is one per line."""
        return Secret(self.secret_file, self.secret_env)


class AuthSettings(ValueModel):
    """Where to read the access tokens for the dashboard and the API."""

    token_file: LocalPath | None = Field(
        default=None, description="A file with the accepted tokens, one per line."
    )
    token_env: Text | None = Field(
        default=None, description="An environment variable with the tokens, instead of tokenFile."
    )

    @model_validator(mode="after")
    def _require_one_token_source(self) -> AuthSettings:
        if (self.token_file is None) is (self.token_env is None):
            raise ValueError("name either tokenFile or tokenEnv")
        return self

    @property
    def tokens(self) -> Secret:
        return Secret(self.token_file, self.token_env)


class CredentialsPair(ValueModel):
    """The credentials for the source and for the output repository."""

    source: Credentials | None = Field(
        default=None, description="Credentials that may read the source repository."
    )
    output: Credentials | None = Field(
        default=None, description="Credentials that may push to the output repository."
    )


class Signing(ValueModel):
    """The private key that signs our commits."""

    ssh_key_file: LocalPath | None = Field(
        default=None, description="A file with a private SSH key that has no passphrase."
    )
    gpg_key_file: LocalPath | None = Field(
        default=None, description="A file from `gpg --armor --export-secret-keys`, instead of sshKeyFile."
    )
    gpg_passphrase_file: LocalPath | None = Field(
        default=None, description="A file with the passphrase of gpgKeyFile, if it has one."
    )

    @model_validator(mode="after")
    def _require_one_key(self) -> Signing:
        if bool(self.ssh_key_file) is bool(self.gpg_key_file):
            raise ValueError("name an sshKeyFile or a gpgKeyFile")
        if self.gpg_passphrase_file and not self.gpg_key_file:
            raise ValueError(
                "gpgPassphraseFile is for a gpgKeyFile; an SSH signing key must have no passphrase"
            )
        return self

    @property
    def key_file(self) -> str:
        return self.gpg_key_file or self.ssh_key_file or ""


class Signers(ValueModel):
    """The public keys that may sign commits of the source."""

    allowed_signers_file: LocalPath | None = Field(
        default=None, description="A file with the allowed SSH signers; see `man ssh-keygen`."
    )
    gpg_keys_file: LocalPath | None = Field(default=None, description="A file with exported public GPG keys.")

    @model_validator(mode="after")
    def _require_signers(self) -> Signers:
        if not (self.allowed_signers_file or self.gpg_keys_file):
            raise ValueError("name an allowedSignersFile (SSH), a gpgKeysFile, or both")
        return self
