"""Write the script that creates an installation's Secrets from files, so that none is committed."""

import shlex
from collections.abc import Iterator, Mapping, Sequence
from urllib.parse import urlsplit

from gitops_rollout.api.json_values import Object, text
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.setup.deploy.service import NAMESPACE, NAMESPACE_FILE
from gitops_rollout.setup.deploy.sync import SyncSetup, SyncTool

_HEADER = """#!/bin/sh
# Create the Secrets from these files. Run it again to rotate a token; the service needs no restart.
# To use another file, set its variable.
set -eu
"""
_FUNCTIONS = """
kube() {{ {kubectl} "$@"; }}
render() {{ kube create "$@" --dry-run=client --output=yaml; }}
# Unlike a client-side apply, this copies no value into an annotation, and keeps other keys.
save() {{ kube apply --server-side --force-conflicts --field-manager=gitops-rollout-setup --filename=-; }}
"""
CHECK_ONLY = "CHECK_ONLY"
"""With this variable, the script only checks that it can read its files."""
_CHECK_FILE = """[ -r "${variable}" ] ||
  {{ echo "cannot read ${variable}: set {variable} to the path of that file" >&2; exit 1; }}
"""
_FROM_SETTINGS = """# The service gets your settings, and the files that they name.
[ -n "${{SETTINGS_FILE:-}}" ] || SETTINGS_FILE="$(dirname "$0")"/{file}
"${{GITOPS_ROLLOUT:-gitops-rollout}}" install "$(dirname "$0")" --config "$SETTINGS_FILE" --print-config |
  save"""


def name_variable(key: str) -> str:
    """Return the variable that names another file for a key of the service's Secret."""
    return f"{key.upper().replace('-', '_')}_FILE"


def kubectl_for(place: Object) -> str:
    """Return the kubectl command with the options that select a cluster."""
    options = (f"--{name}={text(place[name])}" for name in ("kubeconfig", "context") if name in place)
    return shlex.join(["kubectl", *options])


def render_secrets_script(
    files: Mapping[str, str],
    setups: Sequence[SyncSetup],
    kubectl: str,
    elsewhere: Sequence[tuple[str, SyncSetup]] = (),
    settings_file: str = "",
) -> str:
    """Return the script. `files` has the path of each key of the service's Secret.

    `elsewhere` are the setups in other clusters, each with its kubectl command. `settings_file` is a
    path from the script's folder. With it, each run derives the service's settings and Secret from that
    file.
    """
    variables = {} if settings_file else {name_variable(key): path for key, path in files.items()}
    from_files = "".join(f' \\\n  --from-file={key}="${name_variable(key)}"' for key in files)
    commands = [
        f'kube apply --filename="$(dirname "$0")/{NAMESPACE_FILE}"',
        _FROM_SETTINGS.format(file=shlex.quote(settings_file))
        if settings_file
        else f"render secret generic gitops-rollout-git --namespace={NAMESPACE}{from_files} | save",
    ]
    for setup in setups:
        if not setup.model:
            commands += _read_access(setup, files, variables)
    for command, setup in elsewhere:
        if not setup.model:
            commands += [f'\nkube() {{ {command} "$@"; }}', *_read_access(setup, files, variables)]
    assignments = "".join(
        f'[ -n "${{{variable}:-}}" ] || {variable}={_quote_path(path)}\n'
        for variable, path in variables.items()
    )
    checks = "".join(_CHECK_FILE.format(variable=variable) for variable in variables)
    stop = f'[ -z "${{{CHECK_ONLY}:-}}" ] || exit 0\n'
    preamble = _HEADER + assignments + checks + stop + _FUNCTIONS.format(kubectl=kubectl)
    return "\n".join([preamble, *commands, ""])


def _quote_path(path: str) -> str:
    return '"$HOME"' + shlex.quote(path[1:]) if path.startswith("~/") else shlex.quote(path)


def _read_access(setup: SyncSetup, files: Mapping[str, str], variables: dict[str, str]) -> Iterator[str]:
    """Yield the commands that let the sync tool read the output, and add their files to `variables`."""
    output, is_flux = setup.output, setup.tool is SyncTool.FLUX
    yield f"\n# {setup.tool.display_name} only needs to read {output.url}: prefer a read-only login."
    create = f"render secret generic {setup.secret} --namespace={setup.namespace}"
    if output.url.startswith(("http://", "https://")):
        token = output.credentials.password if output.credentials else None
        variables.setdefault(
            "READ_TOKEN_FILE", (token.file if isinstance(token, Secret) else None) or "token"
        )
        # A trailing newline would be part of the password.
        create = f"tr -d '\\r\\n' <\"$READ_TOKEN_FILE\" |\n  {create} \\\n    --from-literal=username=git"
        create += " --from-file=password=/dev/stdin"
    else:
        variables.setdefault("READ_KEY_FILE", files.get("ssh-key", "ssh-key"))
        create += f' --from-file={"identity" if is_flux else "sshPrivateKey"}="$READ_KEY_FILE"'
        if is_flux:
            variables.setdefault("KNOWN_HOSTS_FILE", files.get("known-hosts", "known_hosts"))
            create += ' --from-file=known_hosts="$KNOWN_HOSTS_FILE"'
    if output.ca_file:
        variables.setdefault("READ_CA_FILE", output.ca_file)
    if is_flux:
        yield create + (' --from-file=ca.crt="$READ_CA_FILE"' if output.ca_file else "") + " | save"
        return
    yield f"{create} --from-literal=url={shlex.quote(output.url)} |"
    yield "  kube label --local --filename=- --output=yaml argocd.argoproj.io/secret-type=repository | save"
    if output.ca_file:
        host = shlex.quote(urlsplit(output.url).hostname or "")
        yield (
            f"render configmap argocd-tls-certs-cm --namespace={setup.namespace} "
            f'--from-file={host}="$READ_CA_FILE" | save'
        )
