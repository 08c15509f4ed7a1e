"""Runs `process` and `unique`: state by key, with timers and expiry in event time.

A timer for time t fires before the first record after t, or when the watermark passes t. Timers that are due together
fire in the order in which they were set. That order is stored as values that compare the same in every task.

A key expires before a record that comes exactly `ttl` later, so its timers for that time fire before the record too.
"""

from __future__ import annotations

from collections import deque
from functools import cache, lru_cache
from itertools import count, repeat
from operator import itemgetter
from os.path import basename

from .._callables import GENERATOR, Inspection
from .._errors import UnsupportedError
from ..graph.timers import Timer, TimerRequest, not_yielded
from ..state.copies import are_equal, copy_of
from .chunk import FOREVER, NEVER
from .context import Failure
from .operator import StatefulOperator, copy_record
from .results import RECORD, TIMER, Results
from .timer_queue import TimerQueue
from .undo import Journal, Undo

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from datetime import timedelta
    from typing import Any

    from .._steps import Step
    from .._time import TimeReader
    from ..graph.keyed import Process, Unique
    from .chunk import Chunk
    from .context import Context
    from .operator import Failed
    from .results import Stamp

    # When the timer was set, by how many timers in a row at that time, the record that began it all, and a number.
    Cause = tuple[int, int, Any, int]
    Due = tuple[int, Cause]
    Pending = tuple[int, Any, int, Any, str | None]  # a `Due`, a unique number, the key and the timer's name
    Request = tuple[str | None, int | None]  # a timer's name, and its time unless it is cancelled
    Origin = tuple[int, int, Any]  # a `Cause` without its number
    # A timer's name, its `Due`, and the origin of the timers that it sets. Without an origin, it cannot set any.
    Firing = tuple[str | None, int, Cause, Origin | None]
    Call = tuple[Any, Any, Any, Firing | None]  # the record or timer, its key, and the place of its results

# A key is stored as a list of these. Equal keys can look different, like 1 and 1.0, so `SETTERS` has the key of the
# call that set each timer. It is absent while all calls have had a key of `_PLAIN_KEYS`.
STATE, TIMERS, EXPIRY, SETTERS = range(4)
_PLAIN_KEYS = frozenset((str, int, type(None)))
# A returned state of these types needs no check.
_PLAIN_STATES = frozenset((int, float, str, bool, tuple, list, dict, set))
_AFTER_ALL_TIMERS = (FOREVER,)
# The cause in the queue's entry for the keys on disk.
_BEFORE_ALL_TIMERS = ()
# A timer that sets itself for the present time stops event time. After a chain of so many, only so many more may fire.
CHAIN_TIMERS, STALLED_TIMERS_MAX = 100, 100_000
# The queue is rebuilt when it has doubled and grown by this many entries, most of which may be stale.
STALE_TIMERS = 32_768
# Dates such as 20261224 are larger. A smaller number is a time in 1970, and was probably meant as a delay.
DURATION_LIKE = 19_000_000


@cache
def _times() -> Any:
    """The module `_time`, which a job without event time does not load. An import in each call would be slow."""
    from .. import _time

    return _time


@lru_cache(maxsize=256)
def _delay_of(when: str | timedelta) -> int | None:
    """The microseconds of a duration; None for other text."""
    times = _times()
    return None if isinstance(when, str) and not times.DURATION.fullmatch(when) else int(times.duration(when))


@lru_cache(maxsize=1)
def _spelled(at: int) -> str:
    """Timers fire in order of time, so those that are due together share this string."""
    spelled: str = _times().iso(at)
    return spelled


def _deadline(entry: list[Any]) -> int:
    times: list[int] = [at for at, _ in entry[TIMERS].values()]
    times.append(FOREVER if entry[EXPIRY] is None else entry[EXPIRY])
    return min(times)


def _note_setter(entry: list[Any], key: Any, requests: list[Request], may_set: bool) -> None:
    if len(entry) == SETTERS:
        entry.append({})
    for name, at in requests:
        if at is None:
            entry[SETTERS].pop(name, None)
        elif may_set:
            entry[SETTERS][name] = key


class ProcessOperator(StatefulOperator):
    node: Process

    def __init__(self, context: Context, node: Process) -> None:
        super().__init__(context, node)
        self.keys = self.state.table('keys')
        self.results = Results(self)
        self._runs = {step: self._run_of(step) for step in node.steps()}
        self._timers = TimerQueue()
        self._timers_limit = STALE_TIMERS
        self._pushes = count()
        self._reader: TimeReader | None = None
        self._stalled_at, self._stalled = 0, 0
        self.undo = self._undo = Undo(context, node.steps(), self._repeat, node.is_repeatable)
        self.state.order_of = {'keys': _deadline}.get
        self.state.on_load, self.state.on_spill = self._schedule, self._rebuild_timers

    def rebuild(self) -> None:
        super().rebuild()
        self._rebuild_timers()

    def _rebuild_timers(self) -> None:
        """This also drops the entries of timers that have been replaced."""
        self._timers.reset([one for key, entry in self.keys.data.items() for one in self._pending(key, entry)])
        self._schedule_spilled()
        self._timers_limit = 2 * self._timers.size + STALE_TIMERS

    def _pending(self, key: Any, entry: list[Any]) -> Iterator[Pending]:
        for name, (at, cause) in entry[TIMERS].items():
            yield at, cause, next(self._pushes), key, name
        if entry[EXPIRY] is not None:
            yield entry[EXPIRY], _AFTER_ALL_TIMERS, next(self._pushes), key, None

    def _schedule(self, key: Any, entry: list[Any]) -> None:
        for pending in self._pending(key, entry):
            self._timers.push(pending)

    def _schedule_spilled(self) -> None:
        if (at := self.keys.first_spilled()) is not None:
            self._timers.push((at, _BEFORE_ALL_TIMERS, next(self._pushes), None, None))

    def holds_states(self, table: Any) -> bool:
        return bool(table == 'keys')

    def converted(self, value: Any, convert: Callable[[Any], Any]) -> Any:
        return [*value[:STATE], convert(value[STATE]), *value[STATE + 1 :]]

    def push(self, side: int, chunk: Chunk) -> None:
        if self.watermark == FOREVER and self.node.uses_time:
            self.refuse(chunk, range(len(chunk.values)), 'its input has ended')
            return
        self.catch_up(chunk)
        self.protect(chunk)
        self._undo.prepare()
        self.count(self.node, len(chunk.values), 0)
        failed: list[Failed] = []

        def fail(error: Exception, record: Any) -> None:
            failed.append((chunk.index(), error, record))

        keys, ranks = chunk.keys or (), self.ranks_of(chunk)
        records = chunk.read()
        self.context.active = chunk
        self.keys.fetch(keys)
        if self.node.uses_time or self._timers.size or chunk.events:  # an edited step may still have stored timers
            self._call_each(self._in_event_time(chunk, records, ranks, fail), fail)
        else:
            self._call_each(zip(records, keys, self.results.follow(chunk, ranks), repeat(None)), fail, is_timed=False)
        if failed:
            self.report(chunk, failed, {0: self.node.label})
        self.results.finish()

    def _in_event_time(
        self, chunk: Chunk, records: Iterator[Any], ranks: Sequence[Any], fail: Callable[[Exception, Any], None]
    ) -> Iterator[Call]:
        """Before the call for each record, fire the timers that precede it, and delete its key if that has expired."""
        timers, entries, ttl, times = self._timers, self.keys.data, self.node.ttl, chunk.times or repeat(0)
        origins = repeat(None) if chunk.origins is None else chunk.origins
        for record, key, time, own, rank, origin in zip(
            records, chunk.keys or (), times, chunk.events or times, ranks, origins
        ):
            if timers.first_time < time:
                yield from self._due_before(time, False)
            if ttl and key in entries and (entries[key][EXPIRY] or FOREVER) <= time:
                yield from self._expire(key, time, (RECORD, rank))
            if ttl and own + ttl <= time:
                fail(self.too_late('the state of its time has expired'), record)
            else:
                yield record, key, (time, (RECORD, rank), origin, own if own < time else None), None

    def _expire(self, key: Any, now: int, rank: Any) -> Iterator[Call]:
        """Fire the timers that are due, and delete the key. Their results get the rank of the record that follows."""
        while (entry := self.keys.data.get(key)) and entry[TIMERS]:
            name, (at, cause) = min(entry[TIMERS].items(), key=itemgetter(1))
            if at > now:
                break
            del entry[TIMERS][name]
            yield self._timer_call(key, name, at, cause, False, rank=rank)
        self.keys.delete(key)

    def advance(self, side: int, watermark: int) -> None:
        if self._timers.first_time < watermark:
            self._call_each(self._due_before(watermark, watermark == FOREVER))
        self.results.flush()
        self.forward(watermark)

    def _due_before(self, now: int, has_ended: bool) -> Iterator[Call]:
        timers = self._timers
        while timers.first_time < now:
            at, cause, _, key, name = timers.pop()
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
                    timers.push((entry[EXPIRY], cause, next(self._pushes), key, None))
            elif entry[TIMERS].get(name) == (at, cause):
                del entry[TIMERS][name]
                setter = entry[SETTERS].pop(name, key) if len(entry) > SETTERS else key
                yield self._timer_call(setter, name, at, cause, has_ended)

    def _timer_call(
        self, key: Any, name: str | None, at: int, cause: Cause, has_ended: bool, now: int = NEVER, rank: Any = None
    ) -> Call:
        self.context.beats += 1
        step, now = self.node.on_timer, at if at > now else now
        timer = Timer(key, name, _spelled(at), has_ended)
        depth = cause[1] + 1 if cause[0] == now else 1
        if depth > CHAIN_TIMERS and step is not None:
            self._note_stall(step, timer, now)
        stamp = now, rank or (TIMER, cause), None, at if at < now else None
        return timer, key, stamp, (name, at, cause, None if has_ended else (now, depth, cause[2]))

    def _fail_firing(self, error: Exception, key: Any, firing: Firing) -> None:
        self._fail_timer(error, (key, *firing[:3], copy_of(self._state_of(key))))
        entry = self.keys.data.get(key)
        if entry is not None and (entry[TIMERS] or not self.node.initial.equals(entry[STATE])):
            self.keys.put(key, entry)
        else:
            self.keys.delete(key)

    def _state_of(self, key: Any) -> Any:
        entry = self.keys.data.get(key)
        return self.node.initial.new() if entry is None else entry[STATE]

    def _fail_timer(self, error: Exception, saved: tuple[Any, ...]) -> None:
        key, name, at = saved[:3]
        step = self.node.on_timer or self.node.step
        failure = Failure(error, {'timer': name, 'key': key, 'at': _spelled(at)}, {0: step.name})
        failure.retry = self.name, TIMER, saved
        self.context.failed(failure)

    def _note_stall(self, step: Step, timer: Timer, now: int) -> None:
        self._stalled_at, self._stalled = now, self._stalled + 1 if now == self._stalled_at else 1
        if self._stalled > STALLED_TIMERS_MAX:
            code = Inspection(step.fn).code
            place = '' if code is None else f'{basename(code.co_filename)}, line {code.co_firstlineno}: '
            raise UnsupportedError(
                f'{place}{step.name} has set a timer for {timer.at} more than {STALLED_TIMERS_MAX:,} times in a row, '
                f'most recently for the key {timer.key!r}, so event time cannot advance; set a later time, or no timer'
            )

    def retry(self, side: int, saved: Any, origin: Any) -> None:
        if side != TIMER:
            super().retry(side, saved, origin)
            return
        key, name, at, cause, *states = saved  # the state is absent if never recorded
        self.keys.fetch([key])
        if not all(are_equal(state, self._state_of(key)) for state in states):
            self._fail_timer(self.too_late('the state of its key has changed since the timer was due'), saved)
            return
        has_ended = self.watermark == FOREVER
        self._call_each([self._timer_call(key, name, at, cause, has_ended, at if has_ended else self.watermark)])
        self.results.flush()

    def _call_each(
        self, calls: Iterable[Call], fail: Callable[[Exception, Any], None] | None = None, is_timed: bool = True
    ) -> None:
        """Make each call, and apply its effects only if it returns. This runs for each record, so it is flat.

        If `is_timed`, each place is a `Stamp`. Otherwise no key has a timer or an expiry. `fail` gets failed records.
        """
        node, undo, results, keys, queue = self.node, self._undo, self.results, self.keys, self._timers
        on_record, ttl = self._runs[node.step], node.ttl
        on_timer = None if node.on_timer is None else self._runs[node.on_timer]
        entries, logged = keys.data, keys.fresh if keys.is_logged else {}
        is_saving, is_initial, pushes = undo.is_saving, node.initial.equals, self._pushes
        values, places, limit = results.values, results.places, results.limit
        requests: list[Request] = []
        for argument, key, place, firing in calls:
            if firing is None:
                run = on_record
            elif on_timer is None:
                self._fail_firing(TypeError(f'{node.label} has a stored timer, but no on_timer= function'), key, firing)
                continue
            else:  # keys may have spilled while the timer was looked for
                run, entries, logged = on_timer, keys.data, keys.fresh if keys.is_logged else {}
            try:
                entry = entries.get(key)
                state = node.initial.new() if entry is None else entry[STATE]
                saved = undo.save(argument, state) if is_saving and entry is not None else state
                try:
                    new = run(argument, state, place, values, places, requests)
                except Exception as error:
                    if entry is not None:
                        entry[STATE] = undo.restore(saved, error)
                        logged[key] = entry
                    raise
                if is_saving and type(saved) is Journal and new is not state:
                    undo.follow(saved, new)
                if is_new := entry is None:
                    entry = [new, {}, None]
                entry[STATE] = new
                if is_timed:
                    now = place[0]
                    origin = (now, 0, (now, place[1][1])) if firing is None else firing[3]
                    if on_timer is not None and (len(entry) > SETTERS or type(key) not in _PLAIN_KEYS):
                        _note_setter(entry, key, requests, origin is not None)
                    number = 0
                    for name, at in requests:
                        if at is None:
                            entry[TIMERS].pop(name, None)
                        elif origin is not None:
                            at, cause = entry[TIMERS][name] = at if at > now else now, origin + (number,)
                            queue.push((at, cause, next(pushes), key, name))
                        number += 1
                    if ttl and (firing is None or entry[EXPIRY] is None):
                        self._renew(key, entry, now + ttl)
                if not (is_timed and entry[TIMERS]) and is_initial(new):
                    keys.delete(key)
                elif is_new:
                    entries[key] = logged[key] = entry
                else:
                    logged[key] = entry
                if is_timed and queue.size > self._timers_limit:
                    self._rebuild_timers()
            except Exception as error:
                results.discard(place)
                if firing is not None:
                    self._fail_firing(error, key, firing)
                else:
                    assert fail is not None
                    fail(error, argument)
            if requests:
                requests.clear()
            if len(values) >= limit:
                results.flush()

    def _renew(self, key: Any, entry: list[Any], expiry: int) -> None:
        if entry[EXPIRY] is None:
            self._timers.push((expiry, _AFTER_ALL_TIMERS, next(self._pushes), key, None))
        entry[EXPIRY] = expiry

    def _run_of(self, step: Step) -> Callable[..., Any]:
        """A function that returns the new state, and adds what `step` yields to the lists that it is given."""
        fn, is_generator, initial, time_of = step.fn, step.flags & GENERATOR, self.node.initial, self._time_of

        def run(argument: Any, state: Any, place: Any, values: list[Any], places: list[Any], requests: Any) -> Any:
            returned = fn(argument, state)
            while is_generator:
                try:
                    value = next(returned)
                except StopIteration as stop:
                    returned = stop.value
                    break
                if type(value) is TimerRequest:
                    requests.append((value.name, time_of(value.when, place)))
                elif value is not None:
                    values.append(copy_record(value))  # it may share objects with the state
                    places.append(place)
            if type(returned) in _PLAIN_STATES:
                return returned
            if type(returned) is TimerRequest and (code := Inspection(fn).code) is not None:
                raise not_yielded(code, code.co_firstlineno)
            return initial.next(state, returned)

        return run

    def _repeat(self, argument: Any, state: Any) -> Any:
        step = self.node.on_timer if type(argument) is Timer else None
        return self._runs[step or self.node.step](argument, state, (0, None, None, None), [], [], [])

    def _time_of(self, when: Any, stamp: Stamp) -> int | None:
        """Delays count from the call's own time, which is earlier than the stream's for a retry."""
        if when is None:
            return None
        if self.node.on_timer is None:
            raise TypeError(f'{self.node.label} sets a timer, so it needs on_timer=, the function to call')
        times = _times()
        now = stamp[0] if stamp[3] is None else stamp[3]
        delay = _delay_of(when) if type(when) is str or isinstance(when, (str, times.timedelta)) else None
        if delay is not None:
            if now + delay > times.LATEST:
                raise times.out_of_range(when)
            return now + delay
        self._reader = self._reader or self._clock_reader() or times.TimeReader(self.node.label)
        if isinstance(when, (int, float)) and 0 < when < DURATION_LIKE < now // 1_000_000 and not self._reader.format:
            remedy = "for a delay, pass a duration such as '10min'"
            raise ValueError(f'timer({when}) is a Unix time long past; {remedy}')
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
        self.state.passed_on = self._beginnings

    def _beginnings(self) -> dict[str, int]:
        """When this task, and each that it has taken slots from, began. No key expires until `ttl` after the first."""
        known = {name: time for name, time in self.state.task.data.items() if name.startswith('began ')}
        return known or ({'began earlier': NEVER} if self.node.ttl and self.expiries.size() else {})

    def rebuild(self) -> None:
        super().rebuild()
        if self.node.ttl:
            self._queue = deque(sorted(zip(self.expiries.data.values(), self.expiries.data), key=lambda one: one[0]))

    def push(self, side: int, chunk: Chunk) -> None:
        self.catch_up(chunk)
        expiries, ttl, picks = self.expiries, self.node.ttl, []
        expiries.fetch(chunk.keys or ())
        times, has_ended = chunk.times or repeat(0), self.watermark == FOREVER
        first = min(self._beginnings().values(), default=FOREVER)
        if ttl and chunk.times:  # a retried record may be the earliest
            first = min(first, min(chunk.events or chunk.times[:1]))
            if f'began {first}' not in self.state.task.data:
                self.state.task.put(f'began {first}', first)
        seen, logged = expiries.data, expiries.fresh if expiries.is_logged else {}
        for index, key, time, own in zip(count(), chunk.keys or (), times, chunk.events or times):
            is_new = key not in seen or ttl and seen[key] <= time
            if ttl and (own + ttl <= time or has_ended or is_new and own < time and first + ttl <= time):
                self.refuse(chunk, [index], 'the records that it could duplicate have expired')
            elif is_new:
                picks.append(index)
                seen[key] = logged[key] = own + ttl if ttl else None
                if ttl:
                    self._queue.append((own + ttl, key))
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
