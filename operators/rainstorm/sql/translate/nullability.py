"""Finds the columns of a query that are never null, from the query as it was written.

It starts from the tables' NOT NULL columns, and follows them through each clause. `WHERE x > 0` rules out a null x, for
example, and a LEFT JOIN makes its right side nullable. Whatever it does not understand may be null.

No result depends on this. It only chooses between a primary key and a unique constraint for a sink, and silences a
warning about the order of nulls. So a table's NOT NULL may be dropped while the query runs.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ..._dataclass import dataclass, replace
from ..duckdb.syntax import Tree, arguments, case_results, conjuncts, constant_of, ctes_of, function_name, walk
from ..duckdb.text import distinct_names
from ..plan import Table
from .trees import literal_of

_ALWAYS_SET = frozenset('count count_star row_number rank dense_rank concat'.split())
# These are null only if an argument is.
_TOTAL = frozenset(
    '+ - * || abs ceil floor round lower upper trim ltrim rtrim left right substr substring replace split_part length '
    'md5 date_trunc date_part time_bucket strftime year quarter month week day hour minute to_microseconds'.split()
)
_DIVISIONS = ('/', '//', '%')
# These aggregates are not null if their argument is not, and their group has a row.
_OF_GROUPS = frozenset('sum min max avg'.split())
_NULL_TESTS = ('OPERATOR_IS_NULL', 'OPERATOR_IS_NOT_NULL', 'COMPARE_DISTINCT_FROM', 'COMPARE_NOT_DISTINCT_FROM')


@dataclass(frozen=True)
class _Column:
    """A column in scope, with its names in lower case."""

    table: str
    name: str
    is_never_null: bool
    # USING has merged it into another, so only its table's name reaches it.
    is_hidden: bool = False

    def has_name(self, reference: Tree) -> bool:
        names = [name.lower() for name in reference['column_names']]
        return names == [self.table, self.name] or (names == [self.name] and not self.is_hidden)


# The columns of each table, view or CTE that a query can name. None if they are unknown.
_Named = Mapping[str, 'Sequence[_Column] | None']


class Nullability:
    """Analyzes a query when it is created. `inputs` has each table by the name that the query has for it."""

    def __init__(self, query: Tree, inputs: Mapping[str, Table]) -> None:
        # Both have the ids of nodes.
        self._results: dict[int, Sequence[_Column] | None] = {}
        self._orders_without_nulls: set[int] = set()
        self._query(query, {name: _columns_of(table) for name, table in inputs.items()})

    def never_null(self, query: Tree, names: Sequence[str]) -> list[str]:
        """The result columns, called `names`, that are never null. `query` is the whole query or one of its CTEs."""
        columns = self._results.get(id(query))
        if columns is None or len(columns) != len(names):
            return []
        return [name for name, column in zip(names, columns) if column.is_never_null]

    def may_sort_nulls(self, order: Tree) -> bool:
        """Whether an item of any ORDER BY in the query may meet a null."""
        return id(order) not in self._orders_without_nulls

    def _query(self, node: Tree, named: _Named) -> Sequence[_Column] | None:
        for cte in ctes_of(node):
            defined = self._query(cte['value']['query_node'], named)
            named = {**named, cte['key'].lower(): _aliased(defined, '', cte['value']['aliases'])}
        columns = None
        if node['type'] == 'SELECT_NODE':
            columns = self._select(node, named)
        elif node['type'] == 'SET_OPERATION_NODE' and node['setop_type'] != 'UNION_BY_NAME':
            columns = _united([self._query(part, named) for part in node['children']])
            self._note_orders(node['modifiers'], _Expressions(columns or ()), columns or ())
        self._results[id(node)] = columns
        return columns

    def _select(self, node: Tree, named: _Named) -> Sequence[_Column] | None:
        clauses = [node[name] for name in ('select_list', 'where_clause', 'having', 'qualify', 'modifiers')]
        for part in walk(clauses):
            if part.get('class') == 'SUBQUERY' and id(part['subquery']['node']) not in self._results:
                self._query(part['subquery']['node'], named)
        source = self._table(node['from_table'], named)
        if source is None:
            return None
        source = _filtered(source, node['where_clause'])
        if len(node['group_sets']) > 1:  # a subtotal has nulls in place of the groups that it leaves out
            source = _optional(source)
        has_groups = bool(node['group_expressions']) or node['aggregate_handling'] == 'FORCE_AGGREGATES'
        expressions = _Expressions(source, has_groups)
        columns: list[_Column] = []
        for item in node['select_list']:
            selected = expressions.selected(item)
            if selected is None:
                return None
            columns += selected
        self._note_orders([node['select_list'], node['qualify']], expressions, ())
        self._note_orders(node['modifiers'], expressions, columns)
        return columns

    def _note_orders(self, clauses: Sequence[Tree], expressions: _Expressions, results: Sequence[_Column]) -> None:
        """Records the sort keys in `clauses` that are never null, apart from those of subqueries.

        A name or a position stands for one of `results`, if it can.
        """
        nested: set[int] = set()
        for part in walk(clauses):
            if part.get('class') == 'SUBQUERY':
                nested.update(map(id, walk(part)))
        for order in walk(clauses):
            if 'null_order' not in order or id(order) in nested:
                continue
            key = order['expression']
            position = constant_of(key)
            meant = results[position - 1 : position] if isinstance(position, int) else _found(results, key)
            is_never_null = _are_never_null(meant) if meant else expressions.is_never_null(key)
            if is_never_null:
                self._orders_without_nulls.add(id(order))

    def _table(self, node: Tree, named: _Named) -> Sequence[_Column] | None:
        if node['type'] == 'EMPTY':
            return []
        if node['type'] == 'JOIN':
            left = self._table(node['left'], named)
            right = self._table(node['right'], named)
            return None if left is None or right is None else _joined(node, left, right)
        if node['type'] == 'BASE_TABLE':
            columns = named.get(node['table_name'].lower())
            return _aliased(columns, node['alias'] or node['table_name'], node['column_name_alias'])
        if node['type'] == 'SUBQUERY':
            return _aliased(self._query(node['subquery']['node'], named), node['alias'], node['column_name_alias'])
        return None


@dataclass(frozen=True)
class _Expressions:
    """Judges the expressions of a SELECT over `columns`."""

    columns: Sequence[_Column]
    has_groups: bool = False

    def selected(self, item: Tree) -> Sequence[_Column] | None:
        """The result columns for an item of the select list."""
        if item['class'] != 'STAR':
            name = item.get('alias') or item.get('column_names', [''])[-1]
            return [_Column('', name.lower(), self.is_never_null(item))]
        if any(item[part] for part in ('columns', 'expr', 'rename_list', 'replace_list', 'qualified_exclude_list')):
            return None
        table = item['relation_name'].lower()
        excluded = {name.lower() for name in item['exclude_list']}
        starred = []
        for column in self.columns:
            is_included = column.table == table if table else not column.is_hidden
            if is_included and column.name not in excluded:
                starred.append(_Column('', column.name, column.is_never_null))
        return starred

    def is_never_null(self, node: Tree) -> bool:
        kind = node['class']
        if kind == 'CONSTANT':
            return literal_of(node)[0] != 'NULL_LITERAL'
        if kind == 'COLUMN_REF':
            return _are_never_null(_found(self.columns, node))
        if kind == 'CAST':
            return not node['try_cast'] and self.is_never_null(node['child'])
        if kind == 'CASE':
            return all(map(self.is_never_null, case_results(node)))
        if node['type'] == 'OPERATOR_COALESCE':
            return any(map(self.is_never_null, node['children']))
        if node['type'] in _NULL_TESTS:
            return True
        if kind == 'COMPARISON':
            return self.is_never_null(node['left']) and self.is_never_null(node['right'])
        if kind == 'WINDOW':
            return node['function_name'].lower() in _ALWAYS_SET
        return kind == 'FUNCTION' and self._is_call_never_null(node)

    def _is_call_never_null(self, call: Tree) -> bool:
        name = function_name(call)
        operands = arguments(call)
        if name in _ALWAYS_SET:
            return True
        has_nonzero_divisor = name in _DIVISIONS and bool(constant_of(operands[-1]))
        is_total = name in _TOTAL or has_nonzero_divisor
        has_rows = name in _OF_GROUPS and self.has_groups and not call['filter']
        return (is_total or has_rows) and all(map(self.is_never_null, operands))


def _columns_of(table: Table) -> list[_Column]:
    required = {*table.not_null, table.time}
    if table.changing and not table.has_null_keys:  # a row without its key is rejected
        required.update(table.key)
    spellings = zip(distinct_names(table.columns), table.columns)
    return [_Column('', spelled.lower(), name in required) for spelled, name in spellings]


def _found(columns: Sequence[_Column], node: Tree) -> list[_Column]:
    return [column for column in columns if node['class'] == 'COLUMN_REF' and column.has_name(node)]


def _are_never_null(columns: Sequence[_Column]) -> bool:
    return bool(columns) and all(column.is_never_null for column in columns)


def _aliased(columns: Sequence[_Column] | None, table: str, names: Sequence[str]) -> list[_Column] | None:
    if columns is None:
        return None
    all_names = [*names, *(column.name for column in columns[len(names) :])]
    return [_Column(table.lower(), name.lower(), column.is_never_null) for name, column in zip(all_names, columns)]


def _optional(columns: Sequence[_Column]) -> list[_Column]:
    return [replace(column, is_never_null=False) for column in columns]


def _united(parts: Sequence[Sequence[_Column] | None]) -> list[_Column] | None:
    known = [part for part in parts if part is not None]
    if len(known) < len(parts):
        return None
    return [replace(columns[0], is_never_null=_are_never_null(columns)) for columns in zip(*known)]


def _filtered(columns: Sequence[_Column], condition: Tree | None) -> list[_Column]:
    """The columns after a filter. A null passes neither IS NOT NULL nor a comparison."""
    required: list[_Column] = []
    for part in conjuncts(condition):
        if part['type'] in ('OPERATOR_IS_NOT_NULL', 'COMPARE_IN'):
            required += _found(columns, part['children'][0])
        elif part['class'] == 'COMPARISON' and part['type'] not in _NULL_TESTS:
            required += [*_found(columns, part['left']), *_found(columns, part['right'])]
    return [replace(column, is_never_null=True) if column in required else column for column in columns]


def _joined(join: Tree, left: Sequence[_Column], right: Sequence[_Column]) -> Sequence[_Column] | None:
    kind = join['join_type']
    if kind in ('SEMI', 'ANTI'):
        return left
    if join['ref_type'] in ('NATURAL', 'POSITIONAL'):
        return None
    shared = {name.lower() for name in join['using_columns']}
    columns = []
    for column in left:
        is_kept = column.is_never_null and kind in ('INNER', 'LEFT')
        is_matched = kind == 'INNER' and column.name in shared and not column.is_hidden
        columns.append(replace(column, is_never_null=is_kept or is_matched))
    for column in right if kind in ('INNER', 'RIGHT') else _optional(right):
        columns.append(replace(column, is_hidden=column.is_hidden or column.name in shared))
    return _filtered(columns, join['condition']) if kind == 'INNER' else columns
