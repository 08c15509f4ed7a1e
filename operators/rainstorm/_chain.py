"""A stream at work: links that hand lists of records on, each a single loop over as many steps as can be.

A loop ends where one record may become several (a generator), where a list is wanted (a batch), and in an
aggregate. What fails behind such an end is a record of its own; `_whole.py` has the others that were made with it.
"""
from __future__ import annotations

import sys
from functools import cached_property, partial
from itertools import islice
from operator import length_hint

from ._aggregate import Aggregate
from ._folds import Fold, Sessions, Totals, Windows
from ._loop import Loop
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

    Plain = list[Filter | Transform]


# From so many on, writing the loops anew costs less than a tenth of the work.
MANY_RECORDS = 20_000


class Failure:
    """A record that raised, in a loop whose lines have `roles`; `line` is that of its source, if known.

    A loop of one step alone has its name at line 0. `is_whole`: nothing else that was made of the record has gone on.
    `place`: that of its origin in the piece, if known.
    """

    def __init__(self, error: Exception, record: Any, line: int | None, roles: dict[int, str], is_whole: bool,
                 place: int | None = None) -> None:
        self.error = error
        self.record = record
        self.line = line
        self.roles = roles
        self.is_whole = is_whole
        self.place = place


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
            left = f'[{loop.bind(length_hint)}(cursor)]'
            loop.add(f'origins += {left}' if last is None else f'origins += {left} * len(found)')
        run = loop.function('put, extend, cursor, origins')
        if run:
            self.loop, self.roles = run, loop.roles

    def run(self, records: Iterator[Any], failed: Failed) -> list[Any]:
        results: list[Any] = []
        self.origins = []
        _, self.counts = self.loop(records, failed, results.append, results.extend, self.cursor, self.origins)
        return results

    def finish(self) -> Iterator[list[Any]]:
        return iter(())


class Batches:
    """A function of lists. When it raises, the list is halved until the records are found that fail alone."""

    counts = ()

    def __init__(self, step: Batch) -> None:
        self.step = step
        self.roles = {0: step.name}
        self.cursor: Iterator[Any] = iter(())

    def run(self, records: Iterator[Any], failed: Failed) -> list[Any]:
        results: list[Any] = []
        all_records = list(records)
        size = self.step.size or len(all_records)
        parts = [(at, all_records[at:at + size]) for at in range(0, len(all_records), size)][::-1]
        while parts:
            at, part = parts.pop()
            try:
                results += self.step.fn(part) or ()
            except Exception as error:
                half = len(part) // 2
                if half:
                    parts += [(at + half, part[half:]), (at, part[:half])]
                    continue
                self.cursor = iter(all_records[at + 1:])
                failed(error, part[0])
        return results

    def finish(self) -> Iterator[list[Any]]:
        return iter(())


class Chain:
    """The steps of a stream, with their states. `flow` counts for each step what went in and came out, if asked.

    When an aggregate is `following` in another process, the last link gives records their keys and times: for a process that
    has all states, or, unless `is_ordered`, as lines for several tasks that share the keys. The first one can also be
    given states where `may_combine`.
    """

    def __init__(self, steps: Sequence[Step], is_table: bool, failed: Callable[[Failure], None],
                 setting: Setting, following: Aggregate | None = None,
                 is_ordered: bool = False, may_combine: bool = True) -> None:
        self.report = failed
        self.setting = setting
        is_counted = setting.is_counted
        self.steps = steps
        self.flow = [[0, 0] for _ in steps]
        self.links: list[Any] = []
        self.places: list[slice] = []
        self.taken = 0  # records, until the loops are written anew
        self.inliner: Inliner | None = None
        self.piece: Piece | Dealt | None = None
        self.decimals: DecimalCheck | None = None
        self.base = 0  # the first link that has records of the piece
        self.marks = 0  # lines that had no record
        self.has_clock = following is not None and not is_ordered
        plain: Plain = []
        is_row = is_table
        for place, step in enumerate(steps):
            if isinstance(step, (Filter, Transform)):
                plain.append(step)
            elif isinstance(step, Spread):
                self.add(Mapping(plain, step, is_ordered or place + 1 < len(steps), is_counted), place - len(plain),
                         place + 1)
            elif isinstance(step, Batch):
                if plain or not self.links:
                    self.add(Mapping(plain, None, True, is_counted), place - len(plain), place)
                self.add(Batches(step), place, place + 1)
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
            from ._dealt import Keys, can_combine

            self.is_combined = may_combine and can_combine(following)
            if self.is_combined:
                from ._merged import dealer

                self.add(dealer(following, plain, is_row, setting), len(steps) - len(plain), len(steps))
            else:
                if plain:
                    self.add(Mapping(plain, None, True, is_counted), len(steps) - len(plain), len(steps))
                self.add(Keys(following, is_row), len(steps), len(steps))
        elif following is not None:
            from ._times import Clock

            self.add(Clock(following, plain, is_row, setting), len(steps) - len(plain), len(steps))
        elif plain or not self.links:
            self.add(Mapping(plain, None, False, is_counted), len(steps) - len(plain), len(steps))
        self.links[0].has_lines = not is_table

    def add(self, link: Any, first: int, end: int) -> None:
        """A link of the steps from place `first` to `end`."""
        if isinstance(link, Fold):
            link.failed = partial(self.failed, len(self.links))
        self.links.append(link)
        self.places.append(slice(first, end))

    def take(self, piece: Piece, limit: int | None = None) -> list[Any]:
        """The results of a piece of the input, or of the next `limit` records of it."""
        self.piece, self.base = piece, 0
        if self.decimals:
            self.decimals.watch(piece)
        left = length_hint(piece.cursor)
        size = left if limit is None else min(left, limit)
        self.inline(size)
        results = self.run(0, piece.records if size == left else islice(piece.records, size), size, piece.cursor)
        if self.setting.is_counted and self.flow:
            self.flow[0][0] += left - length_hint(piece.cursor) - size  # rows without text on the way
        return results

    def take_dealt(self, dealt: Dealt, limit: int) -> list[Any]:
        """The results of the next `limit` records that other processes have brought up to the first aggregate."""
        self.piece, self.base = dealt, self.first_fold()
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

        self.piece, self.base = piece, 0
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
        self.piece = None
        for place, link in enumerate(self.links):
            for part in link.finish():
                self.flow[self.places[place].stop - 1][1] += len(part)
                yield self.run(place + 1, iter(part), len(part), None) if place + 1 < len(self.links) else part

    def run(self, first: int, records: Iterator[Any], size: int, cursor: Iterator[Any] | None) -> list[Any]:
        results: list[Any] = []
        for place in range(first, len(self.links)):
            link = self.links[place]
            link.cursor = cursor or records
            results = link.run(records, partial(self.failed, place))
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

    def failed_result(self, error: Exception, result: Any) -> None:
        """A result that cannot be written."""
        self.report(Failure(error, result, None, {0: 'the result'}, False))

    @cached_property
    def can_repeat(self) -> bool:
        """Whether records can be done again as if nothing had been."""
        return all(isinstance(link, (Mapping, Batches)) for link in self.links) and not any(
            'remembers' in step.described() for step in self.steps)

    def failed(self, place: int, error: Exception, record: Any, is_made: bool = False) -> None:
        """`is_made`: the record is a result of the aggregate in this very link."""
        if self.inliner:
            error = self.inliner.as_called(error)
        index = None if is_made else self.index_of(place)
        if self.decimals:
            self.decimals.failed(error, record, self.piece, index)
        line = None if index is None or self.piece is None else self.piece.line_of(index)
        self.report(Failure(error, record, line, self.links[place].roles, place == 0 and not is_made, index))

    def index_of(self, place: int) -> int | None:
        """The place in the piece of the record that a link works on, or of the one that it was made from."""
        left = length_hint(self.links[place].cursor)
        while place > self.base:
            place -= 1
            origins = self.links[place].origins if isinstance(self.links[place], Mapping) else ()
            if not origins:
                return None
            left = origins[len(origins) - left - 1]
        return self.piece.size - left - 1 if self.piece else None


def refuse_same(result: Any) -> None:
    """A generator that changes what it has given: nobody would see that all but the last values are lost."""
    if isinstance(result, (dict, list)):
        kind = type(result).__name__
        raise TypeError(f'one {kind} was yielded several times, so all results would be its last content; '
                        f'yield {kind}(...) of it')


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
