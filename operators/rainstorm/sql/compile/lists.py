"""Decides whether a CSV value such as `2,4` is the number 2.4 or a list, where the file does not show that.

`Table.lists` has such columns, each with the type that it would have as a number. The query decides. A column stays
text if the query only copies it, or does not bind with a number. Any other use makes it a number, so a use that is not
recognized here never compares numbers as text. `Table.spelling['commas']` lists the columns that became numbers.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ..._dataclass import replace
from ..._patterns import lazy_pattern
from ..duckdb.syntax import Tree, arguments, case_results, constant_of, function_name, order_keys, walk
from ..plan import Plan, Table
from .dependent_nodes import is_joined_by_name, uses_of
from .number_casts import is_cast_to

# The functions that only count values, pass them on or concatenate them.
_COPYING = frozenset('count first last any_value lag lead list array_agg string_agg concat ||'.split())
_NUMBER = lazy_pattern(r'[-+.\d]*\d')
_COPYING_TYPES = ('COLUMN_REF', 'STAR', 'OPERATOR_IS_NULL', 'OPERATOR_IS_NOT_NULL')


def with_numbers(query: Tree, table: Table, tables: Mapping[str, Table]) -> Table:
    """The table with number types for the possible lists that the query computes with.

    `tables` are all that the query reads. Names are matched in any scope.
    """
    if not table.lists:
        return table
    known: set[str] = set()
    for other in tables.values():
        known.update(name.lower() for name in other.columns)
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
    """Undoes `with_numbers` for one column."""
    spelling = table.spelling.copy()
    spelling['commas'] = [name for name in spelling['commas'] if name != column]
    return replace(table, columns={**table.columns, column: 'string'}, spelling=spelling)


def list_warnings(tables: Mapping[str, Table], plan: Plan) -> Iterator[str]:
    for name, table in tables.items():
        for column in table.lists:
            if column not in plan.used[name]:
                continue
            if column in numbers_of(table):
                reading = "decimals; if they are lists, read the file with csv(..., decimal := '.')"
            else:
                reading = "text; if they are decimals, read the file with csv(..., decimal := ',')"
            yield f'values such as 2,4 in {column} of {name} are read as {reading}'


def only_copies(query: Tree, column: str, known: set[str]) -> bool:
    """Whether no use of a column needs it to be a number. `known` has the names of all input columns."""
    if is_joined_by_name(query, column):
        return False
    trees = [query]
    for node in walk(query):
        trees += _numbered_keys(node)
    return all(_copies(use) for use in uses_of(trees, [column], known))


def _numbered_keys(node: Tree) -> Iterator[Tree]:
    """Resolves each sort key such as `ORDER BY 2` to an ORDER BY of the expression that it may mean."""
    selected = node.get('select_list', [])
    for key in order_keys(node):
        position = constant_of(key)
        if not isinstance(position, int):
            continue
        # After a star, the position may be that of any column.
        is_known = selected and not any(item['class'] == 'STAR' for item in selected[:position])
        meant = selected[position - 1 : position] if is_known else [{'class': 'STAR', 'type': 'STAR'}]
        yield {'type': 'ORDER_MODIFIER', 'orders': meant}


def _copies(node: Tree) -> bool:
    """Whether one use leaves the column as text. Comparing it with '2,4' or 'none' does, as those are no numbers."""
    if operands := _alternatives(node):
        constants = map(constant_of, operands)
        return any(isinstance(constant, str) and not _NUMBER.fullmatch(constant) for constant in constants)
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
        return case_results(node)
    return arguments(node) if function_name(node) in ('nullif', 'ifnull', 'if') else []
