"""The state of window functions over event time: what `ordered_windows.py` remembers of the rows that it has emitted.

A row is *due* in the flush in which the watermark passes it. Its result also depends on earlier rows, which are kept in
one of three forms:

    with_earlier_rows      the few rows that are still needed, as for lag()
    with_totals            running totals, as for sum()
    with_only_first_rows   the keys so far, for deduplication

Each method adds one store. It takes a query for the due rows, and returns it with further columns for the results.
../README.md defines the notation of the formulas.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from ..duckdb.syntax import Tree, column, column_index, columns_in, substituted
from ..duckdb.text import as_columns, columns, commas, hashed, with_keys_of
from .builder import Builder, Merge, Store
from .event_time import BEFORE, NOW, Floor
from .frames import ALL_ROWS, needed_rows, reach_in_time
from .relation import Relation, Term
from .running import Running


@dataclass(frozen=True)
class _Total:
    """One of the totals of a call, such as the count of an `avg`."""

    name: str
    # The names of its columns for the earlier rows and for the due rows.
    old: str
    own: str
    # These compute `own`: for all due rows of a partition, and for those up to each row.
    aggregate: str
    window: str
    # An expression of `old` and `own`.
    combined: str


class History:
    """The stores for the calls that share the partition columns `key`.

    Attributes:
        slots: For each store, the columns of the operator's own key.
        is_bounded: Whether a limit holds for the rows of all its stores.
        keeps_all: Whether a store needs all rows of a partition.
        keeps_values: Whether a store needs a row for each distinct value.
    """

    def __init__(self, builder: Builder, due: Relation, key: Sequence[int], shared: Sequence[int]) -> None:
        """`due` has the rows of this flush, and the floors of later ones. `shared` is the operator's part of `key`."""
        self._builder = builder
        self._due = due
        self._key = list(key)
        self._shared = shared
        (self._term,) = due.terms
        self.slots: dict[str, list[str]] = {}
        self.is_bounded = True
        self.keeps_all = False
        self.keeps_values = False

    def with_earlier_rows(self, rows: str, calls: Mapping[int, Tree], place: int) -> str:
        """Computes `calls`, each into the column whose position is its key, from stored rows.

        The store H has the rows that `frames.py` asks for. The column `place` is null in those, and set in due rows.

            new(out) = the due rows of window(old(H)[due] + due)
            new(H)   = needed(due)

        `lag(v) OVER (PARTITION BY k ORDER BY ts)` generates this statement, and compacts H in the same way:

            H += SELECT k, v, ts, number FROM due
                 QUALIFY row_number() OVER (PARTITION BY k
                                            ORDER BY ts DESC, number DESC) <= 1

        For RANGE frames, H takes all rows, and one is dead once passed(ts + the longest range, before).
        """
        syntax = self._builder.syntax
        trees = list(calls.values())
        operands = [n for n in columns_in(trees) if n not in self._key and n != place]
        used = [*self._key, *operands]

        def stored_column(index: int) -> Tree:
            # The place is not stored. Earlier rows that only it would tell apart are equal, so any column will do.
            return column(used.index(index) if index in used else len(used) - 1)

        stored = substituted(trees, stored_column)
        store: Store | None
        if reach_in_time(stored[0]):
            store, is_needed = self._recent_rows(stored, used)
        else:
            store, is_needed = self._last_rows(stored, used), 'true'
        if store is not None:
            earlier = self._near(f'{store.old} AND {is_needed}')
            rows = f'FROM ({rows}) UNION ALL BY NAME SELECT {commas(_renamed(used))} FROM ({earlier})'
        selected = [f'{syntax.text(call)} AS c{n}' for n, call in calls.items()]
        return f'SELECT {commas("*", selected)} FROM ({rows}) QUALIFY c{place} IS NOT NULL'

    def _last_rows(self, calls: Sequence[Tree], used: list[int]) -> Store | None:
        """A store of the rows that any of the calls needs. None if they need no earlier row."""
        conditions = []
        for call in calls:
            condition = needed_rows(self._builder.syntax, call)
            if condition and condition not in conditions:
                conditions.append(condition)
        if not conditions:
            return None
        if ALL_ROWS in conditions:
            self.keeps_all = True
            return self._store(self._due.pick(used), 'earlier rows', is_small=False)

        def needed(rows: str) -> str:
            is_needed = ' OR '.join(f'({condition})' for condition in conditions)
            return f'SELECT * FROM ({rows}) QUALIFY {is_needed}'

        kept = self._due.pick(used)
        kept = replace(kept, terms=(Term(needed(kept.terms[0].query), self._term.causes),))
        is_distinct = any(call['distinct'] for call in calls)
        self.keeps_values |= is_distinct
        return self._store(kept, 'earlier rows', needed, is_small=not is_distinct)

    def _recent_rows(self, calls: Sequence[Tree], used: list[int]) -> tuple[Store, str]:
        """The store, and a condition for its rows that are still needed."""
        kept = self._due.pick(used)
        limits: list[tuple[str, Floor]] = []
        for call in calls:
            time = column_index(call['orders'][0]['expression'])
            if time is None or time not in kept.floors:
                self.keeps_all = True
                return self._store(kept, 'recent rows', is_small=False), 'true'
            earliest_start = kept.floors[time].mapped(self._frame_start(call['start_expr']))
            limits.append((f'c{time}', earliest_start))

        def passed(when: str) -> str:
            conditions = [floor.exceeds(time, when) for time, floor in dict.fromkeys(limits)]
            return f'({" AND ".join(conditions)})'

        kept = kept.pick(range(kept.width), f'NOT {passed(NOW)}')
        return self._store(kept, 'recent rows', dead=passed(BEFORE)), f'NOT {passed(BEFORE)}'

    def _frame_start(self, reach: Tree) -> str:
        """An expression of c0 that is not above the start of the frame of c0, or of any later time."""
        syntax = self._builder.syntax
        text = syntax.text(reach)
        if syntax.evaluate(f'typeof({text})') != 'INTERVAL':
            return f'(c0 - {text})'
        # A month before March 31 at 01:00 is earlier than a month before March 30 at 23:00, and where daylight
        # saving ends, so may be a day before a later time.
        hours = f'CASE WHEN year({text}) > 0 OR month({text}) > 0 THEN 26 WHEN day({text}) > 0 THEN 2 ELSE 0 END'
        return f'(c0 - {text} - INTERVAL {syntax.evaluate(hours)} HOUR)'

    def with_totals(self, rows: str, calls: Mapping[int, tuple[Running, str]], time: int) -> str:
        """Computes `calls`, which come with their types, from a store C with the totals of each partition.

            new(out) = result(latest(old(C)[due]) combined with window(due))
            new(C)   = latest(old(C)[due]) combined with totals(due)

        Here latest() is the row with the highest time. `sum(v) OVER (PARTITION BY k ORDER BY ts)` generates:

            result += SELECT k, ts, coalesce(total + own, total, own)
                      FROM (SELECT *, sum(v) OVER (PARTITION BY k ORDER BY ts) AS own FROM due)
                      LEFT JOIN latest(old(C)[due]) USING (k)
        """
        totals = []
        results = []
        for index, (call, kind) in calls.items():
            old = {name: f'old{index}_{name}' for name in call.aggregates}
            own = {name: f'own{index}_{name}' for name in call.aggregates}
            combined = call.combined(old, own)
            results.append(f'({call.result(combined)})::{kind} AS c{index}')
            for name, aggregate in call.aggregates.items():
                totals.append(_Total(name, old[name], own[name], aggregate, call.windows[name], combined[name]))
        joined = self._store_totals(totals, time)
        windows = [f'{total.window} AS {total.own}' for total in totals]
        due = f'SELECT {commas("*", windows)} FROM ({rows})'
        kept = f'due.* EXCLUDE ({commas(total.own for total in totals)})'
        return f'SELECT {commas(kept, results)} FROM ({due}) AS due{joined}'

    def _store_totals(self, totals: Sequence[_Total], time: int) -> str:
        """Adds the store C, with the key, the highest time and the totals. Returns the join with its old rows."""
        key = [f'c{n}' for n in self._key]
        stored_key = columns(len(key))
        aggregates = [f'{total.aggregate} AS {total.own}' for total in totals]
        groups = (
            f'SELECT {commas(key, f"max(c{time}) AS until", aggregates)} FROM ({self._term.query}) '
            f'GROUP BY {commas(key) or "()"} HAVING count(*) > 0'  # without a key, even no rows are a group
        )

        def new_rows(values: Sequence[str], joined: str = '') -> Term:
            selected = commas(as_columns([*key, 'until', *values]), '1::BIGINT AS w')
            return Term(f'SELECT {selected} FROM ({groups}){joined}', self._term.causes)

        def latest(stored: str) -> str:
            by = f'PARTITION BY {commas(stored_key)} ' if key else ''
            return f'SELECT * FROM ({stored}) QUALIFY row_number() OVER ({by}ORDER BY c{len(key)} DESC) = 1'

        # The statement that fills the store also reads it. So a simpler one gives it its types, and is then replaced.
        labels = [self._due.labels[n] for n in (*self._key, time)]
        labels += [total.name for total in totals]
        own_totals = new_rows([total.own for total in totals])
        relation = Relation((own_totals,), tuple(labels), append_only=True)
        store = self._store(relation, 'totals', latest)
        self._builder.statements.pop()

        old_names = [total.old for total in totals]
        joined = self._joined('LEFT', latest(self._near(store.old)), ['old_until', *old_names])
        types = self._builder.stores[-1].types[len(key) + 1 :]
        sums = [f'({total.combined})::{kind}' for total, kind in zip(totals, types)]
        self._builder.insert(store, new_rows(sums, joined), relation.columns, stored_key)
        return joined

    def with_only_first_rows(self, rows: str, index: int, call: Tree) -> str:
        """Leaves the rows whose `row_number()` is 1, and adds it as the column `index`. K has the keys so far.

            new(K)   = distinct(the keys of due) - old(K)
            new(out) = first(due)[new(K)]

        `QUALIFY row_number() OVER (PARTITION BY k ORDER BY ts) = 1` generates:

            K += SELECT DISTINCT k FROM due ANTI JOIN old(K)[due] USING (k)
            result += SELECT * FROM due SEMI JOIN new(K) USING (k)
                      QUALIFY row_number() OVER (PARTITION BY k ORDER BY ts, number) = 1
        """
        keys = self._due.pick(self._key)
        store = self._store(keys, 'keys')
        self._builder.statements.pop()  # Its statement reads the store, which did not exist yet.
        selected = commas(as_columns(f'c{n}' for n in self._key), 'w')
        unseen = f'SELECT DISTINCT {selected} FROM ({self._term.query}){self._joined("ANTI", self._near(store.old))}'
        self._builder.insert(store, Term(unseen, self._term.causes), keys.columns, keys.columns)
        number = f'{self._builder.syntax.text(call)} AS c{index}'
        return f'SELECT *, {number} FROM ({rows}){self._joined("SEMI", store.new)} QUALIFY c{index} = 1'

    def _store(
        self, rows: Relation, title: str, merge: Merge | None = None, dead: str | None = None, is_small: bool = True
    ) -> Store:
        """Adds a store for `rows`, which begin with the key. `is_small` means that each key keeps only a few."""
        floors = self._due.floors
        ends = []
        for position, source in enumerate(self._key):
            if source in floors:  # a partition whose key is below its floor gets no further rows
                ends.append(floors[source].exceeds(f'c{position}', BEFORE))
        if dead:
            ends.append(dead)
        store = self._builder.store(
            rows, columns(len(self._key)), merge=merge, dead=f'({" OR ".join(ends)})' if ends else None
        )
        self._builder.notes.stores[store.name].title = title
        self.slots[store.name] = [f'c{self._key.index(n)}' for n in self._shared]
        self.is_bounded &= bool(ends) or (is_small and not self._key)
        return store

    def _near(self, stored: str) -> str:
        """Narrows stored rows to the partitions that may have a due row."""
        key_hash = hashed([f'c{n}' for n in self._key])
        keys = f'SELECT {key_hash} AS h FROM ({self._term.query})'
        return with_keys_of(stored, keys)

    def _joined(self, kind: str, stored: str, values: Sequence[str] = ()) -> str:
        """A join with stored rows, whose columns after the key get the names `values`."""
        names = commas('old_h', [f'old_key{n}' for n in self._key], values, 'old_w')
        on = ' AND '.join(f'c{n} IS NOT DISTINCT FROM old_key{n}' for n in self._key) or 'true'
        return f' {kind} JOIN ({stored}) AS earlier({names}) ON {on}'


def _renamed(used: Sequence[int]) -> list[str]:
    """A select list that gives stored columns the names that they have in the due rows."""
    return [f'c{position} AS c{n}' for position, n in enumerate(used)]
