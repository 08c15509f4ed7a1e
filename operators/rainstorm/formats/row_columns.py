"""Reads the rows of a Parquet file from the columns that the engine sends (`src/tuples/columns.ts`).

Values and records are created as a step reads them, so that they are still in the processor's cache.
"""

from __future__ import annotations

import json
from array import array
from contextlib import suppress
from functools import lru_cache
from itertools import chain, compress, islice, repeat
from operator import getitem, length_hint

from .._pieces import Piece
from .._rows import Row, row_of, row_type

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping
    from typing import Any

_FORMATS: dict[str, Any] = {
    'boolean': '?',
    'int32': 'i',
    'uint32': 'I',
    'int64': 'q',
    'uint64': 'Q',
    'float': 'f',
    'double': 'd',
}
_KINDS = {'boolean': bool, 'int32': int, 'uint32': int, 'int64': int, 'float': float, 'double': float, 'text': str}
_LENGTH_BYTES = 4
# Text that is split into strings at once.
_STRIDE_CHARS = 16 * 1024


class StoredColumn:
    def __init__(self, kind: str, nulls: memoryview, data: memoryview) -> None:
        self.kind, self.nulls, self.data = kind, nulls, data

    def items(self) -> list[Any]:
        """The values, or the text of JSON ones. Those of null rows are placeholders."""
        if self.kind in _FORMATS:
            return self.data.cast(_FORMATS[self.kind]).tolist()
        return str(self.data[:-1], 'utf-8', 'surrogateescape').split('\n')

    def stream(self, start: int) -> Iterable[Any]:
        """The values from row `start` on, unless they are JSON."""
        values: Iterable[Any]
        if self.kind == 'text':
            values = chain.from_iterable(_strides(str(self.data, 'utf-8')))
            values = islice(values, start, None) if start else values
        elif self.kind == 'boolean':
            values = self.data[start:].cast('?').tolist()
        else:
            values = array(_FORMATS[self.kind])
            values.frombytes(self.data[start * values.itemsize :])
        return map(getitem, zip(values, repeat(None)), bytes(self.nulls[start:])) if self.nulls else values

    def values(self, failed: Callable[[int, Exception], None], loads: Callable[[str], Any] = json.loads) -> list[Any]:
        values = self._parsed(failed, loads) if self.kind == 'json' else self.items()
        for row in compress(range(len(values)), self.nulls):
            values[row] = None
        return values

    def _parsed(self, failed: Callable[[int, Exception], None], loads: Callable[[str], Any]) -> list[Any]:
        text = str(self.data[:-1], 'utf-8', 'surrogateescape')
        if '\t' not in text:  # `exact_json.for_query` recognizes a marked null only by itself
            with suppress(ValueError, RecursionError):  # a number of thousands of digits, or very deep nesting
                return list(loads('[' + text.replace('\n', ',') + ']'))
        return _each(loads, self.items(), (ValueError, RecursionError), failed)


class ColumnPiece(Piece):
    """`origins` are the numbers of the rows, from 1."""

    is_parsed = True

    def __init__(
        self, data: bytes, count: int, has_rows: bool, converters: Mapping[str, Callable[[Any], Any]] | None = None
    ) -> None:
        self.origins = range(1, count + 1)
        self.size, self.cursor, self.line_of = count, iter(self.origins), int
        self.blanks = ()
        self.stored = stored_columns(data)
        self.names = tuple(self.stored)
        self.made = lambda numbers: (self.original(number - 1) for number in numbers)
        self.errors: dict[int, Exception] = {}  # of the columns that have been decoded
        self.loads: Callable[[str], Any] = json.loads  # for the columns that come as JSON
        self._has_rows = has_rows
        self._records: Iterator[Any] | None = None
        self._converters = converters or {}
        self._values: dict[str, list[Any]] = {}
        self._items: dict[str, list[Any]] = {}

    @property
    def records(self) -> Iterator[Any]:  # type: ignore[override]
        """Those from the cursor on, which moves with them."""
        self._records = self._records or self._records_from_cursor()
        return self._records

    def _records_from_cursor(self) -> Iterator[Any]:
        start = self.size - length_hint(self.cursor)
        columns = [self._stream(name, start) for name in self.stored]
        names = tuple(self.stored)
        records: Iterator[Any]
        records = map(row_type(names), zip(*columns)) if self._has_rows else map(_dict_maker(names), *columns)
        return map(self._checked, records, self.cursor) if self.errors else compress(records, self.cursor)

    def _stream(self, name: str, start: int) -> Iterable[Any]:
        stored = self.stored[name]
        is_plain = stored.kind != 'json' and not self._is_converted(name)
        return stored.stream(start) if is_plain else self.column(name)[start:]

    def column(self, name: str) -> list[Any]:
        if name not in self._values:
            stored = self.stored[name]
            values = stored.values(self.errors.__setitem__, self.loads)
            if self._is_converted(name):
                values = self._typed(name, values)
            self._values[name] = values
        return self._values[name]

    def plain_kinds(self) -> dict[str, type]:
        """The type of each column whose values all have the same one, and fit into 64 bits."""
        kinds = {name: _KINDS.get(stored.kind) for name, stored in self.stored.items()}
        return {name: kind for name, kind in kinds.items() if kind and not self._is_converted(name)}

    def _is_converted(self, name: str) -> bool:
        return name in self._converters and _KINDS.get(self.stored[name].kind) not in (bool, float)

    def original(self, at: int, loads: Callable[[str], Any] | None = None) -> Row:
        """With plain values, which no step has seen."""
        values, loads = [], loads or self.loads
        for name, stored in self.stored.items():
            if name not in self._items:
                self._items[name] = stored.items()
            item = self._items[name][at]
            is_parsed = stored.kind == 'json' and at not in self.errors
            values.append(None if stored.nulls and stored.nulls[at] else loads(item) if is_parsed else item)
        return row_of(tuple(self.stored), values)

    def _typed(self, name: str, values: list[Any]) -> list[Any]:
        from .typed_values import MISFITS, misfit

        def failed(row: int, cause: Exception) -> None:
            self.errors.setdefault(row, misfit(name, values[row], cause, self.original(row)))

        convert = self._converters[name]
        try:
            return [None if value is None else convert(value) for value in values]
        except MISFITS:
            return _each(convert, values, MISFITS, failed)

    def _checked(self, record: Any, number: int) -> Any:
        if number - 1 in self.errors:
            raise self.errors[number - 1]
        return record


def stored_columns(data: bytes | memoryview) -> dict[str, StoredColumn]:
    view, at = memoryview(data), _LENGTH_BYTES + int.from_bytes(data[:_LENGTH_BYTES], 'little')
    columns = {}
    for name, kind, nulls, values in json.loads(bytes(view[_LENGTH_BYTES:at])):
        columns[name] = StoredColumn(kind, view[at : at + nulls], view[at + nulls : at + nulls + values])
        at += nulls + values
    return columns


def _strides(text: str) -> Iterator[list[str]]:
    start = 0
    while start < len(text):
        end = text.find('\n', min(start + _STRIDE_CHARS, len(text) - 1))
        yield text[start:end].split('\n')
        start = end + 1


def _each(
    convert: Callable[[Any], Any],
    values: list[Any],
    errors: tuple[type[Exception], ...],
    failed: Callable[[int, Exception], None],
) -> list[Any]:
    converted: list[Any] = [None] * len(values)
    for row, value in enumerate(values):
        try:
            converted[row] = None if value is None else convert(value)
        except errors as error:
            failed(row, error)
    return converted


@lru_cache(maxsize=16)
def _dict_maker(names: tuple[str, ...]) -> Callable[..., dict[str, Any]]:
    """A dictionary display takes half the time of `dict(zip(...))`."""
    parameters = ', '.join(f'v{place}' for place in range(len(names)))
    members = ', '.join(f'{name!r}: v{place}' for place, name in enumerate(names))
    maker: Callable[..., dict[str, Any]] = eval(f'lambda {parameters}: {{{members}}}')
    return maker
