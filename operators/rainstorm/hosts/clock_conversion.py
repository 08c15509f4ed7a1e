"""Fits the saved state of a clock to the plan of a new job (`conversion.py`).

A clock runs beside its source, behind the readers that feed it, or as a copy in each task of its aggregate
(`graph/fed_clocks.py`). These differ in the input under which they store their splits, in the type of their ranks, and
in whether a waiting record has its key. A savepoint of any of them restores into any other.
"""

from __future__ import annotations

from ..runtime.chunk import NEVER
from ..runtime.clock import EARLIER_NEWEST_FILE, NEWEST_FILE
from ..runtime.context import NO_FILE, RELAYED
from ..runtime.exchange import keys_of
from ..runtime.input_sorter import INPUT_ENDED
from ..runtime.relayed_clock import PLACE
from ..runtime.shared_clock import LAST_TIME, NO_KEY, OPEN_TIMES, SharedClock
from ..runtime.split_tracker import WHOLE_STREAM

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from ..runtime.clock import Clock
    from ..runtime.portable import Portable
    from .protocols import Head


class ClockConversion:
    """`clock` is that of the new job, and `new_input` gives the new number of a saved input."""

    def __init__(self, clock: Clock, head: Head, new_input: Callable[[int], int]) -> None:
        self._clock = clock
        self._new_input = new_input
        self._is_next_run = head.get('isNextRun', False)
        self._renamed = dict(head['renamed'])
        graph = clock.context.graph
        sources = {graph.names[source] for source in graph.split_sources(clock.node)}
        own = [index for index, given in enumerate(head['inputs']) if given and given.get('source') in sources]
        # A relayed source had one input. If the new job has added others, that one comes first.
        self._own_inputs = sorted(own, key=lambda index: head['origins'][index] < 0)

    def _input(self, saved: int) -> int:
        is_relayed = RELAYED in self._clock.tracked
        if saved == RELAYED:
            return RELAYED if is_relayed or not self._own_inputs else self._own_inputs[0]
        index = self._new_input(saved)
        return RELAYED if is_relayed and index in self._own_inputs else index

    def task_values(self, saved: dict[str, Any]) -> dict[str, Any]:
        of_old_job = (PLACE, OPEN_TIMES, LAST_TIME, INPUT_ENDED)
        values = {name: value for name, value in saved.items() if name not in of_old_job}
        for name in {'started', 'ended'}.intersection(values):
            values[name] = frozenset(map(self._input, values[name]))
        if self._is_next_run and NEWEST_FILE in values:
            values[EARLIER_NEWEST_FILE] = values[NEWEST_FILE]
        return values

    def splits(self, saved: dict[Any, Any]) -> dict[Any, Any]:
        """The saved splits that the clock still tracks, under their new ids.

        A sole split has another id if only one of the two plans reads its source in the clock's part. It is dropped,
        because the clock's watermark suffices.
        """
        clock = self._clock
        kept = {}
        for (index, name, *route), split in saved.items():
            new_index = self._input(index)
            if clock.tracked:
                is_kept = new_index in (*clock.tracked, NO_FILE)
            else:
                is_kept = (index, name) == WHOLE_STREAM
            if is_kept:
                kept[(new_index, self._renamed.get(name, name), *route)] = split
        return kept

    def waiting(self, saved: dict[Any, Any], portable: Portable, task_values: dict[str, Any]) -> dict[Any, Any]:
        """The waiting records. A shared clock needs their present keys, and their last time in `task_values`."""
        clock = self._clock
        entries = list(saved.values())
        keys: list[Any] = [None] * len(entries)
        if isinstance(clock, SharedClock):
            found = keys_of(clock.key, (record for _, _, _, _, record, *_ in entries))
            keys = [NO_KEY if isinstance(key, Exception) else key for key in found]
            task_values[LAST_TIME] = max([task_values.get(LAST_TIME, NEVER), *(time for time, *_ in entries)])
        converted = {}
        for (time, order, rank, _, *rest), key in zip(entries, keys):
            is_comparable = isinstance(rank, int) and not isinstance(clock, SharedClock)
            new_rank = rank if is_comparable else portable.rank(rank)
            converted[time, order, new_rank] = time, order, new_rank, key, *rest
        return converted
