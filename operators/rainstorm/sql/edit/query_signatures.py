"""Computes the signatures of one generated statement from its syntax tree (`signatures.py`).

Which rows there are depends only on the columns that conditions, keys and orders read. These keep the same rows,
and their column `page` has the same signature:

    SELECT page FROM t QUALIFY row_number() OVER (PARTITION BY id) = 1
    SELECT page, sdk FROM t QUALIFY row_number() OVER (PARTITION BY id) = 1
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from typing import Any

from ..._dataclass import replace
from ..duckdb.functions import AGGREGATES
from ..duckdb.syntax import Syntax, Tree, conjuncts, function_name, walk
from ..duckdb.text import identifier, with_retractions
from .signed_rows import ARRIVAL, NO_COLUMNS, OTHERS, Column, Condition, Rows, digest, passed_on, shared_parts

_IGNORED_MEMBERS = ('query_location', 'query_location_length', 'alias')
_CLAUSES = ('group_expressions', 'group_sets', 'having', 'qualify', 'modifiers', 'sample', 'aggregate_handling')
_UNNESTING = ('unnest', 'unlist')


def statement_tree(syntax: Syntax, query: str) -> Tree:
    """Parses a generated statement. Each parameter becomes a name that begins with $."""
    # A parameter's name stands between two NUL characters, so every second part is one.
    parts = with_retractions(query, are_possible=True).split('\0')
    parts[1::2] = [identifier(f'${name}') for name in parts[1::2]]
    return syntax.parse(''.join(parts))


class QuerySignatures(ABC):
    """`functions` has the digest of each Python function."""

    def __init__(self, syntax: Syntax, functions: Mapping[str, str]) -> None:
        self._syntax = syntax
        self._functions = functions
        self._trees: dict[str, Tree] = {}
        self._netting = self._value(syntax.expression('sum(w) <> 0'), NO_COLUMNS)

    @abstractmethod
    def _named(self, name: str) -> Rows:
        """The rows of a store or a batch."""

    def _rows_of(self, query: str) -> Rows:
        return self._query(self._tree(query))

    def _tree(self, query: str) -> Tree:
        if query not in self._trees:
            self._trees[query] = statement_tree(self._syntax, query)
        return self._trees[query]

    def _query(self, node: Tree) -> Rows:
        if node['cte_map']['map'] or node['type'] not in ('SELECT_NODE', 'SET_OPERATION_NODE'):
            return Rows.opaque(self._literally(node))
        if node['type'] == 'SELECT_NODE':
            return self._select(node)
        parts = [self._query(child) for child in node['children']]
        if node['setop_type'] in ('UNION', 'UNION_BY_NAME') and node['setop_all'] and not node['modifiers']:
            if not any(column.name == OTHERS for part in parts for column in part.columns):
                return _union(parts, is_by_name=node['setop_type'] == 'UNION_BY_NAME')
        source = digest(self._literally({**node, 'children': []}), [part.whole for part in parts])
        return Rows.opaque(source, [column.name for column in parts[0].columns])

    def _select(self, node: Tree) -> Rows:
        rows = self._table(node['from_table'], NO_COLUMNS)
        filters = [] if _only_skips_unchanged(node) else conjuncts(node['where_clause'])
        tests = [self._condition(test, rows) for test in filters]
        rows = replace(rows, conditions=rows.conditions.union(tests))
        selected = []
        for item in node['select_list']:
            selected += self._selected(item, rows)
        if self._only_nets(node):
            kept = [Column('', column.name, rows.value(column.name)) for column in selected]
            return replace(rows, columns=tuple(kept))
        if _is_irregular(node):
            source = digest(rows.selection, selected, self._value([node[name] for name in _CLAUSES], rows))
            return replace(Rows.opaque(source, [column.name for column in selected]), is_unshared=rows.is_unshared)
        if _groups(node):
            return self._grouped(node, rows, selected)
        return replace(self._shaped(node, rows, selected), columns=tuple(selected))

    def _shaped(self, node: Tree, rows: Rows, selected: Sequence[Column]) -> Rows:
        """Applies unnest(), QUALIFY and ORDER BY. A window function has the earlier filters in its own signature."""
        effects = []
        if unnested := _unnested(node):
            effects.append(digest('unnest', self._value(unnested, rows)))
        if node['qualify']:
            scope = replace(rows, columns=(*rows.columns, *selected))
            effects.append(digest('qualify', self._value(node['qualify'], scope)))
        for modifier in node['modifiers']:
            scope = replace(rows, columns=(*selected, *rows.columns))
            effects.append(digest('order', self._order(modifier['orders'], scope)))
        return replace(rows, source=digest(rows.source, effects)) if effects else rows

    def _grouped(self, node: Tree, rows: Rows, selected: Sequence[Column]) -> Rows:
        """The groups depend on their keys, but not on the aggregates."""
        scope = replace(rows, columns=(*rows.columns, *selected))
        keys = []
        for key in node['group_expressions']:
            text = self._syntax.text(key) if key['class'] == 'CONSTANT' else ''
            keys.append(selected[int(text) - 1].value if text.isdecimal() else self._value(key, scope))
        source = digest(rows.selection, keys, node['group_sets'], self._value(node['having'], scope))
        found = tuple(column._replace(value=digest(source, column.value)) for column in selected)
        return Rows(source, found, is_aggregated=True, is_unshared=rows.is_unshared)

    def _order(self, terms: Sequence[Tree], rows: Rows) -> list[str]:
        """The terms that count. Those after the order of arrival are the compiler's, and name every column."""
        found = []
        for term in terms:
            found.append(self._value(term, rows))
            if self._value(term['expression'], rows).startswith(ARRIVAL):
                break
        return found

    def _only_nets(self, node: Tree) -> bool:
        """Whether a SELECT only merges equal rows (`text.consolidated`), which does not change what they mean."""
        *kept, weight = node['select_list']
        if not node['having'] or self._value(node['having'], NO_COLUMNS) != self._netting:
            return False
        return weight['alias'] == 'w' and all(item['class'] == 'COLUMN_REF' and not item['alias'] for item in kept)

    def _condition(self, test: Tree, rows: Rows) -> Condition:
        choices = test['children'] if test['type'] == 'CONJUNCTION_OR' else [test]
        alternatives = set()
        for choice in choices:
            tests = frozenset(self._value(part, rows) for part in conjuncts(choice))
            alternatives.add(tests)
        return frozenset(alternatives)

    def _selected(self, item: Tree, rows: Rows) -> list[Column]:
        """The columns that one item of a select list gives."""
        if item['class'] != 'STAR':
            name = item['alias'] or item.get('column_names', [''])[-1]
            is_arrival = any(node.get('column_names') == ['$arrived'] for node in walk(item))
            return [Column('', name, (ARRIVAL if is_arrival else '') + self._value(item, rows))]
        if any(item[name] for name in ('relation_name', 'columns', 'qualified_exclude_list', 'rename_list')):
            return [Column('', OTHERS, digest(self._literally(item), rows.whole))]
        replacements = {entry['key']: self._value(entry['value'], rows) for entry in item['replace_list']}
        found = []
        for _, name, value in rows.columns:
            if name == OTHERS and (replacements or item['exclude_list']):
                value = digest(value, replacements, item['exclude_list'])
            if name not in item['exclude_list']:
                found.append(Column('', name, replacements.get(name, value)))
        return found

    def _table(self, table: Tree, outer: Rows) -> Rows:
        """The rows of an item of a FROM clause. `outer` has the columns that a lateral function may read."""
        if table['type'] == 'JOIN':
            return self._join(table)
        if table['type'] == 'SUBQUERY' and not table['sample']:
            rows = self._query(table['subquery']['node'])
        elif table['type'] == 'BASE_TABLE' and not table['sample']:
            rows = self._named(table['table_name'])
        else:
            rows = Rows.opaque(self._value({**table, 'column_name_alias': []}, outer))
        aliases = table.get('column_name_alias', [])
        renames_unknown_columns = any(column.name == OTHERS for column in rows.columns[: len(aliases)])
        if renames_unknown_columns:
            rows = Rows.opaque(rows.whole, [*aliases, OTHERS])
        renamed = []
        for position, column in enumerate(rows.columns):
            name = aliases[position] if position < len(aliases) else column.name
            renamed.append(Column(table['alias'], name, column.value))
        return replace(rows, columns=tuple(renamed))

    def _join(self, table: Tree) -> Rows:
        """The rows of a join. Left columns keep their signatures, and right ones depend on both sides."""
        kind = table['join_type']
        left = self._table(table['left'], NO_COLUMNS)
        if kind == 'SEMI' and table['using_columns'] == ['h']:  # `text.with_keys_of` only saves work
            return left
        right = self._table(table['right'], left)
        if table['using_columns']:
            return Rows.opaque(digest(kind, table['ref_type'], table['using_columns'], left.whole, right.whole))
        if kind not in ('INNER', 'LEFT', 'SEMI', 'ANTI'):  # only these allow a filter before or after the join
            left = Rows(left.selection, left.columns, is_aggregated=left.is_aggregated)
        sides = digest(left.source, right.selection)
        added = [column._replace(value=passed_on(sides, [column.value])) for column in right.columns]
        both = replace(left, columns=(*left.columns, *added), is_aggregated=left.is_aggregated or right.is_aggregated)
        source = digest(sides, kind, table['ref_type'], self._value(table['condition'], both))
        return replace(left if kind in ('SEMI', 'ANTI') else both, source=source, is_cycle=False)

    def _value(self, tree: Any, rows: Rows) -> str:
        """The signature of an expression over `rows`, whatever names it uses for their columns."""
        if isinstance(tree, list):
            return str([self._value(item, rows) for item in tree])
        if not isinstance(tree, dict):
            return repr(tree)
        if tree.get('class') == 'COLUMN_REF':
            return rows.value(*tree['column_names'])
        if tree.get('class') in ('SUBQUERY', 'STAR', 'POSITIONAL_REFERENCE') or 'cte_map' in tree:
            return digest(self._literally(tree), rows.whole)
        if tree.get('class') == 'WINDOW':
            call = self._value({name: member for name, member in tree.items() if name not in ('class', 'orders')}, rows)
            return digest(call, self._order(tree['orders'], rows), rows.selection)
        members = {name: self._value(member, rows) for name, member in tree.items() if name not in _IGNORED_MEMBERS}
        return digest(members, self._code_of(tree))

    def _literally(self, tree: Any) -> str:
        """The signature of a tree that is not understood. Only its tables are resolved."""
        if isinstance(tree, list):
            return digest([self._literally(item) for item in tree])
        if not isinstance(tree, dict):
            return repr(tree)
        if tree.get('type') == 'BASE_TABLE':
            return digest(self._named(tree['table_name']).whole, tree['alias'], tree['column_name_alias'])
        members = {name: self._literally(member) for name, member in tree.items() if 'query_location' not in name}
        return digest(members, self._code_of(tree))

    def _code_of(self, call: Tree) -> str | None:
        """The digest of a Python function."""
        called = function_name(call)
        for name, code in self._functions.items():
            if name.lower() == called:
                return code
        return None


def _union(parts: Sequence[Rows], is_by_name: bool) -> Rows:
    """The rows of a UNION ALL, whose columns are all known."""
    names = [column.name for column in parts[0].columns]
    if is_by_name:
        names = list(dict.fromkeys(column.name for part in parts for column in part.columns))
    parts = shared_parts(parts)
    source = digest('union', [part.selection for part in parts])
    found = []
    for position, name in enumerate(names):
        values = [_value_in(part, name if is_by_name else position, name) for part in parts]
        found.append(Column('', name, values[0] if len(parts) == 1 else passed_on(source, values)))
    if len(parts) == 1:
        return replace(parts[0], columns=tuple(found))
    is_aggregated = any(part.is_aggregated for part in parts)
    return Rows(source, tuple(found), is_aggregated=is_aggregated, is_unshared=parts[0].is_unshared)


def _value_in(part: Rows, wanted: str | int, name: str) -> str:
    """What a part gives the column `name` of a union, which is matched by its name or position."""
    if isinstance(wanted, int):
        value = part.columns[wanted].value
    else:
        value = next((column.value for column in part.columns if column.name == wanted), 'null')
    # A store that retracts its own rows copies each column to itself, wherever that is.
    return 'itself' if part.is_cycle and value == digest(part.source, name) else value


def _only_skips_unchanged(select: Tree) -> bool:
    """Whether its filter is that of `Totals._result_changes`, which only omits changes that would cancel out."""
    test = select['where_clause']
    if not test or test['type'] != 'CONJUNCTION_OR' or select['select_list'][-1]['alias'] != 'w':
        return False
    first = test['children'][0]
    return bool(first['type'] == 'COMPARE_DISTINCT_FROM' and first['left'].get('column_names') == ['old0'])


def _groups(select: Tree) -> bool:
    calls = (node for node in walk(select['select_list']) if node.get('class') != 'WINDOW')
    has_aggregate = any(function_name(call) in AGGREGATES for call in calls)
    return bool(has_aggregate or select['group_expressions'] or select['group_sets'] or select['having'])


def _unnested(select: Tree) -> list[Tree]:
    """The calls of unnest(). The `copy` of `text.expanded` only spells out a weight."""
    items = [item for item in select['select_list'] if item['alias'] != 'copy']
    return [node for node in walk(items) if function_name(node) in _UNNESTING]


def _is_irregular(select: Tree) -> bool:
    """Whether the rows of a SELECT may depend on all of its columns, as with DISTINCT or GROUP BY ALL."""
    if select['sample'] or select['aggregate_handling'] != 'STANDARD_HANDLING':
        return True
    for modifier in select['modifiers']:
        if modifier['type'] != 'ORDER_MODIFIER':
            return True
        if any(term['expression']['class'] in ('CONSTANT', 'STAR') for term in modifier['orders']):
            return True
    return _groups(select) and bool(select['qualify'] or select['modifiers'] or _unnested(select))
