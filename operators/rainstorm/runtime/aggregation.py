"""Runs `aggregate` with totals or with tumbling and sliding windows, fused with the stateless steps around it.

The loop's variables are the record `r`, its key `k`, its event time `t`, the stream's time `n`, its rank `q`, the
start `a` of a window and the state `s`. A window is closed once `n` reaches its end, whether or not its results have
been emitted, so results do not depend on where chunks end. Totals are the window None, which closes with the input.
"""

from __future__ import annotations

from collections import deque
from heapq import heapify, heappop, heappush
from itertools import islice, repeat

from .._loop import PLAIN, Loop
from .._steps import dictionary
from ..formats.record import Record
from ..graph.reducers import FunctionReducer
from ..state.copies import copier
from ..state.table import ARRIVAL
from .chunk import CHUNK_RECORDS, END, FOREVER, NEVER, Chunk
from .fused import RESULT, FusedLoop, Mapping, count_steps, plain_steps
from .undo import Journal
from .windowed import FINAL, Windowed, result_fields

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from typing import Any

    from .._inlined import Inliner
    from ..graph.aggregate import Aggregate
    from ..graph.aggregations import BuiltinReducer
    from ..graph.nodes import Map
    from .context import Context

    # The states of a window, their `get`, those changed since the last changelog entry, and what loads a spilled one.
    States = tuple[dict[Any, Any], Callable[..., Any], dict[Any, Any], Callable[..., Any] | None]

MISSING = object()
EACH_WINDOW = 'for a, (state, get, logged, load) in windows:'
RESULTS = """def results_of(items, a='', b=''):
    results = []
    for k, s in items:
        {}
        results.append(r)
    return results"""
OPENED = 'opened'  # with a window's start: the table of the time and rank at which each key entered it


def _order_of(table: Any) -> Callable[[Any], Any] | None:
    return None if isinstance(table, str) else tuple if isinstance(table, tuple) else ARRIVAL


def _drained(states: dict[Any, Any]) -> Iterator[tuple[Any, Any]]:
    """Empty `states`, so that each is freed with its result. Later, outside the processor's cache, that is slow."""
    keys, values = deque(states), deque(states.values())
    states.clear()
    return zip(map(deque.popleft, repeat(keys, len(keys))), map(deque.popleft, repeat(values)))


class Aggregation(Windowed):
    """`before` and `after` are fused stateless steps. Only running results without times can have steps after them."""

    def __init__(self, context: Context, node: Aggregate, before: Sequence[Map], after: Sequence[Map]) -> None:
        super().__init__(context, node)
        graph, first = context.graph, [*before, node][0]
        self.name = graph.names[first]
        self.before, self.after = before, after
        self.has_lines = first.inputs[0].kind == 'source' and not graph.has_rows(first.inputs[0])
        self.has_rows = graph.has_rows(node.inputs[0])
        self.starts: list[int] = []  # a heap of the open windows
        self.is_open: set[int] = set()
        self.loop = FusedLoop(self, self._write)
        self._results_of: Any = None
        self.state.order_of = _order_of
        if node.every:
            from .._time import iso

            self.text = iso if node.calendar is None else node.calendar.text

    def rebuild(self) -> None:
        super().rebuild()
        self.starts = [name for name in self.state.tables if isinstance(name, int)]
        self.is_open = set(self.starts)
        heapify(self.starts)
        for name, table in self.state.tables.items():
            if self.holds_states(name):
                self.node.key.clashes.restore(table.data)

    def holds_states(self, table: Any) -> bool:
        return table is None or isinstance(table, int)

    def fold(self, chunk: Chunk) -> None:
        node = self.node
        is_stamped = self.is_ranked or node.period
        columns = {
            'k': chunk.keys,
            'n': chunk.times if node.every or is_stamped else None,
            't': chunk.events if node.every and chunk.events is not chunk.times else None,
            'q': chunk.ranks if is_stamped else None,
        }
        results: list[Any] = []
        left: list[int] = []
        given = {name: column for name, column in columns.items() if column is not None}
        reached, failed = self.loop.run(chunk, given, results.append, left)
        count_steps(self, [*self.before, self.node, *self.after], [*reached, len(results)])
        if failed:
            self.report(chunk, failed, self.loop.roles)
        if results:
            last = len(chunk.values) - 1
            output = chunk.derive(results, lambda: [last - one for one in left])
            running = Chunk(results, output.times, output.ranks)
            running.events = output.events if node.is_timed else None
            self.emit(running)

    def retry(self, side: int, saved: Any, origin: Any) -> None:
        if side != RESULT:
            super().retry(side, saved, origin)
            return
        after = Mapping(self.context, self.after, self.node)
        after.name, after.outputs, after.side = self.name, self.outputs, RESULT
        after.retry(side, saved, origin)

    def push_unfused(self, chunk: Chunk) -> None:
        """Take records that have already passed the steps `before`."""
        fused = self.before, self.loop
        self.before, self.loop = (), FusedLoop(self, self._write)
        self.push(0, chunk)
        self.before, self.loop = fused

    def close(self, watermark: int) -> None:
        while self.starts and (end := self.end_of(self.starts[0])) <= watermark:
            start = heappop(self.starts)
            self.is_open.remove(start)
            self._close(start, end - 1, self.text(start), self.text(end))
        if watermark == FOREVER and not self.node.every:
            self._close(None, self.watermark if self.node.period else END)

    def early_result(self, window: int | None, key: Any) -> dict[str, Any] | None:
        if window is not None and window not in self.is_open:
            return None
        table = self.state.tables[window]
        bounds = () if window is None else (self.text(window), self.text(self.end_of(window)))
        return self.open_result(key, table.get(key), *bounds)

    def end_of(self, start: int) -> int:
        return start + self.node.last if self.node.calendar is None else self.node.calendar.end_of(start)

    def _close(self, start: int | None, time: int, *bounds: str) -> None:
        states = self.state.close(start)
        if self.node.is_running:
            return
        size = min(CHUNK_RECORDS, self.context.chunk_records or CHUNK_RECORDS)
        if self.is_ranked or (OPENED, start) in self.state.tables:  # the keys of a savepoint come first
            opened = self.state.close_sorted((OPENED, start))
            while part := list(islice(opened, size)):
                ranks = [(FINAL, cause) for _, cause in part]
                self._emit_final([(key, states.pop(key)) for key, _ in part], time, ranks, bounds)
        items = _drained(states) if start is None and isinstance(states, dict) else iter(states.items())
        # In a ranked step, these keys entered the window before an update, when its results were running.
        while self.is_ranked and (part := list(islice(items, size))):
            self._emit_final(part, time, [(FINAL, (END, repr(key))) for key, _ in part], bounds)
        while self._emit_final(islice(items, size), time, None, bounds):
            pass

    def _emit_final(self, items: Iterable[tuple[Any, Any]], time: int, ranks: Any, bounds: Sequence[str]) -> bool:
        """Return whether there were any keys and states in `items`."""
        self.context.beats += 1
        self._results_of = self._results_of or self._compile_results()
        results = self._results_of(items, *bounds)
        self.count(self.node, 0, size := len(results))
        self.emit(Chunk(results, [time] * size if self.keeps_times else None, ranks))
        return size > 0

    def _compile_results(self) -> Any:
        """Like `result`, for many keys and states. Filling a `Record` is faster than copying a dictionary into it."""
        loop = Loop()
        fields = result_fields(self.node, loop.bind, False, 'a', 'b')
        filled = [f'r = {loop.bind(Record)}()', *(f'r[{name!r}] = {value}' for name, value in fields.items())]
        body = '; '.join(filled) if self.has_readers else f'r = {dictionary(fields)}'
        exec(RESULTS.format(body), loop.names)
        return loop.names['results_of']

    # What the loop calls.

    def _window(self, start: int | None) -> States:
        table = self.state.temporary(start)
        if start is not None and start not in self.is_open:
            self.is_open.add(start)
            heappush(self.starts, start)
        return table.data, table.data.get, table.fresh, None if table.cold is None else table.cold.load

    def _windows(self, starts: Sequence[int]) -> list[tuple[int, States]]:
        return list(zip(starts, map(self._window, starts)))

    def _roll_back(self, error: Exception, windows: Sequence[tuple[Any, States]], key: Any, saved: list[Any]) -> None:
        """Restore the states of `key` in the first windows. The last of `saved` is that of the call that failed."""
        assert self.undo is not None
        for place, ((_, (state, _, logged, _)), before) in enumerate(zip(windows, saved), 1):
            if before is MISSING:
                state.pop(key, None)
                logged.pop(key, None)
            elif key in state:
                state[key] = self.undo.restore(before, error, place == len(saved))
                if self.state.is_logged:
                    logged[key] = state[key]

    def _note_opened(self, start: int | None, key: Any, time: int, rank: Any) -> None:
        table = self.state.temporary((OPENED, start))
        if key not in table.data and (table.cold is None or table.cold.load(key) is None):
            table.put(key, (time, rank))

    def _sliding_windows(self, newest: int, time: int, now: int) -> tuple[int, int, int, list[tuple[int, States]]]:
        """Like `_calendar_windows`, for the windows that start at `newest` or earlier and end after `now`."""
        every, last = self.node.every, self.node.last
        starts = range(newest, max(time, now) - last, -every)
        if time < now and len(starts) < len(range(newest, time - last, -every)):
            self.refuse_unless_allowed()
        closes = newest - (len(starts) - 1) * every + last
        return max(newest, closes - every), min(newest + every, closes), closes, self._windows(starts)

    def _calendar_windows(self, time: int, now: int) -> tuple[int, int, int, list[tuple[int, States]]]:
        """The range of times that have the same open windows, when the first of those closes, and the windows."""
        calendar = self.node.calendar
        assert calendar is not None
        starts = [start for start in calendar.starts(time) if calendar.end_of(start) > now]
        if len(starts) < calendar.span:
            self.refuse_unless_allowed()
        return (*calendar.period(time), calendar.end_of(starts[-1]) if starts else FOREVER, self._windows(starts))

    # Writing the loop.

    def _write(self, inliner: Inliner | None, variables: str) -> tuple[Any, Loop]:
        given = variables.split(', ')
        loop = Loop(self.context.is_counted, inliner, plain_steps(self.context, self.after, self.node), self.has_lines)
        for step in plain_steps(self.context, self.before):
            step.write(loop)
            loop.count()
        if 'k' not in given:
            self.node.key.write(loop, self.has_rows)
        if self.node.calendar is not None:
            prologue = ['low = high = z = 0']
            self._write_calendar_windows(loop, 't' if 't' in given else 'n')
        elif self.node.every:
            prologue = [f'low = high = a = z = {2 * NEVER}']
            self._write_windows(loop, 't' in given)
        else:
            prologue = ['a = None', f'state, get, logged, load = {loop.bind(self._window)}(a)']
            self._write_take(loop)
        around = PLAIN.replace('for r in', f'for {variables} in')
        return loop.function('remaining, put, left', ['r = None', *prologue], '()', around), loop

    def _write_windows(self, loop: Loop, may_be_late: bool) -> None:
        every, last, origin = self.node.every, self.node.last, self.node.origin
        t = 't' if may_be_late else 'n'
        newest_start = f'{t} - ({t} - {origin}) % {every}' if origin else f'{t} // {every} * {every}'
        loop.is_sure = False
        late = f'{loop.bind(self.drop_late)}({loop.record})'
        if every == last:
            loop.enter('if not a <= t < z > n:' if may_be_late else 'if n >= z:')  # mostly the previous record's window
            loop.add(f'a = z = {newest_start}')
            loop.enter(f'if a + {last} <= n:')
            loop.add(late)
            loop.add('continue')
            loop.leave()
            loop.add(f'z = a + {last}')
            loop.add(f'state, get, logged, load = {loop.bind(self._window)}(a)')
            loop.leave()
            self._write_take(loop)
            return
        loop.enter(f'if not (low <= {t} < high and n < z):')
        loop.add(f'a = {newest_start}')
        loop.enter(f'if {t} < a + {last} <= n:')
        loop.add(late)
        loop.leave()
        loop.add(f'low, high, z, windows = {loop.bind(self._sliding_windows)}(a, {t}, n)')
        loop.leave()
        self._write_each_window(loop, last > every)

    def _write_calendar_windows(self, loop: Loop, t: str) -> None:
        loop.is_sure = False
        loop.form = loop.record
        loop.enter(f'if not (low <= {t} < high and n < z):')
        loop.add(f'low, high, z, windows = {loop.bind(self._calendar_windows)}({t}, n)')
        loop.leave()
        loop.add(f'if not windows: {loop.bind(self.drop_late)}({loop.record})')
        self._write_each_window(loop, self.node.last > self.node.every)

    def _write_each_window(self, loop: Loop, is_overlapping: bool) -> None:
        """The function may keep or change the record, so each window gets a copy. Rows and lines are immutable."""
        needs_copies = is_overlapping and self.node.reducer.changes_records and not (self.has_rows or loop.is_text)
        copy = loop.keep(f'{loop.bind(copier)}({loop.record})') if needs_copies else None
        if not is_overlapping:
            loop.enter(EACH_WINDOW)
            self._write_take(loop)
            return
        if self.undo is None:
            self._write_built_in(loop, self.node.reducer)  # type: ignore[arg-type]
            return
        # A record that fails in one window counts in none, so the results follow in a second loop.
        depth = loop.depth
        loop.add('saved = []')
        loop.enter('try:')
        loop.enter(EACH_WINDOW)
        if copy:
            loop.form = loop.keep(f'{copy}()', self.node.label)
        self._write_fold(loop, True)
        loop.depth = depth
        loop.add('except Exception as raised:')
        loop.add(f'    {loop.bind(self._roll_back)}(raised, windows, k, saved)')
        loop.add('    raise')
        if self.node.period or self.node.is_running or self.is_ranked:
            loop.enter(EACH_WINDOW)
            loop.add('s = state[k]')
            self._write_effects(loop)

    def _write_built_in(self, loop: Loop, reducer: BuiltinReducer) -> None:
        """The record is read once, and compared with the states of all its windows before any of them changes."""
        loop.enter('if windows:')
        values = reducer.write_values(loop, self.has_rows)
        if reducer.compares:
            loop.enter(EACH_WINDOW)
            self._write_find(loop)
            reducer.write_checks(loop, values)
            loop.leave()
        loop.enter(EACH_WINDOW)
        self._write_find(loop)
        reducer.write_updates(loop, values)
        self._write_store(loop)
        self._write_effects(loop)

    def _write_take(self, loop: Loop) -> None:
        """The state of key `k` in window `a` takes the record."""
        self._write_fold(loop, False)
        self._write_effects(loop)

    def _write_fold(self, loop: Loop, is_one_of_several: bool) -> None:
        """`b` is what restores the state if the record fails, here or in a later one of several windows."""
        reducer, undo = self.node.reducer, self.undo
        if not isinstance(reducer, FunctionReducer) or undo is None:
            self._write_find(loop)
            reducer.write(loop, self.has_rows)
        elif (call := loop.inlined(reducer.fn, ['s'])) is not None:  # an inlined expression changes nothing in place
            self._write_find(loop, is_one_of_several)
            if is_one_of_several:
                loop.add('else: b = s')
                loop.add('saved.append(b)')
            reducer.write_result(loop, call)
        else:
            loop.form = loop.record
            self._write_find(loop, True)
            loop.enter('else:')
            undo.write_save(loop, reducer.initial.value)
            loop.leave()
            if is_one_of_several:
                loop.add('saved.append(b)')
                reducer.write(loop, self.has_rows)
            else:
                loop.enter('try:')
                reducer.write(loop, self.has_rows)
                loop.leave()
                loop.add('except Exception as raised:')
                loop.add(f'    {loop.bind(self._roll_back)}(raised, [(a, (state, get, logged, load))], k, [b])')
                loop.add('    raise')
            if undo.is_saving:
                is_journal = f'{loop.bind(type)}(b) is {loop.bind(Journal)}'
                loop.add(f'if {is_journal} and b.state is not s: {loop.bind(undo.follow)}(b, s)')
        self._write_store(loop)

    def _write_store(self, loop: Loop) -> None:
        loop.add('state[k] = logged[k] = s' if self.state.is_logged else 'state[k] = s')

    def _write_effects(self, loop: Loop) -> None:
        node = self.node
        if node.period:
            loop.add(f'{loop.bind(self.note_change)}(a, k, n, q)')
        if not node.is_running:
            if self.is_ranked:
                loop.add(f'{loop.bind(self._note_opened)}(a, k, n, q)')
            return
        text = loop.bind(self.text) if node.every else ''
        end = f'a + {node.last}' if node.calendar is None else f'{loop.bind(self.end_of)}(a)'
        loop.give(result_fields(node, loop.bind, True, f'{text}(a)', f'{text}({end})'), self.has_readers)
        if self.keeps_times:
            loop.add('left.append(remaining())')

    def _write_find(self, loop: Loop, marks_new: bool = False) -> None:
        """Assign the state of `k` to `s`. A key with NaN in it is never found, so only then is it made canonical.

        With `marks_new`, the lines end in an `if` that sets `b` for a new key, to which the caller adds the `else`.
        """
        key, reducer, is_logged = self.node.key, self.node.reducer, self.state.is_logged
        has_string_keys = key.is_global or self.has_rows and key.fields is not None
        constant = loop.bind(reducer.constant[0]) if reducer.constant else None
        if constant and has_string_keys and not is_logged and not marks_new:
            loop.add(f's = get(k, {constant})')
            return
        new = constant or f'{loop.bind(reducer.new)}()'
        missing = loop.bind(MISSING)
        loop.add(f's = get(k, {missing})')
        depth = loop.depth
        if is_logged or not has_string_keys:
            loop.enter(f'if s is {missing}:')
        if not has_string_keys:
            kind, skipped, width = loop.bind(type), loop.bind(key.clashes.skipped), len(key.fields or ())
            parts = [f'k[{place}]' for place in range(width)] if width > 1 else ['k']
            loop.enter(f"if {' or '.join(f'{kind}({part}) not in {skipped}' for part in parts)}:")
            loop.add(f'k = {loop.bind(key.clashes.add)}(k)', f'the key of {key.step}')
            loop.add(f's = get(k, {missing})')
            loop.leave()
        if is_logged:
            loop.add(f'if load and s is {missing}: s = load(k, s)')
        if marks_new:
            loop.depth = depth
        loop.add(f'if s is {missing}: b, s = s, {new}' if marks_new else f'if s is {missing}: s = {new}')
        loop.depth = depth
