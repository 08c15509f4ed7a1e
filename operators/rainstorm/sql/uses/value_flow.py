"""Follows some values through a query, and finds the nodes that read them.

In `SELECT upper(x) FROM (SELECT first(note) AS x, count(note) FROM t)`, `first` passes `note` on under the name `x`,
`count` ignores its content, and `upper` reads it. Any node that is not known to pass or ignore a value reads it, and
names are matched in any scope. The answer may therefore include too much.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from ..duckdb.errors import DuckError
from ..duckdb.scratch import scratch_database
from ..duckdb.syntax import Tree, arguments, constant_of, function_name, member_name, walk
from ..duckdb.text import literal
from ..script.windows import HAS_SAME_NAMES
from .operands import (
    EXTRACTIONS,
    called_name,
    passed_operands,
    read_operands,
    reads_all_columns,
    select_lists,
    united_columns,
)
from .query_index import QueryIndex, column_aliases, is_unnamed

# These return their first argument, but only after comparing its values.
_SORTING_FUNCTIONS = frozenset('min max mode nullif list_sort list_distinct'.split())
# These return a value of their first argument, whatever its order, and change at most the spaces around it.
_PICKING = frozenset('first last any_value mode lag lead first_value last_value nullif ifnull trim ltrim rtrim'.split())
# The result of these may be the number in any of their arguments.
_KEEPING_NUMBERS = _PICKING.union('min max arg_min arg_max replace regexp_replace regexp_extract'.split())
_KEEPING_LOADED_NUMBERS = frozenset('upper lower concat || split_part least greatest'.split())


class ValueFlow:
    """`names` are those of the columns or members, in lower case. `has_maps` says that any key may lead to a value."""

    def __init__(self, query: QueryIndex, names: Collection[str], has_maps: bool = False) -> None:
        self.query = query
        self.names = set(names)
        self._has_maps = has_maps
        # An alias may get another alias.
        known = -1
        while len(self.names) > known:
            known = len(self.names)
            self.nodes = self._nodes_in_reach()
            for node in self.nodes:
                self.names.update([name.lower() for name in self._aliases(node) if name])

    def carries(self, expression: Tree) -> bool:
        """Whether the value of an expression may be one of the values, or contain one."""
        if is_unnamed(expression):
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
            # `note.upper()` is parsed as a function in the schema `note`.
            implicit = [*node.get('using_columns', ()), node.get('schema') or '']
            reads_all = reads_all_columns(node) and self._may_be_unnamed(node)
            if any(map(self.carries, read_operands(node))) or self._names_any(implicit) or reads_all:
                yield node

    def _nodes_in_reach(self) -> list[Tree]:
        return self.query.nodes_around(self.names)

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
        if names := column_aliases(node):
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
        for columns in query.get('from_table', {}).get('values') or select_lists(query):
            if any(column['class'] == 'STAR' for column in columns):
                return names
            found += [name for name, column in zip(names, columns) if self.carries(column)]
        return found


class TextFlow(ValueFlow):
    """Follows strings only while they stay whole, so a cast of `trim(v)` parses them, but one of `v[1:4]` does not."""

    def carries(self, expression: Tree) -> bool:
        if called_name(expression) in _PICKING:
            return any(map(self.carries, arguments(expression)[:1]))
        is_whole = expression.get('type') in ('COLUMN_REF', 'STAR', 'CASE_EXPR', 'OPERATOR_COALESCE')
        return is_whole and super().carries(expression)

    def _aliases(self, node: Tree) -> Iterator[str]:
        """A cast changes how a column is read, so a name that may only match it by position does not count."""
        if node.get('alias') and self.carries(node):
            yield node['alias']


class NumberFlow(TextFlow):
    """Also follows strings through the calls and operators that may keep a number, such as `replace(v, '$', '')`."""

    def carries(self, expression: Tree) -> bool:
        if function := called_name(expression):
            keeps_number = function in _KEEPING_NUMBERS and not _replaces_points(expression)
            return keeps_number and any(map(self.carries, arguments(expression)))
        operands = [expression['child']] if expression.get('child') else expression.get('children')
        return any(map(self.carries, operands)) if operands else super().carries(expression)


class LoadedFlow(NumberFlow):
    """Follows strings to the result columns in which a sink may parse them, through every kind of renaming."""

    def carries(self, expression: Tree) -> bool:
        if called_name(expression) in _KEEPING_LOADED_NUMBERS:
            operands = arguments(expression)
            return '.' not in map(constant_of, operands) and any(map(self.carries, operands))
        if expression.get('class') in ('OPERATOR', 'CONJUNCTION', 'SUBQUERY'):  # a test or a slice has no such number
            return any(map(self.carries, passed_operands(expression)))
        return super().carries(expression) or any(map(self.carries, passed_operands(expression)))

    def _may_be_unnamed(self, node: Tree) -> bool:
        return False

    def _aliases(self, node: Tree) -> Iterator[str]:
        return ValueFlow._aliases(self, node)

    def is_replaced(self) -> bool:
        """Whether one of the names goes to a value that is computed from them, as in `replace(v, '.', '') AS v`."""
        for node in self.nodes:
            named = [(item['key'], item['value']) for item in node.get('replace_list', ())]
            if 'class' in node:
                named.append((node.get('alias', ''), node))
            for name, value in named:
                if self._names_any([name]) and not self.carries(value) and any(map(self.carries, walk(value))):
                    return True
        return False


class DerivedFlow(ValueFlow):
    """Also follows all that is computed from the values: `abs(x)` in `SELECT abs(x) FROM (SELECT v + 1 AS x FROM t)`.

    `known` are names of columns, which DuckDB prefers to the row of a table with the same name.
    """

    def __init__(self, query: QueryIndex, names: Collection[str], known: Collection[str] = ()) -> None:
        self._is_renamed = any(map(_renames_by_position, query.nodes))  # any name may then stand for the values
        super().__init__(query, {*names, *query.row_names.difference(map(str.lower, known))})

    def carries(self, expression: Tree) -> bool:
        for part in walk(expression):
            if part.get('class') == 'STAR' and not function_name(expression).startswith('count'):
                return True
            if part.get('class') == 'COLUMN_REF' and (self._is_renamed or member_name(part) in self.names):
                return True
        return False

    def readers(self) -> Iterator[Tree]:
        """The expressions and ORDER BY clauses that may depend on the type of the values."""
        for node in self.nodes:
            if ('class' in node or node.get('type') == 'ORDER_MODIFIER') and self.carries(node):
                yield node

    def _nodes_in_reach(self) -> list[Tree]:
        return self.query.nodes if self._is_renamed else super()._nodes_in_reach()

    def _aliases(self, node: Tree) -> Iterator[str]:
        if node.get('alias') and self.carries(node):
            yield node['alias']


def dependent_nodes(query: QueryIndex, columns: Collection[str]) -> list[Tree]:
    return list(DerivedFlow(query, columns).readers()) if columns else []


def is_joined_by_name(query: QueryIndex, column: str) -> bool:
    """Whether USING or a NATURAL join may compare a column, whose name is given in lower case."""
    for node in query.nodes_around([column]):
        if node.get('ref_type') == 'NATURAL' or column in map(str.lower, node.get('using_columns', ())):
            return True
    return False


def _replaces_points(call: Tree) -> bool:
    """Such a call expects a number as the file has it, and would remove the decimal point of a converted one."""
    operands = arguments(call)
    pattern = constant_of(operands[1]) if len(operands) > 1 else None
    if called_name(call) != 'regexp_replace' or not isinstance(pattern, str):
        return called_name(call) == 'replace' and pattern == '.'
    with scratch_database() as database:
        try:
            return bool(database.texts(f"SELECT 'found' WHERE regexp_extract('0.0', {literal(pattern)}) = '.'"))
        except DuckError:  # the compiler reports an invalid pattern
            return False


def _renames_by_position(node: Tree) -> bool:
    if column_aliases(node):
        return True
    if node.get('class') == 'STAR':
        return bool(node.get('columns') or node.get('rename_list'))
    is_positional = node.get('class') == 'POSITIONAL_REFERENCE' or node.get('type') in ('SET_OPERATION_NODE', 'PIVOT')
    return is_positional and not node.get(HAS_SAME_NAMES)
