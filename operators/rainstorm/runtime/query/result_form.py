"""Decides whether a followed deduplication or backward window function gives plain rows or changes.

Such a query never revises a result, so it can emit `{"id": 7}` as well as `{"op": "insert", "after": {"id": 7}}`.
One release gave changes for them and the next gave plain rows, so programs exist for both. Without `emit=`:

1. A stored job keeps its form.
2. A program that the earlier release could not run gets rows.
3. A step or sink that reads `op`, `before` or `after` gets changes, and one that reads the columns gets rows.
4. A sink that keeps rows by their key holds the same either way, and gets rows, which need less state.
5. Any other reader, such as a file, gets changes, with a warning.
"""

from __future__ import annotations

import re

from ..._patterns import lazy_pattern
from ..._traits import traits_in
from ..._warnings import warning
from ...graph.nodes import Sink, keeps_records
from ...graph.query import CHANGES, OPTIONS, ROWS, Query, QueryOutput
from ...sql.api import TYPED, SqlError, outline_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
    from typing import Any

    from ...graph.graph import Graph
    from ...graph.nodes import Node
    from ...sql.api import Plan

    # By the name of a sink, the `path` and options of what it is in the job (`src/job/sink-feeds.ts`).
    SinkFacts = Mapping[str, Sequence[Mapping[str, Any]]]

_UNKNOWN = 'unknown'
_CHANGE_FIELDS = frozenset(('op', 'before', 'after'))
_GROUPS = lazy_pattern(r'\bGROUP\s+BY\b', re.IGNORECASE)
_WINDOW_CALL = lazy_pattern(r'\b(FROM|JOIN)\s+(tumble|hop|session)\s*\(', re.IGNORECASE)


def has_final_rows(plan: Plan) -> bool:
    """Whether it could give changes instead of its plain rows."""
    return any(output.is_maintained for output in plan.each_output())


def compile_in_form(node: Query, compile_plan: Callable[[bool], Plan], is_running: bool) -> Plan:
    """`compile_plan` takes whether changes are preferred. Raises SqlError."""
    plan = compile_plan(node.emit == CHANGES)
    readers = node.result_readers
    if is_running or node.emit or readers is None or not has_final_rows(plan):
        return plan
    form = readers.wanted_form(plan)
    if form == ROWS or (changing := compile_plan(True)).append_only:
        return plan
    if form == _UNKNOWN:
        changing.warnings.append(warning('CHANGES_COULD_BE_ROWS', rows=_option(ROWS), changes=_option(CHANGES)))
    return changing


def check_form(node: Query, plan: Plan) -> None:
    """Call this for followed input. Raises SqlError if no output has the form that `emit=` asks for."""
    forms = {ROWS if output.append_only else CHANGES for output in plan.each_output()}
    if node.emit and node.emit not in forms:
        problem = 'can change, so they cannot be plain rows' if node.emit == ROWS else 'are always plain rows'
        notes = ''.join(f'\nNote: {message}' for message in (*plan.warnings, *plan.notes))
        raise SqlError(f'the results of this query {problem}; remove {_option(node.emit)}{notes}')


def _option(form: str) -> str:
    return f'{OPTIONS["emit"]} {form}' if OPTIONS['emit'].startswith('--') else f'{OPTIONS["emit"]}{form!r}'


class ResultReaders:
    """The steps and sinks after a query. `keeps_rows` says that its stored job has given plain rows (1)."""

    def __init__(self, graph: Graph, query: Query, sinks: SinkFacts, keeps_rows: bool) -> None:
        self._graph = graph
        self._query = query
        self._sinks = sinks
        self._keeps_rows = keeps_rows

    def wanted_form(self, plan: Plan) -> str:
        """CHANGES if any reader expects those, and otherwise ROWS, unless the only verdict is 'unknown'."""
        queries = getattr(self._query, 'members', [self._query])
        if self._keeps_rows or any(map(_has_later_syntax, queries)):  # (1), (2)
            return ROWS
        columns: set[str] = set()
        for output in plan.each_output():
            columns.update(output.columns)
        wanted = set(self._forms(self._query, columns, plan))
        return next((form for form in (CHANGES, ROWS, _UNKNOWN) if form in wanted), ROWS)

    def include_query(self) -> bool:
        """Whether another query reads an output, directly or through other steps."""
        nodes = list(self._outputs().values())
        for node in nodes:  # the loop appends to this list
            readers = [reader for reader, _ in self._graph.consumers[node]]
            if any(isinstance(reader, Query) for reader in readers):
                return True
            nodes += [reader for reader in readers if reader not in nodes]
        return False

    def formats(self) -> list[str]:
        """For each output, TYPED if any of its sinks has typed columns, 'csv' if all write that, and otherwise ''."""
        return [self._format_after(output) for _, output in sorted(self._outputs().items())]

    def _format_after(self, output: Node) -> str:
        found: set[str] = set()
        readers = [reader for reader, _ in self._graph.consumers[output]]
        for reader in readers:  # the loop appends to this list
            if isinstance(reader, (Query, QueryOutput)) or (reader.is_hidden and not isinstance(reader, Sink)):
                readers += [later for later, _ in self._graph.consumers[reader]]
            elif isinstance(reader, Sink) and not reader.function:
                found.update(map(_format_of, self._facts(reader)))
            else:
                found.add('')
        if TYPED in found:
            return TYPED
        return 'csv' if found == {'csv'} else ''

    def table_outputs(self) -> dict[int, list[str]]:
        """By position, the outputs that go straight to tables and nowhere else, with the names of their sinks."""
        found = {}
        for position, output in self._outputs().items():
            readers = [reader for reader, _ in self._graph.consumers[output]]
            if all(map(self._is_table, readers)):
                found[position] = [self._graph.names[reader] for reader in readers]
        return found

    def write_parquet(self) -> bool:
        """Whether an output goes straight to Parquet."""
        readers = [reader for output in self._outputs().values() for reader, _ in self._graph.consumers[output]]
        sinks = [sink for reader in readers if isinstance(reader, Sink) for sink in self._facts(reader)]
        return any(sink.get('format') == 'parquet' for sink in sinks)

    def _outputs(self) -> Mapping[int, Node]:
        """The node of each output, by position. A single output has no node apart from the query."""
        nodes = [node for node, _ in self._graph.consumers[self._query] if isinstance(node, QueryOutput)]
        if not nodes:
            return {0: self._query}
        return {node.position: node for node in nodes}

    def _is_table(self, node: Node) -> bool:
        return isinstance(node, Sink) and all(traits_in(sink).holds == 'rows' for sink in self._facts(node))

    def need_floats(self, plan: Plan) -> bool:
        """Whether a step that gets the results would fail on a Decimal, because it combines one with a float."""
        decimals: set[str] = set()
        for output in plan.each_output():
            decimals.update(name for name, kind in output.columns.items() if kind.startswith('decimal'))
        if not decimals:
            return False
        from ...variables.field_names import float_operands

        readers = [reader for reader, _ in self._graph.consumers[self._query]]
        for reader in readers:  # which grows by those that get the same records
            if any(decimals & float_operands(function) for function in reader.functions()):
                return True
            if keeps_records(reader) or reader.is_hidden:
                readers += [later for later, _ in self._graph.consumers[reader]]
        return False

    def _facts(self, sink: Sink) -> Sequence[Mapping[str, Any]]:
        return self._sinks.get(self._graph.names[sink]) or [{**sink.options, 'path': sink.path or '-'}]

    def _forms(self, node: Node, columns: Collection[str], plan: Plan | None) -> Iterator[str]:
        """Follows each path from `node` to the first reader that shows which form it expects, and yields that form.

        `plan` is None after a Python step, whose results may no longer have the plan's key.
        """
        for reader, side in self._graph.consumers[node]:
            if isinstance(reader, Query):
                if reader.tables[side].form == CHANGES:
                    yield CHANGES
                elif _has_later_syntax(reader):
                    yield ROWS
                elif not _GROUPS.search(reader.text):  # otherwise its results have one form either way
                    yield from self._forms(reader, {*columns, *re.findall(r'\w+', reader.text)}, plan)
            elif isinstance(reader, Sink) and reader.function is None:
                for sink in self._facts(reader):
                    yield from _forms_of_sink(sink, columns, plan)
            elif form := _form_for(_names_read(reader, side), columns):
                yield form
            elif isinstance(reader, Sink):
                yield _UNKNOWN
            else:
                yield from self._forms(reader, columns, plan if isinstance(reader, QueryOutput) else None)


def _format_of(sink: Mapping[str, Any]) -> str:
    has_columns = sink.get('format') == 'parquet' or traits_in(sink).holds == 'rows' or sink.get('hasRegistry')
    return TYPED if has_columns else sink.get('format') or ''


def _has_later_syntax(query: Query) -> bool:
    """Whether the query uses a feature that the release which gave changes did not have (2)."""
    outline = outline_of(query.text)
    has_later_table = outline.takes_time or any(
        table.idle or table.skip_idle or table.ahead or table.view or table.lines is not None
        for table in outline.references
    )
    has_later_call = outline.looked_up or outline.reads_clock or _WINDOW_CALL.search(query.text)
    has_later_option = query.python_functions or query.time_zone != 'UTC'
    return bool(query.is_script or has_later_table or has_later_call or has_later_option)


def _names_read(step: Node, side: int) -> set[str]:
    from ...variables.field_names import field_names

    functions = [step.function] if isinstance(step, Sink) else step.functions()
    return set(step.columns(side)).union(*map(field_names, functions))


def _form_for(names: Collection[str], columns: Collection[str]) -> str | None:
    """The form that a reader of these field names expects (3), or None if they do not show it."""
    first_parts = {str(name).partition('.')[0] for name in names}
    if first_parts & _CHANGE_FIELDS.difference(columns):
        return CHANGES
    return None if first_parts.isdisjoint(columns) else ROWS


def _forms_of_sink(sink: Mapping[str, Any], columns: Collection[str], plan: Plan | None) -> Iterator[str]:
    """Yields the form that a sink needs, or nothing if both forms suit it (4)."""
    key = sink.get('keyBy') or ()
    traits = traits_in(sink)
    is_table = traits.holds == 'rows'
    if sink.get('ofQuery'):
        yield ROWS  # (2)
    elif plan is None:
        yield _form_for([*key, *sink.get('columns', ())], columns) or _UNKNOWN
    elif is_table or sink.get('keep') == 'last':
        if not key and plan.key is None:
            yield ROWS  # changes would need a key
    else:
        has_key = key or (plan.key is not None and not plan.is_key_optional)
        if not (has_key and traits.upserts):
            yield _form_for(sink.get('columns', ()), columns) or _UNKNOWN
