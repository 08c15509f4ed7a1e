"""Gives a query the types of a registered schema, and tells the engine what the query expects of its sources.

A column may have two possible types. The *declared* one is what the schema means, such as a timestamp. The *plain* one
is that of what a Python step sees, such as Debezium's count of microseconds. The declared one applies unless:

1. the values would have to change, and another step or table has them too;
2. the user has given the column a type that is meant for the plain values;
3. the query is valid only with the plain type, or reads a count and calls `epoch_ms()`, which also converts back.
"""

from __future__ import annotations

import re
from dataclasses import replace

from ..formats.data_types import format_type, parse_type
from ..graph.nodes import Source
from ..graph.query import CHANGES, MESSAGES, ROWS, Query, TableClock
from ..runtime.query.declarations import declared_types
from ..runtime.query.planning import compile_known
from ..runtime.query.schema import Choice
from ..sql.api import SqlError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.nodes import Node
    from ..graph.query import TableInput
    from ..runtime.query.binding import Binding
    from ..runtime.query.schema import Schema

    Facts = Mapping[str, Any]
    # By the number of a table and the name of a column.
    PlainTypes = dict[tuple[int, str], str]

# These find a type within another. The name of a field is followed by a colon.
_TIME = re.compile(r'\b(date|time\w*|duration|interval)\b(?!:)')
_SECONDS = re.compile(r'\bduration\b(?![:(])')
_INSTANT = re.compile(r'\btimestamptz\b(?!:)')
_NUMBER = re.compile(r'u?int\d+|integer|float|double|decimal.*')


def row_types(facts: Facts, member: str, form: str) -> dict[str, str]:
    """The types of a topic are those of its values. In a change, `after` has the row."""
    types = dict(facts.get(member, ()))
    if not types or facts.get('connector') == 'postgres' or form == (MESSAGES if facts['envelope'] else ROWS):
        return types
    row = parse_type(types.get('after', 'json') if form == CHANGES else 'json')
    return {name: format_type(kind) for name, kind in row[1].items()} if row[0] == 'struct' else {}


def apply_registered_types(graph: Graph, node: Query, schemas: Sequence[Schema], sources: Facts) -> None:
    """Gives each table the columns of its registered schema, if it has one. Those in `schemas` are the plain ones."""
    plain: PlainTypes = {}
    sampled = [schema.is_inferred for schema in schemas]
    for side, (table, schema) in enumerate(zip(node.tables, schemas)):
        origin = table.origin
        if not isinstance(origin, Source) or table.has_lines:
            continue
        facts = sources.get(graph.names[origin], {})
        if declared := row_types(facts, 'registered', schema.form):
            may_change = len(_tables_of(graph, origin, sources) or ()) == 1 and not origin.form.typed
            others = _take_declared(schema, declared, declared_types(node, table, schema), may_change)
            plain.update(((side, name), kind) for name, kind in others.items())
            schema.schema_id = facts['schemaId']
    chosen = _chosen(node, schemas, plain) if plain else {}
    for side, name in sorted(_counts(schemas, plain).keys() - chosen.keys()):  # an earlier release gave the count
        schemas[side].choices = {name: Choice('int64', {}, 'in types'), **(schemas[side].choices or {})}
    for (side, name), kind in chosen.items():
        schema = schemas[side]
        schema.columns = {**(schema.columns or {}), name: kind}
        schema.guessed = [one for one in schema.guessed if one != name] + [name] * sampled[side]


def _counts(schemas: Sequence[Schema], plain: PlainTypes) -> PlainTypes:
    """The integers that the schema declares to be times."""
    return {
        (side, name): kind
        for (side, name), kind in plain.items()
        if kind == 'int64' and _TIME.match((schemas[side].columns or {})[name])
    }


def _chosen(node: Query, schemas: Sequence[Schema], plain: PlainTypes) -> PlainTypes:
    """The plain types that the query is written for (3)."""
    counts = _counts(schemas, plain)
    if counts and re.search(r'\bepoch_ms\b', node.text, re.IGNORECASE):
        needed = {**counts, **_needed(node, schemas, plain, counts)}
        if _is_valid(node, schemas, needed):
            return needed
    return _needed(node, schemas, plain, {})


def _take_declared(
    schema: Schema, declared: Mapping[str, str], own: Mapping[str, str], may_change: bool
) -> dict[str, str]:
    """Returns the plain types that differ. Only Avro declares them; those of Protobuf are from a sample."""
    plain, is_avro = schema.columns or {}, schema.columns is not None and not schema.is_inferred
    columns = dict(declared)
    for name, kind in declared.items():
        text = plain.get(name, kind) if is_avro else _SECONDS.sub('string', kind)
        if not may_change or (name in own and _means_plain(own[name], text)):  # (1), (2)
            columns[name] = text
        if 'timestamptz_ns' in plain.get(name, '') and not is_avro:
            columns[name] = _INSTANT.sub('timestamptz_ns', columns[name])
    others = {name: plain[name] for name, kind in columns.items() if plain.get(name, kind) != kind}
    # Other versions of the schema may have wider types. The engine would decode a plain value that has another type.
    schema.guessed = [name for name, kind in columns.items() if kind == declared[name] or not is_avro]
    schema.columns, schema.is_inferred, schema.doubts, schema.empty = columns, False, {}, []
    schema.choices = None
    return others


def _means_plain(own: str, plain: str) -> bool:
    is_decoded_number = _NUMBER.fullmatch(own) and not _NUMBER.fullmatch(plain)
    return not (_TIME.search(own) or is_decoded_number)


def _needed(node: Query, schemas: Sequence[Schema], plain: PlainTypes, given: PlainTypes) -> PlainTypes:
    """As few of the plain types as make the query valid beside `given` (3), and none if they do not help."""
    if _is_valid(node, schemas, given):
        return {}
    text = node.text.lower()
    needed = {column: kind for column, kind in plain.items() if column[1].lower() in text}
    if not _is_valid(node, schemas, {**needed, **given}):
        return {}
    for column in list(needed):
        fewer = {other: kind for other, kind in needed.items() if other != column}
        if fewer and _is_valid(node, schemas, {**fewer, **given}):
            needed = fewer
    return needed


def _is_valid(node: Query, schemas: Sequence[Schema], plain: PlainTypes) -> bool:
    trial = [replace(one) for one in schemas]
    for (side, name), kind in plain.items():
        trial[side].columns = {**(trial[side].columns or {}), name: kind}
    try:
        compile_known(node, trial)
    except SqlError:
        return False  # compiling the query with the chosen types reports the error
    return True


def _tables_of(graph: Graph, source: Node, sources: Facts) -> list[TableInput] | None:
    """The tables that have the records of a source. None if anything else has them too."""
    if sources.get(graph.names[source], {}).get('isShared'):
        return None
    tables, nodes = [], [source]
    for node in nodes:
        for consumer, side in graph.consumers[node]:
            if isinstance(consumer, Query) and side < len(consumer.tables):
                tables.append(consumer.tables[side])
            elif isinstance(consumer, TableClock):
                nodes.append(consumer)
            else:
                return None
    return tables if len({one.form for one in tables}) == 1 else None


def source_tables(graph: Graph, node: Query, binding: Binding, sources: Facts) -> dict[str, Any]:
    """The optional `sourceTables` of a compiled query (`src/job/queries.ts`). Without a plan, it has all columns."""
    found: dict[str, dict[str, Any]] = {}
    for table, schema in zip(node.tables, binding.schemas):
        name = graph.names[table.origin] if isinstance(table.origin, Source) else ''
        facts = sources.get(name, {})
        is_sqlite = facts.get('connector') == 'sqlite'
        if schema.columns is None or not (is_sqlite or schema.schema_id is not None):
            continue
        columns = {**schema.columns, **(declared_types(node, table, schema) if is_sqlite else {})}
        used = binding.plan.used[table.name] if binding.plan else columns
        known = found.get(name, {}).get('columns', {})
        found[name] = {
            'columns': {**known, **{column: columns[column] for column in used if column in columns}},
            'isChanges': schema.form == CHANGES,
            'isShared': _tables_of(graph, table.origin, sources) is None,
            **({} if is_sqlite else {'schemaId': schema.schema_id}),
        }
    return {'sourceTables': found} if found else {}
