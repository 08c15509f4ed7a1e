"""A stream at work: links that hand lists of records on, each a single loop over as many steps as can be.

A loop ends where one record may become several (a generator), where a list is wanted (a batch), and in an
aggregate. When a value fails after such an end, the other values of its source record are dropped (`_origins.py`).
"""
from __future__ import annotations

import sys
from functools import partial
from itertools import islice
from operator import length_hint

from ._aggregate import Aggregate
from ._batches import Batches
from ._folds import Fold, Sessions, Totals, Windows
from ._loop import Loop
from ._origins import Origins
from ._results import lines_of
from ._steps import Batch, Filter, Spread, Transform

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import Any

    from ._dealt import Dealt
    from ._decimal_check import DecimalCheck
    from ._folds import Failed, Setting
    from ._inlined import Inliner
    from ._pieces import Piece
    from ._steps import Step
    from ._watch import Watch

    Plain = list[Filter | Transform]


# From so many on, writing the loops anew costs less than a tenth of the work.
MANY_RECORDS = 20_000


class Failure:
    """A record that raised, in a loop whose lines have `roles`; `line` is that of its source, if known.

    A loop of one step alone has its name at line 0. `is_whole`: nothing else that was made of the record has gone on.
    `near`: a line close to its source, if `line` is not known.
    """

    def __init__(self, error: Exception, record: Any, line: int | None, roles: dict[int, str], is_whole: bool,
                 near: int | None = None) -> None:
        self.error = error
        self.record = record
        self.line = line
        self.roles = roles
        self.is_whole = is_whole
        self.near = near


class Mapping:
    """Steps that look at one record at a time, up to a generator if there is one.

    `origins` remembers for each result how many records were left when it was made.
    """

    has_lines = False

    def __init__(self, steps: Plain, last: Spread | None, is_followed: bool, is_counted: bool) -> None:
        self.steps = steps
        self.last = last
        self.is_followed = is_followed
        self.is_counted = is_counted
        self.origins: list[int] = []
        self.cursor: Iterator[Any] = iter(())
        self.counts: tuple[int, ...] = ()
        self.write_loop(None)

    def write_loop(self, inliner: Inliner | None) -> None:
        loop, last = Loop(self.is_counted, inliner, has_lines=self.has_lines), self.last
        loop.write(self.steps)
        if last is None:
            loop.add(f'put({loop.record})')
        else:
            if self.steps:
                loop.count()
            loop.add(f'found = [*{loop.call(last.fn)}]', last.name)
            loop.add(f'if len(found) > 1 and found[0] is found[-1]: {loop.bind(refuse_same)}(found[0])', last.name)
            loop.add('extend(found)')
        if self.is_followed:
            loop.add('origins.append(remaining())' if last is None else 'origins += [remaining()] * len(found)')
        run = loop.function('put, extend, remaining, origins')
        if run:
            self.loop, self.roles = run, loop.roles

    def run(self, records: Iterator[Any], failed: Failed) -> list[Any]:
        results: list[Any] = []
        self.origins = []
        remaining = getattr(self.cursor, '__length_hint__')
        _, self.counts = self.loop(records, failed, results.append, results.extend, remaining, self.origins)
        return results

    def trace(self, origins: Sequence[int]) -> list[int] | None:
        """The origin of each result, given those of the inputs."""
        return [origins[~left] for left in self.origins] if self.is_followed else None

    def finish(self) -> Iterator[list[Any]]:
        return iter(())


class Chain:
    """The steps of a stream, with their states. `flow` counts for each step what went in and came out, if asked.

    When an aggregate is `following` in another process, the last link gives records their keys and times: for a process that
    has all states, or, unless `is_ordered`, as lines for several tasks that share the keys.
    """

    def __init__(self, steps: Sequence[Step], is_table: bool, failed: Callable[[Failure], None],
                 setting: Setting, following: Aggregate | None = None,
                 is_ordered: bool = False, watch: Watch | None = None) -> None:
        self.report = failed
        self.setting = setting
        is_counted = setting.is_counted
        self.steps = steps
        self.watch = watch
        self.flow = [[0, 0] for _ in steps]
        self.links: list[Any] = []
        self.places: list[slice] = []
        self.taken = 0  # records, until the loops are written anew
        self.inliner: Inliner | None = None
        self.piece: Piece | Dealt | None = None
        self.decimals: DecimalCheck | None = None
        self.origins = Origins(self.links, 0, None)
        self.deferred: list[tuple[int, Exception, Any]] = []  # failed inputs of the link that is running
        self.base = 0  # the first link that has records of the piece
        self.marks = 0  # lines that had no record
        self.has_clock = following is not None and not is_ordered
        plain: Plain = []
        is_row = is_table
        for place, step in enumerate(steps):
            if isinstance(step, (Filter, Transform)):
                plain.append(step)
            elif isinstance(step, Spread):
                self.add(Mapping(plain, step, True, is_counted), place - len(plain), place + 1)
            elif isinstance(step, Batch):
                if plain or not self.links:
                    self.add(Mapping(plain, None, True, is_counted), place - len(plain), place)
                self.add_batches(step, place)
            elif isinstance(step, Aggregate):
                kind = Sessions if step.gap else Windows if step.every else Totals
                of_rows = is_row and all(isinstance(one, Filter) for one in plain)
                behind = [] if following else behind_running(step, steps[place + 1:])
                self.add(kind(step, plain, of_rows, setting, behind), place - len(plain), place + 1 + len(behind))
                if behind:
                    plain = []
                    break
            is_row = is_row and isinstance(step, Filter)
            if not isinstance(step, (Filter, Transform)):
                plain = []
        if following is not None and is_ordered:
            from ._dealt import Keys

            if plain:
                self.add(Mapping(plain, None, True, is_counted), len(steps) - len(plain), len(steps))
            self.add(Keys(following, is_row), len(steps), len(steps))
        elif following is not None:
            from ._times import Clock

            self.add(Clock(following, plain, is_row, setting), len(steps) - len(plain), len(steps))
        elif plain or not self.links:
            # Any result of a transform may turn out to have no JSON form.
            is_traced = bool(self.links) or any(isinstance(step, Transform) for step in plain)
            self.add(Mapping(plain, None, is_traced, is_counted), len(steps) - len(plain), len(steps))
        self.links[0].has_lines = not is_table

    def add(self, link: Any, first: int, end: int) -> None:
        """A link of the steps from place `first` to `end`."""
        if isinstance(link, Fold):
            link.failed = partial(self.failed, len(self.links))
        self.links.append(link)
        self.places.append(slice(first, end))

    def add_batches(self, step: Batch, place: int) -> None:
        from ._watch import Watch

        self.watch = self.watch or Watch(fn for one in self.steps for fn in one.functions())
        link = len(self.links)
        self.add(Batches(step, self.watch, lambda: self.origins.of_inputs(link)), place, place + 1)

    def take(self, piece: Piece, limit: int | None = None) -> list[Any]:
        """The results of a piece of the input, or of the next `limit` records of it."""
        self.begin(piece, 0)
        if self.decimals:
            self.decimals.watch(piece)
        left = length_hint(piece.cursor)
        size = left if limit is None else min(left, limit)
        self.inline(size)
        results = self.run(0, piece.records if size == left else islice(piece.records, size), size, piece.cursor)
        if self.setting.is_counted and self.flow:
            self.flow[0][0] += left - length_hint(piece.cursor) - size  # rows without text on the way
        return results

    def begin(self, piece: Piece | Dealt | None, base: int) -> None:
        self.piece, self.base = piece, base
        self.origins = Origins(self.links, base, None if piece is None else piece.size)

    def take_dealt(self, dealt: Dealt, limit: int) -> list[Any]:
        """The results of the next `limit` records that other processes have brought up to the first aggregate."""
        self.begin(dealt, self.first_fold())
        self.inline(limit)
        fold, size = self.links[self.base], dealt.reach(limit)
        fold.cursor = dealt.cursor
        results: list[Any] = fold.run_dealt(islice(dealt.records, size), partial(self.failed, self.base))
        self.count(self.base, size, *fold.counts, len(results))
        return self.behind(self.base, results)

    def count(self, place: int, *reached: int) -> None:
        """What the aggregate of the link at `place` got from other processes, and what it and the steps behind gave."""
        if not self.has_clock:
            steps = self.places[place]
            self.flow_of(slice(steps.start + len(self.links[place].before), steps.stop), reached)

    def flow_of(self, steps: slice, reached: Sequence[int]) -> None:
        for pair, came, went in zip(self.flow[steps], reached, reached[1:]):
            pair[0] += came
            pair[1] += went

    def inline(self, records: int) -> None:
        """Writes the loops anew, with functions in them, when there is enough to do to gain by it."""
        self.taken += records
        if self.taken < MANY_RECORDS or self.inliner or is_watched():
            return
        from ._inlined import Inliner

        self.inliner = Inliner()
        for link in self.links:
            if isinstance(link, (Fold, Mapping)):
                link.write_loop(self.inliner)

    def first_fold(self) -> int:
        return next(place for place, link in enumerate(self.links) if isinstance(link, Fold))

    def behind(self, place: int, results: list[Any]) -> list[Any]:
        """What the links behind `place` make of its results."""
        is_last = place + 1 == len(self.links)
        return results if is_last else self.run(place + 1, iter(results), len(results), None)

    def take_timed(self, piece: Piece, limit: int) -> list[Any]:
        """The results of the next `limit` lines of a clock, whose records are for the aggregate at the beginning."""
        from ._times import Arrived

        self.begin(piece, 0)
        self.inline(limit)
        fold, size = self.links[0], min(limit, length_hint(piece.cursor))
        fold.cursor = piece.cursor
        arrived = Arrived(islice(piece.cursor, size))
        results: list[Any] = fold.run_timed(arrived, partial(self.failed, 0))
        self.marks += arrived.marks
        self.count(0, size - arrived.marks, *fold.counts, len(results))
        return self.behind(0, results)

    def finish(self) -> Iterator[list[Any]]:
        """The results at the end of the input, some at a time."""
        for place, link in enumerate(self.links):
            for part in link.finish():
                self.begin(None, place)
                self.flow[self.places[place].stop - 1][1] += len(part)
                yield self.run(place + 1, iter(part), len(part), None) if place + 1 < len(self.links) else part

    def run(self, first: int, records: Iterator[Any], size: int, cursor: Iterator[Any] | None) -> list[Any]:
        results: list[Any] = []
        for place in range(first, len(self.links)):
            link = self.links[place]
            link.cursor = cursor or records
            results = link.run(records, partial(self.failed, place))
            if self.deferred:
                results = self.report_deferred(place, results, link.roles)
            if self.setting.is_counted:
                self.flow_of(self.places[place], (size, *link.counts, len(results)))
            if not results:
                break
            size, records, cursor = len(results), iter(results), None
        return results

    def done(self) -> int:
        """How many records of the piece are through; another thread asks, while a link is at work."""
        for place in range(len(self.links) - 1, self.base, -1):
            if length_hint(self.links[place].cursor) and (found := self.index_of(place)) is not None:
                return found
        return self.index_of(self.base) or 0

    def lines(self, results: list[Any], has_rows: bool) -> tuple[int, bytes]:
        """How many of the newest results can be written, and their lines."""
        errors: dict[int, Exception] = {}
        written = lines_of(results, has_rows, lambda error, result: errors.update({id(result): error}))
        if not errors:
            return written
        self.deferred = [(index, errors[id(one)], one) for index, one in enumerate(results) if id(one) in errors]
        kept = self.report_deferred(len(self.links), results, {0: 'the result'})
        return lines_of([result for result in kept if id(result) not in errors], has_rows, reraise)

    def failed(self, place: int, error: Exception, record: Any, is_made: bool = False) -> None:
        """`is_made`: the record is a result of the aggregate in this very link."""
        if self.inliner:
            error = self.inliner.as_called(error)
        if self.decimals:
            self.decimals.failed(error, record, self.piece, None if is_made else self.index_of(place))
        link = self.links[place]
        if is_made or self.piece is None:
            self.report(Failure(error, record, None, link.roles, False))
        elif place == self.base:
            line = self.piece.line_of(self.piece.size - length_hint(link.cursor) - 1)
            self.report(Failure(error, record, line, link.roles, place == 0))
        else:
            self.deferred.append((~length_hint(link.cursor), error, record))

    def report_deferred(self, place: int, results: list[Any], roles: dict[int, str]) -> list[Any]:
        """Reports the inputs that failed in the link at `place`. Returns its results without those of their records."""
        failures, self.deferred = self.deferred, []
        origins, piece = self.origins.of_inputs(place), self.piece
        if origins is None or piece is None:
            for _, error, record in failures:
                self.report(Failure(error, record, None, roles, False))
            return results
        results, whole = self.origins.discard(place, [index % len(origins) for index, _, _ in failures], results)
        reported: set[int] = set()
        for index, error, record in failures:
            origin = origins[index]
            if origin < 0:
                self.report(Failure(error, record, None, roles, False, piece.line_of(~origin)))
            elif origin not in reported:
                self.report(Failure(error, record, piece.line_of(origin), roles, origin in whole))
                reported.add(origin)
        return results

    def index_of(self, place: int) -> int | None:
        """The place in the piece of the record that a link works on, or of the one that it was made from."""
        left = length_hint(self.links[place].cursor)
        while place > self.base:
            place -= 1
            origins = self.links[place].origins if isinstance(self.links[place], Mapping) else ()
            if len(origins) <= left:
                return None
            left = origins[~left]
        return self.piece.size - left - 1 if self.piece else None


def reraise(error: Exception, _: Any) -> None:
    raise error


def refuse_same(result: Any) -> None:
    """A generator that changes what it has given: nobody would see that all but the last values are lost."""
    if isinstance(result, (dict, list)):
        kind = type(result).__name__
        raise TypeError(f'one {kind} was yielded several times, so every result would have its final contents; '
                        f'yield a copy, such as {kind}(value)')


def behind_running(aggregate: Aggregate, steps: Sequence[Step]) -> Plain:
    """The steps behind an aggregate, if its running results go through them in the same loop."""
    plain = [step for step in steps if isinstance(step, (Filter, Transform))]
    return plain if aggregate.is_running and not aggregate.gap and len(plain) == len(steps) else []


def is_watched() -> bool:
    """Whether a debugger or a profiler wants to see each call."""
    if sys.gettrace() or sys.getprofile():
        return True
    monitoring = getattr(sys, 'monitoring', None)  # from Python 3.12 on
    return monitoring is not None and any(map(monitoring.get_tool, range(6)))
