"""Finds the inferred columns that DuckDB has optimized away, although the results depend on their types.

No text lies `BETWEEN '90' AND '1000'`, and no date lies between 10:00 and 11:00 of one day. DuckDB folds such a filter
to false, and stops reading its column. A later row may correct the column's type, however, so the job must read it.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from copy import deepcopy

from ..duckdb.errors import DuckError, UnreadablePlan
from ..duckdb.optimizers import FOR_PLANNING, WITHOUT_FOLDING, allow_optimizers
from ..duckdb.syntax import Tree, function_name, walk
from ..uses.query_index import QueryIndex
from .bound_query import BoundQuery
from .reader import used_columns
from .references import input_name

# Returns the plan that some optimizers make of a query's text.
Optimize = Callable[[str, Sequence[str]], Tree]


def folded_columns(bound: BoundQuery, optimized: Tree, optimize: Optimize) -> list[set[int]]:
    """For each table, the positions of the inferred columns that the query needs, but `optimized` does not read."""
    query = QueryIndex(bound.query.node)
    suspects = []
    for number, table in enumerate(bound.tables.values()):
        inferred = query.read_among(table.columns).intersection(table.mixable)
        named = {position for position, column in enumerate(table.columns) if column in inferred}
        suspects.append(named - used_columns(optimized, input_name(number)) if named else named)
    if not any(suspects):
        return suspects

    # A name may belong to another table, or to a view's column that nothing reads. Only a plan can tell.
    try:
        unfolded = optimize(bound.syntax.query(_without_typeof(bound.query.node)), WITHOUT_FOLDING)
    except (DuckError, UnreadablePlan):
        return suspects  # reading too many columns is the safe choice
    finally:
        allow_optimizers(bound.database, FOR_PLANNING)
    return [positions & used_columns(unfolded, input_name(number)) for number, positions in enumerate(suspects)]


def _without_typeof(query: Tree) -> Tree:
    """DuckDB folds typeof() before any optimizer runs. stats() has the same signature, and keeps its argument."""
    copy = deepcopy(query)
    for node in walk(copy):
        if function_name(node) in ('typeof', 'pg_typeof'):
            node['function_name'] = node['qualified_name']['path'][-1] = 'stats'
    return copy
