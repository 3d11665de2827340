"""Hold a workload's report in about a fifth of its memory, until a viewer needs it."""

import pickle
import zlib
from dataclasses import dataclass
from typing import cast

from gitops_rollout.reconcile.report.pass_report import WorkloadReport


@dataclass(frozen=True, slots=True)
class PackedReport:
    """A compressed report. The bytes never leave the process."""

    _packed: bytes

    @classmethod
    def of(cls, report: WorkloadReport) -> PackedReport:
        return cls(zlib.compress(pickle.dumps(report), level=1))

    def unpack(self) -> WorkloadReport:
        return cast(WorkloadReport, pickle.loads(zlib.decompress(self._packed)))  # noqa: S301
