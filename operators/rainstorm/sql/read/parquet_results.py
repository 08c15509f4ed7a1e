"""Lets DuckDB write many results as Parquet, whose column chunks the engine splices into the output file.

Each column has the physical type that the engine gives it (src/connectors/parquet/scalar-types.ts).
"""

from __future__ import annotations

from binascii import b2a_base64
from collections.abc import Iterator

from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.text import commas, identifier, literal
from ..duckdb.types import DuckType, from_duck
from ..plan import Plan
from .results import Lines, written_fields

PARQUET = 'parquet'
# Fewer results go as JSON, which the engine collects into row groups of a useful size.
GROUP_ROWS_MIN = 8192
# Of a row group, in DuckDB's tables and in its files.
_GROUP_ROWS = 122_880
# One commit takes the bytes of so many parts. The largest undivided flush has about as many as JSON.
_COMMIT_PARTS = 4
_PLAIN_TYPES = frozenset(
    ['BOOLEAN', 'TINYINT', 'SMALLINT', 'INTEGER', 'BIGINT', 'DOUBLE', 'VARCHAR', 'BLOB', 'UUID']
    + ['DATE', 'TIMESTAMP', 'TIMESTAMP WITH TIME ZONE']
)
# The engine stores all decimals of up to so many digits in 64 bits.
_INT64_DIGITS = 18
_OPTIONS = 'FORMAT parquet, PARQUET_VERSION V1, COMPRESSION snappy, WRITE_BLOOM_FILTER false, USE_TMP_FILE false'


def stored_columns(database: Database, plan: Plan, rows: str) -> str | None:
    """The select list for a Parquet file of `rows`, which is a FROM clause. None if a column needs JSON."""
    selected = []
    for name, value, duck in written_fields(plan):
        stored = _stored_type(duck)
        if duck == ('HUGEINT',):  # as a sum is; the file has 64 bits unless a value needs more
            too_wide = database.value(f'SELECT count({value}) - count(try_cast({value} AS BIGINT)) {rows}')
            stored = None if too_wide else 'BIGINT'
        if stored is None or from_duck(duck) != parse_type(plan.columns[name]):
            return None
        selected.append(f'{value}::{stored} AS stored_{value}')
    return commas(selected)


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


class NumberedRows:
    """The counterpart of `NumberedLines`, with the same numbers. The store's rows must not move until it is closed.

    Args:
        columns: From `stored_columns`.
        rows: A FROM clause with a WHERE clause.
        order: An ORDER BY clause, or nothing.
        size: An estimate of the bytes of all rows.
    """

    def __init__(self, database: Database, columns: str, rows: str, order: str, size: int) -> None:
        self._database = database
        self._bytes = max(size, 1)
        ((count, first, last),) = database.rows(f'SELECT count(*), min(rowid), max(rowid) {rows}')
        self.count: int = count
        # Parts are ranges of row ids, so the rows are copied unless their ids are consecutive and in order.
        has_gaps = not count or last - first >= count
        self._is_copied = bool(order) or has_gaps
        self._query = f'SELECT {columns} {rows}'
        self._first = first
        if self._is_copied:
            database.run(f'CREATE OR REPLACE TEMP TABLE lines AS {self._query}{order}')
            self._query = 'FROM lines WHERE true'
            self._first = 0

    def part(self, start: int, size: int) -> Iterator[Lines]:
        """About `size` bytes, before compression, from row `start` on."""
        rows = 1 + size * self.count // self._bytes
        if rows > _GROUP_ROWS:
            rows -= rows % _GROUP_ROWS
        if self.count - start <= rows + rows // 4:  # the rest would be a tiny row group
            rows = self.count - start
        while rows > 0:
            lines = self._read(self._first + start, self._first + start + rows)
            if len(lines.data) <= 2 * size or rows == 1:
                yield lines
                return
            rows //= 2  # these rows are much longer than the others

    def parts(self, size: int) -> Iterator[Lines]:
        start = 0
        while start < self.count:
            for lines in self.part(start, size):
                start += lines.count
                yield lines

    def for_one_commit(self, size: int) -> list[Lines] | None:
        """All parts. None as soon as they seem to take too much room."""
        parts = []
        rows = 0
        length = 0
        for lines in self.parts(size):
            parts.append(lines)
            rows += lines.count
            length += len(lines.data)
            if length * self.count // rows > _COMMIT_PARTS * size:
                return None
        return parts

    def _read(self, start: int, end: int) -> Lines:
        query = f'{self._query} AND rowid >= {start} AND rowid < {end}'
        file = self._database.file
        count = self._database.run(f'COPY ({query}) TO {literal(file.path)} ({_OPTIONS})')
        assert count == end - start, 'the rows have not moved'
        return Lines('put', count, b'%d %s' % (count, b2a_base64(file.read())), encoding=PARQUET)

    def close(self) -> None:
        if self._is_copied:
            self._database.run('DROP TABLE lines')
