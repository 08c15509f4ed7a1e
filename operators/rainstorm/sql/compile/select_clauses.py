"""Compiles the clauses of one SELECT that follow FROM: WHERE, GROUP BY, window functions, the select list and DISTINCT.

Each clause turns one `Relation`, whose columns are called c0, c1, ..., into the next. The *outputs* are the expressions
that remain to be computed from it. To *lift* a call is to move it from the outputs into an operator, and leave that
operator's column in its place. For `SELECT k, 1 + rank() OVER (ORDER BY sum(v)) FROM t GROUP BY k`:

    after       the relation has   the outputs are
    FROM        k, v               c0, 1 + rank() OVER (ORDER BY sum(c1))
    GROUP BY    k, sum             c0, 1 + rank() OVER (ORDER BY c1)
    windows     k, sum, rank       c0, 1 + c2

A relation has no order, so hidden outputs carry it. The full list is:

    the select list, the sort keys, the tiebreakers, the targets of DISTINCT ON

*Tiebreakers*, such as a row's position in the input, make calls like first(v) choose the same row whenever they are
computed again. A *static* query is computed only once, and needs none.

`with_outcomes` turns each comparison with now() into a column, which changes as time passes (`clock.py`).
"""

from __future__ import annotations

from collections.abc import Sequence

from ..._dataclass import replace
from ..duckdb.errors import UnreadablePlan
from ..duckdb.syntax import Syntax, Tree, arguments, column, column_index, columns_in, replaced, walk
from ..duckdb.text import columns
from . import rules, window_functions
from .aggregates import aggregate
from .builder import Builder
from .clock import filtered, with_outcomes
from .frames import direction_of
from .guards import guard_operands, passing_all_rows
from .scopes import Scope, name_of, resolved
from .select_kinds import depends_on_order, has_window, is_aggregate, is_window
from .sessions import gap_of, sessions, without_marker_casts
from .sliding import is_unnest
from .sorted_rows import Sorted
from .spelling_keys import spelling_calls, with_spelling_key
from .ties import shows_ties, with_tiebreakers


class SelectClauses:
    """A SELECT that is being compiled. `reader.py` calls the public methods from top to bottom."""

    def __init__(self, builder: Builder, node: Tree, source: Sorted, scope: Scope, is_static: bool) -> None:
        """`source` has the rows of the FROM clause, and `scope` the names of their columns."""
        self._builder = builder
        self._syntax = builder.syntax
        self._node = node
        self._source = source
        self._scope = scope
        self._is_static = is_static
        self._selected_count = len(node['select_list'])
        self._groups: list[Tree] = resolved(node['group_expressions'], scope)
        self._having: Tree | None = resolved(node['having'], scope)

        orders = _modifier(node, 'ORDER_MODIFIER').get('orders', [])
        sort_keys = [order['expression'] for order in orders]
        hidden = _without_aliases(node, [*sort_keys, *_distinct_targets(node)])

        # The clauses update these.
        self._relation = source.relation
        self._outputs: list[Tree] = resolved(node['select_list'] + hidden, scope)
        self._directions = tuple(map(direction_of, orders))
        self._is_stable = False  # whether ties must stay in the order of their arrival
        self._tiebreakers = list(source.tiebreakers)
        self._are_tiebreakers_unique = source.is_total

    def apply_where(self) -> None:
        self._relation = filtered(self._builder, self._relation, resolved(self._node['where_clause'], self._scope))

    def check_source_order(self) -> None:
        """Refuses `SELECT first(v) FROM (... ORDER BY ts)`, because the call would not see the subquery's order."""
        if self._source.directions and any(map(depends_on_order, walk(self._outputs))):
            raise UnreadablePlan('a function that depends on the order of a subquery')

    def is_grouped(self) -> bool:
        return bool(self._groups) or any(map(is_aggregate, walk([self._outputs, self._having])))

    def apply_group_by(self, is_input_ordered: bool) -> None:
        """Applies GROUP BY and HAVING. The relation then has the groups, followed by the aggregate calls."""
        builder = self._builder
        sensitive_calls = [part for part in walk([self._outputs, self._having]) if shows_ties(part)]
        tie_order = self._tie_order(columns_in(sensitive_calls)) if is_input_ordered else []
        calls = self._lift_aggregates()
        follows_order = any(map(depends_on_order, calls))
        builder.needs_order |= follows_order
        builder.follows_arrival |= follows_order and self._is_static
        calls = [with_tiebreakers(call, tie_order) for call in calls]

        rows, (groups, calls) = with_outcomes(builder, self._relation, [self._groups, calls])
        grouped = aggregate(builder, rows, groups, self._node['group_sets'], calls)
        # ROLLUP and the like put nulls into the groups, so what is known about their values no longer holds.
        has_one_set = len(self._node['group_sets']) <= 1
        constants = builder.project(rows, groups).constants if has_one_set else {}
        self._relation = filtered(builder, replace(grouped, constants=constants), self._having)
        if has_one_set:
            # With GROUP BY lower(x), the call min(x) identifies a group too, so it can be the key of the result.
            spellings = spelling_calls(self._syntax, self._node['from_table'], self._scope, self._groups, calls)
            self._relation, self._outputs = with_spelling_key(self._relation, self._outputs, spellings)

        # From here on the groups break ties, first those that rise with the event time.
        rising_columns = self._relation.floors
        self._tiebreakers = sorted(range(len(groups)), key=lambda n: n not in rising_columns)
        self._are_tiebreakers_unique = False

    def _lift_aggregates(self) -> list[Tree]:
        """Rewrites the outputs and HAVING to read the grouped rows, and returns the aggregate calls."""
        group_texts = [self._syntax.text(group) for group in self._groups]
        lifted = _LiftedCalls(self._syntax, first_column=len(group_texts))

        def grouped_column(node: Tree) -> Tree | None:
            if is_aggregate(node):
                return lifted.column_for(node)
            may_be_group = group_texts and node.get('class') not in (None, 'CONSTANT', 'TYPE', 'LAMBDA')
            if may_be_group and self._syntax.text(node) in group_texts:
                return column(group_texts.index(self._syntax.text(node)))
            if column_index(node) is not None:
                raise UnreadablePlan('a column that is not grouped')
            return None

        self._outputs, self._having = replaced([self._outputs, self._having], grouped_column)
        return lifted.calls

    def _tie_order(self, values: Sequence[int]) -> list[int]:
        """The columns by which a call sorts tied rows: the tiebreakers, and then `values` if ties may remain."""
        if self._is_static:
            return []
        contain_a_key = any(key <= set(self._tiebreakers) for key in self._relation.keys)
        if self._are_tiebreakers_unique or contain_a_key:
            return self._tiebreakers
        return list(dict.fromkeys([*self._tiebreakers, *values]))

    def inherit_order(self) -> None:
        """Passes on the sort keys of the FROM clause, unless the SELECT has its own ORDER BY."""
        if self._directions:
            return
        source = self._source
        sort_keys = map(column, range(source.width, source.tiebreakers.start))
        self._outputs[self._selected_count : self._selected_count] = sort_keys
        self._directions = source.directions
        self._is_stable = source.is_stable

    def apply_windows(self, wanted: Tree | None, is_aggregated: bool) -> None:
        """Adds a column for each window call, if there are any.

        Less is stored if the reader has a filter `wanted`, such as `rank <= 3`, or only aggregates the rows.
        """
        if not any(map(is_window, walk(self._outputs))):
            return
        builder = self._builder
        tie_order = self._tie_order(range(self._relation.width))
        rows, outputs = with_outcomes(builder, self._relation, self._outputs, lambda node: not has_window(node))
        lifted = _LiftedCalls(self._syntax, first_column=rows.width)
        outputs = without_marker_casts(outputs)
        self._outputs = replaced(outputs, lambda node: lifted.column_for(node) if is_window(node) else None)

        if any(map(gap_of, lifted.calls)):  # session() appears in the plan as window calls with a gap
            self._relation = sessions(builder, rows, lifted.calls, is_aggregated)
            return
        from .ordered_windows import ordered_window

        condition = window_functions.window_condition(builder, rows, wanted, self._outputs, lifted.calls)
        guard_operands(builder, builder.next_store, rows, lifted.calls)
        if emitted_once := ordered_window(builder, rows, lifted.calls, tie_order, condition):
            self._relation = emitted_once
        else:
            calls = [with_tiebreakers(call, tie_order) for call in lifted.calls]
            self._relation = window_functions.window(builder, rows, calls, condition)
        if condition is None:
            self._relation = passing_all_rows(builder, rows, self._relation)

    def result(self, shows_order: bool) -> Sorted:
        """Computes the outputs, and applies DISTINCT. With `shows_order`, the rows keep their tiebreakers."""
        is_distinct = bool(_modifier(self._node, 'DISTINCT_MODIFIER'))
        # DISTINCT ON chooses a row by its tiebreakers. In a plain DISTINCT, they would keep duplicates apart.
        needs_tiebreakers = is_distinct_on(self._syntax, self._node) if is_distinct else shows_order
        tiebreakers = self._output_tiebreakers() if needs_tiebreakers and not self._is_static else []
        first_target = len(self._outputs) - len(_distinct_targets(self._node))
        targets = self._outputs[first_target:]
        outputs = [*self._outputs[:first_target], *tiebreakers, *targets]

        # A target that equals an earlier output reuses its column, so the last outputs may be left out.
        texts = [self._syntax.text(output) for output in outputs]
        target_columns = [texts.index(self._syntax.text(target)) for target in targets]
        width = max(len(outputs) - len(targets), max(target_columns, default=-1) + 1)
        relation, projected = with_outcomes(self._builder, self._relation, outputs[:width])
        rows = Sorted(
            self._builder.project(relation, projected),
            self._directions,
            self._is_stable,
            ties=len(tiebreakers),
            is_total=bool(tiebreakers) and self._are_tiebreakers_unique and not any(map(is_unnest, walk(outputs))),
            sorted_tables=self._source.sorted_tables,
        )
        if is_distinct:
            rows = self._distinct(rows, target_columns or list(range(self._selected_count)), texts)
        return rows if shows_order else rows.without_tiebreakers()

    def _output_tiebreakers(self) -> list[Tree]:
        """The tiebreakers of the relation. unnest() repeats those, so the position of each item follows."""
        unnests = filter(is_unnest, walk(self._outputs))
        lists = dict.fromkeys(self._syntax.text(arguments(call)[0]) for call in unnests)
        positions = [self._syntax.expression(f'unnest(range(len({items})))') for items in lists]
        return [*map(column, self._tiebreakers), *positions]

    def _distinct(self, rows: Sorted, key: list[int], texts: list[str]) -> Sorted:
        """Keeps one row for each value of the columns `key`. `texts` has the SQL of all outputs."""
        first_hidden = self._selected_count
        order = [f'c{n} {direction}' for n, direction in enumerate(rows.directions, first_hidden)]
        order += columns(rows.ties, first_hidden + len(order))
        key_texts = {texts[n] for n in key}
        if key_texts.issuperset(texts):  # the rows of a key are all equal, so there is nothing to choose
            relation = rules.distinct(self._builder, rows.relation)
            relation = replace(relation, keys=(*relation.keys, frozenset(key)))
        else:
            from .ordered_windows import first_of_each_key

            order_within_key = [term for term, text in zip(rows.order, texts[first_hidden:]) if text not in key_texts]
            final = first_of_each_key(self._builder, rows.relation, key, order_within_key, list(rows.tiebreakers))
            relation = final or rules.distinct_on(self._builder, rows.relation, key, order)
        return replace(rows, relation=relation.pick(range(first_hidden + len(order))))


class _LiftedCalls:
    """The distinct calls that an operator computes, into consecutive columns."""

    def __init__(self, syntax: Syntax, first_column: int) -> None:
        self._syntax = syntax
        self._first_column = first_column
        self._positions: dict[str, int] = {}
        self.calls: list[Tree] = []

    def column_for(self, call: Tree) -> Tree:
        text = self._syntax.text(call)
        if text not in self._positions:
            self._positions[text] = self._first_column + len(self.calls)
            self.calls.append({**call, 'alias': ''})
        return column(self._positions[text])


def is_distinct_on(syntax: Syntax, node: Tree) -> bool:
    """Whether a SELECT has a DISTINCT ON that must choose a row, because it selects more than its targets."""
    targets = _distinct_targets(node)
    if not targets:
        return False
    target_texts = set(map(syntax.text, _without_aliases(node, targets)))
    return any(syntax.text(selected) not in target_texts for selected in node['select_list'])


def _modifier(node: Tree, kind: str) -> Tree:
    """The ORDER BY or DISTINCT clause of a SELECT. It is empty if there is none."""
    return next((modifier for modifier in node['modifiers'] if modifier['type'] == kind), {})


def _distinct_targets(node: Tree) -> list[Tree]:
    return list(_modifier(node, 'DISTINCT_MODIFIER').get('distinct_on_targets', []))


def _without_aliases(node: Tree, expressions: list[Tree]) -> list[Tree]:
    """Replaces each alias from the select list by its expression: x by `v + 1` for `SELECT v + 1 AS x ORDER BY x`."""
    aliases: dict[tuple[str, ...], Tree] = {(selected['alias'],): selected for selected in node['select_list']}
    return [aliases.get(name_of(expression), expression) for expression in expressions]
