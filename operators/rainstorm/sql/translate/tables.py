"""Translates a FROM clause, and lists its columns with what they mean in PostgreSQL.

To *translate* is to rewrite a syntax tree so that DuckDB treats PostgreSQL's values as PostgreSQL does
(`translation.py`). If `mail` is a `citext`, `a JOIN b USING (mail)` becomes
`a JOIN b ON lower(a.mail) = lower(b.mail)`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from itertools import count

from ..._dataclass import replace
from ..duckdb.syntax import Tree, arguments, function_name
from ..duckdb.text import columns as numbered
from ..duckdb.text import distinct_names
from .comparisons import Comparisons
from .expressions import Expressions, Result
from .scopes import Column, Scope, visible_column
from .trees import Untranslatable, defined, reference
from .values import Value, meanings_of, trees_of

_JSON_COLUMNS = tuple('key value type atom id parent fullkey path'.split())


class Tables:
    """`inputs` has the columns of each table of the query. `query` translates a subquery."""

    def __init__(
        self,
        comparisons: Comparisons,
        expressions: Expressions,
        inputs: Mapping[str, Sequence[Column]],
        query: Callable[[Tree, Scope], Result],
    ) -> None:
        self._comparisons = comparisons
        self._expressions = expressions
        self._inputs = inputs
        self._query = query
        self._trees = comparisons.trees
        self._subquery_numbers = count()

    def table(self, node: Tree, scope: Scope) -> Result:
        kind = node['type']
        if kind == 'EMPTY':
            return node, []
        if kind == 'JOIN':
            return self._join(node, scope)
        if kind == 'BASE_TABLE':
            name = node['table_name']
            columns = scope.tables.get(name.lower()) or self._inputs.get(name)
            if columns is None:
                raise Untranslatable('this kind of table')
            return node, self._read(node['alias'] or name, node, columns)
        if kind == 'SUBQUERY':
            query, columns = self._query(node['subquery']['node'], scope)
            # It needs a name, because an expanded star names each column by its table.
            alias = node['alias'] or f'__subquery{next(self._subquery_numbers)}'
            table = {**node, 'alias': alias, 'subquery': {**node['subquery'], 'node': query}}
            return table, self._read(alias, node, columns)
        if kind == 'TABLE_FUNCTION':
            return self._function(node, scope)
        if kind == 'EXPRESSION_LIST':
            return node, self._read(node['alias'], node, self._constants(node['values'], scope))
        raise Untranslatable(f'{kind.partition("_")[0]} in FROM')

    def _constants(self, rows: Sequence[Sequence[Tree]], scope: Scope) -> list[Column]:
        """The columns of VALUES. Each has the type that is common to its rows."""
        values_by_column = [self._expressions.values(cells, scope) for cells in zip(*rows)]
        columns = []
        for position, values in enumerate(values_by_column):
            if meanings_of(values):
                raise Untranslatable('columns in VALUES')
            common = self._trees.of_common_type(trees_of(values))
            columns.append(Column('', f'col{position}', Value(common)))
        return columns

    def _read(self, alias: str, node: Tree, columns: Sequence[Column]) -> list[Column]:
        """The columns as the query sees them. `AS alias(a, b)` renames the first two."""
        given_names = node.get('column_name_alias') or []
        own_names = [column.name for column in columns[len(given_names) :]]
        names = distinct_names([*given_names, *own_names])
        read = []
        for name, column in zip(names, columns):
            tree = defined(reference(alias, name), self._trees.define(column.value.tree))
            read.append(Column(alias, name, column.value.of(tree)))
        return read

    def _function(self, node: Tree, scope: Scope) -> Result:
        name = function_name(node['function'])
        value = self._expressions.value(node['function'], scope)
        unknown = Value(defined(reference(name), self._trees.define('')))
        if name in ('json_each', 'json_tree'):
            columns = [Column('', field, unknown) for field in _JSON_COLUMNS]
        elif name in ('range', 'generate_series'):
            columns = [Column('', name, Value(self._trees.expression('unnest(c0)', value.tree)))]
        elif name == 'unnest' and len(arguments(node['function'])) == 1:
            columns = [Column('', name, value)]
        else:
            raise Untranslatable(f'{name}() in FROM')
        if node['with_ordinality'] == 'WITH_ORDINALITY':
            columns.append(Column('', 'ordinality', Value(self._trees.expression('1::BIGINT'))))
        return {**node, 'function': value.tree}, self._read(node['alias'] or name, node, columns)

    def _join(self, node: Tree, scope: Scope) -> Result:
        left, left_columns = self.table(node['left'], scope)
        # The right side may be lateral, and read the left one.
        right, right_columns = self.table(node['right'], scope.inner(left_columns))
        join = {**node, 'left': left, 'right': right}
        if node['ref_type'] == 'NATURAL':
            right_names = set(_visible_names(right_columns))
            shared = [name for name in _visible_names(left_columns) if name in right_names]
        else:
            shared = [name.lower() for name in node['using_columns']]
        if shared:
            join, left_columns, right_columns = self._using(join, shared, left_columns, right_columns)
        elif node['condition']:
            both_sides = scope.inner(left_columns + right_columns)
            join['condition'] = self._expressions.number(node['condition'], both_sides)
        if node['join_type'] in ('SEMI', 'ANTI'):
            return join, left_columns
        return join, left_columns + right_columns

    def _using(
        self, join: Tree, shared: Sequence[str], left_columns: list[Column], right_columns: list[Column]
    ) -> tuple[Tree, list[Column], list[Column]]:
        """Turns USING into ON, so that keys can be compared. Each pair of columns is hidden behind a merged one."""
        conditions = []
        for name in shared:
            left = visible_column(left_columns, name)
            right = visible_column(right_columns, name)
            if left is None or right is None:
                raise Untranslatable('an unknown column in USING')
            is_order = join['ref_type'] == 'ASOF' and name == shared[-1]  # its last column is the inequality
            keys = self._comparisons.compared([left.value, right.value], is_order)
            conditions.append(self._trees.expression('c0 >= c1' if is_order else 'c0 = c1', *keys))

            merged = Column('', left.name, self._merged(join['join_type'], left.value, right.value))
            place = left_columns.index(left)
            left_columns = _with_hidden(left_columns, left)
            left_columns.insert(place, merged)
            right_columns = _with_hidden(right_columns, right)
        condition = self._trees.expression(' AND '.join(numbered(len(conditions))), *conditions)
        kind = 'REGULAR' if join['ref_type'] == 'NATURAL' else join['ref_type']
        join = {**join, 'using_columns': [], 'condition': condition, 'ref_type': kind}
        return join, left_columns, right_columns

    def _merged(self, join_type: str, left: Value, right: Value) -> Value:
        """A column of USING has its value from the side that the join does not fill with nulls."""
        if join_type in ('FULL', 'OUTER'):
            left, right = self._comparisons.united([left, right])
            return left.of(self._trees.expression('coalesce(c0, c1)', left.tree, right.tree))
        return right if join_type == 'RIGHT' else left


def _visible_names(columns: Sequence[Column]) -> list[str]:
    return [column.name.lower() for column in columns if not column.is_hidden]


def _with_hidden(columns: Sequence[Column], hidden: Column) -> list[Column]:
    return [replace(column, is_hidden=True) if column is hidden else column for column in columns]
