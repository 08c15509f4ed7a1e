"""Runs `process` and `unique`: state by key, with timers and expiry in event time.

A timer for time t fires before the first record after t, or when the watermark passes t. Timers that are due together
fire in the order in which they were set. That order is stored as values that compare the same in every task.
"""

from __future__ import annotations

from collections import deque
from heapq import heappop, heappush
from itertools import count, repeat

from .._steps import GENERATOR
from ..graph.timers import Timer, TimerRequest
from .chunk import FOREVER
from .context import Failure
from .operator import StatefulOperator, copy_record
from .results import RECORD, TIMER, Results

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any, Optional

    from .._steps import Step
    from .._time import TimeReader
    from ..graph.keyed import Process, Unique
    from .chunk import Chunk
    from .context import Context
    from .operator import Failed

    # When the timer was set, by how many timers in a row at that time, the record that began it all, and a number.
    Cause = tuple[int, int, Any, int]
    Due = tuple[int, Cause]
    Pending = tuple[int, Any, int, Any, Optional[str]]  # a `Due`, a unique number, the key and the timer's name

# A key is stored as a list of these.
STATE, TIMERS, EXPIRY = range(3)
_AFTER_ALL_TIMERS = (FOREVER,)
# The cause in the heap's entry for the keys on disk.
_BEFORE_ALL_TIMERS = ()


def _deadline(entry: list[Any]) -> int:
    times: list[int] = [at for at, _ in entry[TIMERS].values()]
    times.append(FOREVER if entry[EXPIRY] is None else entry[EXPIRY])
    return min(times)


class ProcessOperator(StatefulOperator):
    node: Process

    def __init__(self, context: Context, node: Process) -> None:
        super().__init__(context, node)
        self.keys = self.state.table('keys')
        self.results = Results(self)
        self._heap: list[Pending] = []
        self._heap_limit = 1024
        self._pushes = count()
        self._reader: TimeReader | None = None
        self.state.order_of = {'keys': _deadline}.get
        self.state.on_load, self.state.on_spill = self._schedule, self._rebuild_heap

    def rebuild(self) -> None:
        super().rebuild()
        self._rebuild_heap()

    def _rebuild_heap(self) -> None:
        """This also drops the entries of timers that have been replaced."""
        self._heap.clear()
        for key, entry in self.keys.data.items():
            self._schedule(key, entry)
        self._schedule_spilled()
        self._heap_limit = 2 * len(self._heap) + 1024

    def _schedule(self, key: Any, entry: list[Any]) -> None:
        for name, (at, cause) in entry[TIMERS].items():
            heappush(self._heap, (at, cause, next(self._pushes), key, name))
        if entry[EXPIRY] is not None:
            heappush(self._heap, (entry[EXPIRY], _AFTER_ALL_TIMERS, next(self._pushes), key, None))

    def _schedule_spilled(self) -> None:
        if (at := self.keys.first_spilled()) is not None:
            heappush(self._heap, (at, _BEFORE_ALL_TIMERS, next(self._pushes), None, None))

    def holds_states(self, table: Any) -> bool:
        return bool(table == 'keys')

    def converted(self, value: Any, convert: Callable[[Any], Any]) -> Any:
        return [*value[:STATE], convert(value[STATE]), *value[STATE + 1 :]]

    def push(self, side: int, chunk: Chunk) -> None:
        self.catch_up(chunk)
        self.count(self.node, len(chunk.values), 0)
        node, heap, failed = self.node, self._heap, list['Failed']()
        origins = repeat(None) if chunk.origins is None else chunk.origins
        rows = zip(chunk.read(), chunk.keys or (), chunk.times or repeat(0), self.ranks_of(chunk), origins)
        self.context.active = chunk
        self.keys.fetch(chunk.keys or ())
        for record, key, time, rank, origin in rows:
            if heap and heap[0][0] < time:
                self._fire_before(time, False)
            if node.ttl and key in self.keys.data and (self.keys.data[key][EXPIRY] or FOREVER) <= time:
                self.keys.delete(key)
            try:
                found = self._call(node.step, record, key, time, (time, 0, (time, rank)), bool(node.ttl))
            except Exception as error:
                failed.append((chunk.index(), error, record))
                continue
            if found:
                self.results.add(found, time, (RECORD, rank), origin)
        if failed:
            self.report(chunk, failed, {0: node.label})
        self.results.flush()

    def advance(self, side: int, watermark: int) -> None:
        self._fire_before(watermark, watermark == FOREVER)
        self.results.flush()
        self.forward(watermark)

    def _fire_before(self, now: int, has_ended: bool) -> None:
        heap = self._heap
        while heap and heap[0][0] < now:
            at, cause, _, key, name = heappop(heap)
            if not cause:
                self.state.load_due(self.keys, at, has_ended)
                self._schedule_spilled()
                continue
            entry = self.keys.data.get(key)
            if entry is None:
                continue
            if cause is _AFTER_ALL_TIMERS:
                if entry[EXPIRY] is not None and entry[EXPIRY] <= at:
                    self.keys.delete(key)
                elif entry[EXPIRY] is not None:
                    heappush(heap, (entry[EXPIRY], cause, next(self._pushes), key, None))
            elif entry[TIMERS].get(name) == (at, cause):
                del entry[TIMERS][name]
                self._fire(key, name, at, cause, has_ended)

    def _fire(self, key: Any, name: str | None, at: int, cause: Cause, has_ended: bool, now: int | None = None) -> None:
        from .._time import iso

        self.context.beats += 1
        step, now = self.node.on_timer, at if now is None else now
        timer = Timer(key, name, iso(at), has_ended)
        depth = cause[1] + 1 if cause[0] == now else 1
        try:
            if step is None:
                raise TypeError(f'{self.node.label} has a stored timer, but no on_timer= function')
            found = self._call(step, timer, key, now, None if has_ended else (now, depth, cause[2:]), False)
        except Exception as error:
            failure = Failure(error, {'timer': name, 'key': key, 'at': timer.at}, {0: (step or self.node.step).name})
            failure.retry = self.name, TIMER, (key, name, at, cause)
            self.context.failed(failure)
            if key in self.keys.data:
                self._save(key, self.keys.data[key])
            return
        self.results.add(found, now, (TIMER, cause))

    def retry(self, side: int, saved: Any) -> None:
        if side != TIMER:
            super().retry(side, saved)
            return
        key, name, at, cause = saved
        self.keys.fetch([key])
        self._fire(key, name, at, cause, False, max(at, self.watermark))
        self.results.flush()

    def _call(
        self, step: Step, argument: Any, key: Any, now: int, cause: tuple[int, int, Any] | None, renews: bool
    ) -> list[Any]:
        """Call the function, and apply its effects only if it returns. Without a `cause`, it cannot set timers."""
        initial = self.node.initial
        entry = self.keys.data.get(key)
        if entry is None:
            entry = [initial.new(), {}, None]
        else:
            self.keys.put(key, entry)  # the function may change the state in place and then raise
        found: list[Any] = []
        requests: list[tuple[str | None, int | None]] = []
        returned = step.fn(argument, entry[STATE])
        while step.flags & GENERATOR:
            try:
                value = next(returned)
            except StopIteration as stop:
                returned = stop.value
                break
            if type(value) is TimerRequest:
                requests.append((value.name, self._time_of(value, now)))
            elif value is not None:
                found.append(copy_record(value))  # it may share objects with the state
        entry[STATE] = initial.next(entry[STATE], returned)
        for number, (name, at) in enumerate(requests):
            if at is None:
                entry[TIMERS].pop(name, None)
            elif cause is not None:
                set_at, depth, root = cause
                due = entry[TIMERS][name] = max(at, now), (set_at, depth, root[0] if depth else root, number)
                heappush(self._heap, (*due, next(self._pushes), key, name))
        if self.node.ttl and (renews or entry[EXPIRY] is None):
            if entry[EXPIRY] is None:
                heappush(self._heap, (now + self.node.ttl, _AFTER_ALL_TIMERS, next(self._pushes), key, None))
            entry[EXPIRY] = now + self.node.ttl
        self._save(key, entry)
        if len(self._heap) > self._heap_limit:
            self._rebuild_heap()
        return found

    def _save(self, key: Any, entry: list[Any]) -> None:
        if entry[TIMERS] or not self.node.initial.equals(entry[STATE]):
            self.keys.put(key, entry)
        else:
            self.keys.delete(key)

    def _time_of(self, request: TimerRequest, now: int) -> int | None:
        if request.when is None:
            return None
        if self.node.on_timer is None:
            raise TypeError(f'{self.node.label} sets a timer, so it needs on_timer=, the function to call')
        from datetime import timedelta

        from .._time import DURATION, LATEST, TimeReader, duration, out_of_range

        when = request.when
        if isinstance(when, timedelta) or isinstance(when, str) and DURATION.fullmatch(when):
            at = now + duration(when)
            if at > LATEST:
                raise out_of_range(when)
            return at
        self._reader = self._reader or self._clock_reader() or TimeReader(self.node.label)
        return self._reader.read_any(when)

    def _clock_reader(self) -> TimeReader | None:
        clocks = [node for node in self.context.graph.upstream(self.node) if node.kind == 'timed']
        return clocks[-1].reader if clocks else None  # type: ignore[attr-defined]


class UniqueOperator(StatefulOperator):
    node: Unique

    def __init__(self, context: Context, node: Unique) -> None:
        super().__init__(context, node)
        self.expiries = self.state.table('keys')
        self._queue: deque[tuple[int, Any]] = deque()
        self.state.order_of, self.state.on_spill = {'keys': lambda expiry: expiry or 0}.get, lambda: self._queue.clear()

    def rebuild(self) -> None:
        super().rebuild()
        if self.node.ttl:
            self._queue = deque(sorted(zip(self.expiries.data.values(), self.expiries.data), key=lambda one: one[0]))

    def push(self, side: int, chunk: Chunk) -> None:
        self.catch_up(chunk)
        expiries, ttl, picks = self.expiries, self.node.ttl, []
        expiries.fetch(chunk.keys or ())
        for index, (key, time) in enumerate(zip(chunk.keys or (), chunk.times or repeat(0))):
            if key not in expiries.data or ttl and expiries.data[key] <= time:
                picks.append(index)
                expiries.put(key, time + ttl if ttl else None)
                if ttl:
                    self._queue.append((time + ttl, key))
        self.count(self.node, len(chunk.values), len(picks))
        output = chunk.select(picks)
        self.emit(output.replace(output.values))  # the source record would now be a duplicate, so it cannot be retried

    def advance(self, side: int, watermark: int) -> None:
        queue = self._queue
        while queue and queue[0][0] <= watermark:
            expiry, key = queue.popleft()
            if self.expiries.data.get(key) == expiry:
                self.expiries.delete(key)
        if self.node.ttl:
            self.expiries.expire(watermark)
        self.forward(watermark)
