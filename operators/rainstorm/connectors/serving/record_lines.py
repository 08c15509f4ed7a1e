"""Turns the rows that a source yields into lines of JSON.

With declared columns, a value has the form in which the engine reads its type (`src/connectors/types/forms.ts`), so a
`Decimal` is a string and `bytes` are base64. Without them, it has the form of any Python result.
"""

from __future__ import annotations

import json
from base64 import b64encode
from collections.abc import Mapping, Sequence
from decimal import Decimal
from math import isfinite
from typing import Any

from ...formats.values import JsonWriter
from ..errors import ConnectorError
from ..source import BadRecord, Change
from .declared_forms import Spell, row_speller

_OPERATIONS = ('snapshot', 'insert', 'update', 'delete', 'truncate')
_SHOWN_BYTES = 1024
_COPIES_AGAIN = (
    'it copies its table again, which would repeat rows; start over with --restart, or read it with rainstorm.changes()'
)
_CANNOT_RESUME = 'it cannot continue where it was interrupted, and would repeat rows; start over with --restart'


class RecordLines:
    """`wants_changes`: each line is a change, in which a plain row is a snapshot. Otherwise each is a row.

    For rows, `skipped` has the `op` of each change that is left out, and `refused` the error message for each that
    fails the job (`src/connectors/changes/needed-changes.ts`). For changes, it may have the one for a new `copy`.
    """

    def __init__(
        self, *, wants_changes: bool, follow: bool, skipped: Sequence[str], refused: Mapping[str, str]
    ) -> None:
        self._is_typed = False
        self._columns: Mapping[str, str] = {}
        self._spell: Spell | None = None
        self._wants_changes = wants_changes
        self._follow = follow
        self._skipped = skipped
        self._refused = refused
        self._has_given_rows = False
        self._is_emptied = False
        self._encode = json.JSONEncoder(
            ensure_ascii=False, check_circular=False, allow_nan=False, default=self._default
        ).encode

    def declare(self, columns: Mapping[str, str]) -> None:
        """Gives the types of the rows from now on."""
        self._is_typed = True
        self._columns = columns
        self._spell = row_speller(columns)

    def resume(self) -> None:
        """Says that an earlier attempt has given rows."""
        self._has_given_rows = True

    def groups(self, rows: Any) -> list[tuple[int, bytes]] | None:
        """`Records.rows` as row groups, each with its number of rows. None if they must become lines."""
        if self._wants_changes or not self._is_columnar(rows):
            return None
        from .arrow_rows import row_groups

        groups = row_groups(rows, self._columns)
        self._has_given_rows |= bool(groups)
        return groups

    def lines(self, rows: Any, commit: int | None = None) -> tuple[bytes, int, list[BadRecord]]:
        """The lines, each with its line feed; their number; and the records that cannot be read.

        `commit` numbers the transaction of changes, for a query that orders them.
        """
        if self._is_columnar(rows):
            return self._table_lines(rows, commit), len(rows), []
        rows = as_list(rows)
        if self._spell is not None:
            rows = [_spelled(self._spell, row) for row in rows]
        kinds = set(map(type, rows))
        bad: list[BadRecord] = []
        if BadRecord in kinds:
            bad = [row for row in rows if type(row) is BadRecord]
            rows = [row for row in rows if type(row) is not BadRecord]
            kinds.remove(BadRecord)
        if self._wants_changes:
            rows, kinds = self._changes(rows, commit), {dict}
        elif Change in kinds:
            rows = self._new_rows(rows)
            kinds = set(map(type, rows))
        if not rows:
            return b'', 0, bad
        self._has_given_rows = True
        text = self._objects(rows) if kinds == {dict} else _messages(rows) if kinds == {bytes} else None
        if text is not None:
            return text, len(rows), bad
        lines = [self._line(row) for row in rows]
        bad += [line for line in lines if isinstance(line, BadRecord)]
        good = [line + b'\n' for line in lines if isinstance(line, bytes)]
        return b''.join(good), len(good), bad

    def _is_columnar(self, rows: Any) -> bool:
        """Whether they are a table of pyarrow that can be encoded a column at a time."""
        if not (self._columns and is_table(rows)):
            return False
        rows.validate(full=True)
        return len(rows) > 0 and 0 < len(set(rows.column_names)) == rows.num_columns and not self._is_emptied

    def _table_lines(self, table: Any, commit: int | None) -> bytes:
        from .arrow_rows import json_lines

        plain = RecordLines(wants_changes=False, follow=False, skipped=(), refused={})

        def encode(name: str) -> list[bytes]:
            plain.declare({'': self._columns[name]} if name in self._columns else {})
            text, _, _ = plain.lines(as_list(table.select([name]).rename_columns([''])))
            return [line.partition(b':')[2][:-1].lstrip() for line in text.split(b'\n')[:-1]]

        end = '}' if commit is None else f', "commit": {commit}}}'
        around = ('{"op": "snapshot", "before": null, "after": ', end) if self._wants_changes else ('', '')
        self._has_given_rows = True
        return json_lines(table, self._columns, around, encode)

    def _changes(self, rows: Sequence[Any], commit: int | None) -> list[dict[str, Any]]:
        changes = list(map(_envelope, rows))
        if 'copy' in self._refused:
            for change in changes:
                self._is_emptied |= change['op'] == 'truncate' and self._has_given_rows
                if self._is_emptied and change['op'] == 'snapshot':
                    raise ConnectorError(self._refused['copy'])
        if commit is not None:
            for change in changes:
                change['commit'] = commit
        return changes

    def _new_rows(self, rows: Sequence[Any]) -> list[Any]:
        kept = []
        is_emptied = False
        refusal = None
        for row in rows:
            if type(row) is not Change:
                if is_emptied:
                    raise ConnectorError(_COPIES_AGAIN)
                kept.append(row)
                continue
            op, _, after = _checked(row)
            if op == 'truncate' and not (kept or self._has_given_rows):
                continue
            if after is None and not self._follow:
                raise ConnectorError(_CANNOT_RESUME)
            is_emptied = is_emptied or op == 'truncate'
            refusal = refusal or self._refused.get(op)
            if after is not None and op not in self._skipped:
                kept.append(after)
        # This comes last, because no option helps if the deletion begins a new copy.
        if refusal is not None:
            raise ConnectorError(refusal)
        return kept

    def _objects(self, rows: Sequence[Any]) -> bytes | None:
        """Encodes all rows in one call. None if they need more care."""
        try:
            text = self._encode(rows if type(rows) is list else list(rows))[1:-1].encode()
        except (TypeError, ValueError):
            return None
        lines = text.replace(b'}, {', b'}\n{')
        if len(text) - len(lines) != len(rows) - 1:  # a row has those characters too, as in a list of objects
            return None
        return lines + b'\n'

    def _default(self, value: Any) -> Any:
        if self._is_typed and (text := _typed_text(value)) is not None:
            return text
        if hasattr(value, 'isoformat'):
            return value.isoformat()
        raise TypeError

    def _line(self, row: Any) -> bytes | BadRecord:
        if isinstance(row, (bytes, bytearray, memoryview)):
            return _message(bytes(row))
        return JsonWriter().text(_typed(row) if self._is_typed else row).encode('utf-8', 'backslashreplace')


def is_table(rows: Any) -> bool:
    """Whether `Records.rows` is a table or a record batch of pyarrow."""
    return type(rows).__module__ == 'pyarrow.lib' and hasattr(rows, 'column_names')


def as_list(rows: Any) -> Sequence[Any]:
    """`Records.rows`, which may be Arrow's."""
    if isinstance(rows, (list, tuple)):
        return rows
    if not hasattr(rows, 'to_pylist'):
        raise TypeError(f'the rows of Records must be a list or an Arrow table, not {type(rows).__name__}')
    has_maps = any('map<' in str(field.type) for field in rows.schema)
    listed: list[Any] = rows.to_pylist(maps_as_pydicts='strict') if has_maps else rows.to_pylist()
    return listed


def _spelled(spell: Spell, row: Any) -> Any:
    return Change(row.op, spell(row.before), spell(row.after)) if type(row) is Change else spell(row)


def _checked(change: Change) -> Change:
    op, before, after = change
    if op not in _OPERATIONS:
        raise ValueError(f'the op of a Change must be one of {", ".join(_OPERATIONS)}, not {op!r}')
    if (after is None) != (op in ('delete', 'truncate')) or (op == 'delete' and before is None):
        raise ValueError(f'{change!r} is incomplete: a deletion has only `before`, and any new row needs `after`')
    return change


def _envelope(row: Any) -> dict[str, Any]:
    if type(row) is Change:
        op, before, after = _checked(row)
        return {'op': op, 'before': before, 'after': after}
    if type(row) is bytes:
        row = json.loads(row)
    if not isinstance(row, Mapping):
        raise TypeError(f'a source with has_changes must yield dictionaries and changes, not {type(row).__name__}')
    return {'op': 'snapshot', 'before': None, 'after': row}


def _messages(messages: Sequence[bytes]) -> bytes | None:
    """Joins all messages at once. None if one of them is no line of UTF-8."""
    text = b'\n'.join(messages) + b'\n'
    return text if text.count(b'\n') == len(messages) and _is_utf8(text) else None


def _message(message: bytes) -> bytes | BadRecord:
    line = message.removesuffix(b'\n')
    if not _is_utf8(line):
        return BadRecord('', line[:_SHOWN_BYTES].decode(errors='backslashreplace'), 'the message is not UTF-8')
    if b'\n' not in line:
        return line
    try:
        json.loads(line)
    except ValueError:
        return BadRecord('', line.decode(), 'the message has several lines, and is not JSON')
    return line.replace(b'\r', b' ').replace(b'\n', b' ')


def _is_utf8(text: bytes) -> bool:
    try:
        return text.isascii() or bool(text.decode())
    except UnicodeDecodeError:
        return False


def _typed_text(value: Any) -> str | None:
    if isinstance(value, Decimal):
        return format(value, 'f')
    if isinstance(value, (bytes, bytearray, memoryview)):
        return b64encode(value).decode()
    if isinstance(value, float) and not isfinite(value):
        return 'NaN' if value != value else 'Infinity' if value > 0 else '-Infinity'
    return None


def _typed(value: Any) -> Any:
    if isinstance(value, Mapping):
        return {name: _typed(member) for name, member in value.items()}
    if type(value) in (list, tuple):
        return list(map(_typed, value))
    text = _typed_text(value)
    return value if text is None else text
