"""Write the script that creates an installation's Secrets from files, so that none is committed."""

import shlex
from collections.abc import Mapping

from gitops_rollout.api.json_values import Object, text
from gitops_rollout.api.settings.installed import NAMESPACE
from gitops_rollout.api.settings.secret_files import KUBECONFIG, name_variable
from gitops_rollout.service.pipeline.local_files import name_record
from gitops_rollout.setup.deploy.service import NAMESPACE_FILE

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
_INSTALL = '"${GITOPS_ROLLOUT:-gitops-rollout}" install "$(dirname "$0")"'
_FROM_SETTINGS = """# The service gets your settings, and the files that they name.
[ -n "${{SETTINGS_FILE:-}}" ] || SETTINGS_FILE="$(dirname "$0")"/{file}
{install} --config "$SETTINGS_FILE" --print-config |
  save"""
_LOGINS = f"""# Flux or Argo CD gets a read-only login, which READ_TOKEN_FILE or READ_KEY_FILE may name.
[ -n "${{SKIP_LOGINS:-}}" ] ||
  {_INSTALL} ${{SETTINGS_FILE:+--config "$SETTINGS_FILE"}} --logins"""
SKIP_LOGINS = "SKIP_LOGINS"
"""With this variable, the script saves only the service's own Secret."""


def recall_file(settings_path: str, key: str) -> str:
    """Return a shell word for this machine's file, which `init` has recorded; it is empty without one."""
    name = shlex.quote(name_record(settings_path, key))
    return f'"$(git -C "$(dirname "$0")" config --local {name} || true)"'


def with_kubeconfig(script: str, settings_path: str) -> str:
    """Make a script's kubectl use the kubeconfig that `init` was given on this machine."""
    lines = f'OWN={recall_file(settings_path, KUBECONFIG)}\n[ -z "$OWN" ] || export KUBECONFIG="$OWN"\n'
    return script.replace("set -eu\n", f"set -eu\n{lines}", 1)


def kubectl_for(place: Object) -> str:
    """Return the kubectl command with the options that select a cluster."""
    options = (f"--{name}={text(place[name])}" for name in ("kubeconfig", "context") if name in place)
    return shlex.join(["kubectl", *options])


def render_secrets_script(
    files: Mapping[str, str], kubectl: str, settings_file: str = "", *, has_logins: bool
) -> str:
    """Return the script. `files` has the path of each key of the service's Secret.

    `settings_file` is a path from the script's folder. With it, each run derives the service's settings and
    Secret from that file.
    """
    variables = {} if settings_file else {name_variable(key): path for key, path in files.items()}
    from_files = "".join(f' \\\n  --from-file={key}="${name_variable(key)}"' for key in files)
    commands = [
        f'kube apply --filename="$(dirname "$0")/{NAMESPACE_FILE}"',
        _FROM_SETTINGS.format(install=_INSTALL, file=shlex.quote(settings_file))
        if settings_file
        else f"render secret generic gitops-rollout-git --namespace={NAMESPACE}{from_files} | save",
    ]
    commands += [_LOGINS] if has_logins else []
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
