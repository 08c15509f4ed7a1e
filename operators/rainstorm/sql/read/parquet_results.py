"""Lets DuckDB write many results as Parquet, whose column chunks the engine splices into the output file.

Each column has the physical type that the engine gives it (src/connectors/parquet/scalar-types.ts).
"""

from __future__ import annotations

from binascii import b2a_base64
from collections.abc import Iterator, Sequence

from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.text import commas, identifier, literal
from ..duckdb.types import DuckType, from_duck
from ..plan import Plan
from .results import Lines, order_clause, written_fields

PARQUET = 'parquet'
# Fewer results go as JSON, which the engine collects into row groups of a useful size.
GROUP_ROWS_MIN = 8192
_PLAIN_TYPES = frozenset(
    ['BOOLEAN', 'TINYINT', 'SMALLINT', 'INTEGER', 'BIGINT', 'DOUBLE', 'VARCHAR', 'BLOB', 'UUID']
    + ['DATE', 'TIMESTAMP', 'TIMESTAMP WITH TIME ZONE']
)
# The engine stores all decimals of up to so many digits in 64 bits.
_INT64_DIGITS = 18
_OPTIONS = 'FORMAT parquet, PARQUET_VERSION V1, COMPRESSION snappy, WRITE_BLOOM_FILTER false, USE_TMP_FILE false'


def stored_query(
    database: Database, plan: Plan, rows: str, times: Sequence[str], is_repeatable: bool
) -> str | None:
    """The counterpart of `lines_query` for `rows`, which is a FROM clause. None if a column needs JSON."""
    selected = []
    for name, value, duck in written_fields(plan):
        stored = _stored_type(duck)
        if duck == ('HUGEINT',):  # as a sum is; the file has 64 bits unless a value needs more
            too_wide = database.value(f'SELECT count({value}) - count(try_cast({value} AS BIGINT)) {rows}')
            stored = None if too_wide else 'BIGINT'
        if stored is None or from_duck(duck) != parse_type(plan.columns[name]):
            return None
        selected.append(f'{value}::{stored} AS stored_{value}')
    return f'SELECT {commas(selected)} {rows}{order_clause(plan, times, is_repeatable)}'


def _stored_type(duck: DuckType) -> str | None:
    kind: str = duck[0]
    if kind == 'LIST':
        item = _stored_type(duck[1])
        return item and f'{item}[]'
    if kind == 'STRUCT':
        fields = []
        for name, field in duck[1].items():
            if (stored := _stored_type(field)) is None:
                return None
            fields.append(f'{identifier(name)} {stored}')
        return f'STRUCT({commas(fields)})' if fields else None
    if kind.startswith('DECIMAL'):
        _, digits, scale = from_duck(duck)
        return f'DECIMAL({max(digits, _INT64_DIGITS)}, {scale})'
    return kind if kind in _PLAIN_TYPES else None


def read_row_groups(database: Database, query: str) -> Lines:
    """All rows of a query as one line of the output log."""
    count = database.run(f'COPY ({query}) TO {literal(database.file.path)} ({_OPTIONS})')
    return Lines('put', count, b'%d %s' % (count, b2a_base64(database.file.read())), encoding=PARQUET)


class NumberedRows:
    """The counterpart of `NumberedLines`, with the same numbers. `size` estimates the bytes of all rows."""

    def __init__(self, database: Database, query: str, size: int) -> None:
        self._database, self._bytes = database, max(size, 1)
        self.count = database.run(f'CREATE OR REPLACE TEMP TABLE lines AS {query}')

    def part(self, start: int, size: int) -> Iterator[Lines]:
        """About `size` bytes, before compression, from row `start` on."""
        rows = min(1 + size * self.count // self._bytes, self.count - start)
        while rows > 0:
            lines = read_row_groups(self._database, f'FROM lines WHERE rowid >= {start} AND rowid < {start + rows}')
            if len(lines.data) <= 2 * size or rows == 1:
                yield lines
                return
            rows //= 2  # these rows are much longer than the others

    def parts(self, size: int) -> Iterator[Lines]:
        """All of them, after which it is closed."""
        start = 0
        while start < self.count:
            for lines in self.part(start, size):
                start += lines.count
                yield lines
        self.close()

    def close(self) -> None:
        self._database.run('DROP TABLE lines')
