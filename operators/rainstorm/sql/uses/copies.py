"""Finds whether a query merely passes a column on, and which strings it puts beside the values.

The type of a copied column affects only how its values are written, so it can be one that preserves them.
`WHERE day <> 'unknown'` leaves a column as text too, because no date or number is spelled like that.
"""

from __future__ import annotations

from collections.abc import Collection

from ..._patterns import lazy_pattern
from ..duckdb.syntax import Tree, constant_of
from .operands import called_name, cast_types, operands_of, passed_operands, sort_keys
from .query_index import ANY_NAME, QueryIndex
from .value_flow import DerivedFlow

# The functions that only count values, pass them on or concatenate them.
_COPYING = frozenset('count first last any_value lag lead list array_agg string_agg concat ||'.split())
_NUMBER = lazy_pattern(r'[-+.\d]*\d')
_COPYING_TYPES = ('COLUMN_REF', 'STAR', 'OPERATOR_IS_NULL', 'OPERATOR_IS_NOT_NULL')
_MATCHING_TYPES = (
    'COMPARE_EQUAL',
    'COMPARE_NOTEQUAL',
    'COMPARE_IN',
    'COMPARE_NOT_IN',
    'OPERATOR_COALESCE',
    'CASE_EXPR',
)
_MATCHING_FUNCTIONS = ('nullif', 'ifnull', 'if')
TEXT_TYPES = frozenset(('varchar', 'text', 'string'))
# The members of a star's node that make it more than `*` or `* EXCLUDE (name)`.
_STAR_OPTIONS = ('columns', 'expr', 'replace_list', 'rename_list', 'qualified_exclude_list')


def only_copies(flow: DerivedFlow) -> bool:
    """Whether no expression or sort key needs the values to be numbers or times."""
    for node in flow.nodes:
        if 'modifiers' in node and any(map(flow.carries, sort_keys(node))):
            return False
    return all(map(_leaves_text, flow.readers()))


def strings_beside(flow: DerivedFlow) -> list[str]:
    """The string constants that the query compares with the values, or chooses in their place."""
    strings: set[str] = set()
    for node in flow.readers():
        peers = _peers(node)
        # A function such as dayname() gives another type, so the strings beside it say nothing.
        if any(flow.carries(peer) and _keeps_type(peer) for peer in peers):
            strings.update(_strings(peers))
    return sorted(strings)


def _peers(node: Tree) -> list[Tree]:
    """The operands that a node compares, or chooses from."""
    if node.get('class') == 'CASE':
        return passed_operands(node)
    is_operator = node.get('class') in ('COMPARISON', 'BETWEEN', 'OPERATOR')
    return operands_of(node) if is_operator or called_name(node) in (*_MATCHING_FUNCTIONS, 'least', 'greatest') else []


def _strings(expressions: list[Tree]) -> list[str]:
    return [constant for constant in map(constant_of, expressions) if isinstance(constant, str)]


def _keeps_type(node: Tree) -> bool:
    if function := called_name(node):
        return function in ('min', 'max', 'first', 'last', 'any_value', 'lag', 'lead')
    return node.get('class') != 'CAST'


def _leaves_text(node: Tree) -> bool:
    if node['type'] in _MATCHING_TYPES or called_name(node) in _MATCHING_FUNCTIONS:
        return not all(map(_NUMBER.fullmatch, _strings(_peers(node))))
    if node.get('class') == 'CAST':
        return not TEXT_TYPES.isdisjoint(cast_types(node))
    if node.get('class') == 'SUBQUERY':
        return bool(node['subquery_type'] != 'ANY')
    is_logic = node.get('class') == 'CONJUNCTION' or node['type'] == 'OPERATOR_NOT'
    return is_logic or node['type'] in _COPYING_TYPES or called_name(node) in _COPYING


def copied_by(node: Tree, columns: Collection[str]) -> dict[str, str]:
    """The name in the result of each column that a row-by-row SELECT lists once, and that no expression reads."""
    differ_only_in_case = len({name.lower() for name in columns}) < len(columns)
    pairs, expressions = _split_select(node, columns)
    used = QueryIndex(node['from_table'], *expressions).column_names
    if differ_only_in_case or ANY_NAME in used:
        return {}
    sources = [column for column, _ in pairs]
    copies = {}
    for column, result in pairs:
        is_used = column.lower() in used or result.lower() in used  # an expression can also name its alias
        if sources.count(column) == 1 and not is_used:
            copies[column] = result
    return copies


def _split_select(node: Tree, columns: Collection[str]) -> tuple[list[tuple[str, str]], list[Tree]]:
    """The plain columns of a SELECT, each with its name in the result, and all its other expressions."""
    by_name = {name.lower(): name for name in columns}
    table = node['from_table']['alias'].lower()
    pairs: list[tuple[str, str]] = []
    expressions: list[Tree] = [node['where_clause']]
    for item in node['select_list']:
        # `t.price` has the path ['t', 'price'], `t.*` has ['t', '*'], and `*` has ['', '*'].
        path = item.get('column_names', [item.get('relation_name', ''), '*'])
        *owners, name = [part.lower() for part in path]
        is_of_table = owners in ([], [''], [table])
        if is_of_table and item['class'] == 'STAR' and not any(map(item.get, _STAR_OPTIONS)):
            excluded = {column.lower() for column in item['exclude_list']}
            pairs += [(column, column) for column in columns if column.lower() not in excluded]
        elif is_of_table and item['class'] == 'COLUMN_REF' and name in by_name:
            pairs.append((by_name[name], item['alias'] or by_name[name]))
        else:
            expressions.append(item)
    return pairs, expressions
