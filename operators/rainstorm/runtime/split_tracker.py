"""Tracks the splits that reach a clock, and computes its watermark from theirs.

A *split* is a file or partition of an input. It is *drained* while it has been read to its present end. Its *mark* is
its own watermark, with an order that breaks ties. The clock's watermark is the lowest mark, which a heap keeps at hand.

A *route* is one way from a source to the clock, through unions and joins (the *waypoints*). A file has a separate split
for each route, because its records may take longer on one than on another.

Numbers in parentheses refer to the invariants in `clock.py`, which handles the records.
"""

from __future__ import annotations

from heapq import heappop, heappush

from ..graph.time import ARRIVAL
from .chunk import END, FOREVER, NEVER
from .context import NO_FILE
from .operator import StatefulOperator
from .split_times import ACTIVE_AT, IS_DRAINED, NEWEST, ORDER, newest_in, newest_of_all

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from ..graph.nodes import Source
    from ..graph.routes import Route
    from ..graph.time import Timed
    from .context import Context
    from .waypoints import Waypoint

    # An input, the name of one of its splits, and the number of the route unless it is the input's first.
    SplitId = tuple[Any, ...]
    # A split's watermark, its order among splits with the same one, and its id.
    Mark = tuple[int, int, SplitId]

WHOLE_STREAM = (-1, None)
ENDED = 2  # in place of IS_DRAINED (8)
_SPLITS_PER_INPUT = 1 << 32


class SplitTracker(StatefulOperator):
    """`routes` are in the order that breaks ties. Without any, all records count as one split."""

    node: Timed

    def __init__(self, context: Context, node: Timed, routes: Sequence[Route]) -> None:
        super().__init__(context, node)
        self.tracked: dict[int, int] = {}  # by input, the rank of its first route
        self.waypoints: Sequence[Waypoint] = ()
        self._routes: dict[int, dict[tuple[int, ...], tuple[int, ...]]] = {}  # by input and sides, the end of a SplitId
        self._ranks: dict[tuple[int, ...], int] = {}  # by a SplitId without its name
        for route in routes:
            if not route.source:
                self._add_route(NO_FILE, route)
                continue
            for index in self._inputs_of(route.source):
                rank = self._add_route(index, route)
                self.tracked.setdefault(index, rank)
        self.is_strict = not node.is_hidden
        self.late = END if context.is_short and node.waits_if_short else node.late
        self.splits = self.state.table('splits')
        self.held_by: SplitId | None = None

    def _inputs_of(self, source: Source) -> list[int]:
        return [index for index, given in enumerate(self.context.inputs) if given.source is source]

    def _add_route(self, index: int, route: Route) -> int:
        """Registers a route of an input, and returns its rank among all routes."""
        known = self._routes.setdefault(index, {})
        if route.sides not in known:
            known[route.sides] = (len(known),) if known else ()
        return self._ranks.setdefault((index, *known[route.sides]), len(self._ranks))

    @property
    def may_pause_in_snapshot(self) -> bool:
        return False

    def rebuild(self) -> None:
        super().rebuild()
        task = self.state.task.data
        self._started: frozenset[int] = task.get('started', frozenset())  # inputs whose splits are known
        self._ended: frozenset[int] = task.get('ended', frozenset())
        self._opened: int = task.get('opened', 0)
        self._checked: dict[int, int] = {}  # by input (11); each notice repeats it, so it is not stored
        self._index_marks()

    def _current_input(self) -> int | None:
        """The input of the records that are being processed, or None if it is unknown.

        Records that were in transit at a savepoint arrive under any input. They are attributed only to a sole split.
        """
        if self.context.input in self._routes:
            return self.context.input
        is_sole = len(self._ranks) == 1 and all(split_id[1] is None for split_id in self.splits.data)
        return next(iter(self._routes)) if is_sole else None

    def _current_split(self) -> tuple[SplitId, list[Any]]:
        """The split of the records that are being processed."""
        if not self.tracked:
            return WHOLE_STREAM, self._open(WHOLE_STREAM)
        index = self._current_input()
        assert index is not None
        name = self.context.split if index == self.context.input else None
        split_id = (index, name, *self._routes[index].get(self.context.route, ()))
        if split_id not in self.splits.data:
            for other in self._ids(index, name):
                self._open(other)
        state = self.splits.data[split_id][IS_DRAINED]
        split = self._open(split_id)
        if self._is_blocked():  # the records may be older than the last notice
            split[IS_DRAINED] = state
        return split_id, split

    def _ids(self, index: int, name: str | None) -> list[SplitId]:
        """The ids of a file or partition, one for each route of its input."""
        return [(index, name, *number) for number in self._routes.get(index, {(): ()}).values()]

    def _is_blocked(self) -> bool:
        return bool(self.waypoints) and any(waypoint.holds_records for waypoint in self.waypoints)

    def _open(self, split_id: SplitId) -> list[Any]:
        """Returns the stored fields of a split (`split_times.py`). It creates the split, or marks it as not drained."""
        split: list[Any] | None = self.splits.data.get(split_id)
        may_lower_mark = split is None or split[IS_DRAINED]
        if split is None:
            rank = self._ranks.get((split_id[0], *split_id[2:]), 0)
            split = [NEVER, rank * _SPLITS_PER_INPUT + self._opened, False, self.context.now]
            self._opened += 1
            self.state.task.put('opened', self._opened)
            self._start(split_id[0])
        split[IS_DRAINED] = False
        self.splits.put(split_id, split)
        if len(self._marks) > 2 * (len(self.splits.data) + len(self.tracked)):
            self._index_marks()
        elif may_lower_mark:
            heappush(self._marks, (split[NEWEST] - self.late, split[ORDER], split_id))
        return split

    def follow(self, splits: dict[SplitId, list[Any]], started: set[int], ended: set[int]) -> None:
        """Take over what other clocks know of the inputs. A clock that an update has added missed their notices."""
        self.rebuild()
        for index in started.intersection(self.tracked):
            self._start(index)
        if own := ended.intersection(self.tracked):
            self.state.task.put('ended', self._ended | own)
        for (index, name, *_), split in splits.items():
            if index not in self.tracked or split[IS_DRAINED] == ENDED:
                continue
            for split_id in self._ids(index, name):
                self._open(split_id)[IS_DRAINED] = split[IS_DRAINED]
        self.rebuild()

    def _start(self, index: int) -> None:
        if index not in self._started:
            self._started |= {index}
            self.state.task.put('started', self._started)

    def resume(self, index: int, newest: int) -> None:
        """Input `index` continues a file whose earlier records another process reads."""
        self._open((index, None))[NEWEST] = newest

    def before_records(self, index: int, notice: dict[str, Any]) -> None:
        self._start(index)
        self._note_check(index, notice)
        names = list(notice.get('opened', ()))
        if self.waypoints and 'split' in notice:
            names.append(notice['split'])
        for name in names:
            for split_id in self._ids(index, name):
                self._open(split_id)

    def _note_check(self, index: int, notice: dict[str, Any]) -> None:
        """Notes when the source last looked for new records, from which a split's silence is measured (11)."""
        if (self.node.idle or self.node.skip_idle) and 'now' in notice:
            before = self._checked.get(index, 0)
            self._checked[index] = notice.get('checkedAt', notice['now']) * 1000
            if self._checked[index] < before:
                self._index_marks()

    @property
    def _is_all_silent(self) -> bool:
        """Whether no split has had a record for `skip_idle`."""
        if not self.node.skip_idle or self.context.now is None:
            return False
        active_at: int = self.state.task.data.get('active at', NEVER)
        return self.context.now - active_at >= self.node.skip_idle

    def _note_activity(self, split: list[Any]) -> None:
        """Call this for records with event times, before they raise the newest time of their split (12)."""
        now = split[ACTIVE_AT] = self.context.now
        if self._is_all_silent:
            self.state.task.put('woke', (now, newest_of_all(self)))
            self._index_marks()
        if self.node.skip_idle and now is not None:
            self.state.task.put('active at', max(now, self.state.task.data.get('active at', NEVER)))

    def _mark(self, split_id: SplitId) -> Mark | None:
        """The watermark and order of a split; None if the output does not wait for it."""
        index = split_id[0]
        if split_id not in self.splits.data:
            # An input that has not announced its splits yet holds the watermark below all others.
            is_unknown = index in self.tracked and index not in self._started and index not in self._ended
            return (2 * NEVER, self.tracked[index], split_id) if is_unknown else None
        route = split_id[2:]
        if route and (index, *route) not in self._ranks:  # an update has removed it
            return None
        split = self.splits.data[split_id]
        newest = self._time_of_drained(index, split) if split[IS_DRAINED] else split[NEWEST]
        return None if newest is None else (newest - self.late, split[ORDER], split_id)

    def _time_of_drained(self, index: int, split: list[Any]) -> int | None:
        """The time that a drained split is taken to have reached. None if the output does not wait for it."""
        idle = self.node.idle
        skip_idle = self.node.skip_idle
        if not (self.is_strict or idle or skip_idle):  # (4)
            return None
        checked = self._checked.get(index, 0)
        silence = checked - (split[ACTIVE_AT] or 0)
        if skip_idle and silence >= skip_idle:  # (12)
            woke_at, reached = self.state.task.data.get('woke', (NEVER, NEVER))
            return int(reached) if checked - woke_at < skip_idle else None
        newest: int = split[NEWEST] if self.may_pause_in_snapshot else newest_in(split)
        if self.context.now is not None and self.node.time is ARRIVAL:
            return max(newest, self.context.now)
        if idle and silence >= idle:
            return max(newest_in(split), checked - idle)
        return newest

    def _index_marks(self) -> None:
        split_ids = {*self.splits.data, *((index, None) for index in self.tracked)}
        self._marks: list[Mark] = sorted(filter(None, map(self._mark, split_ids)))

    def _lowest(self) -> Mark | None:
        """The lowest mark. An entry of the heap may be too low but never too high, so only the top is refreshed."""
        while self._marks:
            _, _, split_id = self._marks[0]
            mark = self._mark(split_id)
            if mark == self._marks[0]:
                return mark
            heappop(self._marks)
            if mark is not None:
                heappush(self._marks, mark)
        return None

    def mark_of_splits(self) -> tuple[int, int]:
        """The output watermark, and the order of the last split whose records at that time may leave."""
        if self._is_blocked():
            self.held_by = None
            return self.watermark, -1
        lowest = self._lowest()
        if lowest is not None:
            watermark, order, self.held_by = lowest
        else:  # no split holds it back, so it follows the newest record, or the wall clock
            known = [newest_of_all(self)]
            running = [index for index in self.tracked if index not in self._ended] if self.node.idle else []
            checks = (self._checked.get(index, 0) for index in running)
            if self.node.follows_wall_clock and (checked := min(checks, default=self.context.now)):
                known.append(checked - self.node.idle)
            watermark = max(known) - self.late
            order = FOREVER
            self.held_by = None
        if watermark < self.watermark:
            return self.watermark, -1
        return watermark, order
