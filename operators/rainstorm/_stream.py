"""The stream that a file describes: a source and the steps behind it."""
from __future__ import annotations

import io
import sys

from ._aggregate import Aggregate
from ._bytecode import IS_STARTED
from ._files import Format, pieces_of
from ._results import text_of, value_of
from ._steps import GENERATOR, Batch, Filter, Spread, Step, Transform

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any, Literal, TypeVar, overload

    from ._chain import Chain, Failure
    from ._steps import Field
    from ._time import Duration

    Function = TypeVar('Function', bound=Callable[..., Any])
else:
    def overload(fn):
        return fn


class Stream:
    """Records of a source, and what is done with them. Decorated functions stay plain functions."""

    def __init__(self, form: Format, first: Sequence[Step] = ()) -> None:
        self._form = form
        self._steps: list[Step] = [*first]
        self.hidden = len(first)  # steps that no user has written

    def filter(self, fn: Function) -> Function:
        """Keeps the records for which the function returns something true."""
        self._steps.append(Filter(fn))
        return fn

    def transform(self, fn: Function) -> Function:
        """Makes something else of each record: what is returned (nothing for None), or all that is yielded."""
        is_spread = Step(fn).flags & GENERATOR
        self._steps.append(Spread(fn) if is_spread else Transform(fn))
        return fn

    @overload
    def batch(self, fn: Function) -> Function: ...
    @overload
    def batch(self, *, size: int | None = None) -> Callable[[Function], Function]: ...

    def batch(self, fn: Any = None, *, size: int | None = None) -> Any:
        """Like `transform` for a list of records, at most `size` of them: for numpy, models and bulk look-ups.

        Lists end anywhere, so a result must not depend on which records are together. When the function
        raises, smaller lists are tried until the records are found that fail alone.
        """
        def add(fn: Function) -> Function:
            self._steps.append(Batch(fn, size))
            return fn
        return add if fn is None else add(fn)

    @overload
    def aggregate(self, fn: Function) -> Function: ...
    @overload
    def aggregate(self, *, key: None | Field | Sequence[str] = None, time: Field | None = None,
                  time_format: str | None = None, every: Duration | None = None, last: Duration | None = None,
                  gap: Duration | None = None, late: Duration | None = None,
                  emit: Literal['end', 'each'] = 'end', merge: Callable[[Any, Any], Any] | None = None,
                  on_late: Callable[[Any], object] | None = None) -> Callable[[Function], Function]: ...

    def aggregate(self, fn: Any = None, **options: Any) -> Any:
        """One result per key: `fn(record, state)` returns the new state, whose default is the first one.

        key      a field, several, or a function; without it there is one result for everything
        time     the field, or a function, that says when; for windows:
        time_format  a strptime pattern for `time`, such as '%d/%m/%Y %H:%M'
        every    one window after the other, `every='5min'`; weeks that begin on Monday are '1w'
        last     with `every`: windows that overlap, `last='1h', every='5min'`
        gap      sessions: a window ends when nothing came for so long
        late     how far out of order records may come
        on_late  a function that gets records whose windows are closed
        emit     'each': a result for each record, the state so far
        merge    makes one state of two: when a late record joins two sessions, and to count before records move
        """
        def add(fn: Function) -> Function:
            self._steps.append(Aggregate(fn, **options))
            return fn
        return add if fn is None else add(fn)

    def run(self, *files: str) -> None:
        """Reads the files, those of the command line, or stdin, and writes results to stdout.

        Does nothing in a module that is imported, by a test for example.
        """
        caller = sys._getframe(1)
        if caller.f_globals.get('__name__') != '__main__':
            return
        if IS_STARTED:
            from ._connection import serve

            serve(self, caller)
            return
        from ._run import run

        run(self, files or sys.argv[1:])

    def test(self, *records: Any) -> list[Any]:
        """The results for these records: lines of the source (a table's begin with its header), or dictionaries.

        The first exception of a step is raised.
        """
        form = self.form()
        is_plain = form.dialect is None or not records or isinstance(records[0], str)
        text = ''.join(text_of(record) + '\n' for record in records) if is_plain else table_of(records)
        form = form.afresh(None if is_plain else list(records[0]))

        def failed(failure: Failure) -> None:
            raise failure.error

        def late(aggregate: Aggregate, record: Any) -> None:
            if aggregate.on_late is not None:
                aggregate.on_late(record)

        chain = self.chain(failed, late)
        file = io.BytesIO(text.encode(form.encoding or 'utf-8', 'surrogatepass'))
        results = [value for piece in pieces_of(file, 'the test', form) for value in chain.take(piece)]
        results += [value for part in chain.finish() for value in part]
        return list(map(value_of, results))

    def form(self) -> Format:
        """How the source is written; for a table, also which columns cannot be missing."""
        dialect = self._form.dialect
        if dialect is not None:
            for step in self._steps:
                if isinstance(step, Aggregate):
                    dialect.needed.update(dict.fromkeys(step.columns(), step.name))
                if not isinstance(step, Filter):
                    break
        return self._form

    def chain(self, failed: Callable[[Failure], None], late: Callable[[Aggregate, Any], None]) -> Chain:
        """The steps, ready to work, without any state."""
        from ._chain import Chain
        from ._folds import Setting

        chain = Chain(self._steps, self._form.dialect is not None, failed, Setting(late))
        chain.decimals = self._form.decimal_check()
        return chain

    def take_any_order(self) -> None:
        """Windows wait for the end of the input, unless something is said about late records."""
        from ._folds import FUTURE

        for step in self._steps:
            if isinstance(step, Aggregate) and step.has_windows and not step.says_late:
                step.late = FUTURE

    def steps(self) -> list[Step]:
        return self._steps

    def first_aggregate(self) -> int:
        """Its place among the steps of the user; -1 when there is none."""
        return next((place for place, step in enumerate(self._steps[self.hidden:]) if isinstance(step, Aggregate)), -1)

    def parted(self, place: int) -> tuple[list[Step], Aggregate, list[Step]]:
        """The steps in front of the aggregate at `place`, that one, and it with all behind."""
        place += self.hidden
        aggregate = self._steps[place]
        assert isinstance(aggregate, Aggregate)
        return self._steps[:place], aggregate, self._steps[place:]

    def shared(self, is_asked: bool = False) -> int:
        """How many steps several processes may do, so that another one goes on with the aggregate behind them; else -1.

        A job that asks for processes promises that the steps remember nothing.
        """
        from ._shared import can_share, has_data_only

        at = self.first_aggregate()
        if at < 0:
            return -1
        front, aggregate, _ = self.parted(at)
        names = getattr(aggregate.fn, '__globals__', {})
        is_light = is_asked or has_data_only(names)
        return at if is_light and can_share(front[self.hidden:], aggregate.key, aggregate.time, is_asked) else -1

    def described(self) -> list[dict[str, Any]]:
        """The steps, as the engine is told."""
        return [step.described() for step in self._steps[self.hidden:]]


def table_of(records: Sequence[Any]) -> str:
    """Dictionaries as the text of a table."""
    from _csv import writer

    text = io.StringIO()
    rows = writer(text, lineterminator='\n')
    rows.writerow(records[0].keys())
    rows.writerows([text_of(record[name]) for name in records[0].keys()] for record in records)
    return text.getvalue()
