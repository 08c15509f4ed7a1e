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
    """A source and the steps that process its records. Create one with `lines()`, `csv()` or `jsonl()`.

    Add steps with the decorators `filter`, `transform`, `batch` and `aggregate`, then call `run` or `test`. Steps run
    in the order in which they are defined, and decorated functions remain plain functions. Other methods are internal.
    """

    def __init__(self, form: Format, first: Sequence[Step] = ()) -> None:
        self._form = form
        self._steps: list[Step] = [*first]
        self.hidden = len(first)  # steps that no user has written

    @overload
    def filter(self, fn: Function) -> Function: ...
    @overload
    def filter(self, *, stateful: bool = False) -> Callable[[Function], Function]: ...

    def filter(self, fn: Any = None, *, stateful: bool = False) -> Any:
        """Keep the records for which the function returns a true value.

        stateful  True if the function keeps its own state, such as a set of ids. The job then runs it in one process
                  and recovers the state by replaying the input.
        """
        return self._add(fn, lambda fn: Filter(fn, stateful))

    @overload
    def transform(self, fn: Function) -> Function: ...
    @overload
    def transform(self, *, stateful: bool = False) -> Callable[[Function], Function]: ...

    def transform(self, fn: Any = None, *, stateful: bool = False) -> Any:
        """Map each record to a new one. Return None to drop it, or yield to emit several.

        stateful  True if the function keeps its own state; see `filter`.
        """
        return self._add(fn, lambda fn: (Spread if Step(fn).flags & GENERATOR else Transform)(fn, stateful))

    @overload
    def batch(self, fn: Function) -> Function: ...
    @overload
    def batch(self, *, size: int | None = None, stateful: bool = False) -> Callable[[Function], Function]: ...

    def batch(self, fn: Any = None, *, size: int | None = None, stateful: bool = False) -> Any:
        """Map a list of at most `size` records to a list of results: for NumPy, models and bulk lookups.

        Batch sizes vary; do not rely on where a batch ends. If the function raises, it is called again on smaller
        lists to find the bad record.

        stateful  True if the function keeps its own state; see `filter`.
        """
        return self._add(fn, lambda fn: Batch(fn, size, stateful))

    def _add(self, fn: Any, make: Callable[[Any], Step]) -> Any:
        def add(fn: Function) -> Function:
            self._steps.append(make(fn))
            return fn
        return add if fn is None else add(fn)

    @overload
    def aggregate(self, fn: Function) -> Function: ...
    @overload
    def aggregate(self, *, key: None | Field | Sequence[str] = None, time: Field | None = None,
                  time_format: str | None = None, every: Duration | None = None, last: Duration | None = None,
                  gap: Duration | None = None, late: Duration | None = None,
                  emit: Literal['end', 'each'] = 'end', merge: Callable[[Any, Any], Any] | None = None,
                  on_late: Callable[[Any], object] | None = None,
                  stateful: bool = False) -> Callable[[Function], Function]: ...

    def aggregate(self, fn: Any = None, **options: Any) -> Any:
        """Fold the records of each key, or of each key and window, into a state.

        `fn(record, state=initial)` returns the new state. The default of its second parameter is the initial state.
        A result is a dictionary with the key fields, a window's `start` and `end`, and the state under the
        function's name. Durations are strings such as '5min', or timedeltas.

        key          A field name, a list of names or a function. Without it there is one global state.
        time         The field that holds the event time, or a function that returns it. Required for windows.
        time_format  A strptime pattern for `time`, such as '%d/%m/%Y %H:%M'.
        every        The length of a tumbling window. With `last`, the interval between sliding windows.
        last         The length of a sliding window, as in `last='1h', every='5min'`.
        gap          The period of inactivity that ends a session window.
        late         Allowed lateness: how far the watermark trails the highest event time.
        on_late      A function that receives each record whose windows have all closed.
        emit         'end' (default) emits when the window closes or the input ends; 'each' after every record.
        merge        A function that combines two states when an out-of-order record joins two sessions.
        stateful     True if the function also keeps state outside its second parameter; see `filter`.
        """
        return self._add(fn, lambda fn: Aggregate(fn, **options))

    def run(self, *files: str) -> None:
        """Run the job. Does nothing if the calling file is imported, for example by a test.

        Under `rainstorm run`, the command or the job file chooses the input and output, and `files` is ignored.
        Under plain Python, read `files`, or else the files on the command line, or else stdin, and write to stdout.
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
        """Run the steps on `records` and return the results as a list.

        Pass input lines (for CSV, starting with the header) or dictionaries. The first exception in a step is raised.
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
        """Internal: the format of the source, including the required columns of a CSV file."""
        dialect = self._form.dialect
        if dialect is not None:
            for step in self._steps:
                if isinstance(step, Aggregate):
                    dialect.needed.update(dict.fromkeys(step.columns(), step.name))
                if not isinstance(step, Filter):
                    break
        return self._form

    def chain(self, failed: Callable[[Failure], None], late: Callable[[Aggregate, Any], None]) -> Chain:
        """Internal: the steps, ready to run with empty state."""
        from ._chain import Chain
        from ._folds import Setting

        chain = Chain(self._steps, self._form.dialect is not None, failed, Setting(late))
        chain.decimals = self._form.decimal_check()
        return chain

    def take_any_order(self) -> None:
        """Internal: keep windows open until the input ends, unless `late` or `on_late` is set."""
        from ._folds import FUTURE

        for step in self._steps:
            if isinstance(step, Aggregate) and step.has_windows and not step.says_late:
                step.late = FUTURE

    def steps(self) -> list[Step]:
        return self._steps

    def first_aggregate(self) -> int:
        """Internal: the index of the first aggregate among the user's steps, or -1."""
        return next((place for place, step in enumerate(self._steps[self.hidden:]) if isinstance(step, Aggregate)), -1)

    def parted(self, place: int) -> tuple[list[Step], Aggregate, list[Step]]:
        """Internal: the steps before the aggregate at `place`, the aggregate, and the steps from it onward."""
        place += self.hidden
        aggregate = self._steps[place]
        assert isinstance(aggregate, Aggregate)
        return self._steps[:place], aggregate, self._steps[place:]

    def described(self) -> list[dict[str, Any]]:
        """Internal: the descriptions of the steps that are sent to the engine."""
        return [step.described() for step in self._steps[self.hidden:]]


def table_of(records: Sequence[Any]) -> str:
    """Dictionaries as the text of a table."""
    from _csv import writer

    text = io.StringIO()
    rows = writer(text, lineterminator='\n')
    rows.writerow(records[0].keys())
    rows.writerows([text_of(record[name]) for name in records[0].keys()] for record in records)
    return text.getvalue()
