"""The rules for window functions that only look back in time, so that each result is emitted once and never changes.

In `lag(v) OVER (ORDER BY ts)`, a row's result is final once the watermark has passed it. The row is then *due*: it
sorts before all rows that are still to come. The input must have no deletes, and one of two orders:

    event time    due = the rows of all(W) with passed(ts, now) and not passed(ts, before)
    arrival       due = new(W)

Each row waits in the store W until it is due, so the input need not be sorted. `histories.py` keeps what later rows
need, in a store H. ../README.md defines the rest of the notation.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from ..duckdb.functions import ORDER_SENSITIVE
from ..duckdb.syntax import Syntax, Tree, arguments, column, column_index, columns_in
from ..duckdb.text import columns, commas
from ..plan import TIME
from .builder import Builder
from .event_time import BEFORE, NOW, Floor, column_floor, floor_of
from .frames import looks_only_back, reach_in_time
from .histories import History
from .partitioning import KeyedOperator
from .relation import Relation, Term, plain_column, smallest_keys
from .running import Running, running
from .ties import shows_ties, with_tiebreakers
from .window_functions import shared_partitions, winning_rows


def ordered_window(
    builder: Builder, relation: Relation, calls: list[Tree], ties: list[int], condition: Tree | None
) -> Relation | None:
    """The relation with a further column for each call, or None if a result could change after it was emitted.

    The columns `ties` order the rows that the calls leave tied. `condition` is a later filter on the results.

        new(out) = the due rows of window(what is kept of earlier rows + due)

    `SELECT k, lag(v) OVER (PARTITION BY k ORDER BY ts) FROM e` generates:

        result += SELECT k, lag(v) OVER (PARTITION BY k ORDER BY ts, number)
                  FROM (old(H)[due] UNION ALL due)
                  QUALIFY the row is due

    The order of arrival counts only for `row_number() = 1`, and only for rows that no operator has held back.
    """
    syntax = builder.syntax
    if not (builder.allows_final_rows and relation.append_only) or relation.is_static:
        return None
    is_first = _keeps_only_first_rows(builder, calls, condition, relation.width)
    time = _event_time(syntax, relation, calls)
    if time is None:
        is_by_arrival = is_first and bool(ties) and not _sort_keys(syntax, calls[0])
        if not is_by_arrival:
            return None
        # A row that was held back could have arrived before one that has been emitted.
        if not all(_is_prompt(builder, term.causes) for term in relation.terms):
            return None
    builder.has_final_rows = True
    return _Window(builder, relation, calls, ties, time, is_first).output()


def first_of_each_key(
    builder: Builder, relation: Relation, key: Sequence[int], order: Sequence[str], ties: list[int]
) -> Relation | None:
    """DISTINCT ON as `row_number() = 1`. Returns None if a later row could come first in `order`."""
    window = 'PARTITION BY ' + commas(f'c{n}' for n in key)
    if order:
        window += f' ORDER BY {commas(order)}'
    node = builder.syntax.parse(f'SELECT row_number() OVER ({window}) WHERE c{relation.width} = 1')
    ties = list(dict.fromkeys([*ties, *range(relation.width)]))
    output = ordered_window(builder, relation, node['select_list'], ties, node['where_clause'])
    return output and output.pick(range(relation.width))


def _keeps_only_first_rows(builder: Builder, calls: list[Tree], condition: Tree | None, width: int) -> bool:
    """Whether this is deduplication: `row_number() OVER (PARTITION BY ...) = 1`."""
    if calls[0]['function_name'] != 'row_number':
        return False
    _, is_first = winning_rows(builder, calls, condition, width)
    return is_first and bool(calls[0]['partitions'])


def _is_prompt(builder: Builder, causes: Collection[str]) -> bool:
    """Whether rows with these causes come in the flush after the arrival of their input, as after a lookup."""
    emptied_by_each_flush = {store.name for store in builder.stores if store.dead == 'true'}
    if not emptied_by_each_flush.issuperset(causes):
        return False
    upstream_causes: set[str] = set()
    for statement in builder.statements:
        if statement.store in causes:
            upstream_causes.update(statement.causes)
    return not upstream_causes or _is_prompt(builder, upstream_causes)


def _sort_keys(syntax: Syntax, call: Tree) -> list[Tree]:
    """The ORDER BY of a call, without the keys that are equal in all rows of a partition."""
    fixed = set(map(syntax.text, call['partitions']))
    orders = (order for order in call['orders'] if columns_in(order['expression']))
    return [order for order in orders if syntax.text(order['expression']) not in fixed]


def _event_time(syntax: Syntax, relation: Relation, calls: list[Tree]) -> Tree | None:
    """An expression with a floor, such that the rows below its floor come first for every call."""
    leading = {}
    for call in calls:
        keys = _sort_keys(syntax, call)
        if not keys or keys[0]['type'] == 'DESCENDING' or not looks_only_back(syntax, call):
            return None
        leading[syntax.text(keys[0]['expression'])] = keys[0]['expression']
    times = list(leading.values())
    # The calls may sort by a column and by one rising function of it, which then decides when a row is due.
    computed = [expression for expression in times if column_index(expression) is None]
    if len(columns_in(times)) != 1 or len(computed) > 1:
        return None
    time: Tree = (computed or times)[0]
    return time if floor_of(syntax, time, relation.floors) else None


class _Window:
    """Builds the operator. Its queries have these columns, in this order:

    - the input's columns, and then any computed partition keys and time (`_stored`);
    - the result of each call (`_calls`);
    - a number that is unique among the due rows (`_place`).

    `time` is None for the order of arrival. `is_first` means that only the first row of each key is wanted.
    """

    def __init__(
        self,
        builder: Builder,
        relation: Relation,
        calls: list[Tree],
        ties: list[int],
        time: Tree | None,
        is_first: bool,
    ) -> None:
        self._builder = builder
        self._relation = relation
        self._is_first = is_first

        needed = [column(n) for n in range(relation.width)]
        for call in calls:
            needed += call['partitions']
        if time is not None:
            needed.append(time)
        expressions = {builder.syntax.text(expression): expression for expression in needed}
        self._stored = builder.project(relation, list(expressions.values()))
        self._indexes = {text: index for index, text in enumerate(expressions)}

        self._time = None if time is None else self._index_of(time)
        self._place = self._stored.width + len(calls)
        self._labels = [builder.label(relation, call) for call in calls]
        self._ties = [*ties, self._place] if any(map(shows_ties, calls)) else []
        self._calls: dict[int, Tree] = {}  # by the column that has its result
        for index, call in enumerate(calls, self._stored.width):
            self._calls[index] = with_tiebreakers(self._over_stored_columns(call), self._ties)
        shared = shared_partitions(builder.syntax, calls)
        self._key = list(dict.fromkeys(map(self._index_of, shared)))

        # A row is due once one of these columns is below its floor.
        limiting = [] if self._time is None else [self._time, *self._key]
        self._limits = {n: self._stored.floors[n] for n in limiting if n in self._stored.floors}
        self._floors = self._stored.floors if time is None else {**self._floors_with(time), **self._limits}

    def _index_of(self, expression: Tree) -> int:
        return self._indexes[self._builder.syntax.text(expression)]

    def _over_stored_columns(self, call: Tree) -> Tree:
        """The call, reading its keys and its time from their columns instead of computing them."""

        def as_column(expression: Tree) -> Tree:
            index = self._indexes.get(self._builder.syntax.text(expression))
            return expression if index is None else column(index)

        partitions = [as_column(partition) for partition in call['partitions']]
        orders = [{**order, 'expression': as_column(order['expression'])} for order in call['orders']]
        return {**call, 'partitions': partitions, 'orders': orders}

    def _floors_with(self, time: Tree) -> dict[int, Floor]:
        """The floors of the output. A waiting row may be below those of the input, unless they follow from its time."""
        assert self._time is not None
        stored = self._stored
        floors = {n: floor for n, floor in stored.floors.items() if _is_function_of(stored, n, self._time)}
        if bound := column_floor(self._builder.syntax, time, stored.floors[self._time]):
            source, source_floor = bound  # the column from which the time is computed
            floors.setdefault(source, source_floor.lowered_to(stored.floors[source]))
        return floors

    def output(self) -> Relation:
        builder = self._builder
        stored = self._stored
        key = [f'c{n}' for n in self._key]
        name = 'deduplication' if self._is_first else 'window'
        shown = [stored.labels[n] for n in self._key]

        # An operator is described before its stores, but its rule and state are known only after them.
        builder.describe(name, '', shown, '')
        builder.needs_order |= self._time is None or any(map(_follows_input_order, self._calls.values()))
        waiting, due = self._due(key)
        rows, histories = self._with_calls(due)
        state = 'bounded' if all(history.is_bounded for history in histories) else 'unbounded'
        rule = builder.with_growth(self._rule(histories), _growth(histories))
        builder.operators[-1] = replace(builder.operators[-1], rule=rule, state=state)

        sorted_by = self._ties if self._time is None else [self._time, *self._ties]
        order = commas(f'c{n}' for n in sorted_by)
        query = f'SELECT {commas(columns(self._place), "1::BIGINT AS w")} FROM ({rows}) ORDER BY {order}'
        term = Term(query, due.terms[0].causes, is_costly=True)
        output = Relation((term,), (*stored.labels, *self._labels), append_only=True, floors=self._floors)

        slots = {waiting: key}
        for history in histories:
            slots.update(history.slots)
        operator = KeyedOperator(name, shown, [(stored, key)], slots)
        output = builder.partitioner.add(operator, output, [frozenset({n}) for n in self._key])
        output = replace(output, keys=self._keys(), not_null=stored.not_null)
        return output.pick([*range(self._relation.width), *self._calls])

    def _rule(self, histories: Sequence[History]) -> str:
        if self._time is None:
            return 'emits the first row of each key, and keeps the keys'
        if self._is_first:
            return 'emits the first row of each key when the watermark has passed it, and keeps the keys'
        if any(history.keeps_all for history in histories):
            kept = 'all rows'
        elif any(history.keeps_values for history in histories):
            kept = 'each distinct value'
        else:
            kept = 'what later rows need'
        return f'emits each row once, when the watermark has passed it, and keeps {kept}'

    def _due(self, key: list[str]) -> tuple[str, Relation]:
        """The name of the store W, and the due rows."""

        def passed(when: str) -> str:
            conditions = [floor.exceeds(f'c{n}', when) for n, floor in self._limits.items()]
            return f'({" OR ".join(conditions)})'

        store = self._builder.store(self._stored, key, dead=passed(BEFORE) if self._limits else 'true', is_hashed=False)
        self._builder.notes.stores[store.name].title = 'waiting rows'
        (term,) = store.changes()
        if self._limits:
            term = Term(f'{store.all} WHERE {passed(NOW)} AND NOT {passed(BEFORE)}', frozenset({TIME}))
        return store.name, Relation((term,), self._stored.labels, append_only=True, floors=self._floors)

    def _with_calls(self, due: Relation) -> tuple[str, list[History]]:
        """A query for the due rows with the results of all calls, and a history for each PARTITION BY."""
        calls_by_key: dict[tuple[int, ...], dict[int, Tree]] = {}
        for index, call in self._calls.items():
            key = tuple(columns_in(call['partitions']))
            calls_by_key.setdefault(key, {})[index] = call
        rows = f'SELECT {commas(due.columns)}, row_number() OVER () AS c{self._place} FROM ({due.terms[0].query})'
        histories = []
        for key, calls in calls_by_key.items():
            history = History(self._builder, due, key, self._key)
            rows = self._with_history(rows, history, calls)
            histories.append(history)
        return rows, histories

    def _with_history(self, rows: str, history: History, calls: Mapping[int, Tree]) -> str:
        if self._is_first:
            index, call = next(iter(calls.items()))
            return history.with_only_first_rows(rows, index, call)
        totals = self._totals(calls, rows)
        # These need separate stores, because the watermark frees the rows of a RANGE, and later rows free the others.
        ranges = {}
        others = {}
        for index, call in calls.items():
            if reach_in_time(call):
                ranges[index] = call
            elif index not in totals:
                others[index] = call
        if ranges:
            rows = history.with_earlier_rows(rows, ranges, self._place)
        if others:
            rows = history.with_earlier_rows(rows, others, self._place)
        if totals and self._time is not None:
            rows = history.with_totals(rows, totals, self._time)
        return rows

    def _totals(self, calls: Mapping[int, Tree], rows: str) -> dict[int, tuple[Running, str]]:
        """The calls that can be computed from running totals, each with the type of its result."""
        syntax = self._builder.syntax
        found = {}
        for n, call in calls.items():
            selected = commas(map(syntax.text, [call, *arguments(call)]))
            kind, *types = self._builder.types_of(f'SELECT {selected} FROM ({rows})')
            if totals := running(syntax, call, types):
                found[n] = totals, kind
        return found

    def _keys(self) -> tuple[frozenset[int], ...]:
        keys = list(self._stored.keys)
        for n, call in self._calls.items():
            if call['function_name'] == 'row_number':
                key = columns_in(call['partitions'])
                if not self._is_first:  # otherwise the number is always 1
                    key.append(n)
                keys.append(frozenset(key))
        return smallest_keys(keys)


def _follows_input_order(call: Tree) -> bool:
    """Whether a call takes the peers of a row as they are stored, because `ties.py` gives it no tiebreakers."""
    return call['function_name'] in ORDER_SENSITIVE and 'ROWS' not in call['start'] + call['end']


def _is_function_of(relation: Relation, index: int, time: int) -> bool:
    """Whether the column `index` was computed from the column `time` alone, as date_trunc('day', ts) is from ts."""
    # Both columns are traced back through the steps, for as long as `time` is a mere copy.
    needed = {index}
    source = time
    backwards = [reversed(term.steps) for term in relation.terms]
    for steps in zip(*backwards):
        step = steps[0]
        copied = plain_column(step.expressions[source])
        terms_differ = len(set(steps)) > 1
        if needed == {source} or terms_differ or step.joined or copied is None:
            break
        expressions = commas(step.expressions[position] for position in needed)
        needed = {int(number) for number in re.findall(r'\bc(\d+)\b', expressions)}
        source = copied
    return needed == {source}


def _growth(histories: Sequence[History]) -> str:
    """What the cost of a row grows with, if it is not level."""
    if any(history.keeps_all for history in histories):
        return 'the rows of its key'
    return 'the distinct values of its key' if any(history.keeps_values for history in histories) else ''
