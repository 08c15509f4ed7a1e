"""Computes the column `h` again for rows from a process whose DuckDB may hash differently (`duckdb/hashing.py`).

Rows are converted as they are loaded, and nothing that is stored changes. So a task can move back and forth between
versions, and the parts of a query can run on different ones.
"""

from __future__ import annotations

import re
from functools import cached_property

from ..._patterns import lazy_pattern
from ..duckdb.database import Database
from ..duckdb.errors import UpgradeError
from ..duckdb.hashing import can_keep_hashes, hashing_of
from ..duckdb.text import columns, commas
from ..plan import Plan, StoreLayout
from ..uses.query_index import index_of

# A version that is given up has a query around each of its own (`edit/handover.py`).
_HASH = lazy_pattern(r'(?:SELECT \* FROM \()?SELECT (hash\(.*?\)) AS h, ', re.DOTALL)


def key_hashes(plan: Plan) -> dict[str, str]:
    """The expression for `h` in each store that has a key, as `Builder.insert` writes it."""
    inserts: list[tuple[str, str]] = []
    for spec in plan.inputs:
        inserts += spec.inserts
    inserts += [(statement.store, statement.query) for statement in plan.statements]
    return {store: found[1] for store, query in inserts if (found := _HASH.match(query))}


class Rehashing:
    """`plan` is the whole plan, also for a part, and `text` is the query as the user wrote it."""

    def __init__(self, plan: Plan, text: str = '') -> None:
        self._plan = plan
        self._text = text

    @cached_property
    def _hashes(self) -> dict[str, str]:
        return key_hashes(self._plan)

    def rows(self, database: Database, layout: StoreLayout, hashing: str, rows: str) -> str:
        """`rows` is a query for rows of the store, with its columns in their order. Raises UpgradeError."""
        if can_keep_hashes(database, hashing):
            return rows
        if hashing != hashing_of(database) and 'hash' in index_of(self._text).functions:
            raise UpgradeError(self._plan.version, 'it calls hash(), whose results have changed')
        # Parquet does not keep every type, and a hash depends on it.
        names = columns(len(layout.types))
        casts = [f'{name}::{kind} AS {name}' for name, kind in zip(names, layout.types)]
        typed = f'SELECT * REPLACE ({commas("h AS h", casts)}) FROM ({rows}) AS t({commas("h", names)})'
        return self._with_hashes(layout.name, typed)

    def _with_hashes(self, store: str, rows: str) -> str:
        return f'SELECT * REPLACE ({self._hashes.get(store, "h")} AS h) FROM ({rows})'
