"""The rules for top-N of rows that can be deleted.

`tiers.py` keeps the first rows of each key in a small store, the *head*. These rules make an operator read only that,
instead of all rows of the key. ../README.md defines the notation of the formulas.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from ..duckdb.text import columns, commas, expanded, hashed, with_keys_of
from ..duckdb.types import variants_of
from .builder import Builder
from .general_rule import Reading, Recomputation
from .relation import Relation, Step
from .tiers import COUNT_MAX, RULE, Ranking, tiered


def with_leaders(builder: Builder, operator: Recomputation, rows: Relation, ranking: Ranking) -> Recomputation:
    """For an operator whose output depends only on the first rows of each key, in an order without ties.

        new(out) = net(f(head(R)[new(head)]) - old(out)[new(head)])

    `SELECT v FROM c ORDER BY v LIMIT 3` generates, after the statements that fill the head H:

        O += net(SELECT v, 1 AS w FROM net(all(H)) ORDER BY v LIMIT 3
                 UNION ALL
                 SELECT v, -w FROM all(O))
    """
    if not _applies(builder, rows, ranking.key, ranking.count):
        return operator

    def read() -> Reading:
        head = tiered(builder, rows, ranking)
        reading = Reading.of([head], ranking.key)
        return replace(reading, rows=[expanded(head.merge(reading.rows[0]))])

    return replace(operator, read=read, rule=RULE, grows='')


def with_tied_leaders(
    builder: Builder, operator: Recomputation, rows: Relation, orders: Sequence[tuple[str, str]], rank: str, count: int
) -> Recomputation:
    """For an operator that needs the rows of each key whose `rank` is at most `count`.

    `orders` has expressions with their directions. Any number of rows may tie, so the tiers hold only the values V of
    those expressions. The store of the rows is looked up by them.

        new(out) = net(f(all(R)[the leading values in head(V)[new(R)]]) - old(out)[new(R)])

    `SELECT k, v FROM c QUALIFY rank() OVER (ORDER BY v) <= 3` reads, with the head H:

        all(C)[SELECT hash(v) AS h FROM net(all(H)) QUALIFY rank() OVER (ORDER BY v) <= 3]
    """
    key = [f'c{n}' for n in operator.key]
    expressions = [expression for expression, _ in orders]
    variants = variants_of(expressions, builder.expression_types(rows, expressions))
    # 0.0 and -0.0 are two rows of V with one rank. An interval may have any number of such forms.
    has_few_forms = all(variant.startswith('signbit(') for variant in variants)
    value_count = count * 2 ** len(variants)
    if not (has_few_forms and _applies(builder, rows, operator.key, value_count)):
        return operator
    values = rows.then(Step((*key, *expressions)))
    own_key = columns(len(key))
    order = [f'{name} {direction}' for name, (_, direction) in zip(values.columns[len(key) :], orders)]

    def read() -> Reading:
        store = builder.store(rows, [*key, *expressions], shared_key=key)
        builder.notes.stores[store.name].title = 'rows'
        stored = replace(values, terms=tuple(term.then(Step((*key, *expressions))) for term in store.changes()))
        head = tiered(builder, stored, Ranking(range(len(key)), order, value_count), 'values')
        changed = f'SELECT {hashed(key)} AS h FROM ({store.new})'
        candidates = expanded(head.merge(with_keys_of(head.all, changed)))
        partition = f'PARTITION BY {commas(own_key)} ' if key else ''
        leading = f'FROM ({candidates}) QUALIFY {rank}() OVER ({partition}ORDER BY {commas(order)}) <= {count}'
        found = with_keys_of(store.all, f'SELECT {hashed(values.columns)} AS h FROM ({leading})')
        return Reading([store, head], changed, [expanded(store.merge(found))])

    return replace(operator, read=read, rule=RULE, grows='the rows that tie for a place in the result')


def _applies(builder: Builder, rows: Relation, key: Sequence[int], count: int) -> bool:
    return not rows.append_only and 0 < count <= COUNT_MAX and builder.may_level(rows, key)
