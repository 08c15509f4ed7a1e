"""Which of DuckDB's optimizers run, and when. They are allowed by name, so a new one is off until it is reviewed."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import AbstractContextManager, contextmanager

from .database import Database
from .text import literal

# The others build facts about the empty tables into the plan, such as a join order, or hide the shapes that the rules
# look for.
FOR_PLANNING = (
    'expression_rewriter',
    'filter_pullup',
    'filter_pushdown',
    'cte_filter_pusher',
    'deliminator',
    'unused_columns',
    'common_aggregate',
    'column_lifetime',
    'cte_inlining',
    'outer_join_simplification',
    'duplicate_groups',
)
# These drop the columns that nothing reads, but never conclude anything from a column's type.
WITHOUT_FOLDING = ('deliminator', 'unused_columns', 'column_lifetime', 'cte_inlining')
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
    'window_self_join',
)
# These narrow the keys and values of a sort to the range that they have, which halves the time of a large one.
_FOR_SORTING = ('statistics_propagation', 'compressed_materialization')
_known: list[str] = []


def allow_optimizers(database: Database, names: Collection[str] | None) -> None:
    """Enables only these optimizers, or with None all of them."""
    if names is not None and not _known:
        _known.extend(name for (name,) in database.texts('SELECT name FROM duckdb_optimizers()'))
    disabled = '' if names is None else ','.join(name for name in _known if name not in names)
    database.run(f'SET disabled_optimizers = {literal(disabled)}')


def keeping_order(database: Database) -> AbstractContextManager[None]:
    """Keeps a long IN list from becoming a join, after which several threads would insert rows in any order."""
    return _allowing(database, set(FOR_CHANGES) - {'in_clause'})


def checking_every_row(database: Database) -> AbstractContextManager[None]:
    """Keeps a query's own filter from dropping rows before their values have been checked."""
    return _allowing(database, set(FOR_CHANGES) - {'filter_pushdown'})


def sorting_many_rows(database: Database) -> AbstractContextManager[None]:
    """For statements that run at once. Their plans rely on the present rows, so they must not be kept."""
    return _allowing(database, (*FOR_CHANGES, *_FOR_SORTING))


@contextmanager
def _allowing(database: Database, names: Collection[str]) -> Iterator[None]:
    allow_optimizers(database, names)
    try:
        yield
    finally:
        allow_optimizers(database, FOR_CHANGES)
