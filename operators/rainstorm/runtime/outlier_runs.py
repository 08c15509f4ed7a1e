"""Lets a rebuild repeat the decisions about wrong clocks (`wrong_clocks.py`), although their times have since passed.

A *jump* is a time more than `ahead` beyond the newest time of its split. Only the wall clock tells whether it is an
outlier or follows a gap in the data. So a job reports its outliers to the engine, which gives them to a rebuild.

1. Outliers are reported in *runs*. During a run, the split's newest time grows by at most `ahead`. No jump can have
   been accepted meanwhile, so a run is a number of consecutive jumps.
2. A rebuild takes at most that many jumps for outliers, and only between the run's lowest and highest time. So an
   edited filter, which changes the jumps, cannot stop the watermark.
"""

from __future__ import annotations

from typing import NamedTuple

from .chunk import NEVER

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..state.store import StepState
    from .context import Context

_LATEST = 'latest outliers'
_REPEATED = 'repeated outliers'


class Run(NamedTuple):
    began: int  # the newest time of the split at the first outlier
    ended: int  # the same at the last
    lowest: int
    highest: int
    size: int

    def encode(self) -> str:
        """As a string, because the engine would round such large numbers."""
        return ' '.join(map(str, self))

    @staticmethod
    def decode(text: str) -> Run:
        return Run(*map(int, text.split()))


class OutlierRuns:
    """The runs of one split, whose `name` is the same in a rebuild. `newest` is None before its first time."""

    def __init__(self, context: Context, state: StepState, name: str, ahead: int) -> None:
        self._context = context
        self._task = state.task
        self._name = name
        self._ahead = ahead
        self._inherited = context.inherited_outliers.get(name, ())

    def add(self, time: int, newest: int | None) -> None:
        """Reports an outlier that this job has found by the wall clock."""
        newest = NEVER if newest is None else newest
        stored = self._task.data.get(f'{_LATEST} {self._name}')
        run = Run(*stored) if stored else None
        if run is not None and run.began <= newest <= run.began + self._ahead:  # (1)
            run = Run(run.began, max(run.ended, newest), min(run.lowest, time), max(run.highest, time), run.size + 1)
        else:
            run = Run(newest, newest, time, time, 1)
        self._task.put(f'{_LATEST} {self._name}', tuple(run))
        self._context.found_outliers[self._name, str(run.began)] = run.encode()

    @property
    def has_inherited(self) -> bool:
        """Whether an outlier of an earlier job may be still to come."""
        number, _ = self._progress
        return number < len(self._inherited)

    def repeats(self, time: int, newest: int | None) -> bool:
        """Whether an earlier job has taken this time for an outlier. Call it once for each time, in order."""
        if newest is not None and time <= newest + self._ahead:
            return False
        run = self.next_inherited(newest)
        if run is None or not run.lowest <= time <= run.highest:  # (2)
            return False
        number, repeated = self._progress
        self._move_to(*((number + 1, 0) if repeated + 1 == run.size else (number, repeated + 1)))
        return True

    def next_inherited(self, newest: int | None) -> Run | None:
        """Skips the runs that the split has passed, as it does if an edit filters their records out."""
        while self.has_inherited:
            number, _ = self._progress
            run = Run.decode(self._inherited[number])
            if newest is None or newest <= run.ended:
                return run
            self._move_to(number + 1, 0)
        return None

    @property
    def _progress(self) -> tuple[int, int]:
        """The number of the next inherited run, and how many of its outliers have been repeated."""
        progress: tuple[int, int] = self._task.data.get(f'{_REPEATED} {self._name}', (0, 0))
        return progress

    def _move_to(self, number: int, repeated: int) -> None:
        self._task.put(f'{_REPEATED} {self._name}', (number, repeated))
