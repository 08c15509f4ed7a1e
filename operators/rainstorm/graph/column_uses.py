"""Finds what a job does with the columns of a source that may have decimal commas.

A column that no step *reads* cannot fail the job, and a column of text is converted only if the job may *parse* it.
Names are in lower case, and `*` stands for all columns.
"""

from __future__ import annotations

from .._patterns import lazy_pattern
from ..variables.row_uses import ALL, RowUses
from .nodes import Sink, keeps_records

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Mapping
    from typing import Any

    from .graph import Graph
    from .nodes import Node, Source

# These functions of `rainstorm.agg` take their values as they are.
_KEEPING_TEXT = ('count', 'first', 'last', 'collect', 'distinct', 'approx_distinct')
_NUMBER_TYPE = lazy_pattern(r'(?i)u?int\d|integer|float|double|decimal')


def read_columns(graph: Graph, node: Node) -> set[str]:
    """The columns of the node's rows that steps and sinks read. A query finds its own when it is compiled."""
    read: set[str] = set()
    for reader, side in graph.consumers[node]:
        read.update(map(str.lower, reader.columns(side)))
        if keeps_records(reader) or reader.kind == 'union':
            read |= read_columns(graph, reader)
        keeps_rows = any(part.field is None or part.kind == 'top' for part in _parts(reader) if part.kind != 'count')
        if isinstance(reader, Sink) or reader.kind == 'batch' or keeps_rows:
            read.add(ALL)
        for function in _given_rows(reader):
            is_join_step = reader.kind == 'join' and all(function is not key.function for key in reader.keys)
            read |= RowUses(function).read(rows=2 if is_join_step else 1)
    return read


def parsed_columns(graph: Graph, source: Source) -> set[str]:
    """The columns that any later step or query may take for numbers, under their own name or another."""
    parsed: set[str] = set()
    for node in reversed(graph.nodes):
        if source not in graph.upstream(node):
            continue
        if node.kind == 'sql':
            parsed |= _parsed_by_query(node, parsed)
            continue
        if node.kind == 'batch':
            return {ALL}
        numeric = [part.field for part in _parts(node) if part.kind not in _KEEPING_TEXT]
        parsed.update(field.lower() for field in numeric if isinstance(field, str))
        has_later_parser = bool(parsed)
        for function in [node.function] if isinstance(node, Sink) and node.function else node.functions():
            is_result_parsed = function in numeric or (node.kind == 'transform' and has_later_parser)
            parsed |= RowUses(function).parsed(parsed, is_result_parsed)
    return parsed | sink_numbers(graph, source, {})


def sink_numbers(graph: Graph, node: Node, tables: Mapping[str, Collection[str]]) -> set[str]:
    """The columns that a sink stores as numbers, among the node's input rows, or among a source's own.

    `tables` has the numeric columns that the engine has found, by the name of their sink.
    """
    numbers: dict[Node, set[str]] = {}
    for step in reversed(graph.nodes):
        later = {name for reader, _ in graph.consumers[step] for name in numbers[reader]}
        if isinstance(step, Sink):
            numbers[step] = {*tables.get(graph.names[step], ()), *_declared_numbers(step)}
        else:
            numbers[step] = _inputs_reaching(step, later) if later else later
    return numbers[node]


def _declared_numbers(sink: Sink) -> set[str]:
    types = sink.options.get('types') or {}
    return {name.lower() for name, kind in types.items() if _NUMBER_TYPE.match(kind)}


def _inputs_reaching(step: Any, results: set[str]) -> set[str]:
    if step.kind == 'sql':
        from ..sql.uses.column_uses import names_reaching

        return names_reaching(step.text, results)
    if step.kind != 'transform' or step.is_hidden:
        return results
    return {name for function in step.functions() for name in RowUses(function).reaching(results)}


def declared_texts(graph: Graph, source: Source) -> set[str]:
    """The columns that every query of the source declares as text, and that the job does not parse."""
    queries: list[Any] = [node for node in graph.nodes if node.kind == 'sql']
    declared = [_texts_of(query, table) for query in queries for table in query.tables if table.origin is source]
    return unparsed(graph, source, set.intersection(*declared)) if declared else set()


def unparsed(graph: Graph, source: Source, columns: set[str]) -> set[str]:
    parsed = parsed_columns(graph, source) if columns else set()
    return set() if ALL in parsed else columns - parsed


def _texts_of(query: Any, table: Any) -> set[str]:
    from ..sql.declaring import default_alias

    texts = {name.lower() for name, kind in table.types.items() if kind == 'string'}
    prefixes = '', f'{table.name}.'.lower(), f'{default_alias(table.name)}.'.lower()
    for name in (name.lower() for name, kind in query.types.items() if kind == 'string'):
        texts.update(name[len(prefix) :] for prefix in prefixes if name.startswith(prefix))
    return texts


def _given_rows(node: Node) -> list[Any]:
    """The functions of a step that get its input records."""
    of_states = getattr(node, 'merge', None), getattr(getattr(node, 'on_timer', None), 'fn', None)
    return [] if node.kind == 'sql' else [function for function in node.functions() if function not in of_states]


def _parts(node: Node) -> list[Any]:
    """The `Aggregation`s of a step, if it has any."""
    return list(getattr(getattr(node, 'reducer', None), 'parts', ()))


def _parsed_by_query(query: Any, later: set[str]) -> set[str]:
    from ..sql.uses.column_uses import parsed_names

    parsed = parsed_names(query.text, later, [function.name.lower() for function in query.python_functions])
    for types in (query.types, *(table.types for table in query.tables)):
        for name in (name.lower() for name, kind in types.items() if kind != 'string'):
            parsed.update((name, name.rpartition('.')[2]))
    return parsed
