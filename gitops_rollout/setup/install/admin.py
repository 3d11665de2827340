"""The token of the person who installs the service."""

import copy
import os

from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import ForgeSettings

ADMIN_TOKEN = "ADMIN_TOKEN"  # noqa: S105  # the name of a variable


def as_administrator(forge: ForgeSettings) -> ForgeSettings:
    """Without that token, the settings' own stays."""
    return copy.replace(forge, token=Secret(env=ADMIN_TOKEN)) if os.environ.get(ADMIN_TOKEN) else forge
