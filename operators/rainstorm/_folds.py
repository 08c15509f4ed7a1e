"""Aggregates at work: states by key, of the whole input, of windows of time, or of sessions.

The watermark of a record is the newest time up to it, less `late`. Everything is decided by that, not by
what happens to be cleaned up already, so results do not depend on how the input is cut into pieces:

W1  A window is closed when its end is not above the watermark. A record whose windows are all closed is late.
W2  A session is closed when its end, `gap` behind its last record, is not above the watermark. A record that
    belongs to no open session, and whose own would be closed, is late.
W3  What is closed never changes. Results leave in the order of their ends.

Under the engine several tasks may share the keys. Then each record comes with its watermark (`_times.py`).
"""
from __future__ import annotations

from heapq import heappop, heappush
from itertools import islice

from ._aggregate import MISSING
from ._copies import copier, copy_of
from ._held import Held, are_equal
from ._loop import DEALT, TIMED, Loop
from ._warnings import warn

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import Any, Union

    from ._aggregate import Aggregate
    from ._inlined import Inliner
    from ._steps import Filter, Transform
    from ._times import Arrived

    Failed = Callable[..., None]  # an exception, its record, and whether an aggregate has made that
    State = dict[Any, Any]

RESULTS = 4096
FUTURE = 1 << 80


class Setting:
    """How the loops of a chain are written: `late` gets late records, and the engine wants to know more."""

    def __init__(self, late: Callable[[Aggregate, Any], None], is_counted: bool = False, is_kept: bool = False) -> None:
        self.late = late
        self.is_counted = is_counted  # what goes into each step, and comes out
        self.is_kept = is_kept  # what changes in states


class Fold:
    """A loop with an aggregate: `before` are the steps in front of it, `behind` what running results go through."""

    prologue: tuple[str, ...] = ()
    has_lines = False
    has_dropped = False
    failed: Failed  # set by the chain: reports a record that fails after its batch is over

    def __init__(self, aggregate: Aggregate, before: Sequence[Union[Filter, Transform]], is_row: bool,
                 setting: Setting, behind: Sequence[Union[Filter, Transform]] = ()) -> None:
        self.aggregate = aggregate
        self.before = before
        self.behind = behind
        self.is_row = is_row
        self.setting = setting
        self.newest = -FUTURE
        self.counts: tuple[int, ...] = ()
        self.result = aggregate.result_maker()
        self.brought_loop: Any = None
        self.inliner: Inliner | None = None
        self.write_loop(None)

    def write_loop(self, inliner: Inliner | None) -> None:
        loop, aggregate = Loop(self.setting.is_counted, inliner, self.behind, self.has_lines), self.aggregate
        for step in self.before:
            step.write(loop)
            loop.count()
        aggregate.write_key(loop, self.is_row)
        if aggregate.has_windows:
            from ._time import iso

            self.iso = iso
            aggregate.write_time(loop, self.is_row)
            loop.add('if t > newest:')
            loop.add('    newest = t')
        self.write(loop)
        run = loop.function('put, newest', self.prologue, 'newest')
        if run:
            self.loop, self.own_roles = run, loop.roles
            self.brought_loop, self.inliner = None, inliner

    def write(self, loop: Loop) -> None:
        """What the loop does with a record of key `k` and time `t`."""
        raise NotImplementedError

    def run(self, records: Iterator[Any], failed: Failed) -> list[Any]:
        """Takes the records in; running results, or those of what is closed behind them."""
        results: list[Any] = []
        self.roles = self.own_roles
        self.newest, self.counts = self.loop(records, failed, results.append, self.newest)
        return self.and_closed(results)

    def run_dealt(self, records: Iterator[Any], failed: Failed) -> list[Any]:
        """The same for records that another process has brought up to here, with their keys and times."""
        return self.and_closed(self.run_brought(records, failed, DEALT, 't'))

    def run_timed(self, arrived: Arrived, failed: Failed) -> list[Any]:
        """The same where others have keys too: each record has the newest time of all up to it."""
        results = self.run_brought(iter(arrived), failed, TIMED, 'n')
        self.newest = max(self.newest, arrived.newest)
        return self.and_closed(results)

    def run_brought(self, records: Iterator[Any], failed: Failed, around: str, newest: str) -> list[Any]:
        if self.brought_loop is None:
            self.brought_loop = (self.write_brought_loop(self.inliner, around, newest)
                                 or self.write_brought_loop(None, around, newest))
        results: list[Any] = []
        run, self.roles = self.brought_loop
        self.newest, self.counts = run(records, failed, results.append, self.newest)
        return results

    def write_brought_loop(self, inliner: Inliner | None, around: str, newest: str) -> Any:
        loop = Loop(self.setting.is_counted, inliner, self.behind)
        if self.aggregate.has_windows:
            loop.enter(f'if {newest} > newest:')
            loop.add(f'newest = {newest}')
            self.write_passed(loop)
            loop.leave()
        self.write(loop)
        run = loop.function('put, newest', (*self.prologue, 'r = None'), 'newest', around)
        return run and (run, loop.roles)

    def write_passed(self, loop: Loop) -> None:
        """What the loop does when a record of others may have closed the window of the record before."""

    def drop_late(self, record: Any, at: int, newest: int) -> None:
        """The first one names the time that closed its window, which may be a mistake far in the future."""
        aggregate = self.aggregate
        if aggregate.on_late is None and not self.has_dropped:
            self.has_dropped = True
            warn(f'late records in {aggregate.name}',
                 f'{aggregate.name} dropped a record with the event time {self.iso(at)}, because an earlier record had the '
                 f'time {self.iso(newest)}; if that time is wrong, filter such records out, and otherwise raise late=')
        self.setting.late(aggregate, record)

    def and_closed(self, results: list[Any]) -> list[Any]:
        closed = list(self.closed(self.newest - self.aggregate.late))
        return results if self.aggregate.is_running else results + closed

    def closed(self, watermark: int) -> Iterator[Any]:
        """The results of what is closed at `watermark`, which is forgotten."""
        raise NotImplementedError

    def finish(self) -> Iterator[list[Any]]:
        """The results of what is open at the end of the input, some at a time."""
        results = self.closed(FUTURE)
        while part := list(islice(results, RESULTS)):
            yield [] if self.aggregate.is_running else part


class Keyed(Fold):
    """States by key for each window, `a` being its start.

    When changes are kept, `fresh` has the states that are newer than the last `changes`, and `gone` the keys of
    those that have left as results.
    """

    def __init__(self, *arguments: Any) -> None:
        self.states: dict[Any, State] = {}
        self.starts: list[int] = []
        self.fresh: dict[Any, State] = {}
        self.gone: dict[Any, list[Any]] = {}
        super().__init__(*arguments)

    def write_take(self, loop: Loop) -> None:
        """The state of key `k` in window `a` takes the record in."""
        key = self.aggregate.key
        recall = f'{loop.bind(self.recall)}(a, k)' if self.setting.is_kept else ''
        self.aggregate.write_find(loop, recall, key is None or self.is_row and isinstance(key, tuple))
        if self.aggregate.has_windows:
            iso = loop.bind(self.iso)
            self.aggregate.write_fold(loop, f'{iso}(a)', f'{iso}(a + {self.aggregate.last})')
        else:
            self.aggregate.write_fold(loop)

    def window(self, start: Any) -> tuple[State, Callable[..., Any]]:
        """The states of a window, and how one is found."""
        state = self.states.get(start)
        if state is None:
            state = self.states[start] = {}
            if start is not None:
                heappush(self.starts, start)
        if self.setting.is_kept:
            state = self.fresh.setdefault(start, {})
        return state, state.get

    def recall(self, start: Any, key: Any) -> Any:
        state = self.states[start].get(key, MISSING)
        if state is MISSING:
            return self.aggregate.begin()
        self.fresh[start][key] = state  # the function may change it in place and then raise
        return state

    def taken(self, start: Any) -> Iterator[tuple[Any, Any]]:
        """Keys and states of a window, which is forgotten."""
        states = self.states.pop(start)
        states.update(self.fresh.pop(start, ()))
        if not self.setting.is_kept:
            yield from states.items()
            return
        for key, state in states.items():
            self.gone.setdefault(start, []).append(key)  # a journal may have been written since the last one
            yield key, state


class Totals(Keyed):
    """One state per key: that of the window None, which closes with the input."""

    prologue = ('a = None', 'state, get = window(a)')

    def write(self, loop: Loop) -> None:
        loop.names['window'] = self.window
        self.write_take(loop)

    def closed(self, watermark: int) -> Iterator[Any]:
        if watermark == FUTURE and self.states:
            yield from (self.result(k, s) for k, s in self.taken(None))


class Windows(Keyed):
    """Windows are `[a, a + last)`; one begins at each multiple of `every` since 1970, or since its first Monday."""

    prologue = ('a = z = 0', 'starts = None')

    def write(self, loop: Loop) -> None:
        loop.is_sure = False
        each = self.aggregate
        every, last, late = each.every, each.last, f'{loop.bind(self.drop_late)}({loop.record}, t, newest)'
        if every == last:
            # Most records are in the window of the one before.
            loop.enter('if not a <= t < z:')
            loop.add(f'a = z = {each.window_start()}')
            loop.enter(f'if a + {last} <= newest - {each.late}:')
            loop.add(late)
            loop.add('continue')
            loop.leave()
            loop.add(f'z = a + {last}')
            loop.add(f'state, get = {loop.bind(self.window)}(a)')
            loop.leave()
            self.write_take(loop)
            return
        loop.add(f'a = {each.window_start()}')
        loop.enter(f'if t < a + {last} <= newest - {each.late}:')
        loop.add(late)
        loop.leave()
        # The function may keep or change the record, so each window gets its own copy. Rows and lines are immutable.
        copy = None if last < every or self.is_row or loop.is_text else loop.keep(f'{loop.bind(copier)}({loop.record})')
        # Most records are in the same windows as the one before.
        loop.add(f'z = (t if t > newest - {each.late} else newest - {each.late}) - {last}')
        loop.add(f'z = {loop.bind(range)}(a, z, -{every})')
        loop.enter('if z != starts:')
        loop.add(f'starts, windows = z, {loop.bind(self.windows_at)}(z)')
        loop.leave()
        loop.enter('for a, (state, get) in windows:')
        if copy:
            loop.form = loop.keep(f'{copy}()', each.name)
        self.write_take(loop)

    def windows_at(self, starts: range) -> list[tuple[int, tuple[State, Callable[..., Any]]]]:
        return list(zip(starts, map(self.window, starts)))

    def write_passed(self, loop: Loop) -> None:
        if self.aggregate.every == self.aggregate.last:
            loop.add(f'if z <= newest - {self.aggregate.late}:')
            loop.add('    z = a')

    def closed(self, watermark: int) -> Iterator[Any]:
        last = self.aggregate.last
        while self.starts and self.starts[0] + last <= watermark:
            start = heappop(self.starts)
            bounds = self.iso(start), self.iso(start + last)
            for k, s in self.taken(start):
                yield self.result(k, s, *bounds)


class Session:
    __slots__ = ('key', 'first', 'last', 'state', 'is_open')

    def __init__(self, key: Any, first: int, last: int, state: Any) -> None:
        self.key = key
        self.first = first
        self.last = last
        self.state = state
        self.is_open = True


class Sessions(Fold):
    """Records of a key without a gap between them. `touched` are the keys whose sessions have changed."""

    def __init__(self, *arguments: Any) -> None:
        self.sessions: dict[Any, list[Session]] = {}
        self.ends: list[tuple[int, int, Session]] = []
        self.count = 0
        self.touched: set[Any] = set()
        super().__init__(*arguments)
        is_neutral = self.has_neutral_start()
        self.repeats_start = is_neutral is False
        self.holds_records = not is_neutral and not self.aggregate.is_running

    def has_neutral_start(self) -> bool | None:
        """Whether merging the start value with itself leaves it unchanged (`_held.py`); None if that raises."""
        aggregate = self.aggregate
        if aggregate.merge is None or aggregate.start is None:
            return True
        try:
            return are_equal(aggregate.merge(aggregate.begin(), aggregate.begin()), aggregate.start)
        except Exception:  # a weighted mean of no records, for example
            return None

    def write(self, loop: Loop) -> None:
        loop.add(f's = {loop.bind(self.take)}(k, t, newest, {loop.record})', self.aggregate.name)
        if self.aggregate.is_running:
            loop.add('if s is not None:')
            loop.add(f'    put({loop.bind(self.running)}(s))')

    def take(self, key: Any, at: int, newest: int, record: Any) -> Any:
        """The session that the record has become part of; None for a late one."""
        aggregate = self.aggregate
        gap, watermark = aggregate.gap, newest - aggregate.late
        if key not in self.sessions:
            key = aggregate.clashes.add(key)
        is_taken = self.holds_records and self.keep_one_folded(key, watermark)
        near = [one for one in self.sessions.get(key, ()) if one.first - gap < at < one.last + gap > watermark]
        if not near:
            if at + gap <= watermark:
                return self.drop_late(record, at, newest)
            state = Held([(at, copy_of(record))]) if is_taken else aggregate.fold(record, aggregate.begin())
            session = Session(key, at, at, state)
            self.add(session)
            return session
        self.touched.add(key)  # the function may change the state in place and then raise
        session = near[0]
        if len(near) > 1:
            near.sort(key=lambda one: one.first)
            session = self.join(*near, at, record)
        elif type(session.state) is Held:
            session.state.append((at, copy_of(record)))
        else:
            session.state = aggregate.fold(record, session.state)
        session.first, session.last = min(session.first, at), max(session.last, at)
        return session

    def join(self, session: Session, other: Session, at: int, record: Any) -> Session:
        """Joins a session and the next one through the record between them. Returns the one that remains."""
        if type(session.state) is not Held and type(other.state) is not Held:
            session.state = self.aggregate.fold(record, self.merged(session, other))
            session.last = other.last
        elif type(session.state) is Held and type(other.state) is Held:
            session.state += [*other.state, (at, copy_of(record))]
            session.last = other.last
        else:
            if type(session.state) is Held:
                session, other = other, session
            self.fold_held(session, other.state)
            self.forget(other)
            session.state = self.aggregate.fold(record, session.state)
            return session
        self.forget(other)
        return session

    def keep_one_folded(self, key: Any, watermark: int) -> bool:
        """Makes sure that one open session of the key is folded; false if the key has no open session."""
        gap = self.aggregate.gap
        while opened := [one for one in self.sessions.get(key, ()) if one.last + gap > watermark]:
            if any(type(one.state) is not Held for one in opened):
                return True
            self.unhold(min(opened, key=lambda one: one.first))
        return False

    def unhold(self, session: Session) -> None:
        """Folds the records that a session holds. If all of them fail, the session is dropped."""
        held, session.state = session.state, self.aggregate.begin()
        session.first, session.last = FUTURE, -FUTURE
        self.fold_held(session, held)
        self.touched.add(session.key)
        if session.first == FUTURE:
            self.forget(session)

    def fold_held(self, session: Session, held: Held) -> None:
        for at, record in held:
            try:
                session.state = self.aggregate.fold(record, session.state)
            except Exception as error:
                self.failed(error, record, True)
            else:
                session.first, session.last = min(session.first, at), max(session.last, at)

    def add(self, session: Session) -> None:
        self.sessions.setdefault(session.key, []).append(session)
        self.touched.add(session.key)
        self.count += 1
        heappush(self.ends, (session.last + self.aggregate.gap, self.count, session))

    def merged(self, one: Session, other: Session) -> Any:
        name, merge = self.aggregate.name, self.aggregate.merge
        if merge is None:
            raise TypeError(f'an out-of-order record joins two sessions of {one.key!r}, so {name} needs merge=, '
                            'a function that combines two states')
        if self.repeats_start:
            raise ValueError(f'cannot join two sessions of {one.key!r}: both include the start value of {name}, '
                             f'{self.aggregate.start!r}, which merge= would count twice; start from a neutral value, '
                             'such as 0 for a sum, and add the rest in a later step')
        return merge(copy_of(one.state), copy_of(other.state))

    def running(self, session: Session) -> Any:
        return self.result(session.key, copy_of(session.state), self.iso(session.first), self.iso(session.last))

    def closed(self, watermark: int) -> Iterator[Any]:
        gap = self.aggregate.gap
        if not self.setting.is_kept:
            self.touched.clear()
        while self.ends and self.ends[0][0] <= watermark:
            _, number, session = heappop(self.ends)
            if not session.is_open:
                continue
            end = session.last + gap
            if end > watermark or self.ends and self.ends[0][:2] < (end, number):
                heappush(self.ends, (end, number, session))  # it has grown since it was put here
                continue
            if type(session.state) is Held:
                self.unhold(session)
                if not session.is_open:
                    continue
            self.forget(session)
            yield self.result(session.key, session.state, self.iso(session.first), self.iso(session.last))

    def forget(self, session: Session) -> None:
        session.is_open = False
        self.touched.add(session.key)
        mine = self.sessions[session.key]
        mine.remove(session)
        if not mine:
            del self.sessions[session.key]
