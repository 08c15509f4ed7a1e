"""The rules for window functions whose order is the one in which their rows become final, so that no result changes.

The rows of a flush that sort before all later rows are *due*. The input has no deletes, and one of two orders:

    event time    due = the rows of all(W) with passed(ts, now) and not passed(ts, before)
    arrival       due = new(W)

Each row waits in W until it is due, so the input need not be sorted. `histories.py` keeps what later rows need.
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
from .rules import winning_rows
from .running import Running, running
from .ties import shows_ties, with_tiebreakers


def ordered_window(
    builder: Builder, relation: Relation, calls: list[Tree], ties: list[int], condition: Tree | None
) -> Relation | None:
    """As `rules.window`, for calls without their tiebreakers `ties`. Returns None if a result could change.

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
    is_first = calls[0]['function_name'] == 'row_number' and winning_rows(builder, calls, condition, relation.width)[1]
    is_first = is_first and bool(calls[0]['partitions'])
    time = _event_time(syntax, relation, calls)
    is_by_arrival = is_first and bool(ties) and not _sort_keys(syntax, calls[0])
    if time is None and not (is_by_arrival and all(_is_prompt(builder, term.causes) for term in relation.terms)):
        return None
    builder.has_final_rows = True
    return _Window(builder, relation, calls, ties, time, is_first).output()


def first_of_each_key(
    builder: Builder, relation: Relation, key: Sequence[int], order: Sequence[str], ties: list[int]
) -> Relation | None:
    """DISTINCT ON as `row_number() = 1`. Returns None if a later row could come first in `order`."""
    window = f'PARTITION BY {commas(f"c{n}" for n in key)}{" ORDER BY " * bool(order)}{commas(order)}'
    node = builder.syntax.parse(f'SELECT row_number() OVER ({window}) WHERE c{relation.width} = 1')
    ties = list(dict.fromkeys([*ties, *range(relation.width)]))
    output = ordered_window(builder, relation, node['select_list'], ties, node['where_clause'])
    return output and output.pick(range(relation.width))


def _is_prompt(builder: Builder, causes: Collection[str]) -> bool:
    """Whether rows with these causes come in the flush after the arrival of their input, as after a lookup."""
    transient = {one.name for one in builder.stores if one.dead == 'true'}
    earlier = {cause for one in builder.statements if one.store in causes for cause in one.causes}
    return transient.issuperset(causes) and (not earlier or _is_prompt(builder, earlier))


def _sort_keys(syntax: Syntax, call: Tree) -> list[Tree]:
    """Its ORDER BY, without what is equal in all rows of a partition."""
    fixed = set(map(syntax.text, call['partitions']))
    orders = (one for one in call['orders'] if columns_in(one['expression']))
    return [one for one in orders if syntax.text(one['expression']) not in fixed]


def _event_time(syntax: Syntax, relation: Relation, calls: list[Tree]) -> Tree | None:
    """An expression with a floor, such that the rows below its floor come first for every call."""
    leading = {}
    for call in calls:
        keys = _sort_keys(syntax, call)
        if not keys or keys[0]['type'] == 'DESCENDING' or not looks_only_back(syntax, call):
            return None
        leading[syntax.text(keys[0]['expression'])] = keys[0]['expression']
    times = list(leading.values())
    computed = [one for one in times if column_index(one) is None]
    if len(columns_in(times)) != 1 or len(computed) > 1:
        return None
    time: Tree = (computed or times)[0]
    return time if floor_of(syntax, time, relation.floors) else None


class _Window:
    """Its rows have the input's columns, the computed keys and time, a column for each call, and a unique place."""

    def __init__(
        self,
        builder: Builder,
        relation: Relation,
        calls: list[Tree],
        ties: list[int],
        time: Tree | None,
        is_first: bool,
    ) -> None:
        self._builder, self._relation, self._is_first = builder, relation, is_first
        text = builder.syntax.text
        needed = [*(one for call in calls for one in call['partitions']), *filter(None, [time])]
        expressions = {text(one): one for one in [*map(column, range(relation.width)), *needed]}
        self._stored = builder.project(relation, list(expressions.values()))
        indexes = {one: n for n, one in enumerate(expressions)}

        def as_column(expression: Tree) -> Tree:
            return column(indexes[text(expression)]) if text(expression) in indexes else expression

        self._time = None if time is None else indexes[text(time)]
        self._place = self._stored.width + len(calls)
        self._labels = [builder.label(relation, one) for one in calls]
        self._ties = [*ties, self._place] if any(map(shows_ties, calls)) else []
        self._calls: dict[int, Tree] = {}
        for n, call in enumerate(calls, self._stored.width):
            orders = [{**one, 'expression': as_column(one['expression'])} for one in call['orders']]
            call = {**call, 'partitions': [*map(as_column, call['partitions'])], 'orders': orders}
            self._calls[n] = with_tiebreakers(call, self._ties)
        partitions = [[indexes[text(one)] for one in call['partitions']] for call in calls]
        self._key = [n for n in dict.fromkeys(partitions[0]) if all(n in one for one in partitions)]
        # A row is due once one of these columns is below its floor.
        limiting = [] if self._time is None else [self._time, *self._key]
        self._limits = {n: self._stored.floors[n] for n in limiting if n in self._stored.floors}
        self._floors = self._stored.floors if time is None else {**self._floors_with(time), **self._limits}

    def _floors_with(self, time: Tree) -> dict[int, Floor]:
        """The floors that hold for the waiting rows because their time is not below its own."""
        assert self._time is not None
        stored = self._stored
        floors = {n: one for n, one in stored.floors.items() if _is_function_of(stored, n, self._time)}
        if bound := column_floor(self._builder.syntax, time, stored.floors[self._time]):
            floors.setdefault(bound[0], bound[1].lowered_to(stored.floors[bound[0]]))
        return floors

    def output(self) -> Relation:
        builder, stored, key = self._builder, self._stored, [f'c{n}' for n in self._key]
        name, shown = 'deduplication' if self._is_first else 'window', [stored.labels[n] for n in self._key]
        builder.describe(name, '', shown, '')
        builder.needs_order |= self._time is None or any(map(_follows_input_order, self._calls.values()))
        waiting, due = self._due(key)
        rows, histories = self._with_calls(due)
        state = 'bounded' if all(one.is_bounded for one in histories) else 'unbounded'
        rule = builder.with_growth(self._rule(histories), _growth(histories))
        builder.operators[-1] = replace(builder.operators[-1], rule=rule, state=state)
        order = commas(f'c{n}' for n in [*([] if self._time is None else [self._time]), *self._ties])
        query = f'SELECT {commas(columns(self._place), "1::BIGINT AS w")} FROM ({rows}) ORDER BY {order}'
        term = Term(query, due.terms[0].causes, is_costly=True)
        output = Relation((term,), (*stored.labels, *self._labels), True, floors=self._floors)
        slots = {waiting: key, **{store: own for one in histories for store, own in one.slots.items()}}
        operator = KeyedOperator(name, shown, [(stored, key)], slots)
        output = builder.partitioner.add(operator, output, [frozenset({n}) for n in self._key])
        output = replace(output, keys=self._keys(), not_null=stored.not_null)
        return output.pick([*range(self._relation.width), *self._calls])

    def _rule(self, histories: Sequence[History]) -> str:
        if self._time is None:
            return 'emits the first row of each key, and keeps the keys'
        if self._is_first:
            return 'emits the first row of each key when the watermark has passed it, and keeps the keys'
        needed = 'each distinct value' if any(one.keeps_values for one in histories) else 'what later rows need'
        kept = 'all rows' if any(one.keeps_all for one in histories) else needed
        return f'emits each row once, when the watermark has passed it, and keeps {kept}'

    def _due(self, key: list[str]) -> tuple[str, Relation]:
        """The name of the store W, and the due rows."""

        def passed(when: str) -> str:
            return f'({" OR ".join(floor.exceeds(f"c{n}", when) for n, floor in self._limits.items())})'

        store = self._builder.store(self._stored, key, dead=passed(BEFORE) if self._limits else 'true', is_hashed=False)
        self._builder.notes.stores[store.name].title = 'waiting rows'
        (term,) = store.changes()
        if self._limits:
            term = Term(f'{store.all} WHERE {passed(NOW)} AND NOT {passed(BEFORE)}', frozenset({TIME}))
        return store.name, Relation((term,), self._stored.labels, True, floors=self._floors)

    def _with_calls(self, due: Relation) -> tuple[str, list[History]]:
        rows = f'SELECT {commas(due.columns)}, row_number() OVER () AS c{self._place} FROM ({due.terms[0].query})'
        groups: dict[tuple[int, ...], dict[int, Tree]] = {}
        for n, call in self._calls.items():
            groups.setdefault(tuple(columns_in(call['partitions'])), {})[n] = call
        histories = [History(self._builder, due, key, self._key) for key in groups]
        for history, calls in zip(histories, groups.values()):
            if self._is_first:
                rows = history.with_only_first_rows(rows, *next(iter(calls.items())))
                continue
            totals = self._totals(calls, rows)
            ranges = {n: call for n, call in calls.items() if reach_in_time(call)}
            others = {n: call for n, call in calls.items() if n not in totals and n not in ranges}
            for some in filter(None, (ranges, others)):
                rows = history.with_earlier_rows(rows, some, self._place)
            if totals and self._time is not None:
                rows = history.with_totals(rows, totals, self._time)
        return rows, histories

    def _totals(self, calls: Mapping[int, Tree], rows: str) -> dict[int, tuple[Running, str]]:
        """The calls that have totals, with their types."""
        syntax, found = self._builder.syntax, {}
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
                keys.append(frozenset([*columns_in(call['partitions']), *([] if self._is_first else [n])]))
        return smallest_keys(keys)


def _follows_input_order(call: Tree) -> bool:
    """Whether a call takes the peers of a row as they are stored, because `ties.py` gives it no tiebreakers."""
    return call['function_name'] in ORDER_SENSITIVE and 'ROWS' not in call['start'] + call['end']


def _is_function_of(relation: Relation, index: int, time: int) -> bool:
    """Whether the last steps of all terms have computed a column from nothing but what they have copied to `time`."""
    needed, source = {index}, time
    for steps in zip(*(reversed(term.steps) for term in relation.terms)):
        copied = plain_column(steps[0].expressions[source])
        if needed == {source} or len(set(steps)) > 1 or steps[0].joined or copied is None:
            break
        needed = {int(n) for one in needed for n in re.findall(r'\bc(\d+)\b', steps[0].expressions[one])}
        source = copied
    return needed == {source}


def _growth(histories: Sequence[History]) -> str:
    """What the cost of a row grows with, if it is not level."""
    if any(history.keeps_all for history in histories):
        return 'the rows of its key'
    return 'the distinct values of its key' if any(history.keeps_values for history in histories) else ''
