"""Rewrites an expression so that DuckDB treats PostgreSQL's values in it as PostgreSQL does.

It works from the operands upwards. Each gives a `Value`: its new tree and its *meaning*, such as "text that is a
`citext`" (`../meaning.py`). If `mail` is such a column, `coalesce(mail, '')` passes the meaning on, and `mail = 'A'`
becomes `lower(mail) = lower('A')`. This file has a method for each class of node. The rules for each meaning are in
`comparisons.py`, `numbers.py` and `calls.py`.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ..._dataclass import replace
from ..duckdb.functions import AGGREGATE_MACROS, AGGREGATES
from ..duckdb.syntax import Tree, arguments, function_name, replaced, walk
from .calls import Calls
from .comparisons import Comparisons
from .scopes import Column, Scope
from .trees import Untranslatable, defined, identity, reads_columns, reference
from .values import COMPARES, Value, meanings_of, trees_of

# A translated query, and its columns.
Result = tuple[Tree, list[Column]]
# These aggregate the values that WITHIN GROUP orders them by, so no sort key can replace those.
_ORDERED_SETS = ('quantile_disc', 'quantile_cont', 'mode')


def is_aggregate(node: Tree) -> bool:
    return function_name(node) in AGGREGATES or function_name(node) in AGGREGATE_MACROS


class Expressions:
    """`query` translates a subquery. `traced` receives the translation of each expression, by the `id` of its node."""

    def __init__(
        self, comparisons: Comparisons, query: Callable[[Tree, Scope], Result], traced: dict[int, Tree] | None = None
    ) -> None:
        self._traced = traced
        self._query = query
        self._comparisons = comparisons
        self._calls = Calls(comparisons)
        self._trees = comparisons.trees
        self._numbers = comparisons.numbers

    def value(self, node: Tree, scope: Scope) -> Value:
        if node['class'] in ('STAR', 'POSITIONAL_REFERENCE'):
            raise Untranslatable('a star or a position in an expression')
        rules = {
            'COLUMN_REF': self._column,
            'COMPARISON': self._comparison,
            'BETWEEN': self._comparison,
            'OPERATOR': self._operator,
            'CASE': self._case,
            'CAST': self._cast,
            'COLLATE': self._cast,
            'FUNCTION': self._call,
            'WINDOW': self._call,
            'LAMBDA': self._lambda,
            'SUBQUERY': self._subquery,
        }
        value = rules.get(node['class'], self._other)(node, scope)
        self.trace(node, value)
        if scope.grouped and value.kind == 'citext' and identity(value.tree) in scope.grouped:
            return value.of(self._trees.expression('min(c0)', value.tree))  # one spelling stands for the group
        return value

    def trace(self, node: Tree, value: Value) -> None:
        if self._traced is not None:
            self._traced[id(node)] = value.tree

    def values(self, nodes: Sequence[Tree], scope: Scope) -> list[Value]:
        return [self.value(node, scope) for node in nodes]

    def number(self, node: Tree, scope: Scope) -> Tree:
        """Translates an expression for a place that has no rule, so a 'numeric' must not stay text."""
        return self._numbers.number(self.value(node, scope)).tree

    def _column(self, node: Tree, scope: Scope) -> Value:
        names = node['column_names']
        found = scope.find(names)
        if found is None:
            return Value(node)
        column, length = found
        if length != len(names):  # The remaining names select a field of the column.
            meaning = column.value.meaning
            return Value(node, meaning and replace(meaning, kind='text'), column.value.origins)
        tree = column.value.tree
        if tree['class'] == 'COLUMN_REF' and column.table:
            return column.value.of({**tree, **node})  # It keeps the user's spelling and position.
        return column.value.of({**tree, 'alias': node.get('alias', '')})

    def _comparison(self, node: Tree, scope: Scope) -> Value:
        names = ('left', 'right') if 'left' in node else ('input', 'lower', 'upper')
        is_order = 'THAN' in node['type'] or node['class'] == 'BETWEEN'
        trees = self._comparisons.compared([self.value(node[name], scope) for name in names], is_order)
        return Value({**node, **dict(zip(names, trees))})

    def _operator(self, node: Tree, scope: Scope) -> Value:
        kind = node['type']
        values = self.values(node['children'], scope)
        first = values[0] if values else Value(node)

        def built(operands: Sequence[Value]) -> Tree:
            return {**node, 'children': trees_of(operands)}

        if kind in ('COMPARE_IN', 'COMPARE_NOT_IN'):
            return Value({**node, 'children': self._comparisons.compared(values, is_order=False)})
        if kind in ('OPERATOR_COALESCE', 'ARRAY_CONSTRUCTOR') and values:
            united = self._comparisons.united(values)
            return united[0].of(built(united), depth=1 if kind == 'ARRAY_CONSTRUCTOR' else 0)
        if kind in ('OPERATOR_IS_NULL', 'OPERATOR_IS_NOT_NULL', 'GROUPING_FUNCTION'):
            return Value(built(values))
        if kind == 'OPERATOR_TRY' or (kind in ('ARRAY_EXTRACT', 'ARRAY_SLICE') and first.depth):
            subscripts = map(self._numbers.number, values[1:])
            return first.of(built([first, *subscripts]), depth=-1 if kind == 'ARRAY_EXTRACT' else 0)
        values = [self._numbers.number(value) for value in values]
        return self._calls.result(built(values), values)

    def _case(self, node: Tree, scope: Scope) -> Value:
        branches = [check['then_expr'] for check in node['case_checks']]
        values = self.values([*branches, node['else_expr']], scope)
        *results, default = self._comparisons.united(values)
        checks = []
        for check, result in zip(node['case_checks'], results):
            condition = self.number(check['when_expr'], scope)
            checks.append({**check, 'when_expr': condition, 'then_expr': result.tree})
        return default.of({**node, 'case_checks': checks, 'else_expr': default.tree})

    def _cast(self, node: Tree, scope: Scope) -> Value:
        """CAST or COLLATE, which ends most meanings. A 'numeric' is cast from its text, so all its digits count."""
        value = self.value(node['child'], scope)
        tree = {**node, 'child': value.tree}
        meaning = value.meaning
        is_kept = meaning is not None and (meaning.collation or meaning.text_collation or meaning.is_number)
        if meaning is None or node['class'] == 'COLLATE' or not is_kept:
            return Value(tree)
        return self._calls.result(tree, [replace(value, meaning=replace(meaning, arithmetic=''))])

    def _call(self, node: Tree, scope: Scope) -> Value:
        if is_aggregate(node):  # its arguments read the rows before they are grouped
            scope = replace(scope, grouped=frozenset(), prefers_aliases=False)
        values = self.values(arguments(node), scope)
        call = dict(node)
        for part in ('filter', 'filter_expr', 'start_expr', 'end_expr', 'offset_expr', 'default_expr'):
            if node.get(part):
                call[part] = self.number(node[part], scope)
        if node['class'] == 'WINDOW':
            call['partitions'] = []
            for partition in node['partitions']:
                key = self._comparisons.equality_key(self.value(partition, scope))
                call['partitions'].append(key)
            # A frame such as RANGE 5 PRECEDING computes with the value by which it sorts.
            has_distance = any('EXPR' in node[end] and 'RANGE' in node[end] for end in ('start', 'end'))
            call['orders'] = self._orders(node['orders'], scope, is_by_value=has_distance)
            call['arg_orders'] = self._orders(node['arg_orders'], scope, is_by_value=False)
        else:
            is_by_value = node['distinct'] or function_name(node) in _ORDERED_SETS
            orders = self._orders(node['order_bys']['orders'], scope, is_by_value, function_name(node))
            call['order_bys'] = {**node['order_bys'], 'orders': orders}
            if node['distinct'] and orders:  # With DISTINCT, DuckDB requires the sort keys to equal the arguments.
                values = [self._numbers.number(value) for value in values]
        return self._calls.call(call, values)

    def _orders(self, orders: Sequence[Tree], scope: Scope, is_by_value: bool, function: str = '') -> list[Tree]:
        """Translates an ORDER BY in a call. With `is_by_value`, no key can stand in for a value."""
        translated = []
        for order in orders:
            value = self.value(order['expression'], scope)
            if is_by_value and value.meaning is not None and not value.meaning.is_number:
                self._calls.sorts_itself(value, function)
            key = self._numbers.number(value).tree if is_by_value else self._comparisons.order_key(value)
            translated.append({**order, 'expression': key})
        return translated

    def _lambda(self, node: Tree, scope: Scope) -> Value:
        if node['syntax_type'] == 'SINGLE_ARROW' and node['expr']['class'] == 'CONSTANT':  # JSON's `doc -> 'name'`
            value = self.value(node['lhs'], scope)
            tree = {**node, 'lhs': value.tree}
            return value.of(tree) if value.kind == 'json' else Value(tree)
        names = [part['column_names'][-1] for part in walk(node['lhs']) if part.get('class') == 'COLUMN_REF']
        parameters = [Column('', name, Value(reference(name))) for name in names]
        return Value({**node, 'expr': self.number(node['expr'], scope.inner(parameters))})

    def _subquery(self, node: Tree, scope: Scope) -> Value:
        query, columns = self._query(node['subquery']['node'], scope)
        first = columns[0].value
        is_scalar = node['subquery_type'] == 'SCALAR'
        tree = {**node, 'subquery': {**node['subquery'], 'node': query}}
        tree = defined(tree, self._trees.define(first.tree if is_scalar else 'BOOLEAN'))
        if node['subquery_type'] != 'ANY':
            return first.of(tree) if is_scalar else Value(tree)
        return self._quantified(node, tree, [column.value for column in columns], scope)

    def _quantified(self, node: Tree, tree: Tree, columns: Sequence[Value], scope: Scope) -> Value:
        """IN, ANY or ALL. `tree` is `node` with its subquery translated, which gives `columns`."""
        left = self.value(node['child'], scope)
        if len(columns) > 1 and meanings_of([left, *columns]):
            return self._row_in(tree, left, columns)
        first = columns[0]
        right = first.of(defined(reference('item'), self._trees.define(first.tree)))
        if left.kind in ('citext', 'char') and first.meaning is None:
            if not reads_columns(node['subquery']['node']):  # as in = ANY (['a', 'b'])
                self._comparisons.findings.differs(left, COMPARES)
        is_order = 'THAN' in node['comparison_type']
        left_key, right_key = self._comparisons.compared([left, right], is_order)
        query = tree['subquery']['node']
        if right_key is not right.tree:  # the subquery must return keys too
            template = self._trees.query('SELECT 1 FROM (SELECT 1) AS items(item)')
            query = selecting(template, [right_key], query)
        return Value({**tree, 'child': left_key, 'subquery': {**node['subquery'], 'node': query}})

    def _row_in(self, tree: Tree, row: Value, columns: Sequence[Value]) -> Value:
        """`(a, b) IN (SELECT ...)`, whose fields cannot be given keys."""
        if any(value.kind == 'numeric' for value in columns):
            raise Untranslatable('a comparison of rows')
        for value in (row, *columns):
            self._comparisons.require_exact(value)
        return Value({**tree, 'child': row.tree})

    def _other(self, node: Tree, scope: Scope) -> Value:
        def operand(part: Tree) -> Tree | None:
            return self.number(part, scope) if 'class' in part and part is not node else None

        return Value(replaced(node, operand))


def selecting(template: Tree, items: Sequence[Tree], query: Tree) -> Tree:
    """A SELECT from a subquery, with these items and this subquery."""
    table = template['from_table']
    subquery = {**table['subquery'], 'node': query}
    return {**template, 'select_list': list(items), 'from_table': {**table, 'subquery': subquery}}
