"""The rule for `count`, `sum` and `avg` of DISTINCT values: they are plain aggregates over a grouping by the values.

    f(DISTINCT x) of R = f(x) of distinct(groups and x of R)

The store V counts the rows of each value, and is looked up by the value. All such calls of an aggregate share it.
`SELECT k, count(DISTINCT v) FROM c GROUP BY k` generates, for the partial results P:

    V += SELECT k, v, sum(w) FROM new(C) GROUP BY k, v
    P += SELECT k, sum(w) FROM (the values in all(V)[new(V)] whose count has left zero, or with w = -1 reached it)
         WHERE v IS NOT NULL GROUP BY k
"""

from __future__ import annotations

from collections.abc import Sequence

from ..._dataclass import replace
from ..duckdb.text import commas, consolidated
from .builder import Builder
from .extremes import side_by_side
from .general_rule import recompute
from .relation import Relation, Step
from .rules import concatenate, distinct_operator


def with_distinct_values(
    builder: Builder, rows: Relation, groups: int, positions: Sequence[int], keeps_rows: bool
) -> Relation:
    """Adds a column for each of `positions`, and further rows in which it has each value once for each group.

    The first `groups` columns are the group. With one of them and the position 1, two rows (a, 7) become:

        (a, NULL, 7)                  for the DISTINCT aggregates
        (a, 7, NULL), (a, 7, NULL)    for the others; only with `keeps_rows`
    """
    values = _distinct(builder, side_by_side(rows, groups, [[position] for position in positions]))
    labels = [*rows.labels, *values.labels[groups:]]
    nulls = [f'NULL::{kind}' for kind in builder.expression_types(rows, rows.columns)]
    padded_values = (*values.columns[:groups], *nulls[groups:], *values.columns[groups:])
    padded = [values.rearranged(Step(padded_values), labels)]
    if keeps_rows:
        no_values = [nulls[position] for position in positions]
        padded.append(rows.rearranged(Step((*rows.columns, *no_values)), labels))
    return concatenate(padded)


def _distinct(builder: Builder, parts: Relation) -> Relation:
    values = parts.rearranged(Step(tuple(parts.columns[:-1])), parts.labels[:-1])
    names = values.columns
    variants = builder.variants(values)
    terms = tuple(replace(term, query=consolidated(term.query, names, variants)) for term in values.terms)

    def difference(rows: str) -> str:
        # The weight is 1 for a value that has appeared, and -1 for one whose last row has been deleted.
        change = '(sum(w) > 0)::BIGINT - (sum(CASE WHEN is_old THEN w ELSE 0 END) > 0)::BIGINT'
        return f'FROM (SELECT {commas(names)}, {change} AS w FROM ({rows}) GROUP BY {commas(names)}) WHERE w <> 0'

    operator = distinct_operator(builder, values)
    # Of two values that compare equal, only a stored output knows which one has to be retracted.
    if not variants:
        operator = replace(operator, difference=difference)
    return recompute(builder, operator, replace(values, terms=terms))
