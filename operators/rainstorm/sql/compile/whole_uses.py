"""Finds queries whose values depend on every field of an object or a row, although their columns do not show it.

A field that the sample lacks changes `to_json(t)` and `count(DISTINCT address)`, but not `max(address.zip)`.
Names are matched in any scope, so a query may be reported although it would not read such a field.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from ...formats.data_types import parse_type
from ..duckdb.syntax import Tree, arguments, case_results, function_name, member_name, walk
from ..plan import Table
from ..read.members import object_names
from .dependent_nodes import row_names

# These functions print or compare all that they get, as do those with `json` in their names.
_READERS = frozenset(
    """->> || concat concat_ws format printf string_agg array_to_string hash approx_count_distinct mode nullif
    list_distinct list_unique list_contains list_position struct_keys""".split()
)
# The result of these contains their arguments.
_CARRIERS = frozenset(
    """list array_agg list_value struct_pack struct_insert row list_filter list_sort if ifnull
    first last any_value min max arg_min arg_max lag lead first_value last_value""".split()
)
_CARRYING_OPERATORS = ('OPERATOR_COALESCE', 'OPERATOR_UNPACK')


def reads_whole_values(query: Tree, table: Table, tables: Iterable[Table]) -> bool:
    """Whether the query prints or compares a row, or an inferred object of `table`, which is one of its `tables`."""
    nodes = list(walk(query))
    wholes = _whole_names(nodes, table, tables)
    for node in nodes:
        if any(_carries(operand, wholes) for operand in _read_operands(node)):
            return True
    return False


def _whole_names(nodes: Sequence[Tree], table: Table, tables: Iterable[Table]) -> set[str]:
    """The names of rows and objects, and the aliases that the query gives them."""
    aliased = [node for node in nodes if 'class' in node and node.get('alias')]
    # A column hides the row of a table with the same name.
    names = row_names(nodes) - {node['alias'].lower() for node in aliased}
    for other in tables:
        names -= {column.lower() for column in other.columns}
    for column in table.inferred:
        names.update(object_names(column, parse_type(table.columns[column])))

    while aliases := {node['alias'].lower() for node in aliased if _carries(node, names)} - names:
        names |= aliases
    return names


def _carries(expression: Tree, wholes: Collection[str]) -> bool:
    if expression.get('class') == 'STAR' or member_name(expression) in wholes:
        return True
    parts: list[Tree] = []
    if expression.get('function_name', '').lower() in _CARRIERS:
        parts = arguments(expression)
    elif expression.get('type') in _CARRYING_OPERATORS:
        parts = expression['children']
    elif expression.get('class') == 'CASE':
        parts = case_results(expression)
    return any(_carries(part, wholes) for part in parts)


def _read_operands(node: Tree) -> list[Tree]:
    """The expressions that a node prints or compares."""
    kind, function = node.get('class'), function_name(node)
    if 'json' in function or function in _READERS or node.get('distinct'):
        return arguments(node)
    if kind == 'CAST':
        return [node['child']]
    if kind == 'LAMBDA':  # `o->'a'` is parsed as one
        return [node['lhs']]
    if kind == 'COMPARISON':
        return [node['left'], node['right']]
    if kind == 'WINDOW':
        return list(node['partitions'])
    if kind == 'SUBQUERY' and node.get('child'):  # IN or ANY
        return [node['child']]
    if node.get('type') == 'SELECT_NODE':
        return _grouping_keys(node)
    if node.get('type') == 'SET_OPERATION_NODE':
        only_appends = node['setop_type'].startswith('UNION') and node['setop_all']
        return [] if only_appends else _selected(node)
    return []


def _grouping_keys(select: Tree) -> list[Tree]:
    """The expressions of GROUP BY and DISTINCT. With positions or ALL, any selected one may be among them."""
    keys = list(select['group_expressions'])
    for modifier in select['modifiers']:
        if modifier['type'] == 'DISTINCT_MODIFIER':
            keys += modifier['distinct_on_targets'] or select['select_list']
    has_position = any(key['class'] == 'CONSTANT' for key in keys)
    if has_position or select['aggregate_handling'] == 'FORCE_AGGREGATES':
        keys += select['select_list']
    return keys


def _selected(query: Tree) -> list[Tree]:
    """The select lists of a query, or of all sides of a set operation."""
    expressions = list(query.get('select_list', ()))
    for side in query.get('children', ()):
        expressions += _selected(side)
    return expressions
