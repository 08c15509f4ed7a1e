"""Which of DuckDB's optimizers run, and when. They are allowed by name, so a new one is off until it is reviewed."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import contextmanager

from .database import Database
from .text import literal

# The others build facts about the empty tables into the plan, or hide the shapes that the rules look for.
FOR_PLANNING = (
    'expression_rewriter',
    'filter_pullup',
    'filter_pushdown',
    'cte_filter_pusher',
    'join_order',
    'deliminator',
    'unused_columns',
    'common_aggregate',
    'column_lifetime',
    'cte_inlining',
    'outer_join_simplification',
    'duplicate_groups',
)
# Generated statements already have the small side of each join on the right, and planning is much of their cost.
FOR_CHANGES = (
    'expression_rewriter',
    'filter_pushdown',
    'unused_columns',
    'column_lifetime',
    'join_filter_pushdown',
    'top_n',
    'common_aggregate',
    'common_subexpressions',
    'in_clause',
)


def allow_optimizers(database: Database, names: Collection[str] | None) -> None:
    """Enables only these optimizers, or with None all of them."""
    known = [] if names is None else database.texts('SELECT name FROM duckdb_optimizers()')
    disabled = ','.join(name for (name,) in known if name not in (names or ()))
    database.run(f'SET disabled_optimizers = {literal(disabled)}')


@contextmanager
def keeping_order(database: Database) -> Iterator[None]:
    """Keeps a long IN list from becoming a join, after which several threads would insert rows in any order."""
    allow_optimizers(database, set(FOR_CHANGES) - {'in_clause'})
    try:
        yield
    finally:
        allow_optimizers(database, FOR_CHANGES)
