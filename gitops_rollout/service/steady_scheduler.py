"""An APScheduler whose jobs keep their pace when the wall clock is set.

APScheduler stores the wall time of each job's next run. Here, those times move with every jump of the wall
clock against the monotonic one, so that each job keeps the wait that it had left.
"""

import time
from datetime import UTC, datetime, timedelta

from apscheduler.schedulers.background import BackgroundScheduler

_SMALLEST_JUMP = 0.5
"""In seconds. Anything less is the time between reading the two clocks, or adds up until it counts."""
_LONGEST_SLEEP = 5.0
"""In seconds. A jump just as a sleep is computed would otherwise make it as long as the jump."""


def _read_offset() -> float:
    return datetime.now(UTC).timestamp() - time.monotonic()


class SteadyScheduler(BackgroundScheduler):  # type: ignore[misc]
    """A scheduler that follows clock jumps. Reschedule jobs with `run_after`, never with a wall time."""

    def __init__(self) -> None:
        super().__init__(timezone=UTC)
        self._offset = _read_offset()

    def run_after(self, job_id: str, seconds: float) -> None:
        """Move a job's next run to `seconds` from now. Raises JobLookupError."""
        with self._jobstores_lock:
            self._follow_clock()
            self.modify_job(
                job_id, next_run_time=datetime.fromtimestamp(time.monotonic() + self._offset + seconds, UTC)
            )

    def _process_jobs(self) -> float:
        self._follow_clock()
        seconds: float | None = super()._process_jobs()
        return _LONGEST_SLEEP if seconds is None else min(seconds, _LONGEST_SLEEP)

    def _follow_clock(self) -> None:
        with self._jobstores_lock:
            jump = _read_offset() - self._offset
            if abs(jump) < _SMALLEST_JUMP:
                return
            self._offset += jump
            for job in self.get_jobs():
                if job.next_run_time is not None:
                    job.modify(next_run_time=job.next_run_time + timedelta(seconds=jump))
