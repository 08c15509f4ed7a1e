"""Lets DuckDB write results as Parquet, whose column chunks the engine splices into the output files.

Each Parquet file becomes one line of the output log (src/kernels/encodings.ts). Its columns have the physical types
that the engine gives them (src/connectors/parquet/scalar-types.ts), and all its rows belong to one partition.
"""

from __future__ import annotations

from binascii import b2a_base64
from collections.abc import Iterator, Sequence

from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.text import commas, identifier, literal, variable
from ..duckdb.types import DuckType, from_duck
from ..plan import Plan
from .numbered_results import ConsecutiveRows, name_bytes
from .results import Lines, json_object, read_lines, written_fields

PARQUET = 'parquet'
# Fewer results for each partition go as JSON, which the engine collects into row groups of a useful size.
GROUP_ROWS_MIN = 8192
# The rows of a full row group, in DuckDB's tables and in its files.
_GROUP_ROWS = 122_880
# One commit takes the bytes of so many parts. The largest undivided flush has about as many as JSON.
_COMMIT_PARTS = 4
# A line may have to reach a pass-through stage, and a record between stages has at most 16 MiB.
LINE_BYTES_MAX = 15 << 20
# For these types, the engine cannot tell from a row group's bounds that all its rows have one value.
_UNPARTITIONED_TYPES = ('DOUBLE', 'LIST', 'STRUCT')
_PLAIN_TYPES = frozenset(
    ['BOOLEAN', 'TINYINT', 'SMALLINT', 'INTEGER', 'BIGINT', 'DOUBLE', 'VARCHAR', 'BLOB', 'UUID']
    + ['DATE', 'TIMESTAMP', 'TIMESTAMP WITH TIME ZONE']
)
# The engine stores all decimals of up to so many digits in 64 bits.
_INT64_DIGITS = 18
_OPTIONS = 'FORMAT parquet, PARQUET_VERSION V1, COMPRESSION snappy, WRITE_BLOOM_FILTER false, USE_TMP_FILE false'


def stored_columns(database: Database, plan: Plan, rows: str, partition_by: Sequence[str]) -> str | None:
    """The select list for a Parquet file of `rows`, which is a FROM clause. None if a column needs JSON."""
    selected = []
    for name, value, duck in written_fields(plan):
        if name in partition_by and duck[0] in _UNPARTITIONED_TYPES:
            return None
        stored = _stored_type(duck)
        if duck == ('HUGEINT',):  # the type of a sum; the file has 64 bits unless a value needs more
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


def _partition_hash(plan: Plan, partition_by: Sequence[str]) -> str | None:
    """An expression that tells partitions apart, if there are any. The engine notices a collision, and mends it."""
    values = []
    for name, value, duck in written_fields(plan):
        if name in partition_by:  # empty text shares the partition of null
            values.append(f"nullif({value}, '')" if duck[0] == 'VARCHAR' else value)
    return f'(hash({commas(values)}) >> 1)::BIGINT' if values else None


class NumberedRows:
    """The results of one output as row groups, for reading them in parts.

    Rows have the same numbers as in `NumberedLines`, so either class can continue where the other has stopped.

    Args:
        plan: The plan of this output alone.
        columns: From `stored_columns`.
        partition_by: The columns by which the sink divides the results among folders.
    """

    def __init__(
        self,
        database: Database,
        plan: Plan,
        output: int,
        columns: str,
        rows: ConsecutiveRows,
        partition_by: Sequence[str],
    ) -> None:
        self._database = database
        self._plan = plan
        self._output = output
        self._columns = columns
        self._partition = _partition_hash(plan, partition_by)
        self._rows = rows
        self.count = rows.count

    def part(self, start: int, size: int) -> list[Lines]:
        """About `size` bytes, before compression, from row `start` on. All pieces must be committed together."""
        count = 1 + size // self._rows.row_bytes
        if count > _GROUP_ROWS:
            count -= count % _GROUP_ROWS
        if self.count - start <= count + count // 4:  # the rest would be a tiny row group
            count = self.count - start
        while (pieces := self._read(start, count)) is None:
            count //= 2
        return pieces

    def parts(self, size: int) -> Iterator[Lines]:
        start = 0
        while start < self.count:
            for lines in self.part(start, size):
                start += lines.count
                yield lines

    def close(self) -> None:
        self._rows.close()

    def _read(self, start: int, count: int) -> list[Lines] | None:
        """None if the rows are too long for one line."""
        rows = self._rows.between(start, count)
        partitions = self._partitions(rows, count)
        pieces = [self._as_parquet(partition) for partition in partitions]
        is_too_long = any(len(lines.data) > LINE_BYTES_MAX for lines in pieces)
        if is_too_long and count > 1:
            return None
        if is_too_long or not partitions:
            query = f'SELECT {json_object(written_fields(self._plan))} {rows}'
            pieces = [lines.of(self._output) for lines in read_lines(self._database, query, is_small=True)]
        assert sum(lines.count for lines in pieces) == count, 'the rows have not moved'
        return pieces

    def _partitions(self, rows: str, count: int) -> list[str]:
        """The FROM clause of each partition among these `count` rows. Empty if their row groups would be too small."""
        if self.count < GROUP_ROWS_MIN:
            return []
        if self._partition is None:
            return [rows]
        most = max(1, count // GROUP_ROWS_MIN)
        hashes = self._database.rows(f'SELECT DISTINCT {self._partition} {rows} LIMIT {most + 1}')
        if len(hashes) > most:
            return []
        return [f'{rows} AND {self._partition} = {variable(value)}' for (value,) in hashes]

    def _as_parquet(self, rows: str) -> Lines:
        self._database.use_threads(1)  # only one can encode a row group, and several take more processor time
        file = self._database.file
        count = self._database.run(f'COPY (SELECT {self._columns} {rows}) TO {literal(file.path)} ({_OPTIONS})')
        json_bytes = count * (self._rows.row_bytes + name_bytes(self._plan))
        line = b'%d,%d %s' % (count, json_bytes, b2a_base64(file.read()))
        return Lines('put', count, line, self._output, PARQUET)


def for_one_commit(outputs: Sequence[NumberedRows], part_bytes: int) -> list[Lines]:
    """All the results of these outputs. It gives up, and returns none, as soon as they seem to take too much room."""
    total_rows = sum(output.count for output in outputs)
    pieces = []
    rows = 0
    length = 0
    for output in outputs:
        for lines in output.parts(part_bytes):
            pieces.append(lines)
            rows += lines.count
            length += len(lines.data)
            is_representative = length >= part_bytes // _COMMIT_PARTS
            if is_representative and length * total_rows // rows > _COMMIT_PARTS * part_bytes:
                return []
    return pieces
