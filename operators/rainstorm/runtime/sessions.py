"""Runs `aggregate` with session windows, or with a `ttl`, which is a session whose results have no bounds.

A session is closed once the stream's time is `gap` after its last record. On a sorted stream a key has at most one
open session. Running results are not sorted, so a record can join two sessions, which takes the user's `merge`.
"""

from __future__ import annotations

from heapq import heappop, heappush
from itertools import count

from .._time import iso
from ..graph.reducers import FunctionReducer
from ..state.copies import copy_of
from ..state.sessions import FIRST, LAST, OPENED, RANK, SESSION_ITEMS, STATE, flatten, sessions_in
from .chunk import FOREVER
from .windowed import FINAL, Windowed

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from ..graph.aggregate import Aggregate
    from ..graph.initial import InitialState
    from .chunk import Chunk
    from .context import Context
    from .operator import Failed

# Sessions whose end is still far away wait in groups of this many, which takes a tenth of the memory of heap entries.
GROUP_SESSIONS = 1024


def _earliest_last(stored: tuple[Any, ...]) -> int:
    """The order of spilled keys. It leaves out the gap, because an update may change a `ttl`."""
    last: int = min(stored[LAST::SESSION_ITEMS])
    return last


class Sessions(Windowed):
    """The heap `_ends` has the end, `OPENED`, a unique number, the key and a group.

    An entry with an empty `OPENED` comes first among equal ends. It stands for its group, a list of alternating
    keys and ranks, or, if that is empty, for the keys on disk. No end in the heap is later than the real one.
    """

    def __init__(self, context: Context, node: Aggregate) -> None:
        super().__init__(context, node)
        self.gap = node.gap or node.ttl
        self.sessions = self.state.table('sessions')
        self._ends: list[tuple[int, Any, int, Any, Sequence[Any]]] = []
        self._pushes = count()
        self._group: list[Any] = []
        self._group_end = FOREVER
        self.state.order_of = {'sessions': _earliest_last}.get
        self.state.on_load, self.state.on_spill = self._schedule_key, self._schedule_all

    def rebuild(self) -> None:
        super().rebuild()
        self._schedule_all()

    def _schedule_all(self) -> None:
        self._ends.clear()
        self._group, self._group_end = [], FOREVER
        for key, sessions in self.sessions.data.items():
            self._schedule_key(key, sessions)
        self._schedule_spilled()

    def _schedule_spilled(self) -> None:
        if (last := self.sessions.first_spilled()) is not None:
            heappush(self._ends, (last + self.gap, (), next(self._pushes), None, []))

    def _schedule_key(self, key: Any, stored: tuple[Any, ...]) -> None:
        for at in range(0, len(stored), SESSION_ITEMS):
            self._schedule(key, stored[at + LAST], stored[at + RANK])

    def _schedule(self, key: Any, last: int, rank: Any) -> None:
        self._group += key, rank
        if (end := last + self.gap) < self._group_end:
            self._group_end = end
        if len(self._group) >= 2 * GROUP_SESSIONS:
            self._push_group()

    def _push_group(self) -> None:
        heappush(self._ends, (self._group_end, (), next(self._pushes), None, self._group))
        self._group, self._group_end = [], FOREVER

    def holds_states(self, table: Any) -> bool:
        return bool(table == 'sessions')

    def converted(self, value: Any, convert: Callable[[Any], Any]) -> Any:
        return flatten([*one[:STATE], convert(one[STATE]), one[OPENED]] for one in sessions_in(value))

    def fold(self, chunk: Chunk) -> None:
        self.count(self.node, len(chunk.values), 0)
        self.context.active = chunk
        failed: list[Failed] = []
        self.sessions.fetch(chunk.keys or ())
        times = chunk.times or ()
        events = chunk.events if self.node.gap and chunk.events else times
        for record, key, time, now, rank in zip(chunk.read(), chunk.keys or (), events, times, self.ranks_of(chunk)):
            try:
                session = self._take(record, key, time, now, rank)
                running = session and self.node.is_running and self._result(key, session, True)
            except Exception as error:
                failed.append((chunk.index(), error, record))
                continue
            if session and self.node.period:
                self.note_change(session[OPENED:], key, now, rank)
            if running:
                self.results.add([running], now, rank)
        if failed:
            self.report(chunk, failed, {0: self.node.label})
        self.results.flush()

    def _take(self, record: Any, key: Any, time: int, now: int, rank: Any) -> tuple[Any, ...] | None:
        """The session that the record has become part of, in its stored form; None if it is late."""
        gap, reducer, table = self.gap, self.node.reducer, self.sessions
        stored: tuple[Any, ...] = table.data.get(key, ())
        if len(stored) == SESSION_ITEMS:
            first, last, state, opened_at, opened_by = stored
            if first <= time < last + gap > now:  # the usual case of what follows
                table.put(key, stored)
                stored = first, time if time > last else last, reducer.fold(record, state), opened_at, opened_by
                table.put(key, stored)
                return stored
        sessions = sessions_in(stored) if stored else []
        near = sessions and [one for one in sessions if one[FIRST] - gap < time < one[LAST] + gap > now]
        if not near:
            if time + gap <= now:
                self.drop_late(record, time, now)
                return None
            new = time, time, reducer.fold(record, reducer.new()), now, rank
            table.put(key, stored + new)
            self._schedule(key, time, rank)
            return new
        table.put(key, stored)  # the function may change the state in place and then raise
        near.sort(key=lambda one: one[FIRST])
        session = near[0]
        state = session[STATE] if len(near) == 1 else self._merged(key, session[STATE], near[1][STATE])
        session[STATE] = reducer.fold(record, state)
        session[FIRST], session[LAST] = min(session[FIRST], time), max(near[-1][LAST], time)
        table.put(key, flatten(one for one in sessions if len(near) == 1 or one is not near[1]))
        return flatten([session])

    def _merged(self, key: Any, one: Any, other: Any) -> Any:
        name, merge, reducer = self.node.label, self.node.merge, self.node.reducer
        if merge is None or not isinstance(reducer, FunctionReducer):
            raise TypeError(
                f'an out-of-order record joins two sessions of {key!r}, so {name} needs merge=, '
                'a function that combines two states'
            )
        initial = reducer.initial
        if initial.value is not None and not self._is_neutral(initial):
            raise ValueError(
                f'cannot join two sessions of {key!r}: both include the start value of {name}, {initial.value!r}, '
                'which merge= would count twice; start from a neutral value, such as 0 for a sum, and add the rest '
                'in a later step'
            )
        return merge(copy_of(one), copy_of(other))

    def _is_neutral(self, initial: InitialState) -> bool:
        """Whether merging the initial state with itself leaves it unchanged."""
        merge = self.node.merge
        try:
            return merge is None or _are_equal(merge(initial.new(), initial.new()), initial.value)
        except Exception:  # a weighted mean of no records, for example
            return True

    def close(self, watermark: int) -> None:
        ends, gap = self._ends, self.gap
        while True:
            if self._group and self._group_end <= watermark and not (ends and ends[0][0] < self._group_end):
                self._push_group()
            if not ends or ends[0][0] > watermark:
                break
            end, opened, _, key, group = heappop(ends)
            if not opened:
                self._expand(end, group, watermark)
                continue
            stored = self.sessions.data.get(key, ())
            if (at := _place_of(stored, opened)) is None:
                continue
            if stored[at + LAST] + gap > end:
                self._schedule(key, stored[at + LAST], stored[at + RANK])
                continue
            if len(stored) > SESSION_ITEMS:
                self.sessions.put(key, stored[:at] + stored[at + SESSION_ITEMS :])
            else:
                self.sessions.delete(key)
            if not self.node.is_running:
                self.results.add([self._result(key, stored[at:], False)], end - 1, (FINAL, opened))
        self.results.flush()

    def _expand(self, end: int, group: Sequence[Any], watermark: int) -> None:
        for key, rank in zip(group[::2], group[1::2]):
            stored = self.sessions.data.get(key, ())
            for at in range(0, len(stored), SESSION_ITEMS):
                if stored[at + RANK] == rank:
                    opened = stored[at + OPENED], rank
                    heappush(self._ends, (stored[at + LAST] + self.gap, opened, next(self._pushes), key, ()))
        if not group:
            self.state.load_due(self.sessions, end - self.gap, watermark == FOREVER)
            self._schedule_spilled()

    def early_result(self, window: Any, key: Any) -> dict[str, Any] | None:
        stored = self.sessions.get(key, ())
        at = _place_of(stored, window)
        return None if at is None else self._result(key, stored[at:], True)

    def _result(self, key: Any, session: Sequence[Any], is_open: bool) -> dict[str, Any]:
        return (self.open_result if is_open else self.result)(
            key, session[STATE], iso(session[FIRST]), iso(session[LAST])
        )


def _place_of(stored: tuple[Any, ...], opened: tuple[Any, ...]) -> int | None:
    for at in range(0, len(stored), SESSION_ITEMS):
        if stored[at + OPENED : at + SESSION_ITEMS] == opened:
            return at
    return None


def _are_equal(one: Any, other: Any) -> bool:
    """Compare two states by content, also if they are arrays or their class does not define `==`."""
    if isinstance(one, dict) and isinstance(other, dict):
        return one.keys() == other.keys() and all(_are_equal(one[key], other[key]) for key in one)
    if isinstance(one, (list, tuple)) and isinstance(other, (list, tuple)):
        return len(one) == len(other) and all(map(_are_equal, one, other))
    if hasattr(one, 'tolist') and hasattr(other, 'tolist') and hasattr(one, '__len__'):
        return _are_equal(one.tolist(), other.tolist())
    kind: Any = type(one)
    if one is not other and kind is type(other) and kind.__eq__ is object.__eq__:
        return _are_equal(one.__reduce_ex__(2)[1:3], other.__reduce_ex__(2)[1:3])
    return bool(one == other or one != one and other != other)
