"""The fallback for a query whose columns cannot be traced, such as one with PIVOT or COLUMNS().

Each `numeric` is cast where its table is read. DuckDB drops decimal places where such a number meets a wider one, as in
a UNION, so the cast fails for a value that has them. Any other column with a meaning stays plain text.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence

from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.errors import DuckError
from ..duckdb.syntax import Tree, member_name, replaced, walk
from ..duckdb.text import commas, identifier, literal
from ..duckdb.types import DECIMAL_DIGITS_MAX
from ..meaning import Meaning
from ..read.type_names import sql_type
from ..uses.operands import is_inequality, operands_of, ordered_arguments, sort_keys
from ..uses.query_index import QueryIndex
from ..uses.value_flow import ValueFlow
from .expressions import selecting
from .scopes import Column
from .trees import Trees
from .values import COMPARES, SORTS, Findings

# By the name that the query has for their table.
Columns = Mapping[str, Sequence[Column]]


def converted_at_once(database: Database, trees: Trees, query: Tree, columns: Columns, findings: Findings) -> Tree:
    index = QueryIndex(query)
    for own in columns.values():
        for column in own:
            if column.value.kind == 'numeric':
                findings.limited |= column.value.origins
            elif column.value.meaning and not column.value.meaning.is_number:
                for operation in _operations(index, column):
                    findings.differs(column.value, operation)
    converted = _with_casts(trees, query, columns, lost_places=0)
    lost_places = _lost_places(database, trees, converted) if findings.limited else 0
    return _with_casts(trees, query, columns, lost_places) if lost_places else converted


def _operations(index: QueryIndex, column: Column) -> Iterator[str]:
    """What the query may do with a column that depends on its meaning."""
    name = column.name.lower()
    flow = ValueFlow(index, [name])
    pivots = [pivot['pivot_expressions'] for node in index.nodes for pivot in node.get('pivots', ())]
    is_pivoted = name in map(member_name, walk(pivots))  # so no star after the PIVOT includes it
    ordered = []
    for node in flow.nodes:
        ordered += operands_of(node) if is_inequality(node) else sort_keys(node) + ordered_arguments(node)
    if any(flow.carries(key) for key in ordered if not (is_pivoted and key['class'] == 'STAR')):
        yield SORTS
    meaning = column.value.meaning
    assert meaning is not None
    if (meaning.is_inexact or meaning.kind in ('citext', 'char')) and any(flow.readers()):
        yield COMPARES


def _with_casts(trees: Trees, query: Tree, columns: Columns, lost_places: int) -> Tree:
    sources = {}
    for alias, own in columns.items():
        casts = []
        for column in own:
            meaning = column.value.meaning
            if meaning is not None and meaning.kind == 'numeric':
                spelled = identifier(column.name)
                kind = sql_type(meaning.arithmetic) + '[]' * meaning.depth
                casts.append(f'{_unrounded(spelled, meaning, lost_places)}::{kind} AS {spelled}')
        if casts:
            sources[alias] = trees.query(f'SELECT * REPLACE ({commas(casts)}) FROM {alias}')

    def converted(node: Tree) -> Tree | None:
        if node.get('type') != 'BASE_TABLE' or node['table_name'] not in sources:
            return None
        table = selecting(trees.query('SELECT 1 FROM (SELECT 1)'), [], sources[node['table_name']])['from_table']
        return {**table, **{name: node[name] for name in ('alias', 'sample', 'column_name_alias') if name in node}}

    result: Tree = replaced(query, converted)
    return result


def _unrounded(column: str, meaning: Meaning, lost_places: int) -> str:
    """The text of a 'numeric'. It fails if a cast would round it, because the query may only be copying it."""
    scale = max(0, parse_type(meaning.arithmetic)[2] - lost_places)
    problem = f"'a numeric has more than {scale} decimal places; declare its column as a DECIMAL or a DOUBLE: '"
    has_more_places = f"regexp_matches({column}::VARCHAR, '\\.\\d{{{scale}}}0*[1-9]')"
    return f'(CASE WHEN {has_more_places} THEN error({problem} || {column}::VARCHAR) ELSE {column} END)'


def _lost_places(database: Database, trees: Trees, query: Tree) -> int:
    """The most decimal places that an implicit cast between decimals of the greatest width drops."""
    sql = trees.syntax.query(query)
    try:
        bound = json.loads(database.text(f'SELECT json_serialize_plan({literal(sql)})'))
    except DuckError:  # compiling the query reports this
        return 0
    losses = [0]
    for node in walk(bound):
        if node.get('type') == 'OPERATOR_CAST':
            written = sql.encode()[node['query_location'] :][: node['query_location_length']]
            for before, after in zip(_scales(node['children'][0]), _scales(node)):
                is_explicit = re.fullmatch(rb'(?s)(TRY_)?CAST\(.*, ?%d\)\W*' % after, written)
                losses.append(0 if is_explicit else before - after)
    return max(losses)


def _scales(expression: Tree) -> list[int]:
    """Those of the widest decimals in its type."""
    return [part['scale'] for part in walk(expression.get('return_type')) if part.get('width') == DECIMAL_DIGITS_MAX]
