"""Reads the optimized plan, which DuckDB prints as SQL with resolved names, and applies the rules.

Each clause turns one `Relation` into the next. In `SELECT k, sum(v) FROM t WHERE v > 0 GROUP BY k`, `from_clause.py`
gives the changes of t, `filtered` applies the condition, and `aggregate` adds the store for the sums.

Much of this file is about the order of rows, which stores do not keep. `shows_order` means that a later clause depends
on it, as `first(v)` does. The rows then carry hidden columns: their sort keys, and *tiebreakers* (`ties`), such as the
position in the input. These are *total* if no two rows agree in them. A *static* query, whose tables all end before it
runs, needs no tiebreakers.

To *lift* an aggregate or window call is to move it into an operator, and leave that operator's column in its place.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from ..duckdb.errors import UnreadablePlan
from ..duckdb.syntax import (
    Tree,
    arguments,
    column,
    column_index,
    columns_in,
    replaced,
    walk,
)
from ..duckdb.text import columns
from ..plan import LEVEL_COST
from . import rules, window_functions
from .aggregates import aggregate
from .builder import Builder
from .clock import filtered, with_outcomes
from .clock_calls import has_marker
from .frames import direction_of
from .from_clause import FromReader, NamedRows
from .join_order import is_lateral
from .lookups import Lookups
from .ordered_windows import first_of_each_key, ordered_window
from .picks import is_pick
from .relation import Relation, Step
from .scopes import name_of, references, resolved, scope_of
from .select_kinds import depends_on_order, has_window, is_aggregate, is_grouped, is_window, source_of_aggregate
from .sessions import gap_of, sessions, without_marker_casts
from .sliding import is_unnest
from .sorted_rows import Sorted
from .sources import with_view_time
from .spelling_keys import spelling_calls, with_spelling_key
from .ties import shows_ties, with_tiebreakers

_MODIFIERS = {'DISTINCT_MODIFIER', 'ORDER_MODIFIER', 'LIMIT_MODIFIER'}


def used_columns(plan: Tree, table: str) -> set[int]:
    """The positions of the columns that a plan reads from a table."""
    used = references(plan)
    positions: set[int] = set()
    for node in walk(plan):
        if node.get('type') == 'BASE_TABLE' and node['table_name'] == table:
            positions.update(n for n, name in enumerate(scope_of(node)) if name in used)
    return positions


class PlanReader:
    def __init__(
        self, builder: Builder, tables: Mapping[str, tuple[Relation, list[int]]], lookups: Lookups | None = None
    ) -> None:
        """`tables` has the changes of each input, in their order, and the positions in the table of their columns."""
        self._builder = builder
        self._syntax = builder.syntax
        self._from = FromReader(builder, tables, lookups, self.query)
        self._is_static = self._from.is_static
        self._aggregated: set[int] = set()  # the ids of the nodes that `source_of_aggregate` has found

    def query(self, node: Tree, wanted: Tree | None = None, shows_order: bool = False) -> Sorted:
        """The rows of a query. Those that fail `wanted`, a condition on its columns, may be left out.

        With `shows_order`, the result depends on their order. Over static tables, a UNION ALL then keeps it.
        Otherwise the rows have tiebreakers; see `ties.py`.
        """
        outer = dict(self._from.tables)
        for cte in node['cte_map']['map']:
            self._define(cte, node, shows_order)
        modifiers = {modifier['type']: modifier for modifier in node['modifiers']}
        shows_order = shows_order or (self._is_static and 'LIMIT_MODIFIER' in modifiers)
        is_set_operation = node['type'] == 'SET_OPERATION_NODE' and node['setop_type'] != 'UNION_BY_NAME'
        is_plain_select = node['type'] == 'SELECT_NODE' and not (node['sample'] or node['qualify'])
        if is_set_operation and modifiers.keys() <= {'LIMIT_MODIFIER'}:
            rows = self._set_operation(node, shows_order)
        elif is_plain_select and modifiers.keys() <= _MODIFIERS:
            rows = self._select(node, modifiers, None if modifiers else wanted, shows_order)
        else:
            raise UnreadablePlan('a recursive CTE' if node['type'] == 'RECURSIVE_CTE_NODE' else 'this kind of query')
        self._from.tables = outer
        return self._limit(rows, modifiers['LIMIT_MODIFIER']) if 'LIMIT_MODIFIER' in modifiers else rows

    def outputs(self, node: Tree, names: Sequence[str], shows_order: bool) -> list[Sorted]:
        """The rows of the CTEs with these names, which nothing else reads. The query itself is left out."""
        found = {}
        while True:
            for cte in node['cte_map']['map']:
                if cte['key'] in names:
                    found[cte['key']] = self._cte(cte, shows_order)
                else:
                    self._define(cte, node, shows_order)
            if len(found) == len(names):
                return [found[name] for name in names]
            if node.get('from_table', {}).get('type') != 'SUBQUERY':
                raise UnreadablePlan('these outputs')
            node = node['from_table']['subquery']['node']  # DuckDB nests each further CTE

    def _cte(self, cte: Tree, shows_order: bool) -> Sorted:
        with self._builder.notes.within(cte['key']):
            rows = self.query(cte['value']['query_node'], shows_order=shows_order)
        self._builder.notes.results[cte['key']] = rows.relation.labels[: rows.width]
        return rows

    def _define(self, cte: Tree, owner: Tree, shows_order: bool) -> None:
        """Reads a CTE of the query `owner`, and makes it available as a table."""
        is_ordered = not self._is_static and (shows_order or any(map(self._has_ties, walk(owner))))
        rows = self._cte(cte, is_ordered)
        timed = with_view_time(self._builder, cte['key'], rows.relation)
        shared = replace(rows, relation=self._builder.shared(timed))
        self._from.tables[cte['key']] = NamedRows(shared, list(range(rows.width)))

    def _set_operation(self, node: Tree, shows_order: bool) -> Sorted:
        kind = node['setop_type']
        keeps_duplicates = node['setop_all']
        if not (shows_order and kind == 'UNION' and keeps_duplicates):
            inputs = [self.query(child).unsorted() for child in node['children']]
            return Sorted(rules.set_operation(self._builder, kind, keeps_duplicates, inputs))
        parts = [self.query(child, shows_order=True) for child in node['children']]
        if not self._is_static:
            inputs = [self._with_one_tiebreaker(part) for part in parts]
            return Sorted(rules.set_operation(self._builder, kind, keeps_duplicates, inputs), ties=1)
        return self._in_order_of_parts(parts)

    def _in_order_of_parts(self, parts: list[Sorted]) -> Sorted:
        """A static UNION ALL that returns one part after the other, each in its own order."""
        directions: tuple[str, ...] = ('ASC',)  # the number of the part sorts first
        for part in parts:
            directions += part.directions
        relation = rules.concatenate_in_order(self._builder, [part.relation for part in parts], parts[0].width)
        tables: set[int | None] = set()
        for part in parts:
            has_own_order = part.directions and not part.is_stable
            if has_own_order:
                tables.update(term.table for term in part.relation.terms)
            tables.update(part.sorted_tables)
        return Sorted(relation, directions, is_stable=True, sorted_tables=frozenset(tables))

    def _with_one_tiebreaker(self, rows: Sorted) -> Relation:
        """Gives a part of a UNION ALL one tiebreaker of the type that all parts share: its row number, or null."""
        first = [f'c{n}' for n in rows.tiebreakers[:1]]
        is_number = self._builder.expression_types(rows.relation, first) == ['BIGINT']
        return rows.relation.then(Step((*columns(rows.width), first[0] if is_number else 'NULL::BIGINT')))

    def _has_ties(self, node: Tree) -> bool:
        """Whether a node is a SELECT whose own result can depend on the order of its rows."""
        if node.get('type') != 'SELECT_NODE':
            return False
        return any(map(shows_ties, walk([node['select_list'], node['having']]))) or self._is_distinct_on(node)

    def _is_distinct_on(self, node: Tree) -> bool:
        """Whether a SELECT has a DISTINCT ON that must choose a row, because it selects more than its targets."""
        targets: list[Tree] = []
        for modifier in node['modifiers']:
            targets += modifier.get('distinct_on_targets', ())
        if not targets:
            return False
        aliases: dict[tuple[str, ...], Tree] = {(selected['alias'],): selected for selected in node['select_list']}
        key = {self._syntax.text(aliases.get(name_of(target), target)) for target in targets}
        return any(self._syntax.text(selected) not in key for selected in node['select_list'])

    def _groups_batches(self, node: Tree) -> bool:
        """Whether a SELECT only groups rows that come straight from their batches. Its store keeps their order."""

        def reorders(part: Tree) -> bool:
            if part.get('type') == 'BASE_TABLE':
                return not self._from.is_append_only_input(part['table_name'])
            if part.get('type') == 'SET_OPERATION_NODE' and not (part['setop_type'] == 'UNION' and part['setop_all']):
                return True
            is_join = part.get('type') == 'JOIN' and not is_lateral(part)
            has_clause = bool(part.get('modifiers') or part.get('group_expressions'))
            return is_join or has_clause or is_aggregate(part) or is_window(part)

        is_plain = len(node['group_sets']) <= 1 and is_grouped(node)
        return is_plain and not has_marker(node) and not any(map(reorders, walk(node['from_table'])))

    def _input_shows_order(self, node: Tree, modifiers: dict[str, Tree], shows_order: bool) -> bool:
        """Whether the order of the rows in the FROM clause can affect the result."""
        selected = list(walk(node['select_list']))
        if self._is_static:
            is_reordered = modifiers.keys() - {'LIMIT_MODIFIER'} or is_grouped(node) or any(map(is_window, selected))
            return (shows_order and not is_reordered) or any(map(depends_on_order, selected))
        if self._has_ties(node):
            calls = filter(shows_ties, walk([node['select_list'], node['having']]))
            # A pick, such as arg_max, stores only its winning row, so it cannot rely on the order of its store.
            has_picks = self._builder.allows_final_rows and all(map(is_pick, calls))
            return has_picks or not self._groups_batches(node)
        return shows_order and not is_grouped(node) and 'DISTINCT_MODIFIER' not in modifiers

    def _select(self, node: Tree, modifiers: dict[str, Tree], wanted: Tree | None, shows_order: bool) -> Sorted:
        """Applies the clauses in SQL's order: FROM, WHERE, GROUP BY, window functions, the select list, DISTINCT."""
        is_ordered = self._input_shows_order(node, modifiers, shows_order)
        if self._builder.edition >= LEVEL_COST and (aggregated := source_of_aggregate(node)):
            self._aggregated.add(id(aggregated))
        source, scope = self._from.read(node['from_table'], references(node), node['where_clause'], is_ordered)
        orders = modifiers.get('ORDER_MODIFIER', {}).get('orders', [])
        targets = modifiers.get('DISTINCT_MODIFIER', {}).get('distinct_on_targets', [])
        is_distinct = 'DISTINCT_MODIFIER' in modifiers
        shown = len(node['select_list'])
        computed = _with_unselected(node['select_list'], orders, targets)
        outputs, having, groups = resolved([computed, node['having'], node['group_expressions']], scope)
        relation = filtered(self._builder, source.relation, resolved(node['where_clause'], scope))

        directions = tuple(map(direction_of, orders))
        is_stable = False
        if source.directions and any(map(depends_on_order, walk(outputs))):
            raise UnreadablePlan('a function that depends on the order of a subquery')
        ties = list(source.tiebreakers)
        is_total = source.is_total
        if groups or any(map(is_aggregate, walk([outputs, having]))):
            values = columns_in([part for part in walk([outputs, having]) if shows_ties(part)])
            order = _total(relation, ties, is_total, values) if is_ordered and not self._is_static else []
            relation, calls, outputs = self._aggregate(relation, groups, node['group_sets'], outputs, having, order)
            if len(node['group_sets']) <= 1:
                spellings = spelling_calls(self._syntax, node['from_table'], scope, groups, calls)
                relation, outputs = with_spelling_key(relation, outputs, spellings)
            # From here on the groups break ties, first those that follow the event time.
            ties = sorted(range(len(groups)), key=lambda n: n not in relation.floors)
            is_total = False
        elif not orders:
            # The order of the source survives, so its sort columns are passed on.
            outputs[shown:shown] = map(column, range(source.width, source.tiebreakers.start))
            directions = source.directions
            is_stable = source.is_stable

        if any(map(is_window, walk(outputs))):
            order = [] if self._is_static else _total(relation, ties, is_total, range(relation.width))
            relation, outputs = self._window(relation, outputs, wanted, order, id(node) in self._aggregated)

        keeps_ties = self._is_distinct_on(node) if is_distinct else shows_order
        tiebreakers = []
        if keeps_ties and not self._is_static:
            tiebreakers = [*map(column, ties), *self._item_numbers(outputs)]
        # The columns are now the select list, the sort keys, the tiebreakers and the targets of DISTINCT ON.
        first_target = len(outputs) - len(targets)
        outputs[first_target:first_target] = tiebreakers
        texts = [self._syntax.text(output) for output in outputs]
        relation, key = self._project(relation, outputs, texts, len(targets))
        is_total = bool(tiebreakers) and is_total and not any(map(is_unnest, walk(outputs)))
        rows = Sorted(relation, directions, is_stable, len(tiebreakers), is_total, source.sorted_tables)
        if is_distinct:
            rows = self._distinct(rows, key or list(range(shown)), texts, shown)
        return rows if shows_order else rows.without_tiebreakers()

    def _project(
        self, relation: Relation, outputs: list[Tree], texts: list[str], targets: int
    ) -> tuple[Relation, list[int]]:
        """Computes the outputs, and returns the positions of the last `targets`, which are those of DISTINCT ON.

        A target that equals an earlier output reuses its column.
        """
        first_target = len(outputs) - targets
        key = [texts.index(text) for text in texts[first_target:]]
        width = max(first_target, max(key, default=-1) + 1)
        relation, projected = with_outcomes(self._builder, relation, outputs[:width])
        return self._builder.project(relation, projected), key

    def _item_numbers(self, outputs: list[Tree]) -> list[Tree]:
        """For each list that `outputs` unnest, the position of the item."""
        lists = dict.fromkeys(self._syntax.text(arguments(part)[0]) for part in walk(outputs) if is_unnest(part))
        return [self._syntax.expression(f'unnest(range(len({items})))') for items in lists]

    def _distinct(self, rows: Sorted, key: list[int], texts: list[str], shown: int) -> Sorted:
        """DISTINCT, or DISTINCT ON the columns `key`.

        `texts` has the SQL of all columns, of which `shown` are selected.
        """
        relation = rows.relation
        order = [f'c{shown + n} {direction}' for n, direction in enumerate(rows.directions)]
        order += columns(rows.ties, shown + len(order))
        key_texts = {texts[n] for n in key}
        if key_texts.issuperset(texts):
            relation = rules.distinct(self._builder, relation)
            relation = replace(relation, keys=(*relation.keys, frozenset(key)))
        else:
            sorting = [ordering for ordering, text in zip(rows.order, texts[shown:]) if text not in key_texts]
            first = first_of_each_key(self._builder, relation, key, sorting, list(rows.tiebreakers))
            relation = first or rules.distinct_on(self._builder, relation, key, order)
        return replace(rows, relation=relation.pick(range(shown + len(order))))

    def _limit(self, rows: Sorted, modifier: Tree) -> Sorted:
        bounds = [modifier['limit'], modifier['offset']]
        if modifier['limit_type'] != 'ROW_COUNT' or references(bounds):
            raise UnreadablePlan('a LIMIT that is not a constant number of rows')
        limit_text, offset_text = (bound and self._syntax.evaluate(self._syntax.text(bound)) for bound in bounds)
        most = int(limit_text) if limit_text else None
        offset = int(offset_text or 0)
        relation = rows.relation
        if most is not None and rows.is_stable:
            relation = rules.limit_each_table(self._builder, relation, most + offset, rows.sorted_tables)
        order = list(rows.order)
        if rows.is_stable:
            order.append('row_number() OVER ()')
        return replace(rows, relation=rules.limit(self._builder, relation, order, most, offset))

    def _aggregate(
        self,
        relation: Relation,
        groups: list[Tree],
        sets: list[list[int]],
        outputs: list[Tree],
        having: Tree | None,
        ties: list[int],
    ) -> tuple[Relation, list[Tree], list[Tree]]:
        """Applies GROUP BY and HAVING.

        Returns the grouped rows, the aggregate calls, and `outputs` as expressions of the grouped rows.
        """
        texts = [self._syntax.text(group) for group in groups]
        calls: list[Tree] = []
        lift_call = self._lifting(calls, len(groups))

        def lifted(node: Tree) -> Tree | None:
            if is_aggregate(node):
                return lift_call(node)
            may_be_group = texts and node.get('class') not in (None, 'CONSTANT', 'TYPE', 'LAMBDA')
            if may_be_group and self._syntax.text(node) in texts:
                return column(texts.index(self._syntax.text(node)))
            if column_index(node) is not None:
                raise UnreadablePlan('a column that is not grouped')
            return None

        outputs, having = replaced([outputs, having], lifted)
        self._builder.needs_order |= any(map(depends_on_order, calls))
        calls = [with_tiebreakers(call, ties) for call in calls]
        relation, (groups, calls) = with_outcomes(self._builder, relation, [groups, calls])
        grouped = aggregate(self._builder, relation, groups, sets, calls)
        constants = self._builder.project(relation, groups).constants if len(sets) <= 1 else {}
        return filtered(self._builder, replace(grouped, constants=constants), having), calls, outputs

    def _window(
        self, relation: Relation, outputs: list[Tree], wanted: Tree | None, ties: list[int], is_aggregated: bool
    ) -> tuple[Relation, list[Tree]]:
        """Adds a column for each window call. Also returns `outputs` as expressions of the new relation."""
        relation, outputs = with_outcomes(self._builder, relation, outputs, lambda node: not has_window(node))
        calls: list[Tree] = []
        lift_call = self._lifting(calls, relation.width)
        lifted = replaced(without_marker_casts(outputs), lambda node: lift_call(node) if is_window(node) else None)
        if any(map(gap_of, calls)):
            return sessions(self._builder, relation, calls, is_aggregated), lifted
        condition = window_functions.window_condition(self._builder, relation, wanted, lifted, calls)
        if final := ordered_window(self._builder, relation, calls, ties, condition):
            return final, lifted
        calls = [with_tiebreakers(call, ties) for call in calls]
        return window_functions.window(self._builder, relation, calls, condition), lifted

    def _lifting(self, calls: list[Tree], start: int) -> Callable[[Tree], Tree]:
        """A function that adds a call to `calls`, unless it is there, and returns its column."""
        indexes: dict[str, int] = {}

        def lift(call: Tree) -> Tree:
            index = indexes.setdefault(self._syntax.text(call), len(calls))
            if index == len(calls):
                calls.append({**call, 'alias': ''})
            return column(start + index)

        return lift


def _total(relation: Relation, ties: list[int], is_total: bool, values: Sequence[int]) -> list[int]:
    """The tiebreakers, followed by the columns `values` if the tiebreakers alone may leave ties."""
    is_total = is_total or any(key <= set(ties) for key in relation.keys)
    return ties if is_total else list(dict.fromkeys([*ties, *values]))


def _with_unselected(select_list: list[Tree], orders: list[Tree], targets: list[Tree]) -> list[Tree]:
    """ORDER BY and DISTINCT ON may use expressions that are not selected, so these become further columns."""
    aliases: dict[tuple[str, ...], Tree] = {(selected['alias'],): selected for selected in select_list}
    sort_keys = [order['expression'] for order in orders]
    extra = [aliases.get(name_of(expression), expression) for expression in [*sort_keys, *targets]]
    return select_list + extra
