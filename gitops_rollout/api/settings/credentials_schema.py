"""Validate the settings for Git credentials, webhook secrets and commit signing.

Secrets and keys never appear in the settings file; it only names the file or environment variable that holds
them.
"""

from typing import Annotated

from pydantic import BeforeValidator, Field, model_validator

from gitops_rollout.api.settings.field_types import Line, LocalPath, StrictModel, Text
from gitops_rollout.api.settings.settings import Credentials, GitHubApp, Secret, Signers, Signing


def _number_as_text(value: object) -> object:
    return str(value) if type(value) is int else value


class GitHubAppModel(StrictModel):
    """A GitHub App that is installed on the repository."""

    id: Annotated[Line, BeforeValidator(_number_as_text)] = Field(
        description="The app's client ID, or its number."
    )
    key_file: LocalPath = Field(description="A file with the app's private key.")


class CredentialsModel(StrictModel):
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
    github_app: GitHubAppModel | None = Field(
        default=None, description="Authenticate as a GitHub App, instead of with a password."
    )
    ssh_key_file: LocalPath | None = Field(
        default=None, description="A file with a private SSH key. Needs knownHostsFile."
    )
    known_hosts_file: LocalPath | None = Field(
        default=None, description="A file with the SSH server's host key. Other hosts are refused."
    )

    @model_validator(mode="after")
    def _check_combination(self) -> CredentialsModel:
        if (self.username_file and self.username_env) or (self.password_file and self.password_env):
            raise ValueError("a secret comes from a file or from an environment variable, not from both")
        if self.github_app and (self.password_file or self.password_env):
            raise ValueError("githubApp creates its own token; remove the password")
        if self.ssh_key_file and not self.known_hosts_file:
            raise ValueError("sshKeyFile needs knownHostsFile, to verify the server's host key")
        return self


class WebhooksModel(StrictModel):
    """Where to read the secret that forges sign webhooks with."""

    secret_file: LocalPath | None = Field(
        default=None, description="A file with the secret of the forge's webhook."
    )
    secret_env: Text | None = Field(
        default=None, description="An environment variable with the secret, instead of secretFile."
    )

    @model_validator(mode="after")
    def _require_one_secret(self) -> WebhooksModel:
        if bool(self.secret_file) is bool(self.secret_env):
            raise ValueError("name a secretFile or a secretEnv")
        return self


class CredentialsPairModel(StrictModel):
    """The credentials for the source and for the output repository."""

    source: CredentialsModel | None = Field(
        default=None, description="Credentials that may read the source repository."
    )
    output: CredentialsModel | None = Field(
        default=None, description="Credentials that may push to the output repository."
    )


def credentials_from_model(model: CredentialsModel | None) -> Credentials | None:
    if model is None:
        return None
    app = model.github_app
    return Credentials(
        username=optional_secret(model.username_file, model.username_env),
        password=GitHubApp(app.id, app.key_file)
        if app
        else optional_secret(model.password_file, model.password_env),
        ssh_key_file=model.ssh_key_file,
        known_hosts_file=model.known_hosts_file,
    )


def optional_secret(file: str | None, env: str | None) -> Secret | None:
    """Return a reference to a secret; None if neither a file nor a variable is named."""
    return Secret(file, env) if file or env else None


class SigningModel(StrictModel):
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
    def _require_one_key(self) -> SigningModel:
        if bool(self.ssh_key_file) is bool(self.gpg_key_file):
            raise ValueError("name an sshKeyFile or a gpgKeyFile")
        if self.gpg_passphrase_file and not self.gpg_key_file:
            raise ValueError(
                "gpgPassphraseFile is for a gpgKeyFile; an SSH signing key must have no passphrase"
            )
        return self

    def settings(self) -> Signing:
        file = self.gpg_key_file or self.ssh_key_file or ""
        return Signing(file, bool(self.gpg_key_file), self.gpg_passphrase_file)


class SignersModel(StrictModel):
    """The public keys that may sign commits of the source."""

    allowed_signers_file: LocalPath | None = Field(
        default=None, description="A file with the allowed SSH signers; see `man ssh-keygen`."
    )
    gpg_keys_file: LocalPath | None = Field(default=None, description="A file with exported public GPG keys.")

    @model_validator(mode="after")
    def _require_signers(self) -> SignersModel:
        if not (self.allowed_signers_file or self.gpg_keys_file):
            raise ValueError("name an allowedSignersFile (SSH), a gpgKeysFile, or both")
        return self

    def settings(self) -> Signers:
        return Signers(self.allowed_signers_file, self.gpg_keys_file)
