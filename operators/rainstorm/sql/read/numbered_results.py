"""Numbers the results of one output, so that they can leave in parts and resume after a crash."""

from __future__ import annotations

from collections.abc import Iterator

from ..duckdb.database import Database
from ..duckdb.text import commas, variable
from ..plan import Plan
from .results import WHOLE_BYTES, Lines, copy_lines, pieces_of, written_fields

# Estimates for JSON: the bytes of a value of fixed size, and the quotes, colon and comma around a name.
_VALUE_BYTES = 8
_PUNCTUATION_BYTES = 4
_VARIABLE_SIZE_TYPES = ('VARCHAR', 'BLOB', 'LIST', 'STRUCT', 'MAP', 'JSON')


def name_bytes(plan: Plan) -> int:
    """What the column names add to a result in JSON."""
    return sum(len(name) + _PUNCTUATION_BYTES for name in plan.columns)


def _value_bytes(plan: Plan) -> str:
    """An expression that estimates the bytes of the values in a row."""
    sizes = [f'{_VALUE_BYTES * len(plan.columns)}::BIGINT']
    for _, value, duck in written_fields(plan):
        if duck[0] in _VARIABLE_SIZE_TYPES:
            sizes.append(f'coalesce(strlen({value}::VARCHAR), 0)')
    return ' + '.join(sizes)


class ConsecutiveRows:
    """Rows that are numbered by their row ids. They must not move until this is closed.

    Args:
        rows: A FROM clause with a WHERE clause, for rows whose ids are consecutive.
        size: An expression that estimates the bytes of a row.
        copy: The temporary table that holds the rows, if there is one.
    """

    def __init__(self, database: Database, rows: str, size: str, copy: str | None = None) -> None:
        self._database = database
        self._rows = rows
        self._copy = copy
        measures = f'count(*), min(rowid), max(rowid), avg({size})::BIGINT'
        ((count, first, last, row_bytes),) = database.rows(f'SELECT {measures} {rows}')
        self.count: int = count
        self.row_bytes: int = max(1, row_bytes) if count else 1
        self._first_id: int = first
        self._has_gaps: bool = count > 0 and last - first >= count

    @staticmethod
    def copied(database: Database, output: int, query: str, size: str) -> ConsecutiveRows:
        """The rows of a query, in its order."""
        table = f'lines{output}'
        database.run(f'CREATE OR REPLACE TEMP TABLE {table} AS {query}')
        return ConsecutiveRows(database, f'FROM {table} WHERE true', size, table)

    @staticmethod
    def of_results(database: Database, plan: Plan, output: int, rows: str, order: str) -> ConsecutiveRows:
        """The stored results of an append-only output. They are copied only if they need `order`, or have gaps."""
        size = _value_bytes(plan)
        if not order and not (stored := ConsecutiveRows(database, rows, size))._has_gaps:
            return stored
        values = commas(value for _, value, _ in written_fields(plan))
        return ConsecutiveRows.copied(database, output, f'SELECT {values} {rows}{order}', size)

    def between(self, start: int, count: int) -> str:
        """A FROM clause with a WHERE clause, for up to `count` rows from the number `start` on."""
        first_id = self._first_id + start
        return f'{self._rows} AND rowid >= {variable(first_id)} AND rowid < {variable(first_id + count)}'

    def close(self) -> None:
        if self._copy is not None:
            self._database.run(f'DROP TABLE {self._copy}')


class NumberedLines:
    """The results of one output as lines. Each part is spelled when it leaves, while the engine commits the last.

    Args:
        line: An expression for the line of a row, in `encoding` or else as JSON.
        line_bytes: An estimate of a line's size, until a part has shown it.
    """

    def __init__(
        self, database: Database, rows: ConsecutiveRows, line: str, line_bytes: int, output: int, encoding: str
    ) -> None:
        self._database = database
        self._rows = rows
        self._line = line
        self._line_bytes = line_bytes
        self._output = output
        self._encoding = encoding
        self.count = rows.count

    def part(self, start: int, size: int) -> Iterator[Lines]:
        """About `size` bytes from line `start` on."""
        self._database.use_threads(1)  # several would copy each part twice more, to keep its order
        rows = self._rows.between(start, 1 + size // self._line_bytes)
        count, data = copy_lines(self._database, f'SELECT {self._line} {rows}')
        # Short lines must not make the next part grow at once, because its lines may be longer again.
        self._line_bytes = max(len(data) // count, self._line_bytes // 2, self._rows.row_bytes // 2)
        left = 2 * size
        for lines in pieces_of(count, data, WHOLE_BYTES):
            yield lines.of(self._output, self._encoding)
            left -= len(lines.data)
            if left <= 0:
                return

    def close(self) -> None:
        self._rows.close()
