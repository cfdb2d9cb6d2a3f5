"""What `worker_status` returns."""

from dataclasses import dataclass
from typing import Literal

type WorkerState = Literal["joined", "standing_by", "unwell", "cut_off", "stopped"]
type PartitionState = Literal["running", "failing", "stopping", "hung", "waiting"]


@dataclass(frozen=True)
class PartitionStatus:
    """A partition of a worker. Only a slot of a named pool has a `name`. Its `state` is one of:

    running: also in the pause after the work has returned without an error.
    failing: the work has raised, and has since neither returned nor run for long.
    stopping: the work has been told to return.
    hung: it has not returned a grace after its abort.
    waiting: work under an earlier hold of this partition has not returned.
    """

    number: int
    name: str
    token: int
    state: PartitionState
    last_error: BaseException | None = None


@dataclass(frozen=True)
class WorkerStatus:
    """A call of `divide` or `divide_pool`. Its `state` is the first of these that applies:

    stopped: no call runs, or it is leaving.
    cut_off: the cluster has not answered yet, or has not for 5 s.
    unwell: its work on a lost partition hangs, or its work keeps failing on all of several partitions.
    standing_by: it is due no partition.
    joined: it is due some.
    """

    state: WorkerState
    error: BaseException | None = None  # why it is cut off or unwell, if that is known
    partitions: tuple[PartitionStatus, ...] = ()  # by number

    @property
    def ready(self) -> bool:
        """Whether it is joined or standing by, for a readiness probe."""
        return self.state in ("joined", "standing_by")
