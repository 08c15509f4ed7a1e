"""The steps of a stream that keep state by key: `aggregate`, `process` and `unique`."""

from __future__ import annotations

from ..graph.aggregate import Aggregate
from ..graph.keyed import Process, Unique
from .options import checks_options
from .steps import MappingSteps, with_records

# `overload` is replaced at run time, because importing `typing` would slow down every start.
# ruff: noqa: F811
TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any, Literal, TypeVar, overload

    from .._steps import Field
    from .._time import Duration
    from ..graph.aggregations import Aggregation
    from ..graph.keys import KeyOption
    from ..graph.nodes import Node
    from .stream import Stream

    Function = TypeVar('Function', bound=Callable[..., Any])
else:

    def overload(fn):
        return fn


def _checks_aggregate_options[Method: Callable[..., Any]](method: Method) -> Method:
    """Without this, `aggregate(key='shop', orders=agg.count())` would return a decorator and add no step."""
    return checks_options(method, more=list(Aggregate.__init__.__kwdefaults__ or ()))


class KeyedSteps(MappingSteps):
    """The base of `Results`, and so of `Stream`."""

    def _append(self, name: str | None, make: Callable[[Node], Node]) -> Stream:
        """Add a step, and return an alias of this stream."""
        alias = self._new_alias()
        alias._links = self._links
        alias._alias = self._add(name, lambda before: make(with_records(before)), alias)
        return alias

    @overload
    def aggregate(
        self,
        fn: Function,
        *,
        key: KeyOption = None,
        time: Field | None = None,
        time_format: str | None = None,
        time_zone: str | None = None,
        every: Duration | None = None,
        last: Duration | None = None,
        offset: Duration | None = None,
        gap: Duration | None = None,
        late: Duration | None = None,
        idle: Duration | None = None,
        skip_idle: Duration | None = None,
        ahead: Duration | None = None,
        size: int | None = None,
        zone: str | None = None,
        ttl: Duration | None = None,
        emit: Literal['end', 'each'] | Duration = 'end',
        merge: Callable[[Any, Any], Any] | None = None,
        on_late: Callable[[Any], object] | None = None,
        stateful: bool = False,
        repeatable: bool = True,
        name: str | None = None,
        was: str | None = None,
        version: int = 1,
        upgrade: Callable[[Any, int], Any] | None = None,
    ) -> Function: ...
    @overload
    def aggregate(
        self,
        *,
        key: KeyOption = None,
        time: Field | None = None,
        time_format: str | None = None,
        time_zone: str | None = None,
        every: Duration | None = None,
        last: Duration | None = None,
        offset: Duration | None = None,
        gap: Duration | None = None,
        late: Duration | None = None,
        idle: Duration | None = None,
        skip_idle: Duration | None = None,
        ahead: Duration | None = None,
        size: int | None = None,
        zone: str | None = None,
        ttl: Duration | None = None,
        emit: Literal['end', 'each'] | Duration = 'end',
        merge: Callable[[Any, Any], Any] | None = None,
        on_late: Callable[[Any], object] | None = None,
        stateful: bool = False,
        repeatable: bool = True,
        name: str | None = None,
        was: str | None = None,
        version: int = 1,
        upgrade: Callable[[Any, int], Any] | None = None,
    ) -> Callable[[Function], Function]: ...
    @overload
    def aggregate(
        self,
        fn: dict[str, Aggregation],
        *,
        key: KeyOption = None,
        time: Field | None = None,
        time_format: str | None = None,
        time_zone: str | None = None,
        every: Duration | None = None,
        last: Duration | None = None,
        offset: Duration | None = None,
        gap: Duration | None = None,
        late: Duration | None = None,
        idle: Duration | None = None,
        skip_idle: Duration | None = None,
        ahead: Duration | None = None,
        size: int | None = None,
        zone: str | None = None,
        ttl: Duration | None = None,
        emit: Literal['end', 'each'] | Duration = 'end',
        on_late: Callable[[Any], object] | None = None,
        name: str | None = None,
        was: str | None = None,
    ) -> Stream: ...

    @_checks_aggregate_options
    def aggregate(self, fn: Any = None, **options: Any) -> Any:
        """Fold the records of each key, or of each key and window, into a state.

        A result is a dictionary with the key fields, a window's `start` and `end`, and the state under the step's name.

        Args:
            fn: `fn(record, state=initial)` returns the new state. Or a dictionary of aggregations from
                `rainstorm.agg`, each of which becomes a field of the result.
            key: A field name, a list of names or a function. Without it there is one global state.
            every: The length of a tumbling window. With `last`, the interval between sliding windows.
                '1mo' and '1y' are calendar months and years.
            zone: A time zone such as 'Europe/Berlin', whose local days, weeks, months or years the windows are.
            size: A window for every so many records of a key. The remainder is emitted when the input ends.
            last: The length of a sliding window, as in `last='1h', every='5min'`.
            offset: Moves the bounds of the windows, as in `every='1d', offset='6h'`. It may be negative.
            gap: The period of inactivity that ends a session window.
            ttl: Emit and forget a key that has had no record for this long. Needs a timed stream.
            emit: 'end' emits when the window closes or the input ends; 'each' emits after every record.
                A duration emits the changed states that often in event time, and adds the field `final`.
            time: For windows on a stream without `timed`: the field or function that gives the event time.
            time_format: With `time`, its strptime pattern.
            time_zone: With `time`, the zone of the times that have no offset; see `timed`.
            late: With `time`, how far the watermark trails the highest event time. Without it or `on_late`, a record
                whose window has closed is a dead letter.
            idle: With `time`, how long a silent source may keep windows open.
            skip_idle: With `time`, how long a silent file or partition may hold the others back; see `timed`.
            ahead: With `time`, how far a time may jump into the future and still move the watermark; see `timed`.
            on_late: With `time`, a function that receives each record whose windows have all closed.
            merge: With `gap` and `emit='each'`, combines two states when an out-of-order record joins two sessions.
            stateful: True if the function also keeps state outside its second parameter; see `filter`.
            repeatable: False if the function has side effects or random results. Its state is then copied before each
                call. Otherwise, undoing a failed call may repeat earlier calls for its key.
            name: The name of the step.
            was: Its earlier name, whose stored state it takes over.
            version: Raise it when the form of the state changes.
            upgrade: `upgrade(state, version)` converts a stored state of an earlier version.

        Returns:
            The function, unchanged; with a lambda or a dictionary, this stream.

        Example:
            >>> import rainstorm
            >>> orders = rainstorm.jsonl()
            >>> @orders.aggregate(key='country')
            ... def revenue(order, total=0):
            ...     return total + order['price']
            >>> orders.test({'country': 'FR', 'price': 2}, {'country': 'FR', 'price': 3})
            [{'country': 'FR', 'revenue': 5}]
        """
        name = options.get('name')
        if isinstance(fn, dict):
            return self._append(name, lambda before: Aggregate(before, fn, **options))
        return self._decorator('aggregate', fn, lambda before, fn: Aggregate(before, fn, **options), name)

    @overload
    def process(
        self,
        fn: Function,
        *,
        key: KeyOption = None,
        on_timer: Callable[..., Any] | None = None,
        ttl: Duration | None = None,
        repeatable: bool = True,
        name: str | None = None,
        was: str | None = None,
        version: int = 1,
        upgrade: Callable[[Any, int], Any] | None = None,
    ) -> Function: ...
    @overload
    def process(
        self,
        *,
        key: KeyOption = None,
        on_timer: Callable[..., Any] | None = None,
        ttl: Duration | None = None,
        repeatable: bool = True,
        name: str | None = None,
        was: str | None = None,
        version: int = 1,
        upgrade: Callable[[Any, int], Any] | None = None,
    ) -> Callable[[Function], Function]: ...

    @checks_options
    def process(
        self,
        fn: Any = None,
        *,
        key: KeyOption = None,
        on_timer: Callable[..., Any] | None = None,
        ttl: Duration | None = None,
        repeatable: bool = True,
        name: str | None = None,
        was: str | None = None,
        version: int = 1,
        upgrade: Callable[[Any, int], Any] | None = None,
    ) -> Any:
        """Run a function with state and timers for each key.

        A call that raises emits nothing, sets no timer and leaves the state as it was. A key whose state equals the
        initial one and that has no timer takes no space.

        Args:
            fn: `fn(record, state=initial)` yields results and `rainstorm.timer()` values, and returns the new state.
            key: A field name, a list of names or a function. Without it there is one global state.
            on_timer: `on_timer(timer, state)` is called when a timer fires, and yields and returns like `fn`.
            ttl: Forget a key and its timers when it has had no record for this long.
            repeatable: See `aggregate`.
            name: The name of the step.
            was: Its earlier name, whose stored state it takes over.
            version: Raise it when the form of the state changes.
            upgrade: `upgrade(state, version)` converts a stored state of an earlier version.

        Returns:
            The function, unchanged; with a lambda, this stream.

        Example:
            >>> import rainstorm
            >>> readings = rainstorm.jsonl()
            >>> @readings.process(key='meter')
            ... def used(reading, previous=None):
            ...     if previous is not None:
            ...         yield reading['total'] - previous
            ...     return reading['total']
            >>> readings.test({'meter': 'a', 'total': 10}, {'meter': 'a', 'total': 14})
            [4]
        """
        options = key, on_timer, ttl, name, was, version, upgrade, repeatable
        return self._decorator('process', fn, lambda before, fn: Process(before, fn, *options), name)

    @checks_options
    def unique(
        self, key: KeyOption, ttl: Duration | None = None, *, name: str | None = None, was: str | None = None
    ) -> Stream:
        """Keep only the first record of each key.

        Args:
            key: A field name, a list of names or a function.
            ttl: Forget a key this long after the record that was kept. Needs a timed stream.
            name: The name of the step.
            was: Its earlier name, whose stored state it takes over.

        Returns:
            This stream.

        Example:
            >>> import rainstorm
            >>> rainstorm.jsonl().unique('id').test({'id': 1, 'try': 1}, {'id': 1, 'try': 2})
            [{'id': 1, 'try': 1}]
        """
        return self._append(name, lambda before: Unique(before, key, ttl, name, was))
