"""The statements that apply a batch to a table, inside the writer's transaction.

An index may take two keys for the same, as `tea` and `TEA` in most collations, and an upsert also matches on any other
unique index. Neither may replace or delete the row of another key, so the statements compare keys byte by byte.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from rainstorm.connectors import Batch, RejectedRows

from ..address import quote
from ..catalog import Column, Table
from ..errors import code_of
from ..session import Session
from .literals import is_rounded, literal_writer
from .schema import is_own

STATEMENT_CHARACTERS = 200_000
KEYS_MAX = 500
TEXT_KINDS = ('char', 'varchar', 'tinytext', 'text', 'mediumtext', 'longtext')
# A value or a constraint is at fault, or a trigger has raised an error.
ROW_ERRORS = {
    *(1048, 1062, 1118, 1263, 1264, 1265, 1292, 1300, 1364, 1366, 1367, 1406, 1416, 1441, 1451, 1452, 1526, 1586),
    *(1644, 3140, 3157, 3643, 3819, 4025),
}
OVERFLOW = 1690
OTHER_KEY = (
    'a row with another key conflicts with it, in another unique index or because the collation of the key ignores '
    'case, accents or trailing spaces; drop that index, or give the key a binary collation'
)


class _Values(NamedTuple):
    """A row of the batch as a list of literals."""

    number: int
    text: str


class Statements:
    def __init__(self, session: Session, table: Table, key: Sequence[str], packet_bytes: int) -> None:
        self._session = session
        self._name = session.address.name
        self._table = table
        self._columns = {column.name.lower(): column for column in table.columns}
        self._writers = {column.name: literal_writer(column) for column in table.columns}
        self._key = {name: self._columns[name.lower()] for name in key}
        self._packet_bytes = packet_bytes
        self._rejected: dict[int, str] = {}

    def apply(self, batch: Batch) -> None:
        """Raises RejectedRows, after which the transaction must be rolled back."""
        groups = self._groups(batch.rows)
        if batch.truncates:
            # TRUNCATE would commit.
            with self._session.patiently():
                self._session.run(f'DELETE FROM {self._name}')
        # A unique index never takes a key with a null for a duplicate, so such a row is deleted and inserted.
        nullable = [name for name, column in self._key.items() if column.is_nullable]
        with_null = [row for row in batch.rows if any(row.get(name) is None for name in nullable)]
        self._delete([*batch.deletes, *with_null])
        for columns, rows in groups.items():
            self._insert_all(columns, rows)
        if self._rejected:
            raise RejectedRows(self._rejected)

    def _groups(self, rows: list[Any]) -> dict[tuple[Column, ...], list[_Values]]:
        """The rows by the columns that they have. The other columns get their defaults."""
        by_fields: dict[tuple[str, ...], list[int]] = {}
        for number, row in enumerate(rows):
            if isinstance(row, dict):
                by_fields.setdefault(tuple(row), []).append(number)
            else:
                self._rejected[number] = 'the result is not an object, so it has no columns'
        groups: dict[tuple[Column, ...], list[_Values]] = {}
        for fields, numbers in by_fields.items():
            known = {name: self._columns[name.lower()] for name in fields if name.lower() in self._columns}
            written = {name: column for name, column in known.items() if not column.is_generated}
            unknown = [name for name in fields if name not in known]
            group = groups.setdefault(tuple(written.values()), [])
            for number in numbers:
                try:
                    self._check(rows[number], unknown)
                    group.append(_Values(number, self._literals(rows[number], written)))
                except ValueError as error:
                    self._rejected[number] = str(error)
        return groups

    def _check(self, row: Mapping[str, Any], unknown: list[str]) -> None:
        for name in unknown:
            if row[name] is not None:
                raise ValueError(f'the table has no column {name}')
        for name, column in self._key.items():
            if row.get(name) is None and not column.is_nullable:
                raise ValueError(f'the key column {name} cannot be null')
            if is_rounded(column, row.get(name)):
                raise ValueError(f'the key column {name} of type {column.declaration} would change its value')

    def _literals(self, row: Mapping[str, Any], columns: Mapping[str, Column]) -> str:
        parts = []
        for name, column in columns.items():
            value = row.get(name)
            try:
                parts.append('NULL' if value is None else self._writers[column.name](value))
            except (ValueError, OverflowError) as error:
                problem = f'the column {name} of type {column.declaration} cannot hold its value'
                raise ValueError(f'{problem}: {error}') from None
        return f'({",".join(parts)})'

    def _delete(self, keys: list[Mapping[str, Any]]) -> None:
        by_nulls: dict[tuple[str, ...], list[str]] = {}
        for key in keys:
            present = {name: column for name, column in self._key.items() if key.get(name) is not None}
            try:
                literals = self._literals(key, present)
            except ValueError:
                continue  # No row has a key that does not fit its columns.
            by_nulls.setdefault(tuple(present), []).append(literals)
        for names, rows in by_nulls.items():
            columns = [self._key[name] for name in names]
            nulls = [f'{quote(column.name)} IS NULL' for column in self._key.values() if column not in columns]
            # The first comparison can use the index, and the second is exact.
            plain = ', '.join(quote(column.name) for column in columns)
            exact = ', '.join(_exact(column, quote(column.name)) for column in columns)
            for start in range(0, len(rows), KEYS_MAX):
                listed = ','.join(rows[start : start + KEYS_MAX])
                matches = [f'({side}) IN ({listed})' for side in dict.fromkeys((plain, exact)) if side]
                self._session.run(f'DELETE FROM {self._name} WHERE {" AND ".join(nulls + matches)}')

    def _insert_all(self, columns: tuple[Column, ...], rows: list[_Values]) -> None:
        start = f'INSERT INTO {self._name} ({", ".join(quote(column.name) for column in columns)}) VALUES '
        end = self._upsert_clause(columns) if self._key else ''
        # An upsert may need a unique value that a later one gives up, so rejected ones are tried again.
        while rows:
            rejected = {}
            for chunk in _chunks(rows):
                rejected.update(self._insert(start, chunk, end))
            if not self._key or len(rejected) == len(rows):
                self._rejected.update(rejected)
                return
            rows = [row for row in rows if row.number in rejected]

    def _insert(self, start: str, rows: list[_Values], end: str) -> dict[int, str]:
        """Returns why rows were rejected. A statement that fails has no effect, so its halves are tried."""
        statement = f'{start}{",".join(row.text for row in rows)}{end}'.encode()
        if len(statement) + 2 > self._packet_bytes:
            reason = f"the row is larger than the server's max_allowed_packet of {self._packet_bytes} bytes"
        else:
            try:
                self._session.run(statement)
                return {}
            except Exception as error:
                if code_of(error) not in (*ROW_ERRORS, OVERFLOW):
                    raise
                reason = OTHER_KEY if code_of(error) == OVERFLOW and '~' in error.args[1] else error.args[1]
        if len(rows) == 1:
            return {rows[0].number: reason}
        half = len(rows) // 2
        return {**self._insert(start, rows[:half], end), **self._insert(start, rows[half:], end)}

    def _upsert_clause(self, written: tuple[Column, ...]) -> str:
        key = list(self._key.values())
        same = ' AND '.join(
            f'{_exact(column, quote(column.name))} <=> {_exact(column, f"VALUES({quote(column.name)})")}'
            for column in key
        )
        # SQL has no function that raises an error, but this sum overflows if the keys differ.
        first = quote(key[0].name)
        guard = f'{first} = IF(~0 + (NOT ({same})), {first}, {first})'
        replaced = self._table.columns if is_own(self._table) else written
        names = [quote(column.name) for column in replaced if column not in key and not column.is_generated]
        return ' ON DUPLICATE KEY UPDATE ' + ', '.join([guard, *(f'{name} = VALUES({name})' for name in names)])


def _exact(column: Column, expression: str) -> str:
    return f'CAST(CONVERT({expression} USING utf8mb4) AS BINARY)' if column.kind in TEXT_KINDS else expression


def _chunks(rows: list[_Values]) -> Iterator[list[_Values]]:
    start = size = 0
    for index, row in enumerate(rows, 1):
        size += len(row.text)
        if size >= STATEMENT_CHARACTERS or index == len(rows):
            yield rows[start:index]
            start, size = index, 0
