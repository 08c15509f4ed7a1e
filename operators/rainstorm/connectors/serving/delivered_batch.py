"""Makes a `Batch` of the results in a `deliver` frame. Rows that are only appended are parsed when the sink asks.

A *result* is a line of the frame: a put, a deletion or a truncation. A *row* is a put that remains after netting.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Mapping, Sequence
from decimal import Decimal
from functools import cached_property
from typing import Any

from ...formats.data_types import parse_type
from ...formats.typed_results import TypedResults, UnrepresentableError
from ...formats.typed_values import MISFITS, converters
from ...formats.values import JsonWriter
from ..batch import Batch
from ..columns import column_names, completed_columns
from ..errors import ConnectorError, RejectedRows
from ..ownership import Claim
from .session import Head

# How the engine spells bytes and durations does not matter once they are Python's values.
SPELLING = re.compile(r'\b(binary|duration)\(\w+\)')
_INTEGER = re.compile(r'u?int\d+|integer')
_LONG_NUMBER = re.compile(r'\d[\d.]{16}')
_EXPONENTS = {'s': 0, 'ms': -3, 'us': -6, 'ns': -9}
_JSON_TYPES = {'string': str, 'boolean': bool}


class RejectedResults(Exception):
    """`reasons` are by the index of each result."""

    def __init__(self, reasons: Mapping[int, str]) -> None:
        self.reasons = reasons

    def results(self, first: int = 0) -> list[Head]:
        """The member `rejected` of an answer, for a frame whose first result has the number `first`."""
        return [{'index': first + index, 'reason': reason} for index, reason in self.reasons.items()]


class DeliveredBatch(Batch):
    """`settings` is the frame `connect`. Raises RejectedResults.

    Attributes:
        indexes: For each row, the index of its result.
    """

    def __init__(self, settings: Head, head: Head, data: bytes) -> None:
        super().__init__(head['number'], truncates=head['truncates'], is_continued=head.get('isContinued', False))
        self.is_maintained = settings.get('isMaintained', False)
        self._settings = settings
        self._runs: list[Head] = head['types']
        self._data = data
        self._types: dict[str, str] = {}
        # The columns with a value that Python cannot hold, and the type of its text.
        self._texts: dict[str, str] = {}
        self._truncations: Sequence[int] = head.get('truncations', ()) if settings['upserts'] else ()
        # The index of the first result after the last truncation.
        self._first = max(self._truncations, default=-1) + 1
        self.indexes: Sequence[int] = range(self._runs[-1]['to'] if self._runs else 0)
        if settings['upserts']:
            self._net(set(head['deletions']), settings['key'])
            self.moves = [] if self.truncates else [self._move_at(index) for index in head.get('moves', ())]
        self._copied = self._copied_columns()
        self.replaces_columns = bool(self._copied)

    @cached_property
    def rows(self) -> list[Any]:
        values = self._values
        return values if len(self.indexes) == len(values) else [values[index] for index in self.indexes]

    @cached_property
    def lines(self) -> list[bytes]:
        if self._settings.get('takesArrow'):  # refused for any batch, since only a large one would show it
            raise ConnectorError('a sink with takes_arrow has no batch.lines; use batch.arrow() or batch.rows')
        if self._settings['selected']:
            return [JsonWriter().text(row).encode('utf-8', 'backslashreplace') for row in self.rows]
        return [self._results[index] for index in self.indexes]

    @cached_property
    def columns(self) -> dict[str, str]:
        rows = [*self.rows, *self.deletes]
        # A new copy may have dropped some of the columns that were known at submission.
        known = () if self.rows or self._settings.get('takesCopies') else self._settings['columns']
        names = [*(self._copied or known), *column_names(rows)]
        declared = {**self._settings['columns'], **self._types, **self._copied, **self._texts}
        types = {name: _column_type(declared[name], name, rows) for name in names if name in declared}
        return completed_columns(names, types, rows)

    def claim(self, owner: str | None) -> str | None:
        claim = Claim(**self._settings['claim'])
        return claim.next_text(owner, is_first_batch=self.number == 1, has_rows=bool(self.indexes))

    def _copied_columns(self) -> dict[str, str]:
        """The columns of the rows after a truncation, if known. `runtime/mirror.py` lists those of a new copy."""
        if not self.truncates:
            return {}
        # A plain truncation keeps the columns of the copy before it.
        text = next(filter(None, (self._results[index] for index in reversed(self._truncations))), b'')
        listed = json.loads(text) if text else []
        if types := {name: rest[1] for name, *rest in listed if rest[1:] and rest[1]}:
            return {name: types[name] for name in self._settings['selected'] or types if name in types}
        if self.number > 1 and not text:
            return {}
        declared = self._settings['columns']
        # A query may have widened a type since its submission.
        return {name: self._types.get(name, text) for name, text in declared.items()} if self._values else declared

    @cached_property
    def _results(self) -> list[bytes]:
        return self._data.split(b'\n')[:-1]

    @cached_property
    def _values(self) -> list[Any]:
        values: list[Any] = []
        for run in self._runs:
            values += self._read_run(run)
        if selected := self._settings['selected']:
            values = [_selected(value, selected) if isinstance(value, dict) else value for value in values]
        return values

    def _read_run(self, run: Head) -> list[Any]:
        count = run['to'] - run['from']
        if not count:
            return []
        data = self._data[:-1] if len(self._runs) == 1 else b'\n'.join(self._results[run['from'] : run['to']])
        text = data.decode('utf-8', 'surrogateescape')
        types = {**_likely_types(run['likely'], text), **run['types']}
        is_kept = run['to'] > self._first
        for name, found in types.items() if is_kept else ():
            self._types[name] = _wider(self._types.get(name, found), found)
        keeps_text = self._settings.get('keepsText')
        reader = _WithTexts(types, text, self._texts if is_kept else {}) if keeps_text else TypedResults(types)
        joined = text.replace('}\n{', '},{')
        if joined[:1] == '{' and joined[-1] == '}' and '\n' not in joined:
            try:
                if len(records := reader.dictionaries([joined])) == count:
                    return records
            except ValueError:
                pass  # found again below, with its index
        values, reasons = [], {}
        for index, line in enumerate(text.split('\n'), run['from']):
            try:
                values.append(_value(reader, line))
            except UnrepresentableError as error:
                reasons[index] = str(error)
        if reasons:
            raise RejectedResults(reasons)
        return values

    def _move_at(self, index: int) -> tuple[Mapping[str, Any], Mapping[str, Any]]:
        """The result after the deletion of the old key is the same row. If the frame ends before it, nothing moves."""
        keys = [{name: row.get(name) for name in self._settings['key']} for row in self._values[index : index + 2]]
        return keys[0], keys[-1]

    def _net(self, deletions: set[int], key: Sequence[str]) -> None:
        """Keeps the last result of each key. Without a key, the table has one row, which each result replaces."""
        self.truncates = self.truncates or self._first > 0 or not key
        values = self._values
        last: dict[Any, int] = {}
        reasons = {}
        for index in range(self._first, len(values)):
            row = values[index]
            if not isinstance(row, dict):
                reasons[index] = 'a table row must be a JSON object; return a dictionary'
                continue
            identity = tuple(map(row.get, key))
            if None in identity and not self._settings['hasNullKeys']:
                reasons[index] = f"the key '{key[identity.index(None)]}' is missing or null"
                continue
            try:
                last[identity] = index
            except TypeError:  # a list or a struct
                last[JsonWriter().text(identity)] = index
        if reasons:
            raise RejectedResults(reasons)
        kept = sorted(last.values())
        self.indexes = [index for index in kept if index not in deletions]
        if not self.truncates:
            self.deletes = [{name: values[index].get(name) for name in key} for index in kept if index in deletions]


def rejected_results(error: RejectedRows, results: Sequence[int], masked: Callable[[str], str]) -> list[Head]:
    """The member `rejected` of an answer. `results` has the number of the result of each row."""
    if isinstance(error.reasons, str):
        return [{'index': None, 'reason': masked(error.reasons)}]
    if not error.reasons or not all(type(row) is int and 0 <= row < len(results) for row in error.reasons):
        raise ValueError(f'RejectedRows must have indexes of batch.rows, not {list(error.reasons)}') from error
    return [{'index': results[row], 'reason': masked(str(reason))} for row, reason in error.reasons.items()]


class _WithTexts(TypedResults):
    """Keeps a value that Python cannot hold as text, and notes its column in `texts`.

    The numbers within JSON become decimals, if any in `lines` has more digits than a float keeps.
    """

    def __init__(self, types: Mapping[str, str], lines: str, texts: dict[str, str]) -> None:
        super().__init__(types)
        documents = [name for name, text in types.items() if text == 'json']
        if documents and _LONG_NUMBER.search(lines):
            self._type[1].update(dict.fromkeys(documents, ('decimal',)))
            self._needs_digits = True
        self._declared = types
        self._texts = texts

    def _unrepresentable(self, name: str, value: Any, cause: Exception) -> Any:
        kind, *arguments = parse_type(self._declared[name])
        self._texts[name] = 'json' if kind in ('list', 'map', 'struct') else 'string'
        if kind == 'duration' and not isinstance(value, str):
            return f'PT{Decimal(value).scaleb(_EXPONENTS[arguments[0] or "s"]):f}S'
        return value


def _value(reader: TypedResults, line: str) -> Any:
    try:
        return dict(reader.record(line)) if line.startswith('{') else json.loads(line)
    except json.JSONDecodeError:  # a string is written without quotes
        return line


def _likely_types(types: Mapping[str, str], lines: str) -> dict[str, str]:
    """Those types of the source's columns that all values still have, although a step may have replaced them."""
    if not types:
        return {}
    plain = TypedResults({})
    rows = [row for row in (_value(plain, line) for line in lines.split('\n')) if isinstance(row, dict)]
    return {name: text for name, text in types.items() if _all_fit(name, text, rows)}


def _all_fit(name: str, text: str, rows: Sequence[Mapping[str, Any]]) -> bool:
    values = [row[name] for row in rows if row.get(name) is not None]
    exact = int if _INTEGER.fullmatch(text) else _JSON_TYPES.get(text)
    if exact is not None:
        return set(map(type, values)) <= {exact}
    convert = converters({'types': {name: text}}).get(name)
    try:
        return text == 'json' or (convert is not None and all(convert(value) is not None for value in values))
    except MISFITS:
        return False


def _wider(first: str, second: str) -> str:
    """The type of a column that has both types within one batch."""
    if first == second:
        return first
    if first.startswith('decimal') and second.startswith('decimal'):
        scales = [parse_type(text)[2] for text in (first, second)]
        return 'decimal' if None in scales else f'decimal(*,{max(scales)})'
    return second


def _column_type(text: str, name: str, rows: Sequence[Mapping[str, Any]]) -> str:
    """`json` for a container whose type, as a Python step reports it, leaves out the members that are plain JSON."""
    if '<' in text and not all(_is_covered(parse_type(text), row.get(name)) for row in rows):
        return 'json'
    return SPELLING.sub(r'\1', text)


def _is_covered(data_type: tuple[Any, ...], value: Any) -> bool:
    kind, *arguments = data_type
    if value is None:
        return True
    if kind == 'struct':
        members = arguments[0]
        return all(name in members and _is_covered(members[name], member) for name, member in value.items())
    if kind in ('list', 'map'):
        return all(_is_covered(arguments[-1], item) for item in (value if kind == 'list' else value.values()))
    return bool(kind != 'null')


def _selected(row: Mapping[str, Any], names: Sequence[str]) -> dict[str, Any]:
    return {name: row[name] if name in row else _member(row, name.split('.')) for name in names}


def _member(value: Any, path: Sequence[str]) -> Any:
    for name in path:
        value = value.get(name) if isinstance(value, dict) else None
    return value
