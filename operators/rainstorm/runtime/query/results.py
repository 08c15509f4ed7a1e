"""Passes the results of a flush to the sinks and steps after a query, each in the form that it takes."""

from __future__ import annotations

import json
from collections import Counter

from ..._changes import BEGIN, END, TRUNCATE
from ...formats.data_types import format_type, parse_type
from ...formats.exact_json import JSON_NULL
from ...formats.typed_results import TypedResults, UnrepresentableError
from ...formats.values import Digits, JsonWriter
from ...graph.graph import reachable
from ...graph.nodes import Sink
from ...graph.query import OPTIONS, Query, QueryOutput
from ...graph.time import Timed
from ...sql.api import find_tables
from ..chunk import CHUNK_RECORDS, Chunk
from ..context import UnsupportedError
from ..operator import Operator, StatefulOperator
from ..sinks import LineSink
from .followed_views import rows_of_changes
from .merged_keys import MergedKeys
from .planning import TIME_TYPES
from .sink_keys import SinkKeys, is_proven

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence
    from typing import Any

    from ...sql.api import Lines, Plan, View
    from .applied import AppliedResults
    from .state import ViewState
    from .step import QueryOperator

_DECODER = json.JSONDecoder(parse_float=Digits, parse_int=Digits, parse_constant=lambda _: Digits(JSON_NULL))


def _decode_digits(line: str) -> Any:
    return _DECODER.decode(line.replace('null\t', 'NaN'))  # results have no NaN outside strings


def output_operators(query: Operator) -> dict[int, Operator]:
    """By the number of each output, the operator whose consumers get its results."""
    return {one.node.position: one for one, _ in query.outputs if isinstance(one.node, QueryOutput)} or {0: query}


def output_names(query: QueryOperator) -> list[str]:
    """An output goes by the name of its sink. The result of a lone SELECT goes by that of the step."""
    graph, operators = query.context.graph, output_operators(query)
    readers = (graph.consumers[operators[n].node] for n in sorted(operators))
    sinks = [next((one for one, _ in own if isinstance(one, Sink) and one.path), None) for own in readers]
    return [query.name if sink is None else graph.names[sink] for sink in sinks]


def keeps_arrays(query: Operator) -> bool:
    """Whether the results reach PostgreSQL or another query, where an array is more than a list."""
    consumers = query.context.graph.consumers
    later = reachable([query.node], lambda node: [one for one, _ in consumers[node]])
    has_query = any(isinstance(one, Query) and one is not query.node for one in later)
    return has_query or any('postgres' in sink.connectors for sink in _sinks_after(query))


class Results:
    def __init__(self, query: QueryOperator, plan: Plan, is_followed: bool) -> None:
        self._task, operators = query.state.task, output_operators(query)
        plans = plan.each_output()
        self._outputs = [_Output(operators[n], one, is_followed, query.state) for n, one in enumerate(plans)]
        sinks = [(n, sink) for n, one in operators.items() for sink, _ in one.outputs if isinstance(sink, LineSink)]
        sinks = [(n, sink) for n, sink in sinks if not sink.is_bag]
        for applied in query.applied:  # without a key of its own, it takes the plan's
            own = plans[applied.output]
            self._outputs[applied.output].applied.append(applied)
            if own.may_repeat_nulls and set(applied.sink.key) <= set(own.key or ()):
                self._outputs[applied.output].needs_unique_nulls = True
            applied.sink.key = applied.sink.key or list(own.key or ())
            if is_proven(applied.sink.key, own):
                sinks.append((applied.output, applied.sink))
        checks = (MergedKeys(query.state, plans[n], n, sink, one) for n, sink in sinks for one in sink.connectors)
        self._merged_keys = [one for one in checks if one.is_needed]

    @property
    def forms(self) -> list[tuple[str, Sequence[str], str]]:
        return [(output.form, output.times, output.encoding) for output in self._outputs]

    def drain(self, view: View, is_first: bool) -> int:
        """Return the number of results. They form one transaction in each sink, even if they take several calls."""
        total, forms = 0, self.forms
        for number, output in enumerate(self._outputs):
            if output.needs_unique_nulls and not view.has_begun_results:
                self._count_null_keys(number, view.null_keys(number))
        for output in self._outputs:
            output.begin(view, is_first)
        unchecked = [] if view.has_begun_results else list(self._merged_keys)
        while unchecked and view.has_parts:
            unchecked.pop().check()
        for lines in view.results_in(forms, previews=any(one.rekeyed for one in self._outputs)):
            for keys in [one for one in unchecked if one.output == lines.output and one.may_be_in(lines.data)]:
                unchecked.remove(keys)
                keys.check()
            self._outputs[lines.output].take(lines)
            total += 0 if lines.kind == 'preview' else lines.count
        for output in self._outputs:
            output.end(view)
        return total

    def _count_null_keys(self, output: int, added: Mapping[str, int]) -> None:
        """Fails before a row replaces another that is still part of the result."""
        counts = Counter(self._task.data.get('null keys', {}))
        for key, count in added.items():
            counts[output, key] += count
            if counts[output, key] > 1:
                raise UnsupportedError(
                    f'two results have the key {key}, because nulls do not match in a full join; '
                    'join with IS NOT DISTINCT FROM, or leave out the rows whose key is null'
                )
        if added:
            self._task.put('null keys', dict(+counts))


class _Output:
    def __init__(self, operator: Operator, plan: Plan, is_followed: bool, state: ViewState) -> None:
        self._operator, self._plan = operator, plan
        consumers = [consumer for consumer, _ in operator.outputs]
        sinks = [one for one in consumers if isinstance(one, LineSink)]
        self._bags = [one for one in sinks if one.is_bag]
        sinks = [one for one in sinks if not one.is_bag]
        for sink in sinks:
            if isinstance(sink.key, list) and not sink.key:
                if plan.key is None:
                    raise UnsupportedError(
                        'a sink needs a key, but no columns of the query identify its rows; name unique columns '
                        'with (key (a, b)) after COPY ... TO, or with key= in Python'
                    )
                sink.key.extend(plan.key)
        self._steps = [(one, side) for one, side in operator.outputs if not isinstance(one, LineSink)]
        self._upserting = [one for one in sinks if not plan.append_only and not isinstance(one.key, str)]
        self._appending = [one for one in sinks if one not in self._upserting]
        for sink in sinks:
            has_rows = plan.append_only or sink in self._upserting
            sink.fields = list(plan.columns) if has_rows else ['op', 'before', 'after']
        for sink in self._bags:
            sink.fields = list(plan.columns)
        self._atomic = _sinks_after(operator) if is_followed else []
        self.times = _event_times(operator, plan)
        self._types = json.dumps(plan.columns)
        row = format_type(('struct', {name: parse_type(kind) for name, kind in plan.columns.items()}))
        self._change_types = json.dumps({'op': 'string', 'before': row, 'after': row})
        self._has_marks = any(one.is_marked for one in plan.meanings.values())
        self._typed = TypedResults(plan.columns)
        for sink in self._appending if not plan.append_only else ():
            if self._terms(sink).get('isTable'):
                raise UnsupportedError(
                    f'the results of {operator.name} change, and their key was unknown when the job started; declare '
                    f'the columns that the query reads with {OPTIONS["types"]}, or give the table a key'
                )
        # A row may take over the key of one in a later part, so these get the deletions of all parts first.
        self.rekeyed = [one for one in self._upserting if plan.key is None or set(one.key) != set(plan.key)]
        unproven = [one for one in self.rekeyed if not is_proven(one.key, plan)]
        self._keys = {one: SinkKeys(state, operator.context.graph.names[one.node], one.key) for one in unproven}
        is_keyed = plan.key is not None and not self.rekeyed
        is_upserted = is_keyed and len(self._upserting) == len(consumers)
        self.form = 'rows' if plan.append_only else 'upserts' if is_upserted else 'changes'
        keys = [set(one.key) for one in (*sinks, *_sinks_after(operator)) if not isinstance(one.key, str)]
        self.needs_unique_nulls = plan.may_repeat_nulls and set(plan.key or ()) in keys
        self.applied: list[AppliedResults] = []
        self._open: dict[LineSink, None] = {}  # the sinks that are in a transaction
        self._changes: list[bytes] = []
        self._is_in_parts = False
        encodings = {sink.encoding for sink in sinks}
        is_shared = len(encodings) == 1 and len(sinks) == len(consumers)
        self._encoding = encodings.pop() if is_shared and self.form != 'changes' else ''

    @property
    def encoding(self) -> str:
        """The form besides JSON that all consumers take, if any. A tap needs JSON."""
        return self._encoding if self._operator.context.tap is None else ''

    def _terms(self, sink: LineSink) -> Mapping[str, bool]:
        context = self._operator.context
        return context.transactions.get(context.graph.names[sink.node], {})

    def begin(self, view: View, is_first: bool) -> None:
        """The first flush empties the tables that hold only these results."""
        sinks = *self._upserting, *self._appending, *self._bags
        tables = [one for one in sinks if self._terms(one).get('isMaintained')]
        emptied = [one for one in tables if is_first and self._terms(one)['replaces']]
        for sink in emptied:
            sink.push(0, Chunk([BEGIN] if view.has_begun_results else [BEGIN, TRUNCATE]))
        self._open, self._is_in_parts = dict.fromkeys(emptied), view.has_parts
        overwrites = is_first and any(self._terms(one).get('isOverwritten') for one in self._atomic)
        if view.has_parts or overwrites:  # the transaction must end, even if it has no result of this output
            self._open_transaction()

    def _open_transaction(self) -> None:
        for sink in (one for one in self._atomic if one not in self._open):
            sink.push(0, Chunk([BEGIN]))
            self._open[sink] = None

    def take(self, lines: Lines) -> None:
        self._open_transaction()
        if (tap := self._operator.context.tap) and lines.kind not in ('preview', 'delete') and not lines.encoding:
            tap.results(self._operator.node, lines.data)
        if lines.kind == 'preview':
            self._apply(self.rekeyed, [lines.data] if self.rekeyed else [], puts=False)
        elif lines.encoding:
            for sink in (*self._upserting, *self._appending):
                sink.write_lines(lines.count, lines.data, lines.encoding + self._types)
        elif self.form == 'upserts':
            self._write(self._upserting, lines.count, lines.data, lines.kind == 'delete')
        else:
            for sink in self._appending:
                types = self._types if self.form == 'rows' else self._change_types
                sink.write_lines(lines.count, self._for_sink(sink, lines.data), types)
            self._emit(lines)
            self._write_to_bags(lines)
            self._changes += [lines.data] if self._upserting else []

    def end(self, view: View) -> None:
        changes, self._changes = self._changes, []
        if changes:
            self._apply(self._upserting, changes, previewed=self.rekeyed if self._is_in_parts else ())
        for sink in () if view.has_parts else self._open:
            sink.push(0, Chunk([END]))

    def _write(self, sinks: Sequence[LineSink], count: int, data: bytes, is_delete: bool) -> None:
        if is_delete:
            data = b'\xffD' + data[:-1].replace(b'\n', b'\n\xffD') + b'\n'
        for sink in sinks:
            sink.write_lines(count, self._for_sink(sink, data), self._types)

    def _write_to_bags(self, changes: Lines) -> None:
        """A table without a key deletes one copy of each old row."""
        for rows, is_delete in zip(rows_of_changes(changes.data), (True, False)) if self._bags else ():
            if rows:
                self._write(self._bags, len(rows), b'\n'.join([*rows, b'']), is_delete)

    def _for_sink(self, sink: LineSink, data: bytes) -> bytes:
        """Only a sink with typed columns can tell JSON's null from NULL, so others get no marks."""
        if not self._has_marks or sink.keeps_infinity or self._terms(sink).get('isTable'):
            return data
        return data.replace(b'\t', b'')

    def _apply(
        self, sinks: Sequence[LineSink], blocks: list[bytes], puts: bool = True, previewed: Sequence[LineSink] = ()
    ) -> None:
        """For sinks whose key is not the plan's, or that share the results with others. Deletions go first."""
        text, changes = JsonWriter().text, [_decode_digits(line) for line in _lines_in(blocks)]
        news = [change['after'] for change in changes if change['after'] is not None]
        for sink in sinks:
            missing = [name for name in sink.key if name not in self._plan.columns]
            if missing:
                raise UnsupportedError(f'the key of a sink is {missing[0]!r}, which is no column of the query')
            olds = [change['before'] for change in changes if change['before'] is not None and sink not in previewed]
            before, after = ([text({name: row[name] for name in sink.key}) for row in rows] for rows in (olds, news))
            if held := self._keys.get(sink):
                held.remove(before)
                held.add(after if puts else ())
                held.check()
            kept = set(after)
            gone = [key for key in before if key not in kept]
            for lines, is_delete in ((gone, True), (list(map(text, news)) if puts else [], False)):
                if lines:
                    self._write([sink], len(lines), '\n'.join([*lines, '']).encode(), is_delete)

    def _emit(self, lines: Lines) -> None:
        """Each step gets records of its own. Another query reads the text."""
        texts = list(_lines_in([lines.data])) if self._steps else []
        for start in range(0, len(texts), CHUNK_RECORDS):
            some = texts[start : start + CHUNK_RECORDS]
            for step, side in self._steps:
                records: list[Any] = some if _is_query(step) else self._records(some)
                for applied in () if _is_query(step) else self.applied:
                    applied.expect(records)
                step.push(side, Chunk(records))

    def _records(self, lines: Sequence[str]) -> list[Any]:
        try:
            return self._typed.records(lines) if self.form == 'rows' else self._typed.changes(lines)
        except UnrepresentableError as error:
            raise UnsupportedError(f'{error}; cast the column to VARCHAR in the query') from None


def _lines_in(blocks: Iterable[bytes]) -> Iterator[str]:
    return (line for data in blocks for line in data.decode().split('\n')[:-1])


def _event_times(operator: Operator, plan: Plan) -> list[str]:
    """The columns from which later steps take event time. Unsorted, the rows of a join or aggregate would be late."""
    if not plan.statements:  # the rows keep the order of the input
        return []
    times: list[Any] = []
    for node in reachable([operator.node], lambda one: [each for each, _ in operator.context.graph.consumers[one]]):
        if isinstance(node, Timed):
            times.append(node.time)
        elif isinstance(node, Query) and node is not operator.node:
            times += [table.time for table in find_tables(node.text) if table.time]
    named = [one for one in times if isinstance(one, str) and one in plan.columns]
    # A function or an earlier step computes the time, from a column that is not declared.
    return named or [name for name, kind in plan.columns.items() if times and kind in TIME_TYPES]


def _is_query(operator: Operator) -> bool:
    """The operator that computes keys or times from a query's results has the query's node too."""
    return isinstance(operator, StatefulOperator) and operator.node.kind == 'sql'


def _sinks_after(operator: Operator) -> list[LineSink]:
    """Those that take transactions, unless another query on the way marks its own."""
    found: dict[LineSink, None] = {}
    for consumer, _ in operator.outputs:
        if isinstance(consumer, LineSink) and consumer.has_controls:
            found[consumer] = None
        elif not _is_query(consumer):
            found.update(dict.fromkeys(_sinks_after(consumer)))
    return list(found)
