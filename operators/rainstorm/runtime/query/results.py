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
from ...sql.api import ResultForm, find_tables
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
    operators: dict[int, Operator] = {}
    for consumer, _ in query.outputs:
        if isinstance(consumer.node, QueryOutput):
            operators[consumer.node.position] = consumer
    return operators or {0: query}


def output_names(query: QueryOperator) -> list[str]:
    """An output goes by the name of its sink. The result of a lone SELECT goes by that of the step."""
    graph = query.context.graph
    operators = output_operators(query)
    names = []
    for number in sorted(operators):
        consumers = graph.consumers[operators[number].node]
        sinks = [node for node, _ in consumers if isinstance(node, Sink) and node.path]
        names.append(graph.names[sinks[0]] if sinks else query.name)
    return names


def keeps_arrays(query: Operator) -> bool:
    """Whether the results reach PostgreSQL or another query, where an array is more than a list."""
    consumers = query.context.graph.consumers
    later = reachable([query.node], lambda node: [consumer for consumer, _ in consumers[node]])
    has_query = any(isinstance(node, Query) and node is not query.node for node in later)
    return has_query or any('postgres' in sink.connectors for sink in _sinks_after(query))


class Results:
    def __init__(self, query: QueryOperator, plan: Plan, is_followed: bool) -> None:
        self._task = query.state.task
        operators = output_operators(query)
        plans = plan.each_output()
        self._outputs: list[_Output] = []
        for number, output_plan in enumerate(plans):
            self._outputs.append(_Output(operators[number], output_plan, is_followed, query.state))

        # The sinks that might take two keys of the results for one, each with the number of its output.
        checked_sinks: list[tuple[int, LineSink]] = []
        for number, operator in operators.items():
            for consumer, _ in operator.outputs:
                if isinstance(consumer, LineSink) and not consumer.is_bag:
                    checked_sinks.append((number, consumer))
        for applied in query.applied:
            self._outputs[applied.output].add_applied(applied)
            if is_proven(applied.sink.key, plans[applied.output]):
                checked_sinks.append((applied.output, applied.sink))

        self._merged_keys: list[MergedKeys] = []
        for number, sink in checked_sinks:
            for connector in sink.connectors:
                keys = MergedKeys(query.state, plans[number], number, sink, connector)
                if keys.is_needed:
                    self._merged_keys.append(keys)

    @property
    def forms(self) -> list[ResultForm]:
        return [ResultForm(output.form, output.times, output.encoding, output.partition_by) for output in self._outputs]

    def drain(self, view: View, is_first: bool) -> int:
        """Return the number of results. They form one transaction in each sink, even if they take several calls."""
        total = 0
        forms = self.forms
        for number, output in enumerate(self._outputs):
            if output.needs_unique_nulls and not view.has_begun_results:
                self._count_null_keys(number, view.null_keys(number))
        for output in self._outputs:
            output.begin(view, is_first)
        unchecked = [] if view.has_begun_results else list(self._merged_keys)
        while unchecked and view.has_parts:
            unchecked.pop().check()
        needs_previews = any(output.rekeyed for output in self._outputs)
        for lines in view.results_in(forms, previews=needs_previews):
            suspects = [keys for keys in unchecked if keys.output == lines.output and keys.may_be_in(lines.data)]
            for keys in suspects:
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
    """One result of a query, and its consumers.

    A consumer is a step or one of three kinds of sink. An upserting sink replaces and deletes rows by their key, an
    appending sink gets each row or change as a new record, and a bag is a table without a key.
    """

    def __init__(self, operator: Operator, plan: Plan, is_followed: bool, state: ViewState) -> None:
        self._operator = operator
        self._plan = plan
        self._steps: list[tuple[Operator, int]] = []
        self._bags: list[LineSink] = []
        self._upserting: list[LineSink] = []
        self._appending: list[LineSink] = []
        for consumer, side in operator.outputs:
            if isinstance(consumer, LineSink):
                self._add_sink(consumer)
            else:
                self._steps.append((consumer, side))
        sinks = [*self._upserting, *self._appending]
        self._atomic = _sinks_after(operator) if is_followed else []
        self.times = _event_times(operator, plan)

        self._types = json.dumps(plan.columns)
        row = format_type(('struct', {name: parse_type(kind) for name, kind in plan.columns.items()}))
        self._change_types = json.dumps({'op': 'string', 'before': row, 'after': row})
        self._has_marks = any(meaning.is_marked for meaning in plan.meanings.values())
        self._typed = TypedResults(plan.columns)
        if not plan.append_only and any(self._terms(sink).get('isTable') for sink in self._appending):
            raise UnsupportedError(
                f'the results of {operator.name} change, and their key was unknown when the job started; declare '
                f'the columns that the query reads with {OPTIONS["types"]}, or give the table a key'
            )

        # A row may take over the key of one in a later part, so these get the deletions of all parts first.
        self.rekeyed: list[LineSink] = []
        self._keys: dict[LineSink, SinkKeys] = {}
        for sink in self._upserting:
            if not is_proven(sink.key, plan):
                self._keys[sink] = SinkKeys(state, operator.context.graph.names[sink.node], sink.key)
            if sink in self._keys or set(sink.key) != set(plan.key or ()):
                self.rekeyed.append(sink)
        keys = [set(sink.key) for sink in (*sinks, *_sinks_after(operator)) if not isinstance(sink.key, str)]
        self.needs_unique_nulls = plan.may_repeat_nulls and set(plan.key or ()) in keys

        self.form = self._choose_form()
        encodings = {sink.encoding for sink in sinks}
        is_shared = len(encodings) == 1 and len(sinks) == len(operator.outputs)
        self._encoding = encodings.pop() if is_shared and self.form != 'changes' else ''
        self.partition_by = [name for sink in sinks for name in sink.partition_by]

        self.applied: list[AppliedResults] = []
        self._open: dict[LineSink, None] = {}  # the sinks that are in a transaction
        self._changes: list[bytes] = []
        self._is_in_parts = False

    def _add_sink(self, sink: LineSink) -> None:
        plan = self._plan
        sink.fields = list(plan.columns)
        if sink.is_bag:
            self._bags.append(sink)
            return
        if isinstance(sink.key, list) and not sink.key:  # an empty key asks for the plan's
            if plan.key is None:
                raise UnsupportedError(
                    'a sink needs a key, but no columns of the query identify its rows; name unique columns '
                    'with (key (a, b)) after COPY ... TO, or with key= in Python'
                )
            sink.key.extend(plan.key)
        if plan.append_only:
            self._appending.append(sink)
        elif isinstance(sink.key, str):
            sink.fields = ['op', 'before', 'after']
            self._appending.append(sink)
        else:
            self._upserting.append(sink)

    def _choose_form(self) -> str:
        """Upserts lack the old rows, so they do only if every consumer upserts by the plan's key."""
        if self._plan.append_only:
            return 'rows'
        is_keyed = self._plan.key is not None and not self.rekeyed
        all_upsert = len(self._upserting) == len(self._operator.outputs)
        return 'upserts' if is_keyed and all_upsert else 'changes'

    def add_applied(self, applied: AppliedResults) -> None:
        """Without a key of its own, its sink takes the plan's."""
        self.applied.append(applied)
        plan_key = self._plan.key or ()
        if self._plan.may_repeat_nulls and set(applied.sink.key) <= set(plan_key):
            self.needs_unique_nulls = True
        applied.sink.key = applied.sink.key or list(plan_key)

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
        tables = [sink for sink in sinks if self._terms(sink).get('isMaintained')]
        emptied = [sink for sink in tables if is_first and self._terms(sink)['replaces']]
        for sink in emptied:
            sink.push(0, Chunk([BEGIN] if view.has_begun_results else [BEGIN, TRUNCATE]))
        self._open = dict.fromkeys(emptied)
        self._is_in_parts = view.has_parts
        overwrites = is_first and any(self._terms(sink).get('isOverwritten') for sink in self._atomic)
        if view.has_parts or overwrites:  # the transaction must end, even if it has no result of this output
            self._open_transaction()

    def _open_transaction(self) -> None:
        for sink in self._atomic:
            if sink not in self._open:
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
                # A pass-through stage numbers lines, and a piece of Parquet is a single line.
                count = 1 if sink.is_forwarded and lines.encoding == 'parquet' else lines.count
                sink.write_lines(count, lines.data, lines.encoding + self._types)
        elif self.form == 'upserts':
            self._write(self._upserting, lines.count, lines.data, lines.kind == 'delete')
        else:
            for sink in self._appending:
                types = self._types if self.form == 'rows' else self._change_types
                sink.write_lines(lines.count, self._for_sink(sink, lines.data), types)
            self._emit(lines)
            self._write_to_bags(lines)
            if self._upserting:
                self._changes.append(lines.data)

    def end(self, view: View) -> None:
        changes = self._changes
        self._changes = []
        if changes:
            self._apply(self._upserting, changes, previewed=self.rekeyed if self._is_in_parts else ())
        if not view.has_parts:
            for sink in self._open:
                sink.push(0, Chunk([END]))

    def _write(self, sinks: Sequence[LineSink], count: int, data: bytes, is_delete: bool) -> None:
        if is_delete:
            data = b'\xffD' + data[:-1].replace(b'\n', b'\n\xffD') + b'\n'
        for sink in sinks:
            sink.write_lines(count, self._for_sink(sink, data), self._types)

    def _write_to_bags(self, changes: Lines) -> None:
        """A table without a key deletes one copy of each old row."""
        if not self._bags:
            return
        old_rows, new_rows = rows_of_changes(changes.data)
        for rows, is_delete in ((old_rows, True), (new_rows, False)):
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
        text = JsonWriter().text

        def key_text(row: Mapping[str | int, Any], key: Iterable[str | int]) -> str:
            return text({name: row[name] for name in key})

        changes = [_decode_digits(line) for line in _lines_in(blocks)]
        old_rows = [change['before'] for change in changes if change['before'] is not None]
        new_rows = [change['after'] for change in changes if change['after'] is not None]
        for sink in sinks:
            missing = [name for name in sink.key if name not in self._plan.columns]
            if missing:
                raise UnsupportedError(f'the key of a sink is {missing[0]!r}, which is no column of the query')
            # A preview has dealt with the old rows already.
            before = [] if sink in previewed else [key_text(row, sink.key) for row in old_rows]
            after = [key_text(row, sink.key) for row in new_rows]
            if held := self._keys.get(sink):
                held.remove(before)
                held.add(after if puts else ())
                held.check()
            kept = set(after)
            gone = [key for key in before if key not in kept]
            written = list(map(text, new_rows)) if puts else []
            for lines, is_delete in ((gone, True), (written, False)):
                if lines:
                    self._write([sink], len(lines), '\n'.join([*lines, '']).encode(), is_delete)

    def _emit(self, lines: Lines) -> None:
        """Each step gets records of its own. Another query reads the text."""
        texts = list(_lines_in([lines.data])) if self._steps else []
        for start in range(0, len(texts), CHUNK_RECORDS):
            some = texts[start : start + CHUNK_RECORDS]
            for step, side in self._steps:
                if _is_query(step):
                    step.push(side, Chunk(some))
                    continue
                records = self._records(some)
                for applied in self.applied:
                    applied.expect(records)
                step.push(side, Chunk(records))

    def _records(self, lines: Sequence[str]) -> list[Any]:
        try:
            return self._typed.records(lines) if self.form == 'rows' else self._typed.changes(lines)
        except UnrepresentableError as error:
            raise UnsupportedError(f'{error}; cast the column to VARCHAR in the query') from None


def _lines_in(blocks: Iterable[bytes]) -> Iterator[str]:
    for data in blocks:
        yield from data.decode().split('\n')[:-1]


def _event_times(operator: Operator, plan: Plan) -> list[str]:
    """The columns from which later steps take event time. Unsorted, the rows of a join or aggregate would be late."""
    if not plan.statements:  # the rows keep the order of the input
        return []
    times: list[Any] = []
    consumers = operator.context.graph.consumers
    later = reachable([operator.node], lambda node: [consumer for consumer, _ in consumers[node]])
    for node in later:
        if isinstance(node, Timed):
            times.append(node.time)
        elif isinstance(node, Query) and node is not operator.node:
            times += [table.time for table in find_tables(node.text) if table.time]
    named = [time for time in times if isinstance(time, str) and time in plan.columns]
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
