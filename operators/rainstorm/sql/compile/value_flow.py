"""Follows some values through the text of a query, and finds the nodes that read them.

In `SELECT upper(x) FROM (SELECT first(note) AS x, count(note) FROM t)`, `first` passes `note` on under the name `x`,
`count` ignores its content, and `upper` reads it. Any node that is not known to pass or ignore a value reads it, and
names are matched in any scope. The answer may therefore include too much.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from itertools import zip_longest
from typing import Any

from ..duckdb.syntax import Tree, arguments, case_results, constant_of, member_name, order_keys, walk
from ..script.windows import HAS_SAME_NAMES

# The result of these functions contains their arguments.
_PASS_ALL = frozenset(
    """list array_agg list_value struct_pack struct_insert row list_concat if ifnull
    first last any_value arbitrary first_value last_value""".split()
)
# The result of these contains their first argument, or items of it.
_PASS_FIRST = frozenset(
    """lag lead nth_value arg_min arg_max min_by max_by unnest flatten list_extract list_filter list_reverse
    map_values""".split()
)
# These return their first argument too, but only after comparing its values.
_SORTING_FUNCTIONS = frozenset('min max mode nullif list_sort list_distinct'.split())
# These hand the items of a list to a lambda, and return its results.
_TRANSFORMS = frozenset('list_transform list_apply array_transform'.split())
_PASSING_OPERATORS = ('OPERATOR_COALESCE', 'OPERATOR_UNPACK', 'ARRAY_CONSTRUCTOR')
# The first argument of `timed` and `late` only looks like a row.
_IGNORING_FUNCTIONS = frozenset(
    'count count_star struct_extract map_keys cardinality generate_subscripts timed late'.split()
)
_IGNORING_OPERATORS = ('OPERATOR_IS_NULL', 'OPERATOR_IS_NOT_NULL')
_ANY_COLUMN: Tree = {'class': 'STAR'}
EXTRACTIONS = ('ARRAY_EXTRACT', 'STRUCT_EXTRACT', 'ARRAY_SLICE')
LENGTH_FUNCTIONS = ('len', 'length', 'array_length')


class ValueFlow:
    """`names` are those of the columns or members, in lower case. `has_maps` says that any key may lead to a value."""

    def __init__(self, query: Tree | list[Tree], names: Collection[str], has_maps: bool) -> None:
        self.nodes = list(walk(query))
        self.names = set(names)
        self._has_maps = has_maps
        # An alias may get another alias.
        known = -1
        while len(self.names) > known:
            known = len(self.names)
            for node in self.nodes:
                self.names.update([name.lower() for name in self._aliases(node) if name])

    def carries(self, expression: Tree) -> bool:
        """Whether the value of an expression may be one of the values, or contain one."""
        if expression.get('class') in ('STAR', 'POSITIONAL_REFERENCE'):
            return self._may_be_unnamed(expression)
        if expression.get('class') == 'COLUMN_REF':
            parts = [part.lower() for part in expression['column_names']]
            positions = range(len(parts)) if self._has_maps else [len(parts) - 1]
            return any(self._is_named_at(parts, position) for position in positions)
        if member_name(expression) in self.names:
            return True
        if expression.get('type') in EXTRACTIONS:
            whole, key, *_ = expression['children']
            is_member = key.get('literal', {}).get('kind') == 'STRING' and not self._has_maps
            return not is_member and self.carries(whole)
        if called_name(expression) in _SORTING_FUNCTIONS:
            return any(map(self.carries, arguments(expression)))
        return any(map(self.carries, passed_operands(expression)))

    def readers(self) -> Iterator[Tree]:
        """The expressions, queries and joins whose results may depend on the content of the values."""
        for node in self.nodes:
            operands = _read_by_expression(node) if 'class' in node else grouping_keys(node) + sort_keys(node)
            # `note.upper()` is parsed as a function in the schema `note`.
            implicit = [*node.get('using_columns', ()), node.get('schema') or '']
            is_unnamed = _reads_all_columns(node) and self._may_be_unnamed(node)
            if any(map(self.carries, operands)) or self._names_any(implicit) or is_unnamed:
                yield node

    def _may_be_unnamed(self, node: Tree) -> bool:
        """Whether a node that stands for columns without naming them, such as a star, may include the values."""
        return True

    def _is_named_at(self, parts: list[str], position: int) -> bool:
        """Whether one part of a reference such as `t.user.name` may name the values."""
        return parts[position] in self.names

    def _names_any(self, names: Collection[str]) -> bool:
        return not self.names.isdisjoint(map(str.lower, names))

    def _aliases(self, node: Tree) -> Iterator[str]:
        """The further names that a node gives to the values."""
        if 'class' in node and node.get('alias') and self.carries(node):
            yield node['alias']
        for renamed in node.get('rename_list', ()):
            if renamed['key']['column'].lower() in self.names:
                yield renamed['value']
        for replaced in node.get('replace_list', ()):
            if self.carries(replaced['value']):
                yield replaced['key']
        operands = arguments(node)
        if len(operands) > 1 and operands[1].get('class') == 'LAMBDA' and self.carries(operands[0]):
            yield from map(member_name, walk(operands[1]['lhs']))
        if names := node.get('column_name_alias') or node.get('aliases'):
            yield from self._column_aliases(node, names)
        elif node.get('type') == 'TABLE_FUNCTION' and self.carries(node['function']):
            yield 'unnest'  # the default name of that function's column
        for united in united_columns(node):
            if any(map(self.carries, united)):
                yield united[0].get('alias') or member_name(united[0])

    def _column_aliases(self, node: Tree, names: list[str]) -> list[str]:
        """Those of the names in `FROM t u(a, b)` or `WITH u(a, b)` that may stand for the values."""
        if called_name(node.get('function', {})) in ('unnest', 'range', 'generate_series'):
            return names[:1] if self.carries(node['function']) else []
        query = node.get('query_node') or node.get('subquery', {}).get('node')
        if not query:  # the columns of a table may be in any order
            return names
        found = []
        for columns in query.get('from_table', {}).get('values') or _select_lists(query):
            if any(column['class'] == 'STAR' for column in columns):
                return names
            found += [name for name, column in zip(names, columns) if self.carries(column)]
        return found


def called_name(node: Tree) -> str:
    """The name of a function or window function in lower case, or '' for any other node."""
    return str(node.get('function_name', '')).lower()


def passed_operands(expression: Tree) -> list[Tree]:
    """The operands that an expression returns unchanged, alone or inside a list or struct."""
    function = called_name(expression)
    if function in _PASS_ALL:
        return arguments(expression)
    if function in _PASS_FIRST:
        return arguments(expression)[:1]
    if function in _TRANSFORMS:
        return [operand['expr'] for operand in arguments(expression)[1:] if 'expr' in operand]
    if expression.get('type') in _PASSING_OPERATORS:
        return list(expression['children'])
    if expression.get('class') == 'CASE':
        return case_results(expression)
    if expression.get('subquery_type') == 'SCALAR':
        return _selected(expression['subquery']['node'])
    return []


def operands_of(node: Tree) -> list[Tree]:
    """The outermost expressions below a node."""
    operands = []
    pending: list[Any] = list(node.values())
    while pending:
        part = pending.pop()
        if isinstance(part, list):
            pending += part
        elif isinstance(part, dict) and 'class' in part:
            operands.append(part)
        elif isinstance(part, dict):
            pending += part.values()
    return operands


def united_columns(node: Tree) -> list[tuple[Tree, ...]]:
    """For each column of a set operation, its expressions on all sides. It takes the name of the first one."""
    if 'setop_type' not in node or node.get(HAS_SAME_NAMES):
        return []
    if node['setop_type'] == 'UNION_BY_NAME':
        by_name: dict[str, list[Tree]] = {}
        for column in _selected(node):  # all stars have the name ''
            by_name.setdefault(column.get('alias', '').lower() or member_name(column), []).append(column)
        return [tuple(columns) for columns in by_name.values()]
    # A side can be shorter than another only if it has a star.
    return list(zip_longest(*_select_lists(node), fillvalue=_ANY_COLUMN))


def _select_lists(query: Tree) -> Iterator[list[Tree]]:
    """The select list of a query, or those of all sides of a set operation."""
    if 'select_list' in query:
        yield query['select_list']
    for side in query.get('children', ()):
        yield from _select_lists(side)


def _selected(query: Tree) -> list[Tree]:
    expressions = []
    for columns in _select_lists(query):
        expressions += columns
    return expressions


def _read_by_expression(node: Tree) -> list[Tree]:
    if node['class'] in ('CONSTANT', 'STAR') or node['type'] in _IGNORING_OPERATORS:
        return []
    if node['class'] == 'SUBQUERY':  # only IN and ANY have a child
        return [node['child'], *_selected(node['subquery']['node'])] if node.get('child') else []
    if node['class'] == 'LAMBDA':  # JSON's `o->'a'` is parsed as a lambda too
        return [] if node['syntax_type'] == 'LAMBDA_KEYWORD' else [node['lhs']]
    if node.get('distinct'):
        return operands_of(node)
    is_ignoring = called_name(node) in _IGNORING_FUNCTIONS or called_name(node) in _TRANSFORMS
    unread = set(map(id, arguments(node) if is_ignoring else passed_operands(node)))
    return [operand for operand in operands_of(node) if id(operand) not in unread]


def grouping_keys(node: Tree) -> list[Tree]:
    """The expressions by which a query groups or compares its rows."""
    if node.get('type') not in ('SELECT_NODE', 'SET_OPERATION_NODE'):
        return []
    keys = list(node.get('group_expressions', ()))
    for modifier in node['modifiers']:
        if modifier['type'] == 'DISTINCT_MODIFIER':
            keys += modifier['distinct_on_targets'] or _selected(node)
    groups_by_all = node.get('aggregate_handling') == 'FORCE_AGGREGATES'
    if groups_by_all or compares_rows(node):
        keys += _selected(node)
    return _resolved(keys, node)


def compares_rows(node: Tree) -> bool:
    """Whether it is a set operation other than UNION ALL."""
    return 'setop_type' in node and not (node['setop_type'].startswith('UNION') and node['setop_all'])


def sort_keys(node: Tree) -> list[Tree]:
    """The expressions by which a query, an aggregate or a window function sorts its rows."""
    if 'class' not in node:
        keys = order_keys(node)
        is_by_all = any(key['class'] == 'STAR' for key in keys)
        return _selected(node) if is_by_all else _resolved(keys, node)
    orders = [*node.get('orders', ()), *node.get('arg_orders', ()), *node.get('order_bys', {}).get('orders', ())]
    return [order['expression'] for order in orders]


def _resolved(keys: list[Tree], query: Tree) -> list[Tree]:
    """The keys, with the selected expression in place of each position. A star may stand for any later position."""
    resolved = []
    for key in keys:
        position = constant_of(key)
        if not isinstance(position, int):
            resolved.append(key)
            continue
        for columns in _select_lists(query):
            stars = [column for column in columns[:position] if column['class'] == 'STAR']
            resolved += stars or columns[position - 1 : position]
    return resolved


def _reads_all_columns(node: Tree) -> bool:
    """PIVOT groups by the columns that it does not name, and a natural join compares those that both sides have."""
    return node.get('ref_type') == 'NATURAL' or node.get('type') == 'PIVOT'
