"""The steps of a stream that need no key: `filter`, `transform` and `batch`."""

from __future__ import annotations

from .._callables import GENERATOR, Inspection
from .._steps import Batch, Filter, Spread, Step, Transform
from ..graph.calls import Calls, is_async
from ..graph.frames import FrameBatch
from ..graph.nodes import Map, Node
from .callers import cell_frame
from .chains import Link
from .decorators import StepDecorator
from .options import checks_options
from .uncaught import explain_chaining

# `overload` is replaced at run time, because importing `typing` would slow down every start.
# ruff: noqa: F811
TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from typing import Any, Literal, TypeVar, overload

    from .._time import Duration
    from .aliases import Alias, Head
    from .stream import Stream

    Function = TypeVar('Function', bound=Callable[..., Any])
else:

    def overload(fn):
        return fn


def with_records(node: Node) -> Node:
    """The node, or the final rows of a table, for a step that cannot take back a record."""
    if not node.is_table:
        return node
    from ..graph.tables import final_rows

    return final_rows(node, 'pass it to rainstorm.sql(), write it with to(url, key=...), or read its changes()')


class MappingSteps:
    """The base of `KeyedSteps`, and so of `Stream`."""

    _head: Head
    _alias: Alias | None = None
    _links: tuple[Link, ...] = ()  # the steps with lambdas whose results have led to this object
    _own_link: Link | None = None  # the one that has returned it

    @property
    def _node(self) -> Node:
        """The last step, for a use of this stream's records."""
        return with_records(self._node_or_table)

    @property
    def _node_or_table(self) -> Node:
        self._note_use(reads=True)
        return self._last_step()

    def _note_use(self, reads: bool) -> None:
        """See `chains.py`. A cell that runs again is about to replace the chain of its earlier run."""
        if self._head.cell_steps and (frame := cell_frame()):
            from . import cells

            if cells.earlier_steps(self._head, cells.run_of(frame)):
                return
        for link in self._head.links:
            link.note_use(link in self._links, reads)

    def _last_step(self) -> Node:
        if self._alias is not None:
            self._alias.use()
        return self._position()

    def _position(self) -> Node:
        if self._head.cell_steps and (frame := cell_frame()):
            from . import cells

            return cells.position(self._head, cells.run_of(frame))
        return self._head.node

    def _add(self, given: object, make: Callable[[Node], Node], returned: object = None) -> Alias | None:
        """Add the step that `make` creates from its input. `given` is its name or function; see also `Head.add`."""
        self._note_use(reads=False)
        before = self._last_step()
        frame = cell_frame()
        if frame is None:
            return self._head.add(make(before), self._alias, returned)
        from . import cells

        node, is_placed = cells.place(self._head, cells.run_of(frame), given, make)
        return None if is_placed else self._head.add(node, self._alias, returned)

    def _decorator(self, method: str, fn: Any, make: Callable[[Node, Any], Node], name: str | None = None) -> Any:
        def add(fn: Any) -> Any:
            takes_table = method in ('filter', 'transform', 'batch')
            self._add(name or fn, lambda before: make(before if takes_table else with_records(before), fn))
            explain_chaining(fn, type(self))
            return fn

        if fn is None:
            return StepDecorator(method, self._last_step(), add)
        fn = add(fn)
        if getattr(fn, '__name__', None) != '<lambda>':  # a decorator must return its function
            return fn
        link = Link(self._position())
        self._head.links.append(link)
        chain = self._new_alias()
        chain._alias, chain._links, chain._own_link = self._alias, (*self._links, link), link
        return chain

    def _new_alias(self) -> Stream:
        raise NotImplementedError

    def _mapping(self, kind: str, fn: Any, stateful: bool, size: int | None, *call_options: Any, **options: Any) -> Any:
        def step(fn: Any) -> Step:
            if is_async(fn) or any(option is not None for option in call_options):
                return Calls(kind, fn, stateful, size, *call_options)
            if kind == 'transform':
                return (Spread if Inspection(fn).flags & GENERATOR else Transform)(fn, stateful)
            return Batch(fn, size, stateful) if kind == 'batch' else Filter(fn, stateful)

        return self._map(kind, fn, step, **options)

    def _map(self, kind: str, fn: Any, step: Callable[[Any], Step], **options: Any) -> Any:
        """`options` are those of `RowOptions`."""
        if (table := options.get('table')) is not None:
            if not isinstance(table, MappingSteps):
                raise TypeError(f'table= needs the result of rainstorm.table() or rainstorm.files(), not {table!r}')
            options['table'] = table._node_or_table
        given = {name: value for name, value in options.items() if value is not None}

        def make(before: Node, fn: Any) -> Node:
            if not (given or before.is_table):
                return Map(before, step(fn))
            from .row_steps import RowOptions

            return RowOptions(**given).node(before, fn, step)

        return self._decorator(kind, fn, make)

    @overload
    def filter(
        self,
        fn: Function,
        *,
        stateful: bool = False,
        concurrency: int | None = None,
        timeout: Duration | None = None,
        retries: int | None = None,
        rate: float | None = None,
        setup: Callable[[], Any] | None = None,
        table: Stream | None = None,
    ) -> Function: ...
    @overload
    def filter(
        self,
        *,
        stateful: bool = False,
        concurrency: int | None = None,
        timeout: Duration | None = None,
        retries: int | None = None,
        rate: float | None = None,
        setup: Callable[[], Any] | None = None,
        table: Stream | None = None,
    ) -> Callable[[Function], Function]: ...

    @checks_options
    def filter(
        self,
        fn: Any = None,
        *,
        stateful: bool = False,
        concurrency: int | None = None,
        timeout: Duration | None = None,
        retries: int | None = None,
        rate: float | None = None,
        setup: Callable[[], Any] | None = None,
        table: Stream | None = None,
    ) -> Any:
        """Keep the records for which the function returns a true value.

        Args:
            fn: Called as `fn(record)`.
            stateful: True if the function keeps its own state, such as a set of ids. The job then runs in one process
                and recovers that state by replaying its input.
            concurrency, timeout, retries, rate: For slow calls; see `transform`.
            setup, table: For further arguments of the function; see `transform`.

        Returns:
            The function, unchanged; with a lambda, this stream.

        Example:
            >>> import rainstorm
            >>> logs = rainstorm.lines()
            >>> @logs.filter
            ... def is_error(line):
            ...     return 'ERROR' in line
            >>> logs.test('INFO up', 'ERROR down')
            ['ERROR down']
        """
        options = {'setup': setup, 'table': table}
        return self._mapping('filter', fn, stateful, None, concurrency, timeout, retries, rate, **options)

    @overload
    def transform(
        self,
        fn: Function,
        *,
        stateful: bool = False,
        concurrency: int | None = None,
        timeout: Duration | None = None,
        retries: int | None = None,
        rate: float | None = None,
        setup: Callable[[], Any] | None = None,
        table: Stream | None = None,
        cache: str | None = None,
        cache_ttl: Duration | None = None,
        version: int | None = None,
        was: str | None = None,
    ) -> Function: ...
    @overload
    def transform(
        self,
        *,
        stateful: bool = False,
        concurrency: int | None = None,
        timeout: Duration | None = None,
        retries: int | None = None,
        rate: float | None = None,
        setup: Callable[[], Any] | None = None,
        table: Stream | None = None,
        cache: str | None = None,
        cache_ttl: Duration | None = None,
        version: int | None = None,
        was: str | None = None,
    ) -> Callable[[Function], Function]: ...

    @checks_options
    def transform(
        self,
        fn: Any = None,
        *,
        stateful: bool = False,
        concurrency: int | None = None,
        timeout: Duration | None = None,
        retries: int | None = None,
        rate: float | None = None,
        setup: Callable[[], Any] | None = None,
        table: Stream | None = None,
        cache: str | None = None,
        cache_ttl: Duration | None = None,
        version: int | None = None,
        was: str | None = None,
    ) -> Any:
        """Map each record to a new one. Return None to drop it, or yield to emit several.

        Args:
            fn: Called as `fn(record)`.
            stateful: True if the function keeps its own state; see `filter`.
            concurrency: How many calls may run at once: 16 for an `async def` function. A plain function runs in that
                many threads. Results keep their order.
            timeout: How long one such call may take; 30 seconds by default.
            retries: How often a call that fails or times out is repeated, after a growing pause.
            rate: The most calls to start per second.
            setup: Called once in each process, before the first call, as to load a model. What it returns is the next
                argument of `fn`, and is not checked for state.
            table: A small table, such as one of rules. Its current rows are the last argument of `fn`, as a `tuple`.
                Records wait until it has been read once.
            cache: A field. `fn` must return its record with further fields, which are stored by the value of that
                field. A later record with the same value gets them without a call.
            cache_ttl: How long to keep a value that no record or row uses; 7 days by default.
            version: Raise it from 1 to discard the cached results, and to compute a table's results again.
            was: With `cache`, the step's earlier name, whose cache it takes over.

        Returns:
            The function, unchanged; with a lambda, this stream.

        Example:
            >>> import rainstorm
            >>> text = rainstorm.lines()
            >>> @text.transform
            ... def words(line):
            ...     yield from line.split()
            >>> text.test('to be')
            ['to', 'be']
        """
        caching = {'cache': cache, 'cache_ttl': cache_ttl, 'version': version, 'was': was}
        options = {'setup': setup, 'table': table, **caching}
        return self._mapping('transform', fn, stateful, None, concurrency, timeout, retries, rate, **options)

    @overload
    def batch(
        self,
        fn: Function,
        *,
        size: int | None = None,
        frame: Literal['pandas', 'polars', 'arrow'] | None = None,
        types: Mapping[str, type] | None = None,
        stateful: bool = False,
        concurrency: int | None = None,
        timeout: Duration | None = None,
        retries: int | None = None,
        rate: float | None = None,
        setup: Callable[[], Any] | None = None,
        table: Stream | None = None,
        cache: str | None = None,
        cache_ttl: Duration | None = None,
        version: int | None = None,
        was: str | None = None,
    ) -> Function: ...
    @overload
    def batch(
        self,
        *,
        size: int | None = None,
        frame: Literal['pandas', 'polars', 'arrow'] | None = None,
        types: Mapping[str, type] | None = None,
        stateful: bool = False,
        concurrency: int | None = None,
        timeout: Duration | None = None,
        retries: int | None = None,
        rate: float | None = None,
        setup: Callable[[], Any] | None = None,
        table: Stream | None = None,
        cache: str | None = None,
        cache_ttl: Duration | None = None,
        version: int | None = None,
        was: str | None = None,
    ) -> Callable[[Function], Function]: ...

    @checks_options
    def batch(
        self,
        fn: Any = None,
        *,
        size: int | None = None,
        frame: Literal['pandas', 'polars', 'arrow'] | None = None,
        types: Mapping[str, type] | None = None,
        stateful: bool = False,
        concurrency: int | None = None,
        timeout: Duration | None = None,
        retries: int | None = None,
        rate: float | None = None,
        setup: Callable[[], Any] | None = None,
        table: Stream | None = None,
        cache: str | None = None,
        cache_ttl: Duration | None = None,
        version: int | None = None,
        was: str | None = None,
    ) -> Any:
        """Map a list of records to a list of results: for NumPy, models and bulk lookups.

        Batch sizes vary; do not rely on where a batch ends. If the function raises, it is called again on smaller
        lists to find the bad record. It may reorder and filter the records. Before a step that needs event time,
        return the records themselves or keep their time field; otherwise it is called once for each event time.
        Over a table or with `cache`, return one result for each record, in the same order, and None to drop one.

        Args:
            fn: Called as `fn(records)`.
            frame: Pass a pandas or Polars DataFrame or an Arrow Table instead of a list, and take one back.
            types: With `frame`, columns that always exist and the types that they are parsed as: `{'zip': str}`.
            size: The largest number of records in a list; 100 by default if calls overlap.
            concurrency, timeout, retries, rate: For slow calls; see `transform`.
            setup, table, cache, cache_ttl, version, was: As for `transform`.
            stateful: True if the function keeps its own state; see `filter`.

        Returns:
            The function, unchanged; with a lambda, this stream.

        Example:
            >>> import rainstorm
            >>> names = rainstorm.lines()
            >>> @names.batch(size=100)
            ... def lengths(batch):
            ...     return [len(name) for name in batch]
            >>> names.test('Oslo', 'Paris')
            [4, 5]
        """
        caching = {'cache': cache, 'cache_ttl': cache_ttl, 'version': version, 'was': was}
        options = {'setup': setup, 'table': table, **caching}
        if frame is not None:
            if (concurrency, timeout, retries, rate) != (None,) * 4:
                raise TypeError('frame= cannot be combined with concurrency=, timeout=, retries= or rate=')
            return self._map('batch', fn, lambda fn: FrameBatch(fn, size, stateful, frame, types), **options)
        if types is not None:
            raise TypeError('types= applies only to a step with frame=')
        return self._mapping('batch', fn, stateful, size, concurrency, timeout, retries, rate, **options)
