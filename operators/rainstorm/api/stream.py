"""The `Stream` class."""

from __future__ import annotations

from .._steps import Step
from ..graph.graph import Graph
from ..graph.keyed import Join
from ..graph.nodes import Node, Sink, function_path
from ..graph.time import ARRIVAL, Late, Timed, microseconds
from .advice import method_remedy
from .aliases import Head
from .arguments import names_in
from .options import checks_options
from .results import Results, written
from .running import declare
from .uncaught import add_hook, wrong_call

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from os import PathLike
    from typing import Any, Literal, TypeVar

    from .._steps import Field
    from .._time import Duration
    from ..graph.keys import KeyOption
    from ..graph.time import Arrival

    Function = TypeVar('Function', bound=Callable[..., Any])


class Stream(Results):
    """A sequence of records. Create one with `lines()`, `csv()` or `jsonl()`.

    A step changes its stream in place, and a decorator returns the plain function. A stream that is joined, united,
    branched or written contributes its records as they are at that line; `branch()` is the only way to get two
    independent results from one stream. A step with a lambda returns the stream, so such steps can be chained.
    Iterating over a stream gives the results of `collect()`.

    Durations are strings such as '5min', or timedeltas. The state of a step is stored under its name, which is its
    function's unless `name=` is given.
    """

    def __init__(self, node: Node) -> None:
        add_hook()
        node.attach()
        self._head = Head(node)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Stream) and other._head is self._head

    def __hash__(self) -> int:
        return id(self._head)

    if not TYPE_CHECKING:  # a type checker should still report unknown methods

        def __getattr__(self, name: str) -> Any:
            problem = f'a stream has no method {name}()'
            if name.startswith('_'):  # Python and its libraries probe for private names, and discard the message
                raise AttributeError(problem)
            raise wrong_call(AttributeError(f'{problem}; {method_remedy(name, Stream)}'), f'{name}()')

    @checks_options
    def timed(
        self,
        time: Field | Arrival,
        late: Duration | None = None,
        idle: Duration | None = None,
        *,
        skip_idle: Duration | None = None,
        ahead: Duration | None = None,
        history: Stream | str | PathLike[str] | bool = False,
        key: str | Sequence[str] | None = None,
        time_format: str | None = None,
        time_zone: str | None = None,
        name: str | None = None,
    ) -> Stream:
        """Give the stream event time, and sort it by that time.

        Each file or partition has a watermark: its highest time minus `late`. A record below it is late. The others
        wait until the watermarks of all files have passed them.

        Args:
            time: The field or function that gives the event time, or `rainstorm.ARRIVAL` for the time of reading.
            late: How far out of order records may be; later ones go only to `late()`. Without it, finished input may be
                in any order, and a late record of followed input counts if its window is open, or is a dead letter.
            idle: After a source has been silent for this long, its watermark follows the wall clock.
            skip_idle: A file or partition that has been silent for this long no longer holds the others back. Unlike
                `idle`, it never moves time by the wall clock.
            ahead: A time that is more than this beyond both the wall clock and the earlier records does not move the
                watermark, and is reported. The default is a day.
            history: Earlier records in any order, none of which is late: the path of an archive, or a bounded stream.
                True reads this stream itself that way.
            key: The fields that identify a record together with its time. One that is in both the history and this
                stream counts once. `[]` declares that none is in both.
            time_format: A strptime pattern for `time`, such as '%d/%m/%Y %H:%M'.
            time_zone: The zone of the times that have no offset, such as 'Europe/Berlin'. The default is UTC, except
                that windows with `zone` need it to be named.
            name: The name of the step.

        Returns:
            This stream.

        Example:
            >>> import rainstorm
            >>> clicks = rainstorm.jsonl().timed('at', late='10s')
            >>> clicks.test({'at': '2026-03-01T10:00:05Z'}, {'at': '2026-03-01T10:00:01Z'})
            [{'at': '2026-03-01T10:00:01Z'}, {'at': '2026-03-01T10:00:05Z'}]
        """
        fields = names_in('key=', key or ())
        if isinstance(history, bool) == (key is not None):
            usage = "write history='archive/', key='event_id', or key=[] if the two have no record in common"
            raise ValueError(f'timed(): a separate history and key= need each other, to count a record once; {usage}')

        def make(before: Node) -> Node:
            earlier = before
            if not isinstance(history, bool):
                from .history import history_node

                earlier = history_node(before, history._node if isinstance(history, Stream) else history)
            lateness = None if time is ARRIVAL else late
            self._head.timed = Timed(
                before, time, lateness, idle, time_format, time_zone, name, skip_idle=skip_idle, ahead=ahead
            )
            if history:
                self._head.timed.set_history(earlier, fields)
            return self._head.timed

        return self._append(name, make)

    def late(self) -> Stream:
        """Return a new, untimed stream of the records that `timed` rejected.

        Returns:
            The stream of late records.

        Example:
            >>> import rainstorm
            >>> clicks = rainstorm.jsonl().timed('at', late='10s')
            >>> clicks.late().test({'at': '2026-03-01T10:05:00Z'}, {'at': '2026-03-01T10:00:00Z'})
            [{'at': '2026-03-01T10:00:00Z'}]
        """
        if self._head.timed is None:
            raise Node('late', ()).error('late() needs a stream on which timed() was called')
        return Stream(Late(self._head.timed))

    def branch(self) -> Stream:
        """Return a new stream with its own copy of each record.

        Returns:
            The new stream. Steps that are added to either stream do not affect the other.

        Example:
            >>> import rainstorm
            >>> words = rainstorm.lines()
            >>> loud = words.branch()
            >>> _ = loud.transform(str.upper)
            >>> words.test('hi'), loud.test('hi')
            (['hi'], ['HI'])
        """
        return _stream_at(Head(self._node_or_table, self._head.timed))

    def changes(self, key: str | Sequence[str] | None = None) -> Stream:
        """Return a new stream with the changes of this table, as dictionaries with `op`, `before` and `after`.

        Args:
            key: The fields that identify a row. Without them, a row that changes is deleted and inserted.

        Returns:
            The stream of changes.

        Example:
            >>> import rainstorm
            >>> users = rainstorm.table('postgres://app@localhost/shop/users', key='id')
            >>> users.changes().test({'id': 1})
            [{'op': 'insert', 'before': None, 'after': {'id': 1}}]
        """
        from ..graph.tables import TableOutput

        table = self._node_or_table
        if not table.is_table:
            raise TypeError('changes() applies to the result of rainstorm.table() or rainstorm.files()')
        return Stream(TableOutput(table, 'changes', names_in('key=', key or ())))

    @checks_options
    def join(
        self,
        other: Stream,
        key: KeyOption = None,
        *,
        other_key: KeyOption = None,
        before: Duration | None = None,
        after: Duration | None = None,
        every: Duration | None = None,
        offset: Duration | None = None,
        latest: bool = False,
        reload: Duration | None = None,
        name: str | None = None,
        was: str | None = None,
    ) -> Callable[[Function], Function]:
        """Combine each record with the records of `other` that have the same key.

        The decorated `fn(record, match)` returns or yields results. With a default for `match` it is a left join, and
        with defaults for both parameters a full outer join. Without a time option, `other` is a lookup table that is
        read to its end first. The time options need `timed` on both streams.

        Args:
            other: The stream to match with.
            key: A field name, a list of names or a function. A missing key (None, NaN or empty text) matches
                nothing, and a number matches the text that spells it.
            other_key: The key of `other`, if it differs.
            before: Match records up to this much earlier. With `latest`, the age limit of the match.
            after: Match records up to this much later. A negative bound excludes the record's own time:
                `before='1h', after='-5min'` matches records that are 5 to 60 minutes older.
            every: Match records in the same tumbling window of this length.
            offset: With `every`, moves the bounds of the windows. It may be negative.
            latest: Match only the newest record at or before the record's time.
            reload: Read a lookup table again at this interval, such as `'5min'`. Only the engine reloads.
            name: The name of the step.
            was: Its earlier name, whose stored state it takes over.

        Returns:
            A decorator.

        Example:
            >>> import rainstorm
            >>> orders, shops = rainstorm.jsonl(), rainstorm.jsonl('shops.jsonl')
            >>> @orders.join(shops, key='shop', other_key='id')
            ... def located(order, shop=None):
            ...     return shop['city'] if shop else 'unknown'
            >>> orders.test(orders=[{'shop': 1}, {'shop': 2}], shops=[{'id': 1, 'city': 'Oslo'}])
            ['Oslo', 'unknown']
        """
        right = node_of(other, 'join()')
        options = key, other_key, before, after, every, latest, name, was, reload, offset
        made: Callable[[Function], Function] = self._decorator(
            'join', None, lambda left, fn: Join(left, right, fn, *options), name
        )
        return made

    @checks_options
    def to(
        self,
        path: str | PathLike[str] | Callable[[list[Any], int], object],
        *,
        format: Literal['json', 'jsonl', 'csv', 'parquet'] | None = None,
        columns: Sequence[str] | None = None,
        keep: Literal['all', 'last'] | None = None,
        key: str | Sequence[str] | None = None,
        types: Mapping[str, str] | None = None,
        spreadsheet: bool | None = None,
        again: Literal['append'] | None = None,
        apply: bool = False,
        typed: bool = False,
        every: Duration | None = None,
        partition_by: str | Sequence[str] | None = None,
        header: bool | None = None,
        delimiter: str | None = None,
        compression: Literal['auto', 'none', 'gzip', 'zstd', 'snappy'] | None = None,
    ) -> Stream:
        """Write the stream, as it is at this line, to a path, URL or function. `rainstorm.run()` then runs the job.

        Args:
            path: The sink. Its extension, such as `.csv` or `.csv.gz`, chooses the format; the default is JSON Lines.
                A path that ends with a slash is a folder, which grows by finished files.
                A function is called as `fn(records, number)` with committed batches and rising numbers. After a
                crash the last batch may come again, so store its number with the records to be exactly-once.
            format: Such as 'json', 'csv' or 'parquet', whatever the extension. A file gets JSON for an unknown name.
            columns: The fields to write as columns, in this order.
            keep: 'last' keeps only the newest result of each key, and lets steps return `rainstorm.Delete(key)`.
            key: The fields that identify a result for `keep='last'`. By default, those of the last aggregate.
                For a table, it makes the sink hold exactly the current rows.
            types: For Parquet or a new PostgreSQL table, the types of columns, as in `{'price': 'decimal(9,2)'}`.
            spreadsheet: For CSV, True escapes cells that a spreadsheet would run as formulas, and False keeps them.
                By default, their rows are dead letters.
            again: 'append' lets a new run call the function although an earlier run has delivered results to it.
            apply: For the changes of a table or a query: apply them, so that the sink has the current rows.
            typed: Give a function `Decimal`, `datetime` and the other types of the fields, instead of their JSON forms.
            every: Let results wait this long for a function, such as `'1min'`, so that its batches are larger.
            partition_by: For a folder or S3, the fields whose values name Hive partitions, such as `day=2026-03-01/`.
            header: For CSV, False leaves out the header row.
            delimiter: For CSV, the character between cells.
            compression: 'gzip', 'zstd' or 'none'; 'auto' goes by the name. The default for Parquet is 'snappy'.

        Returns:
            This stream.

        Example:
            >>> import rainstorm
            >>> orders = rainstorm.lines().to('archive.txt')
            >>> orders.test('a test writes no file')
            ['a test writes no file']
        """
        if keep not in (None, 'all', 'last'):
            raise ValueError(f"keep= must be 'all' or 'last', not {keep!r}")
        try:
            declared_types = dict(types or {})
        except (TypeError, ValueError):
            raise TypeError(f"types= must be a dictionary such as {{'price': 'double'}}, not {types!r}") from None
        options: dict[str, Any] = {
            'format': format,
            'columns': names_in('columns=', columns),
            'keep': keep,
            'keyBy': names_in('key=', key),
            'partitionBy': names_in('partition_by=', partition_by),
            'types': declared_types,
        }
        options = {name: value for name, value in options.items() if value}
        if spreadsheet is not None:
            options['spreadsheet'] = bool(spreadsheet)
        if (header, delimiter, compression) != (None, None, None):
            from .text_options import text_options

            options.update(text_options(header, delimiter, compression))
        node = self._node_or_table
        takes_upserts = node.is_table and bool(key or apply or keep == 'last') and not callable(path)
        if takes_upserts:
            from ..graph.tables import upserts_of

            node = upserts_of(node, options)
        elif node.is_table:
            node = self._node
        elif apply:
            from ..graph.mirrors import mirrored_input, query_before

            if keep == 'all':
                raise ValueError("apply=True keeps one row for each key; remove keep='all'")
            if (query := query_before(node)) is None:
                node, options['apply'] = mirrored_input(node), True
            elif query is not node:
                options['ofQuery'] = True
            options['keep'] = 'last'
        if callable(path):
            if options or again not in (None, 'append'):
                raise TypeError("to(function) takes only typed=, every= and again='append'")
            sink = Sink(node, _function_url(path, again, typed, every), {})
            sink.function, sink.is_typed = path, bool(typed)
        elif typed or every is not None:
            raise TypeError('typed= and every= apply to a function; a table or a Parquet file gets the types anyway')
        elif again is not None:
            raise TypeError('again= applies to a function; a file is replaced, and a folder or URL takes ?again=append')
        else:
            sink = Sink(node, path, options)
            sink.takes_upserts = takes_upserts
        sink.attach()
        declare(sink)
        return self

    def _stands_for(self, stream: Stream) -> bool:
        """Whether a variable with this value gives its name to the source of `stream`."""
        is_unused_chain = self._own_link is not None and not self._own_link.is_read
        return self._head is stream._head and not is_unused_chain

    def _new_alias(self) -> Stream:
        return _stream_at(self._head)

    def __repr__(self) -> str:
        graph = Graph([Sink(self._head.node, None, {})])
        return f'<Stream {" -> ".join(graph.names[node] for node in (*graph.sources, *graph.steps))}>'

    def _repr_html_(self) -> str:
        """What Jupyter displays: the graph and the first results."""
        from .display import html_of

        return html_of(Graph([Sink(written(self._head.node), None, {})]))


def _stream_at(head: Head) -> Stream:
    stream = Stream.__new__(Stream)
    stream._head = head
    return stream


def node_of(stream: Stream, role: str) -> Node:
    if not isinstance(stream, Stream):
        cause = '; a step changes its stream in place and returns the function, so pass the stream itself'
        raise TypeError(
            f'{role} needs a stream, such as rainstorm.csv(path), not {stream!r}{cause if callable(stream) else ""}'
        )
    return stream._node


def _function_url(function: Callable[..., object], again: str | None, typed: bool, every: Duration | None) -> str:
    wait = microseconds('to()', 'every', every, is_positive=True)
    options = {'again': again, 'typed': typed and 'true', 'everyMs': wait / 1000}
    query = '&'.join(f'{name}={value}' for name, value in options.items() if value)
    return function_path(Step(function).name) + (query and f'?{query}')
