"""Reads the key of a Kafka message as the key of a table's row, and gives both a form in which they can be compared.

For a table with the key `id`, the keys `7`, `"7"` and `{"id": 7}` all *name* the row with the *identity* '7'.
"""

from __future__ import annotations

import csv
from contextlib import suppress

from ..._results import text_of
from ...formats.connect import Envelopes, decode_exactly
from ...formats.values import Digits
from .python_values import BINARY

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Hashable, Mapping, Sequence
    from typing import Any

    from ...graph.query import TableInput


class KeyReader:
    """`columns` are those of the table's key. As in SQL, a field may spell one in another case."""

    def __init__(self, table: TableInput) -> None:
        self.columns = tuple(table.key)
        self._has_format = 'keyFormat=' in (getattr(table.origin, 'path', None) or '')
        self._envelopes = Envelopes()

    def fields(self, key: Any) -> dict[str, Any]:
        """A key is an object with the key's columns, their only value, or their values as a row of CSV.

        Raises ValueError for any other.
        """
        if isinstance(key, str) and not self._has_format and BINARY.search(key):
            raise ValueError("the message's key is not text; name its format in the URL, as in keyFormat=avro or long")
        decoded = self._decoded(key)
        names = ', '.join(self.columns)
        if decoded is None:
            raise ValueError(f'the message has no key, so its {names} is unknown')
        if isinstance(decoded, dict):
            return decoded
        values = [decoded]
        if len(self.columns) > 1 and isinstance(decoded, str):
            with suppress(csv.Error):  # it is then a single value
                values = next(csv.reader([decoded]))
        if len(values) != len(self.columns):
            raise ValueError(f"the message's key does not have a value for each of {names}")
        return dict(zip(self.columns, values))

    def identities(self, key: Any) -> tuple[Hashable, Hashable]:
        """The identity of a message's key, and that of the row which it names, or None."""
        is_plain = type(key) is str and key.isprintable() and not key.startswith(('{', '"'))
        if is_plain and len(self.columns) == 1:  # this only saves time
            return key, key
        try:
            fields = self.fields(key)
        except ValueError:
            return _text_of(key), None
        named = self.row_identity(fields)
        is_only_name = named is not None and len(fields) == len(self.columns)
        return named if is_only_name else _text_of(fields), named

    def completed(self, row: dict[str, Any], key: Any) -> dict[str, Any]:
        """`row` with the fields of its message's key, if it lacks one of the key's columns."""
        names = [field_name(row, column) for column in self.columns]
        if all(name in row for name in names):
            return row
        present = {name.lower() for name in names if name in row}
        added = {name: value for name, value in self.fields(key).items() if name.lower() not in present}
        return {**added, **row}

    def values(self, row: Mapping[str, Any]) -> list[Any]:
        """Those of the key's columns, with None for a missing one."""
        values = list(map(row.get, self.columns))
        if None not in values:  # this only saves time
            return values
        return [row.get(field_name(row, column)) for column in self.columns]

    def row_identity(self, row: Mapping[str, Any]) -> Hashable:
        """None if a column of the key is missing or null."""
        values = self.values(row)
        return None if None in values else identity_of(values)

    def stored_values(self, row: Mapping[str, Any]) -> tuple[Any, ...]:
        """The key of a row, for a later deletion. That may spell a number as text."""
        values = self.values(row)
        return tuple([value.text if isinstance(value, Digits) else value for value in values])

    def _decoded(self, key: Any) -> Any:
        """A key whose format the user has not named is JSON if it looks like that, and otherwise text."""
        if isinstance(key, str) and not self._has_format:
            is_quoted = key.startswith('"') and len(self.columns) == 1
            if is_quoted or key.startswith('{'):
                with suppress(ValueError):  # it only begins like JSON
                    key = decode_exactly(key)
        return self._envelopes.open(key)


def field_name(names: Collection[str], column: str) -> str:
    """How `names` spell a column; the column itself if they lack it."""
    if column in names:
        return column
    return next((name for name in names if str(name).lower() == column.lower()), column)


def identity_of(values: Sequence[Any]) -> Hashable:
    return _text_of(values[0]) if len(values) == 1 else tuple(map(_text_of, values))


def _text_of(value: Any) -> str:
    """The same for 7 and '7', and for objects whose members differ only in their order."""
    if isinstance(value, str):
        return value
    if isinstance(value, Digits):
        return value.text
    if isinstance(value, dict):
        return repr(sorted((name, _text_of(member)) for name, member in value.items()))
    return str(value) if type(value) is int else text_of(value)
