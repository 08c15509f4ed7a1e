"""Writes one output of a query to its consumers. For each flush, `results.py` calls `begin`, `take` and `end`.

A consumer is a later step, or one of three kinds of sink:

    appending   gets each row, or each change, as a new record
    upserting   replaces and deletes rows by their key
    bag         is a table without a key, and deletes one copy of each old row

The query gives its results in one *form*, the cheapest that serves all consumers:

    rows      {"k": 1, "n": 2}, if no result ever changes
    upserts   the keys of the deleted rows, and then the new rows
    changes   {"op": "update", "before": {"k": 1, "n": 1}, "after": {"k": 1, "n": 2}}

An upserting sink is *rekeyed* if its key is not the query's, so that one row may take over the key of another. All
deletions must then come first. If a large flush comes in several *parts*, the query therefore gives them twice: first
as a *preview*, from which only the deletions are written.
"""

from __future__ import annotations

import json

from ..._changes import BEGIN, END, TRUNCATE
from ...formats.data_types import format_type, parse_type
from ...formats.exact_json import JSON_NULL
from ...formats.typed_results import TypedResults, UnrepresentableError
from ...formats.values import Digits, JsonWriter
from ...graph.query import OPTIONS
from ...sql.api import CSV, with_nulls, with_places
from ..chunk import CHUNK_RECORDS, Chunk
from ..context import UnsupportedError
from ..operator import Operator
from ..sinks import LineSink, ListSink
from .consumers import event_times, is_query, transactional_sinks
from .followed_views import rows_of_changes
from .open_types import waits_for_types
from .sink_keys import SinkKeys, is_proven

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
    from typing import Any

    from ...sql.api import Lines, Plan, View
    from .applied import AppliedResults
    from .state import ViewState

    Row = Mapping['str | int', Any]

# Begins a line that tells a sink to delete a row.
_DELETE = b'\xffD'
_DECODER = json.JSONDecoder(parse_float=Digits, parse_int=Digits, parse_constant=lambda _: Digits(JSON_NULL))


def _takes_key(sink: LineSink) -> bool:
    """`sink.key` lists the key's columns. A sink that cannot delete by key has a string there, which says why not."""
    return not isinstance(sink.key, str)


class _Consumers:
    """Groups the consumers of an output by how they take its results, and gives each sink its fields and key."""

    def __init__(self, operator: Operator, plan: Plan) -> None:
        self.steps: list[tuple[Operator, int]] = []  # each with the number of the input that gets the results
        self.bags: list[LineSink] = []
        self.upserting: list[LineSink] = []
        self.appending: list[LineSink] = []
        for consumer, side in operator.outputs:
            if isinstance(consumer, LineSink):
                self._add_sink(consumer, plan)
            else:
                self.steps.append((consumer, side))
            if isinstance(consumer, ListSink):
                consumer.fields = list(plan.columns)

    def _add_sink(self, sink: LineSink, plan: Plan) -> None:
        sink.fields = list(plan.columns)
        if sink.is_bag:
            self.bags.append(sink)
            return
        if isinstance(sink.key, list) and not sink.key:  # an empty list asks for the plan's key
            if plan.key is None:
                raise UnsupportedError(
                    'a sink needs a key, but no columns of the query identify its rows; name unique columns '
                    'with (key (a, b)) after COPY ... TO, or with key= in Python'
                )
            sink.key.extend(plan.key)
        if plan.append_only:
            self.appending.append(sink)
        elif not _takes_key(sink):
            sink.fields = ['op', 'before', 'after']
            self.appending.append(sink)
        else:
            self.upserting.append(sink)


class _ResultTypes:
    """The types of an output. `of_rows` and `of_changes` are the JSON that a sink gets with lines of that form."""

    def __init__(self, plan: Plan) -> None:
        self.of_rows = json.dumps(plan.columns)
        row = format_type(('struct', {name: parse_type(kind) for name, kind in plan.columns.items()}))
        self.of_changes = json.dumps({'op': 'string', 'before': row, 'after': row})
        self.marks_json_null = any(meaning.is_marked for meaning in plan.meanings.values())
        self.parser = TypedResults(plan.columns)
        self._columns = plan.columns
        self._with_nulls = self.of_rows
        self.null_paths: Collection[str] = ()

    def leave_open(self, paths: Collection[str]) -> None:
        """These paths have neither a value nor a type so far (`open_types.py`)."""
        if paths != self.null_paths:
            self.null_paths = paths
            types = {name: with_nulls(parse_type(kind), name, paths) for name, kind in self._columns.items()}
            self._with_nulls = json.dumps({name: format_type(kind) for name, kind in types.items()})

    def of_rows_for(self, sink: LineSink) -> str:
        return self._with_nulls if self.null_paths and waits_for_types(sink) else self.of_rows


class OutputWriter:
    def __init__(self, operator: Operator, plan: Plan, is_followed: bool, state: ViewState) -> None:
        self._operator = operator
        self._plan = plan
        self._state = state
        self._consumers = _Consumers(operator, plan)
        self._transactional = transactional_sinks(operator) if is_followed else []
        self.applied: list[AppliedResults] = []
        self.times = event_times(operator, plan)
        self._types = _ResultTypes(plan)
        self._refuse_changes_in_tables()

        self.rekeyed: list[LineSink] = []
        self._keys: dict[LineSink, SinkKeys] = {}  # checks the keys that the plan does not prove to be unique
        self._find_rekeyed(state)

        # What the query must produce for these consumers.
        sinks = [*self._consumers.upserting, *self._consumers.appending]
        keys = [set(sink.key) for sink in (*sinks, *transactional_sinks(operator)) if _takes_key(sink)]
        self.needs_unique_nulls = plan.may_repeat_nulls and set(plan.key or ()) in keys
        self.form = self._choose_form()
        self._encoding = self._shared_encoding(sinks)
        self.partition_by = [name for sink in sinks for name in sink.partition_by]

        self._is_final = is_followed and not all(map(_takes_key, self._consumers.appending))

        # The state of the current flush.
        self._open: dict[LineSink, None] = {}  # the sinks that are in a transaction
        self._changes: list[bytes] = []  # held for the upserting sinks until `end`
        self._is_in_parts = False

    def _refuse_changes_in_tables(self) -> None:
        if self._plan.append_only:
            return
        if any(self._terms(sink).get('isTable') for sink in self._consumers.appending):
            raise UnsupportedError(
                f'the results of {self._operator.name} change, and their key was unknown when the job started; '
                f'declare the columns that the query reads with {OPTIONS["types"]}, or give the table a key'
            )

    def _find_rekeyed(self, state: ViewState) -> None:
        names = self._operator.context.graph.names
        for sink in self._consumers.upserting:
            if not is_proven(sink.key, self._plan):
                self._keys[sink] = SinkKeys(state, names[sink.node], sink.key)
            if sink in self._keys or set(sink.key) != set(self._plan.key or ()):
                self.rekeyed.append(sink)

    def _shared_encoding(self, sinks: Sequence[LineSink]) -> str:
        encodings = {sink.encoding for sink in sinks}
        has_other_consumers = len(sinks) != len(self._operator.outputs)
        if len(encodings) != 1 or has_other_consumers or self.form == 'changes':
            return ''
        return encodings.pop()

    def _choose_form(self) -> str:
        """Upserts lack the old rows, so they suffice only if every consumer upserts by the plan's key."""
        if self._plan.append_only:
            return 'rows'
        is_keyed = self._plan.key is not None and not self.rekeyed
        all_upsert = len(self._consumers.upserting) == len(self._operator.outputs)
        return 'upserts' if is_keyed and all_upsert else 'changes'

    def add_applied(self, applied: AppliedResults) -> None:
        """Registers a sink that gets the changes through Python steps. If it has no key, it takes the plan's."""
        self.applied.append(applied)
        plan_key = self._plan.key or ()
        if self._plan.may_repeat_nulls and set(applied.sink.key) <= set(plan_key):
            self.needs_unique_nulls = True
        applied.sink.key = applied.sink.key or list(plan_key)

    @property
    def encoding(self) -> str:
        """The one that all consumers take, or '' for JSON. A tap, which shows live records, needs JSON."""
        return self._encoding if self._operator.context.tap is None else ''

    @property
    def waits_for_types(self) -> bool:
        return any(map(waits_for_types, (*self._consumers.upserting, *self._consumers.appending)))

    @property
    def null_paths(self) -> Collection[str]:
        return self._types.null_paths

    def leave_open(self, paths: Collection[str]) -> None:
        self._types.leave_open(paths)

    def _terms(self, sink: LineSink) -> Mapping[str, bool]:
        """What the engine has said about a sink.

        `isMaintained` means that it holds only these results, `replaces` that the job begins by emptying it, and
        `isOverwritten` that its first transaction deletes the earlier rows.
        """
        context = self._operator.context
        return context.transactions.get(context.graph.names[sink.node], {})

    def begin(self, view: View, is_first: bool) -> None:
        """Prepares for a flush, or a part of one. The first flush empties the tables that hold only these results."""
        sinks = *self._consumers.upserting, *self._consumers.appending, *self._consumers.bags
        tables = [sink for sink in sinks if self._terms(sink).get('isMaintained')]
        emptied = [sink for sink in tables if is_first and self._terms(sink)['replaces']]
        for sink in emptied:
            sink.push(0, Chunk([BEGIN] if view.has_begun_results else [BEGIN, TRUNCATE]))
        self._open = dict.fromkeys(emptied)
        self._is_in_parts = view.has_parts
        overwrites = is_first and any(self._terms(sink).get('isOverwritten') for sink in self._transactional)
        if view.has_parts or overwrites:  # the transaction must end, even if it has no result of this output
            self._open_transaction()

    def _open_transaction(self) -> None:
        for sink in self._transactional:
            if sink not in self._open:
                sink.push(0, Chunk([BEGIN]))
                self._open[sink] = None

    def take(self, lines: Lines) -> None:
        self._open_transaction()
        if self._is_final and lines.data and 'has appended' not in self._state.task.data:
            self._state.task.put('has appended', True)
        tap = self._operator.context.tap
        if tap and lines.kind not in ('preview', 'delete') and not lines.encoding:
            tap.results(self._operator.node, lines.data)
        if lines.kind == 'preview':
            if self.rekeyed:
                self._write_preview(lines.data)
        elif lines.encoding == CSV:
            for sink in self._consumers.appending:
                sink.write_lines(lines.count, with_places(lines.data, list(self._plan.columns)), '')
        elif lines.encoding:
            for sink in (*self._consumers.upserting, *self._consumers.appending):
                # A pass-through stage numbers lines, and a piece of Parquet is a single line.
                count = 1 if sink.is_forwarded and lines.encoding == 'parquet' else lines.count
                sink.write_lines(count, lines.data, lines.encoding + self._types.of_rows_for(sink))
        elif self.form == 'upserts':
            self._write(self._consumers.upserting, lines.count, lines.data, lines.kind == 'delete')
        else:
            for sink in self._consumers.appending:
                types = self._types.of_rows_for(sink) if self.form == 'rows' else self._types.of_changes
                sink.write_lines(lines.count, self._for_sink(sink, lines.data), types)
            self._push_to_steps(lines)
            self._write_to_bags(lines)
            if self._consumers.upserting:
                self._changes.append(lines.data)

    def end(self, view: View) -> None:
        """Writes the held changes, and ends the transactions unless further parts follow."""
        changes = self._changes
        self._changes = []
        if changes:
            self._upsert_changes(changes)
        if not view.has_parts:
            for sink in self._open:
                sink.push(0, Chunk([END]))

    def _write(self, sinks: Sequence[LineSink], count: int, data: bytes, is_delete: bool) -> None:
        if is_delete:
            data = _DELETE + data[:-1].replace(b'\n', b'\n' + _DELETE) + b'\n'
        for sink in sinks:
            sink.write_lines(count, self._for_sink(sink, data), self._types.of_rows_for(sink))

    def _write_to_bags(self, changes: Lines) -> None:
        if not self._consumers.bags:
            return
        old_rows, new_rows = rows_of_changes(changes.data)
        for rows, is_delete in ((old_rows, True), (new_rows, False)):
            if rows:
                self._write(self._consumers.bags, len(rows), b'\n'.join([*rows, b'']), is_delete)

    def _for_sink(self, sink: LineSink, data: bytes) -> bytes:
        """Removes the tabs that mark JSON's null, unless the sink has typed columns that distinguish it from NULL."""
        if not self._types.marks_json_null or sink.keeps_infinity or self._terms(sink).get('isTable'):
            return data
        return data.replace(b'\t', b'')

    def _write_preview(self, changes: bytes) -> None:
        """Deletes the keys that are gone from the rekeyed sinks. The new rows come when the part is repeated."""
        old_rows, new_rows = _decode_changes([changes])
        for sink in self.rekeyed:
            old_keys = self._keys_of(sink, old_rows)
            new_keys = self._keys_of(sink, new_rows)
            self._track_keys(sink, removed=old_keys, added=())
            self._delete_gone_keys(sink, old_keys, new_keys)

    def _upsert_changes(self, blocks: list[bytes]) -> None:
        """Deletes the keys that are gone from the upserting sinks, and then writes the new rows."""
        old_rows, new_rows = _decode_changes(blocks)
        for sink in self._consumers.upserting:
            had_preview = self._is_in_parts and sink in self.rekeyed
            old_keys = [] if had_preview else self._keys_of(sink, old_rows)
            new_keys = self._keys_of(sink, new_rows)
            self._track_keys(sink, removed=old_keys, added=new_keys)
            self._delete_gone_keys(sink, old_keys, new_keys)
            self._write_json(sink, list(map(JsonWriter().text, new_rows)), is_delete=False)

    def _keys_of(self, sink: LineSink, rows: Sequence[Row]) -> list[str]:
        """The sink's key of each row, as JSON."""
        for name in sink.key:
            if name not in self._plan.columns:
                raise UnsupportedError(f'the key of a sink is {name!r}, which is no column of the query')
        text = JsonWriter().text
        return [text({name: row[name] for name in sink.key}) for row in rows]

    def _track_keys(self, sink: LineSink, removed: Sequence[str], added: Sequence[str]) -> None:
        """Fails if two rows now share a key. A key that the plan proves to be unique is not tracked."""
        if held := self._keys.get(sink):
            held.remove(removed)
            held.add(added)
            held.check()

    def _delete_gone_keys(self, sink: LineSink, old_keys: Sequence[str], new_keys: Sequence[str]) -> None:
        kept = set(new_keys)
        self._write_json(sink, [key for key in old_keys if key not in kept], is_delete=True)

    def _write_json(self, sink: LineSink, lines: Sequence[str], is_delete: bool) -> None:
        if lines:
            self._write([sink], len(lines), '\n'.join([*lines, '']).encode(), is_delete)

    def _push_to_steps(self, lines: Lines) -> None:
        """Parses the results once for each Python step, which may mutate them. Another query gets the text."""
        texts = list(_lines_in([lines.data])) if self._consumers.steps else []
        for start in range(0, len(texts), CHUNK_RECORDS):
            batch = texts[start : start + CHUNK_RECORDS]
            for step, side in self._consumers.steps:
                if is_query(step):
                    step.push(side, Chunk(batch))
                    continue
                records = self._records(batch)
                for applied in self.applied:
                    applied.expect(records)
                step.push(side, Chunk(records))

    def _records(self, lines: Sequence[str]) -> list[Any]:
        try:
            return self._types.parser.records(lines) if self.form == 'rows' else self._types.parser.changes(lines)
        except UnrepresentableError as error:
            raise UnsupportedError(f'{error}; cast the column to VARCHAR in the query') from None


def _lines_in(blocks: Iterable[bytes]) -> Iterator[str]:
    for data in blocks:
        yield from data.decode().split('\n')[:-1]


def _decode_changes(blocks: Iterable[bytes]) -> tuple[list[Row], list[Row]]:
    """The old rows and the new rows in lines of changes."""
    changes = [_decode_digits(line) for line in _lines_in(blocks)]
    old_rows = [change['before'] for change in changes if change['before'] is not None]
    new_rows = [change['after'] for change in changes if change['after'] is not None]
    return old_rows, new_rows


def _decode_digits(line: str) -> Any:
    """Parses a result so that it can be written again with the same digits.

    A tab after `null` marks JSON's null, as opposed to SQL's NULL. It passes the parser as NaN, which results never
    have outside strings.
    """
    return _DECODER.decode(line.replace('null\t', 'NaN'))
