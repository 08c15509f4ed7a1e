"""Stops a flush whose joins multiply the rows beyond the memory limit.

No result leaves before its flush has ended, so such a flush would fill the disk in silence. State that is in proportion
to the input may still spill.
"""

from __future__ import annotations

from ..duckdb.database import Database
from ..duckdb.errors import SqlError
from ..duckdb.text import variable
from ..plan import Plan
from .stores import StoredRows

# Beyond the memory limit, a statement may add so many rows for each that was stored before its flush.
GROWTH_MAX = 100
# A kept plan has its LIMIT as a constant, so that is rounded to so many bits.
_LIMIT_BITS = 4


def _rounded_up(count: int) -> int:
    unit = 1 << max(0, count.bit_length() - _LIMIT_BITS)
    return (count + unit - 1) // unit * unit


class GrowthLimit:
    def __init__(self, database: Database, plan: Plan) -> None:
        self._database = database
        products = [operator.name.endswith('join') and not operator.key for operator in plan.operators]
        self._has_product = plan.is_whole or any(products)
        self._is_product = all(products)

    def insert(self, store: StoredRows, query: str, step: int, stored_rows: int) -> int:
        """Like `StoredRows.insert`, in a flush that began with `stored_rows`."""
        memory = self._database.memory_limit
        # A LIMIT would leave one thread for the statement, which is too high a price for every large join on a key.
        if memory is None or (self._database.threads > 1 and not self._has_product):
            return store.insert(query, step)
        most = max(memory // store.row_bytes_min, GROWTH_MAX * stored_rows)
        limited = f'FROM ({query}) LIMIT {variable(_rounded_up(most + 1))}'
        # Counting pairs of rows takes no memory, and little time beside writing them.
        is_counted = self._is_product and stored_rows**2 > most
        count: int = self._database.value(f'SELECT count(*) FROM ({limited})') if is_counted else 0
        if count > most or (count := store.insert(limited, step)) > most:
            raise SqlError(
                f'the query failed: it makes more than {most:,} rows out of {stored_rows:,}, and they exceed the '
                f'memory limit of {memory >> 20:,} MiB. Check that each join has a condition on a key, add a LIMIT, '
                'or raise RAINSTORM_STATE_MEMORY'
            )
        return count
