"""Finds the first N rows of each partition of a changing relation, without reading the others.

Top-N, `min`, `max` and `arg_max` need all rows, because any may come first once those before it are deleted. So a large
partition is divided by rank into *tiers*, each much larger than the one before. A *pivot* is a copy of the row at which
a tier begins. The *head* H has the first tier, the pivots and the *recent* changes, and the *tail* T the other tiers.

1. A partition without pivots is whole in the head, and all its rows count as recent.
2. Otherwise the head has all earlier rows before the first pivot. Those are at least N + SLACK.
3. It also has at most SLACK recent changes. They cannot delete enough of those rows to let one of the tail come first.

So the operator reads only the head. Most flushes just add their changes P to it:

    U += the keys of P whose heads would have too many recent changes
    H += P[not U]

The keys in U are *rebalanced*. Their pool is net(P[U] + H[U] + the opened tiers of T), in order:

    V += the first tier of T, if too few rows precede its pivot or it has outgrown its size; once for each tier
    Z += the pool with new tiers: that of the preceding pivot, and before the first pivot by rank
    T += the rows of Z beyond the first tier - T[V]
    H += the first tier and the pivots of Z - H[U]

A change far from the top moves to its tier without reading it. A tier is opened only after about as many changes as
the tier before it has rows, so the average change reads a constant number of rows.

U, V and Z are emptied by each flush. The code calls them `due`, `opened` and `pool`. A row's *place* is its rank in the
pool of its partition. A[B] means the rows of A whose key is in B; ../README.md defines the rest of the notation.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from ..duckdb.text import columns, commas, consolidated, negated, union_all, with_keys_of
from ..plan import Plan
from .builder import Builder, Store
from .relation import Relation, Term

# The recent changes that a head may have. Each flush reads up to three times as many rows for a changed partition.
SLACK = 64
# How much larger each tier is than the one before. The last has no limit, and is opened after 130,000 deleted leaders.
GROWTH = 32
LAST_TIER = 3
# Far more rows than any store has. Places beyond it would overflow.
COUNT_MAX = 1 << 40
RULE = 'keeps the rows in tiers by rank'
# The tier column of a row in the head. A pivot has the number of the tier that it begins, from 1 on, and its weight
# counts the rows that were sent there.
_RECENT = -1
_FIRST_TIER = 0


@dataclass(frozen=True)
class Ranking:
    """The first `count` distinct rows in `order` are wanted for each value of the columns `key` and `parts`.

    All partitions with the same `key` are looked up together.
    """

    key: Sequence[int]
    order: Sequence[str]
    count: int
    parts: Sequence[int] = ()


def tiered(builder: Builder, relation: Relation, ranking: Ranking, title: str = 'rows') -> Store:
    """Stores a relation in tiers, and returns the head.

    Its `merge` gives the wanted rows, and some later ones whose weights may be wrong. No weight exceeds
    `ranking.count`.
    """
    return _Tiers(builder, relation, ranking, title).head()


def has_tiers(plan: Plan) -> bool:
    return any(operator.rule.startswith(RULE) for operator in plan.operators)


class _Tiers:
    def __init__(self, builder: Builder, relation: Relation, ranking: Ranking, title: str) -> None:
        self._builder = builder
        self._ranking = ranking
        self._names = relation.columns
        self._tier, self._place, self._is_pivot = columns(3, relation.width)
        self._key = [f'c{n}' for n in ranking.key]
        self._partition = [f'c{n}' for n in (*ranking.key, *ranking.parts)]
        self._variants = builder.variants(relation)

        # An update of other columns cancels out here, so that no further statement runs.
        terms = tuple(replace(term, query=self._net(term.query)) for term in relation.terms)
        self._changes = self._scratch(replace(relation, terms=terms), self._key)
        self._head = self._kept(title, self._key)
        self._tail = self._kept(f'lower-ranked {title}', self._key, [*self._partition, self._tier])
        builder.notes.stores[self._head.name].condition = f'{self._tier} <= {_FIRST_TIER}'

    def head(self) -> Store:
        """Adds the statements in the order in which a flush runs them."""
        due = self._find_due()
        opened = self._open_tiers(due)
        pool = self._assign_tiers(due, opened)
        self._move_to_tail(pool, opened)
        self._replace_head(pool, due)
        recent = with_keys_of(self._changes.new, due.new, 'ANTI')
        self._add(self._head, self._with_tier(recent, _RECENT), self._key, self._changes)

        def candidates(rows: str) -> str:
            without_pivots = f'FROM ({rows}) WHERE {self._tier} <= {_FIRST_TIER}'
            present = consolidated(without_pivots, ['h', *self._names], self._variants)
            return f'SELECT * REPLACE (least(w, {self._ranking.count})::BIGINT AS w) FROM ({present}) WHERE w > 0'

        return Store(self._head.name, candidates)

    def _find_due(self) -> Store:
        """Adds U: the keys with too many recent changes (3), each with the number of its last tier."""
        changes = f'SELECT {commas("h", self._names, str(_RECENT), "w")} FROM ({self._changes.new})'
        heads = self._head.merge(with_keys_of(self._head.all, self._changes.new))
        has_pivots = f'max({self._tier}) > {_FIRST_TIER}'
        most = f'CASE WHEN {has_pivots} THEN {SLACK} ELSE {self._last_place(0) + SLACK} END'
        selected = commas(self._key, f'max({self._tier})', '1::BIGINT')
        query = (
            f'SELECT {selected} FROM ({union_all([heads, changes])}) GROUP BY {commas("h", self._partition)} '
            f'HAVING count(*) FILTER ({self._tier} = {_RECENT}) > {most}'
        )
        return self._scratch(self._relation(query, len(self._key) + 1, self._changes), columns(len(self._key)))

    def _open_tiers(self, due: Store) -> Store:
        """Adds V: the partition and number of each tier that must be read, to refill the head (2) or to be split."""
        width = len(self._partition) + 1
        key = columns(len(self._key))
        shape = f'SELECT {commas(self._partition, self._tier, "w")} FROM ({self._head.all})'
        opened = self._scratch(self._relation(shape, width), key, columns(width))
        with_pivots = f'{due.new} AND c{len(self._key)} > {_FIRST_TIER}'
        is_short = f'place <= {self._ranking.count + SLACK}'
        sizes = ' '.join(f'WHEN {tier} THEN {2 * self._last_place(tier)}' for tier in range(1, LAST_TIER))
        is_overgrown = f'w > CASE pivot_tier {sizes} END'
        first_pivots = f'FROM ({self._pool(with_pivots, opened)}) WHERE pivot_tier = first_tier'
        query = (
            f'SELECT {commas(self._partition, "pivot_tier", "1::BIGINT")} FROM ({first_pivots}) '
            f'WHERE {is_short} OR {is_overgrown}'
        )
        # Each run opens one more tier of a partition. The later runs happen only if the first has opened any.
        for cause in [due] + [opened] * (LAST_TIER - 1):
            (term,) = self._relation(query, width, cause).terms
            self._builder.insert(opened, term, columns(width), columns(width))
        return opened

    def _assign_tiers(self, due: Store, opened: Store) -> Store:
        """Adds Z: the rows to rebalance, each with its new tier, its place, and whether it is a pivot."""
        places = ' '.join(f'WHEN place <= {self._last_place(tier)} THEN {tier}' for tier in range(LAST_TIER))
        # A row before the first pivot also precedes all rows of that pivot's tier, so it cannot move beyond them.
        by_rank = f'least(CASE {places} ELSE {LAST_TIER} END, first_tier)'
        is_divided = f'first_tier IS NOT NULL OR last_place > {self._last_place(0)}'
        # A small partition stays whole in the head, where its rows count as recent (1).
        tier = f'CASE WHEN {is_divided} THEN coalesce(preceding_tier, {by_rank}) ELSE {_RECENT} END'
        selected = commas(self._names, tier, 'place', 'pivot_tier IS NOT NULL', 'w')
        query = f'SELECT {selected} FROM ({self._pool(due.new, opened)})'
        # The tail never triggers this statement. It is listed as a cause so that an edit sees that its rows are read.
        return self._scratch(self._relation(query, len(self._names) + 3, due, opened, self._tail), self._key)

    def _move_to_tail(self, pool: Store, opened: Store) -> None:
        """Replaces the opened tiers with the rows of the pool that are beyond the first tier."""
        names = [*self._names, self._tier]
        moved = f'SELECT {commas(names, "w")} FROM ({self._beyond_head(pool)} AND NOT {self._is_pivot})'
        removed = negated(self._in_tiers(self._tail.all, opened, 'SEMI'), names)
        difference = consolidated(union_all([moved, removed]), names, self._variants)
        self._add(self._tail, difference, [*self._partition, self._tier], pool, opened)

    def _replace_head(self, pool: Store, due: Store) -> None:
        """Replaces the heads of the due keys with their new first tier, and a pivot for each further tier."""
        names = [*self._names, self._tier]
        tiers = [*self._partition, self._tier]
        leaders = f'SELECT {commas(names, "w")} FROM ({pool.new} AND {self._tier} <= {_FIRST_TIER})'

        # The first row of a tier becomes its pivot. An earlier pivot stands for all rows of a tier that stays closed.
        beyond = self._beyond_head(pool)
        size = f'sum(CASE WHEN {self._is_pivot} THEN w ELSE 1 END)::BIGINT AS size'
        first_place = f'min({self._place}) AS {self._place}'
        starts = f'SELECT {commas(tiers, first_place, size)} FROM ({beyond}) GROUP BY ALL'
        is_start = _matching([*tiers, self._place], [*tiers, self._place])
        selected = commas([f'ours.{name}' for name in names], 'size')
        pivots = f'SELECT {selected} FROM ({beyond}) ours JOIN ({starts}) theirs ON {is_start}'

        removed = negated(with_keys_of(self._head.all, due.new), names)
        difference = consolidated(union_all([leaders, pivots, removed]), names, self._variants)
        self._add(self._head, difference, self._key, pool, due)

    def _pool(self, keys: str, opened: Store) -> str:
        """The rows to rebalance for the query `keys`, and the pivots of their closed tiers, with these columns:

        pivot_tier          the tier that a pivot begins; null for a row
        place, last_place   its rank in the partition, and the highest rank there
        preceding_tier      the tier of the nearest pivot at or before it, if any
        first_tier          the tier of the partition's first pivot, if any
        """
        heads = with_keys_of(self._head.all, keys)
        listed = commas(self._names, 'w')
        sources = [
            with_keys_of(self._changes.new, keys),
            f'FROM ({heads}) WHERE {self._tier} <= {_FIRST_TIER}',
            self._in_tiers(self._tail.all, opened, 'SEMI'),
        ]
        rows = self._net(union_all(f'SELECT {listed} FROM ({source})' for source in sources))
        all_pivots = self._head.merge(f'FROM ({heads}) WHERE {self._tier} > {_FIRST_TIER}')
        pivots = f'SELECT {listed}, {self._tier} AS pivot_tier FROM ({self._in_tiers(all_pivots, opened, "ANTI")})'
        # The order is total, so that the deletion of a row finds the tier that has the row.
        order = commas(self._ranking.order, self._names, self._variants, 'pivot_tier NULLS LAST')
        partition = f'PARTITION BY {commas(self._partition)} ' if self._partition else ''
        so_far = f'({partition}ORDER BY {order} ROWS UNBOUNDED PRECEDING)'
        whole = f'({partition}ORDER BY {order} ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING)'
        both = union_all([pivots, f'SELECT *, NULL FROM ({rows})'])
        return (
            f'SELECT *, row_number() OVER {so_far} AS place, max(pivot_tier) OVER {so_far} AS preceding_tier, '
            f'count(*) OVER {whole} AS last_place, min(pivot_tier) OVER {whole} AS first_tier '
            f'FROM ({both})'
        )

    def _in_tiers(self, rows: str, opened: Store, join: str) -> str:
        """With 'SEMI', the rows of the tail in the opened tiers. With 'ANTI', the pivots of the other tiers."""
        tiers = [*self._partition, self._tier]
        found = with_keys_of(rows, opened.new) if join == 'SEMI' else rows
        return f'FROM ({found}) ours {join} JOIN ({opened.new}) theirs ON {_matching(tiers, columns(len(tiers)))}'

    def _beyond_head(self, pool: Store) -> str:
        return f'{pool.new} AND {self._tier} > {_FIRST_TIER}'

    def _last_place(self, tier: int) -> int:
        """Where a tier ends after it has been filled. The first has SLACK rows to spare (2)."""
        return int(self._ranking.count + 2 * SLACK * GROWTH**tier)

    def _net(self, rows: str) -> str:
        return consolidated(rows, self._names, self._variants)

    def _with_tier(self, rows: str, tier: int) -> str:
        return f'SELECT {commas(self._names, f"{tier} AS {self._tier}", "w")} FROM ({rows})'

    def _relation(self, query: str, width: int, *causes: Store) -> Relation:
        """A relation for a query that ends with the weight. Without causes it never runs, and only gives the types."""
        named = f'FROM ({query}) AS t({commas(columns(width), "w")})'
        term = Term(named, frozenset(store.name for store in causes))
        return Relation((term,), ('',) * width, append_only=False)

    def _scratch(self, relation: Relation, key: Sequence[str], found_by: Sequence[str] = ()) -> Store:
        """A store that each flush empties.

        Tasks share it by `key`, and it is looked up by `found_by` if that is set.
        """
        store = self._builder.store(relation, found_by or key, dead='true', shared_key=key)
        self._builder.scratch.append(store.name)
        return store

    def _kept(self, title: str, key: Sequence[str], found_by: Sequence[str] = ()) -> Store:
        """An empty store for rows with their tiers."""
        shape = self._relation(self._with_tier(self._changes.new, _RECENT), len(self._names) + 1)
        store = self._builder.store(shape, found_by or key, shared_key=key)
        notes = self._builder.notes.stores
        notes[store.name] = replace(notes[self._changes.name], title=title)
        return store

    def _add(self, store: Store, query: str, key: Sequence[str], *causes: Store) -> None:
        term = Term(query, frozenset(cause.name for cause in causes))
        self._builder.insert(store, term, [*self._names, self._tier], key)


def _matching(ours: Sequence[str], theirs: Sequence[str]) -> str:
    return ' AND '.join(f'ours.{left} IS NOT DISTINCT FROM theirs.{right}' for left, right in zip(ours, theirs))
