"""Holds the rows of a stream until the flush in which a lookup joins them, so that a bad one can still be rejected.

Whether `amount / rate` fails depends on the table at that flush, which may not even be loaded when the row arrives. So
a batch is parsed, and its times are judged, but its rows then wait in a store of their own. The flush

1. runs the statements that update the looked-up tables,
2. *admits* the waiting rows, which checks and inserts them as if they were one batch, and
3. runs the other statements.

That store is only among `Plan.running_stores`, so no statement, signature or fingerprint depends on it.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from ..duckdb.database import Database
from ..duckdb.text import columns, commas, literal, variable
from ..edit.store_graph import StoreGraph, Writer
from ..plan import COMMIT, Input, Plan, deferred_store


class DeferredBatch(NamedTuple):
    """`number` identifies it in its query. `positions` gives, for each staged row, its position in the data."""

    number: int
    positions: Callable[[], Sequence[int]]


class RejectedRow(NamedTuple):
    """The staged row `row` of a deferred batch. `text` is a JSON object with the columns that the query reads."""

    table: str
    batch: int
    row: int
    problem: str
    text: str


class Admitted(NamedTuple):
    """The numbers of the batches that a flush has admitted, and the rows that it has left out."""

    batches: list[int]
    rejected: list[RejectedRow]


def table_statements(plan: Plan) -> list[int]:
    """The positions of the statements on which the looked-up tables depend (1)."""
    stores = {store for spec in plan.inputs for store in spec.looks_up}
    if not stores:
        return []
    graph = StoreGraph({}, [Writer(statement.store, statement.query) for statement in plan.statements])
    needed = stores.union(*map(graph.upstream, stores))
    return [n for n, statement in enumerate(plan.statements) if statement.store in needed]


def rows_to_defer(spec: Input, staged: str, batch: int) -> str:
    commit = COMMIT if spec.has_commits else '0'
    return f'SELECT {commas("0", columns(len(spec.columns)), variable(batch), "n", commit, "1")} FROM {staged}'


class WaitingRows:
    """The deferred rows of a table as one batch. A row's `n` is the number of its arrival in the query."""

    def __init__(self, database: Database, spec: Input, table: int, flushed: int) -> None:
        self._database = database
        self._spec = spec
        batch, row, commit = columns(3, start=len(spec.columns))
        others = f'{batch} AS batch, {batch} + {row} AS n, {commit} AS {COMMIT}, true AS is_put'
        selected = commas(columns(len(spec.columns)), others)
        self.rows = f'(SELECT {selected} FROM {deferred_store(table)} WHERE step > {variable(flushed)})'
        ends = dict(database.rows(f'SELECT batch, max(n) + 1 FROM {self.rows} GROUP BY batch'))
        self.numbers = range(min(ends), max(ends.values()))
        self.admitted = Admitted(list(ends), [])

    def reject(self, problems: dict[int, str]) -> None:
        if not problems:
            return
        database = self._database
        if not self.admitted.rejected:  # a store is only appended to
            database.run(f'CREATE OR REPLACE TEMP TABLE admitted AS FROM {self.rows}')
            self.rows = 'admitted'
        members = commas(f'{literal(name)}, c{n}' for n, name in enumerate(self._spec.columns))
        rejected = f'FROM admitted WHERE n IN (SELECT unnest([{commas(map(str, problems))}]))'
        for batch, n, text in database.rows(f'SELECT batch, n, json_object({members})::VARCHAR {rejected}'):
            self.admitted.rejected.append(RejectedRow(self._spec.name, batch, n - batch, problems[n], text.decode()))
        database.run(f'DELETE {rejected}')
