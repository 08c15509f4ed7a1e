"""Runs `aggregate` with session windows, or with a `ttl`, which is a session whose results have no bounds.

A session is closed once the stream's time is `gap` after its last record. On a sorted stream a key has at most one
open session. Running results are not sorted, so a record can join two sessions, which takes the user's `merge`.
"""

from __future__ import annotations

from .._time import iso
from .._unfinished import finished
from ..formats.timestamps import SECOND
from ..graph.reducers import FunctionReducer
from ..state.copies import are_equal, copy_of
from ..state.sessions import FIRST, LAST, OPENED, SESSION_ITEMS, STATE, flatten, place_of, sessions_in
from .chunk import CHUNK_RECORDS, FOREVER, NEVER, Chunk
from .session_timers import SessionTimers
from .windowed import FINAL, Windowed

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from ..graph.aggregate import Aggregate
    from ..graph.initial import InitialState
    from .context import Context
    from .operator import Failed
    from .session_timers import Timer

# In the task's table: when the last session of any key closed.
CLOSED = 'closed'


def _earliest_last(stored: tuple[Any, ...]) -> int:
    """The order of spilled keys. It leaves out the gap, because an update may change a `ttl`."""
    last: int = min(stored[LAST::SESSION_ITEMS])
    return last


class Sessions(Windowed):
    def __init__(self, context: Context, node: Aggregate) -> None:
        super().__init__(context, node)
        self.gap = node.gap or node.ttl
        self.sessions = self.state.table('sessions')
        self._timers = SessionTimers(self.sessions)
        self.state.order_of = {'sessions': _earliest_last}.get
        self.state.on_load, self.state.on_spill = self._timers.add_all, self._timers.rebuild

    def rebuild(self) -> None:
        super().rebuild()
        self._timers.rebuild()

    def holds_states(self, table: Any) -> bool:
        return bool(table == 'sessions')

    def converted(self, value: Any, convert: Callable[[Any], Any]) -> Any:
        return flatten([*one[:STATE], convert(one[STATE]), one[OPENED]] for one in sessions_in(value))

    def fold(self, chunk: Chunk) -> None:
        self.count(self.node, len(chunk.values), 0)
        self.context.active = chunk
        self.protect(chunk)
        failed: list[Failed] = []
        node, gap, table = self.node, self.gap, self.sessions
        table.fetch(chunk.keys or ())
        data, fold, has_results = table.data, self.fold_state, node.is_running or node.period
        fresh = table.fresh if table.is_logged else data
        times = chunk.times or [0]
        events = chunk.events if node.gap and chunk.events else times
        # Ranks only order equal times. Where they are ours, they restart at each new time: small integers are free.
        newest, base = max(times[0], self.watermark) if chunk.ranks is None else FOREVER, 0
        is_behind = node.ttl and chunk.events
        session: tuple[Any, ...] | None
        for record, key, time, now, rank in zip(chunk.read(), chunk.keys or (), events, times, self.ranks_of(chunk)):
            try:
                stored = data.get(key, ())
                if is_behind:
                    self._check_ttl(self.own_time(chunk), stored, now)
                if len(stored) == SESSION_ITEMS and stored[0] <= time < stored[1] + gap > now:  # `_take`, but faster
                    first, last, state, opened_at, opened_by = stored
                    try:
                        session = first, time if time > last else last, fold(record, state), opened_at, opened_by
                    except Exception:
                        table.put(key, (first, last, self.state_before(state), opened_at, opened_by))
                        raise
                    data[key] = fresh[key] = session
                else:
                    if now > newest:
                        newest, base = now, rank
                    session = self._take(record, key, stored, time, now, rank - base if base else rank)
                if not has_results or session is None:
                    continue
                running = node.is_running and self._result(key, session, True)
            except Exception as error:
                failed.append((chunk.index(), error, record))
                continue
            if node.period:
                self.note_change(session[OPENED:], key, now, rank)
            if running:
                self.results.add([running], now, rank, None, self.own_time(chunk))
        if failed:
            self.report(chunk, failed, {0: self.node.label})
        self.results.flush()

    def _take(
        self, record: Any, key: Any, stored: tuple[Any, ...], time: int, now: int, rank: Any
    ) -> tuple[Any, ...] | None:
        """The session that the record has become part of, in its stored form; None if it is late."""
        gap, reducer, table = self.gap, self.node.reducer, self.sessions
        sessions = sessions_in(stored) if stored else []
        near = sessions and [one for one in sessions if one[FIRST] - gap < time < one[LAST] + gap > now]
        is_doubtful = time < now and (self.context.is_retried or self.node.clock is None)
        if is_doubtful and time < self.state.task.data.get(CLOSED, NEVER) and all(time < one[FIRST] for one in near):
            raise self.too_late('its window has closed')  # it may belong to a session that has been emitted
        if not near:
            if time + gap <= now:
                self.drop_late(record)
                return None
            time |= 0  # a copy without the spare digit that arithmetic leaves in CPython: 32 bytes instead of 48
            new = time, time, reducer.fold(record, reducer.new()), time if now == time else now, rank
            table.put(key, stored + new)
            if stored:
                self._timers.add_further(key, new)
            else:
                self._timers.add_first(key, time)
            return new
        near.sort(key=lambda one: one[FIRST])
        session = near[0]
        if len(near) > 1:
            session[STATE] = reducer.fold(record, self._merged(key, session[STATE], near[1][STATE]))
        else:
            try:
                session[STATE] = self.fold_state(record, session[STATE])
            except Exception:
                session[STATE] = self.state_before(session[STATE])
                table.put(key, flatten(sessions))
                raise
        session[FIRST], session[LAST] = min(session[FIRST], time), max(near[-1][LAST], time)
        table.put(key, flatten(one for one in sessions if len(near) == 1 or one is not near[1]))
        return flatten([session])

    def _check_ttl(self, own: Any, stored: tuple[Any, ...], now: int) -> None:
        """A retried record must not count in a state that began after its own had expired."""
        is_in_state = stored and stored[FIRST] <= own and now < stored[LAST] + self.gap
        if own < now and not is_in_state and (own + self.gap <= now or own < self.state.task.data.get(CLOSED, NEVER)):
            raise self.too_late('the state of its time has expired')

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
        return finished(merge(copy_of(one), copy_of(other)), merge)

    def _is_neutral(self, initial: InitialState) -> bool:
        """Whether merging the initial state with itself leaves it unchanged."""
        merge = self.node.merge
        try:
            return merge is None or are_equal(merge(initial.new(), initial.new()), initial.value)
        except Exception:  # a weighted mean of no records, for example
            return True

    def close(self, watermark: int) -> None:
        limit = watermark - self.gap
        while True:
            first, spilled = self._timers.first(limit), self.sessions.first_spilled()
            if spilled is not None and spilled <= (limit if first is None else first):
                self.state.load_due(self.sessions, spilled, watermark == FOREVER)
            elif first is None:
                return
            else:
                due = self._timers.take(limit if spilled is None else min(limit, spilled - 1))
                for start in range(0, len(due), CHUNK_RECORDS):
                    self._close(due[start : start + CHUNK_RECORDS])

    def _close(self, due: list[Timer]) -> None:
        table, is_final, result_of = self.sessions, not self.node.is_running, self._result
        results, closed, latest = [], [], self.state.task.data.get(CLOSED, NEVER)
        for timer in due:
            _, opened, _, key = timer
            stored = table.data.get(key, ())
            if stored[OPENED:] == opened:
                table.delete(key)
            elif (at := place_of(stored, opened)) is not None:
                table.put(key, stored[:at] + stored[at + SESSION_ITEMS :])
                stored = stored[at:]
            else:
                continue
            latest = max(latest, stored[LAST] + self.gap)
            if is_final:
                results.append(result_of(key, stored, False))
                closed.append(timer)
        self.state.task.put(CLOSED, latest)
        self.context.beats += 1
        self.count(self.node, 0, len(results))
        times = [timer[0] + self.gap - 1 for timer in closed]
        self.emit(Chunk(results, times, [(FINAL, timer[1]) for timer in closed] if self.is_ranked else None))

    def early_result(self, window: Any, key: Any) -> dict[str, Any] | None:
        stored = self.sessions.get(key, ())
        at = place_of(stored, window)
        return None if at is None else self._result(key, stored[at:], True)

    def _result(self, key: Any, session: Sequence[Any], is_open: bool) -> dict[str, Any]:
        make, first, last = self.open_result if is_open else self.result, session[FIRST], session[LAST]
        if not self.node.has_windows:
            return make(key, session[STATE])
        start = _text_of(first)
        return make(key, session[STATE], start, start if first == last else _text_of(last))


def _text_of(time: int) -> str:
    """Equal to `iso`, whose cache works for whole seconds only: the bounds of sessions rarely repeat."""
    fraction = time % SECOND
    return f'{iso(time - fraction)[:-1]}.{str(SECOND + fraction)[1:]}Z' if fraction else iso(time)
