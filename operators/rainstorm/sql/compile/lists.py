"""Decides whether `2,4` is a number or a list, where the file does not show that (`Table.lists`).

It stays as it was written if the query only copies it, or does not accept a number. Otherwise it is a number, as it is
between semicolons. So a use that is not recognized here never compares numbers as text.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace

from ..duckdb.syntax import Tree, arguments, constant_of, function_name, walk
from ..plan import Plan, Table
from .conversions import uses_of
from .number_casts import is_cast_to

_COPYING = frozenset('count first last any_value lag lead list array_agg string_agg concat ||'.split())
_NUMBER = re.compile(r'[-+.\d]*\d')
_COPYING_TYPES = ('COLUMN_REF', 'STAR', 'OPERATOR_IS_NULL', 'OPERATOR_IS_NOT_NULL')


def with_numbers(query: Tree, table: Table, tables: Mapping[str, Table]) -> Table:
    """`tables` are all that the query reads. Names are matched in any scope."""
    known = {name.lower() for one in tables.values() for name in one.columns} if table.lists else set()
    numbers = {name: kind for name, kind in table.lists.items() if not only_copies(query, name.lower(), known)}
    if not numbers:
        return table
    spelling = table.spelling.copy()
    spelling['commas'] = [*spelling.get('commas', ()), *numbers]
    return replace(table, columns={**table.columns, **numbers}, spelling=spelling)


def numbers_of(table: Table) -> list[str]:
    """The possible lists that are read as numbers."""
    return [name for name in table.lists if name in table.spelling.get('commas', ())]


def as_text(table: Table, column: str) -> Table:
    spelling = table.spelling.copy()
    spelling['commas'] = [name for name in spelling['commas'] if name != column]
    return replace(table, columns={**table.columns, column: 'string'}, spelling=spelling)


def list_warnings(tables: Mapping[str, Table], plan: Plan) -> Iterator[str]:
    for name, table in tables.items():
        for column in (one for one in table.lists if one in plan.used[name]):
            is_number = column in numbers_of(table)
            chosen, other, mark = ('decimals', 'lists', '.') if is_number else ('text', 'decimals', ',')
            yield (
                f'values such as 2,4 in {column} of {name} are read as {chosen}; '
                f"if they are {other}, read the file with csv(..., decimal := '{mark}')"
            )


def only_copies(query: Tree, column: str, known: set[str]) -> bool:
    nodes = list(walk(query))
    joined = {name.lower() for one in nodes for name in one.get('using_columns', ())}
    if column in joined or any(one.get('ref_type') == 'NATURAL' for one in nodes):
        return False
    named = [query, *(key for one in nodes for key in _numbered_keys(one))]
    return all(map(_copies, uses_of(named, [column], known)))


def _numbered_keys(node: Tree) -> Iterator[Tree]:
    """For `ORDER BY 2`, a modifier with what it may mean."""
    selected = node.get('select_list', [])
    keys = (one['expression'] for modifier in node.get('modifiers', ()) for one in modifier.get('orders', ()))
    for position in (one for one in map(constant_of, keys) if isinstance(one, int)):
        is_known = selected and not any(one['class'] == 'STAR' for one in selected[:position])
        meant = selected[position - 1 : position] if is_known else [{'class': 'STAR', 'type': 'STAR'}]
        yield {'type': 'ORDER_MODIFIER', 'orders': meant}


def _copies(node: Tree) -> bool:
    """Mixing it with a string such as '2,4' or 'none' counts, because that is no number."""
    if operands := _alternatives(node):
        return any(not _NUMBER.fullmatch(one) for one in map(constant_of, operands) if isinstance(one, str))
    if node.get('class') == 'CAST':
        return is_cast_to(node, 'VARCHAR|TEXT|STRING')
    if node.get('class') == 'SUBQUERY':
        return bool(node['subquery_type'] != 'ANY')
    is_logic = node.get('class') == 'CONJUNCTION' or node['type'] == 'OPERATOR_NOT'
    return is_logic or node['type'] in _COPYING_TYPES or str(node.get('function_name')).lower() in _COPYING


def _alternatives(node: Tree) -> list[Tree]:
    """The operands that a node tests for equality, or chooses from."""
    if node['type'] in ('COMPARE_EQUAL', 'COMPARE_NOTEQUAL', 'COMPARE_IN', 'COMPARE_NOT_IN', 'OPERATOR_COALESCE'):
        return node.get('children') or [node['left'], node['right']]
    if node.get('class') == 'CASE':
        return [node['else_expr'], *(one['then_expr'] for one in node['case_checks'])]
    return arguments(node) if function_name(node) in ('nullif', 'ifnull', 'if') else []
