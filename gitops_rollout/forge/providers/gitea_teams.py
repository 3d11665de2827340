"""Decide whether a user may push to a Gitea repository through a team.

Gitea's permission endpoint ignores teams with per-unit permissions, and only a team's members and the
organisation's owners may list its members. For teams that the service's account cannot see into, membership
is deduced from the repository's list of possible assignees. If that is ambiguous, a recent merge or official
review by the user is accepted as evidence.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.pull_request import parse_time
from gitops_rollout.errors import ForgeRefused
from gitops_rollout.forge.providers.api_client import PAGE_SIZE, ForgeApi, Query
from gitops_rollout.forge.providers.issue_comments import int_field, user_login
from gitops_rollout.forge.providers.reviews import latest_verdicts

WRITE_PERMISSIONS = ("write", "admin", "owner")
_RECENT_ACTIVITY = timedelta(days=1)


@dataclass(frozen=True, slots=True)
class GiteaTeams:
    """The teams of one repository; `repository_path` is its path in the API."""

    api: ForgeApi
    repository_path: str

    def allow_push(self, login: str) -> bool:
        """Check whether a team lets the user push. Raises ForgeRefused if Gitea does not reveal enough."""
        # 405: the repository belongs to a user and has no teams.
        listed = self.api.get(f"{self.repository_path}/teams", tolerate=(404, 405))
        teams = [team for team in map(mapping, sequence(listed)) if _makes_assignable(team)]
        if not any(map(_may_push, teams)) or not self._is_assignable(login):
            return False
        membership = [(team, self._has_member(team, login)) for team in teams]
        if any(member and _may_push(team) for team, member in membership):
            return True
        # No visible membership allows a push. The user is assignable, so is taken to be in one of the teams
        # that have not been ruled out. If all of those may push, it does not matter which.
        possible_teams = [team for team, member in membership if member is not False]
        push_teams = [text(team.get("name")) for team in possible_teams if _may_push(team)]
        if not push_teams:
            return False
        if len(push_teams) == len(possible_teams) or login in self._recent_writers():
            return True
        raise ForgeRefused(
            f"Gitea does not show our account who is in team {', '.join(push_teams)}. Write the command in a "
            "'Request changes' review, or add our account to the team and read:organization to its token"
        )

    def _is_assignable(self, login: str) -> bool:
        assignees = sequence(self.api.get(f"{self.repository_path}/assignees"))
        return any(text(at(user, "login")) == login for user in assignees)

    def _has_member(self, team: Object, login: str) -> bool | None:
        """Check team membership. Return None if the service's account may not list the members."""
        try:
            members = self.api.pages(f"/api/v1/teams/{int_field(team, 'id')}/members")
            return any(text(at(user, "login")) == login for user in members)
        except ForgeRefused:
            return None

    def _recent_writers(self) -> Iterator[str]:
        """Yield the users who merged a pull request or submitted an official review within the last day."""
        query: Query = {"state": "all", "sort": "recentupdate", "limit": PAGE_SIZE}
        page = sequence(self.api.get(f"{self.repository_path}/pulls", query=query))
        requests = [request for request in map(mapping, page) if _is_recent(request.get("updated_at"))]
        for request in requests:
            if _is_recent(request.get("merged_at")):
                yield text(at(request, "merged_by", "login"))
        for request in requests:
            reviews = self.api.pages(f"{self.repository_path}/pulls/{int_field(request, 'number')}/reviews")
            for review in latest_verdicts(reviews).values():
                # A review request is marked official if the requester may write, which says nothing about the
                # reviewer.
                is_official = review.get("state") != "REQUEST_REVIEW" and review.get("official") is True
                if is_official and _is_recent(review.get("submitted_at")):
                    yield user_login(review)


def _may_push(team: Object) -> bool:
    return at(team, "units_map", "repo.code") in WRITE_PERMISSIONS


def _makes_assignable(team: Object) -> bool:
    """Check whether Gitea lists a team's members as assignees.

    Administrator teams are excluded, because the permission endpoint already reports their members.
    """
    units = mapping(team.get("units_map"))
    assignable = units.get("repo.pulls") == "read" or any(
        right in WRITE_PERMISSIONS for right in units.values()
    )
    return assignable and team.get("permission") not in ("admin", "owner")


def _is_recent(timestamp: Json) -> bool:
    moment = parse_time(text(timestamp))
    return moment is not None and datetime.now(UTC) - moment < _RECENT_ACTIVITY
