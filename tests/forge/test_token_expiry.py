"""A token that will expire."""

from datetime import UTC, datetime, timedelta

import pytest

from gitops_rollout.service.metrics.store import MetricsStore
from gitops_rollout.setup.doctor.pipeline_checks import run_doctor_checks
from tests.forge.support.fake_testbeds import BOT
from tests.forge.support.team import create_team
from tests.reconcile.support.world import codes


@pytest.mark.parametrize("ground", ["github"], indirect=True)
@pytest.mark.parametrize(
    ("header", "hour"),
    [
        ("2099-01-02 15:00:00 UTC", 15),
        ("2099-01-02 15:00:00 +0500", 10),
        ("%Y-%m-%d %X UTC", None),
        ("x", None),
    ],
)
def test_githubs_header_is_read_unless_it_gives_the_current_time(ground, header, hour):
    ground.speaker.headers["github-authentication-token-expiration"] = datetime.now(UTC).strftime(header)
    assert ground.forge.token_expiry() == (hour and datetime(2099, 1, 2, hour, tzinfo=UTC))


@pytest.mark.parametrize("ground", ["gitlab"], indirect=True)
def test_an_expiry_is_reported_until_the_token_is_replaced(ground, tmp_path):
    expiry = datetime.now(UTC).replace(hour=0, minute=0, second=0, microsecond=0) + timedelta(days=2)
    ground.server.expires_at = f"{expiry:%Y-%m-%d}"
    team = create_team(ground, tmp_path)
    team.now = datetime.now(UTC)
    report = team.poll()
    assert "TOKEN_EXPIRES" in codes(report)
    assert sum("tokens/self" in call for call in ground.speaker.asked) == 1
    store = MetricsStore()
    store.record_pass(report, team.now, 1)
    sample = ("rollout_token_expiry_timestamp_seconds", (report.pipeline, "forge"), expiry.timestamp())
    assert sample in store.samples(team.now)
    with team.open() as runner:
        assert ground.server.expires_at in run_doctor_checks(runner)["token"].description
    ground.server.tokens["renewed"] = BOT
    ground.server.expires_at = "2099-01-01"
    ground.token.write_text("renewed")
    assert not team.poll().warnings
