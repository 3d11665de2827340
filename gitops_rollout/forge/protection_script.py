"""Write the shell script that protects an output branch, as docs/guides/forges.md does. Pure.

The script holds no secret, can be run again, and works before the branch exists. Values from the settings
appear only in its first assignments, quoted for the shell.
"""

import json
import shlex
from urllib.parse import quote, urlsplit

from gitops_rollout.api.settings.credentials import GitHubApp
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings

_HEADER = """#!/bin/sh
# Protect the output branch: restrict pushes to it, and require an approval for each gate.
#
#   ADMIN_TOKEN=... sh protect-branch.sh
#
# ADMIN_TOKEN  a token of an administrator of the repository
# APPROVALS    approvals that a gate needs (1); with 0, automatic gates merge unattended.
#              Use 0 if you work alone with your own token: you cannot review its pull requests
# CA_FILE      the forge's certificate authority, if it is a private one
"""
_ACCOUNT_HELP = "# ACCOUNT      the service's account (gitops-rollout)\n"
_ACCOUNT = "ACCOUNT=${ACCOUNT:-gitops-rollout}\n"
_DONE = """printf 'The branch %s is protected. Required approvals: %s.\\n' "$BRANCH" "$APPROVALS"\n"""

_CURL = r"""
: "${ADMIN_TOKEN:?set it to a token of an administrator of the repository}"
api() {
  printf 'Authorization: Bearer %s\n' "$ADMIN_TOKEN" |
    curl -fsS --header @- --header 'Content-Type: application/json' ${CA_FILE:+--cacert "$CA_FILE"} "$@"
}
"""

_GITEA = r"""
RULE='{
  "rule_name": "'$BRANCH'", "required_approvals": '$APPROVALS', "dismiss_stale_approvals": true,
  "enable_status_check": true, "status_check_contexts": ["gitops-rollout/gate"],
  "enable_push": true, "enable_push_whitelist": true, "push_whitelist_usernames": ["'$ACCOUNT'"]}'
if api "$API/branch_protections/$BRANCH_IN_URL" >/dev/null 2>&1; then
  SAVED=$(api --request PATCH "$API/branch_protections/$BRANCH_IN_URL" --data "$RULE")
else
  SAVED=$(api "$API/branch_protections" --data "$RULE")
fi
# The server silently drops an account without write access from the list.
if ! printf %s "$SAVED" | grep -qiF "\"push_whitelist_usernames\":[\"$ACCOUNT\"]"; then
  echo "$ACCOUNT may not push: make it a collaborator of the repository, and run this again." >&2
  exit 1
fi
"""

_GITLAB = r"""
first_id() { sed -n 's/^[^:]*"id":\([0-9]*\).*/\1/p'; }

# Maintainers (40), which the service's account must be, may push. Developers (30) may merge.
api --request DELETE "$API/protected_branches/$BRANCH_IN_URL" >/dev/null 2>&1 || true
SAVED=$(api "$API/protected_branches" --data '{
  "name": "'"$BRANCH"'", "merge_access_level": 30, "push_access_level": 40, "allow_force_push": false}')

# GitLab.com accepts an approval rule on every plan. Only a plan that enforces it has this field.
PROJECT=$(api "$API")
if ! printf %s "$PROJECT" | grep -qF '"approvals_before_merge":'; then
  echo "Only maintainers may push now, but gates need no approval: that takes GitLab Premium." >&2
  echo "Set forge.independentApproval instead." >&2
  exit 0
fi

NAME="gitops-rollout-$BRANCH_IN_URL"
RULE='{"name": "'$NAME'", "approvals_required": '$APPROVALS',
  "protected_branch_ids": ['$(printf %s "$SAVED" | first_id)']}'
RULE_ID=$(api "$API/approval_rules?per_page=100" 2>/dev/null | tr '{' '\n' | grep -F "\"$NAME\"" | first_id)
if [ -n "$RULE_ID" ]; then
  api --request PUT "$API/approval_rules/$RULE_ID" --data "$RULE" >/dev/null
elif api "$API/approval_rules" --data "$RULE" >/dev/null; then
  api "$API/approvals" --data '{
    "reset_approvals_on_push": true, "merge_requests_disable_committers_approval": true,
    "disable_overriding_approvers_per_merge_request": true}' >/dev/null
else
  echo "Only maintainers may push now, but GitLab refused the approval rule. A project can have only" >&2
  echo "one rule for all members. If yours has one, keep it, and add $BRANCH to its branches." >&2
  echo "Or set forge.independentApproval." >&2
  exit 0
fi
"""

_GH = r"""
# Without ADMIN_TOKEN, gh uses its own login.
if [ -n "${ADMIN_TOKEN:-}" ]; then export GH_TOKEN="$ADMIN_TOKEN" GH_ENTERPRISE_TOKEN="$ADMIN_TOKEN"; fi
if [ -n "${CA_FILE:-}" ]; then export SSL_CERT_FILE="$CA_FILE"; fi
api() { gh api --hostname "$HOST" "$@"; }
"""

_GITHUB_CLIENT_ID = r"""
# A ruleset needs the App's number, which is not its client ID. Only owners can list an organization's Apps.
export CLIENT_ID
OURS='select(.client_id == env.CLIENT_ID)'
[ -n "${APP_ID:-}" ] ||
  APP_ID=$(api --paginate "orgs/${REPOSITORY%/*}/installations" --jq ".installations[] | $OURS | .app_id") ||
  APP_ID=$(api "apps/$ACCOUNT" --jq "$OURS | .id") || APP_ID=
if [ -z "$APP_ID" ]; then
  echo "No installed App with the client ID $CLIENT_ID was found. Install it, or set APP_ID to the" >&2
  echo "number after 'App ID' on its settings page, just above the client ID." >&2
  exit 1
fi
"""

_GITHUB_APP = r"""
BYPASS='"actor_type": "Integration", "actor_id": '$APP_ID
STATUS='"context": "gitops-rollout/gate", "integration_id": '$APP_ID
"""

_GITHUB_USER = r"""
# The service's account bypasses the rules through the administrator role (5).
ROLE=$(api "repos/$REPOSITORY/collaborators/$ACCOUNT/permission" --jq .permission)
if [ "$ROLE" != admin ]; then
  echo "$ACCOUNT could not push: make it an administrator of the repository, and run this again." >&2
  exit 1
fi
BYPASS='"actor_type": "RepositoryRole", "actor_id": 5'
STATUS='"context": "gitops-rollout/gate"'
"""

_GITHUB = r"""
if [ "$APPROVALS" -gt 0 ]; then REVIEWED=true; else REVIEWED=false; fi
export NAME="gitops-rollout-$BRANCH_IN_URL"
RULESETS="repos/$REPOSITORY/rulesets"
RULESET=$(api --paginate "$RULESETS?includes_parents=false" --jq '.[] | select(.name == env.NAME) | .id') ||
  { echo "The rulesets cannot be read. GitHub Free has none for a private repository." >&2; exit 1; }
# Prints the ruleset's ID if commits by no GitHub account, such as the service's, need an extra approval.
save() {
  if [ -n "$RULESET" ]; then METHOD=PUT; else METHOD=POST; fi
  api --method "$METHOD" "$RULESETS${RULESET:+/$RULESET}" --input - \
    --jq 'select(any(.rules[]; .parameters.require_extra_approval_for_unattributed_changes)) | .id' <<RULES
{
  "name": "$NAME", "target": "branch", "enforcement": "active",
  "conditions": {"ref_name": {"include": ["refs/heads/$BRANCH"], "exclude": []}},
  "bypass_actors": [{$BYPASS, "bypass_mode": "always"}],
  "rules": [
    {"type": "deletion"},
    {"type": "non_fast_forward"},
    {"type": "pull_request", "parameters": {
      "required_approving_review_count": $APPROVALS, "dismiss_stale_reviews_on_push": true,
      "require_code_owner_review": $REVIEWED, "require_last_push_approval": $REVIEWED,
      "required_review_thread_resolution": false$1}},
    {"type": "required_status_checks", "parameters": {
      "strict_required_status_checks_policy": false, "required_status_checks": [{$STATUS}]}}
  ]
}
RULES
}
# In two steps, because not every server knows that parameter.
RULESET=$(save '')
[ -z "$RULESET" ] || save ', "require_extra_approval_for_unattributed_changes": false' >/dev/null
"""

_GITHUB_LABEL = r"""# The service may use a label, but not create it.
api "repos/$REPOSITORY/labels/"{in_url} >/dev/null 2>&1 ||
  api "repos/$REPOSITORY/labels" --raw-field {field} >/dev/null
"""


def protection_script(forge: ForgeSettings, branch: str, app_id: str | None, *, find_ca: str = "") -> str:
    """Return a POSIX shell script that protects `branch` of the forge's repository.

    `app_id` is the client ID or the number of the service's GitHub App. None means the App in `forge`, if it
    has one, and otherwise a user's account. `find_ca` is a shell word to use for the forge's CA file.
    """
    # BRANCH is used inside JSON strings.
    values = {"branch": json.dumps(branch, ensure_ascii=False)[1:-1], "branch_in_url": quote(branch, safe="")}
    if forge.kind is ForgeKind.GITHUB:
        app_id = app_id or (forge.token.id if isinstance(forge.token, GitHubApp) else None)
        values |= {"host": urlsplit(forge.url).netloc, "repository": forge.repository}
        if app_id is None:
            bypass = _GITHUB_USER
        elif app_id.isdecimal():
            values["app_id"], bypass = app_id, _GITHUB_APP
        else:
            values["client_id"], bypass = app_id, _GITHUB_CLIENT_ID + _GITHUB_APP
        steps = _GH + bypass + _GITHUB
        for name in forge.labels:
            steps += _GITHUB_LABEL.format(in_url=quote(name, safe=""), field=shlex.quote(f"name={name}"))
    elif forge.kind is ForgeKind.GITLAB:
        values["api"] = f"{forge.url}/api/v4/projects/{quote(forge.repository, safe='')}"
        steps = _CURL + _GITLAB
    else:
        values["api"] = f"{forge.url}/api/v1/repos/{quote(forge.repository)}"
        steps = _CURL + _GITEA
    assignments = "".join(f"{name.upper()}={shlex.quote(value)}\n" for name, value in values.items())
    if forge.ca_file:
        default = find_ca or shlex.quote(forge.ca_file)
        assignments += f'[ -n "${{CA_FILE:-}}" ] || CA_FILE={default}\n'
    account_help, account = (_ACCOUNT_HELP, _ACCOUNT) if "$ACCOUNT" in steps else ("", "")
    return (
        f"{_HEADER}{account_help}set -eu\n{assignments}{account}APPROVALS=${{APPROVALS:-1}}\n{steps}{_DONE}"
    )
