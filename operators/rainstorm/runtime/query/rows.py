"""Writes the Python records of a table as JSON Lines, for batches that DuckDB cannot read in the source's own bytes.

A record may be a dictionary, a line of JSON, a CSV `Row`, a named tuple or a dataclass. The table's *form* says what it
means: a row (ROWS), a change with `op`, `before` and `after` (CHANGES), or a topic's message that replaces the row with
its key (MESSAGES). A record that cannot be written is listed in `Rows.failed`.
"""

from __future__ import annotations

import json
from contextlib import suppress
from decimal import Decimal
from functools import lru_cache
from math import isfinite

from ..._json_lines import scan
from ..._results import lines_of
from ..._rows import Row
from ...formats.connect import PLACEHOLDER_MARKS, Envelopes, decode_exactly
from ...formats.empty_strings import QuotedEmpty
from ...formats.values import Digits
from ...graph.nodes import Source
from ...graph.query import CHANGES, MESSAGES, ROWS
from ...sql.api import NOT_GIVEN, contains, parse_line
from .binary_envelopes import has_envelopes, may_have_binary, with_binary_as_text
from .change_records import change_of, message_changes, respell_keys
from .csv_checks import check_row, is_fence
from .python_values import given_type
from .spaced_fields import trim_fields

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from typing import Any

    from ...formats.connect import Version
    from ...graph.query import TableInput
    from .topic_table import TopicTable

# These bytes reveal the changes that need converting: Debezium's envelopes, tombstones and placeholders.
_UNUSUAL_CHANGES = (b'"payload"', b'\nnull', *(mark.encode() for mark in PLACEHOLDER_MARKS))


def is_utf8(data: bytes) -> bool:
    try:
        return data.isascii() or bool(data.decode())
    except UnicodeDecodeError:
        return False


def is_plain_json(data: bytes, form: str) -> bool:
    """Whether each line of a batch can go to DuckDB as it is."""
    # Searching for the first byte of a mark alone is several times as fast, so that comes first.
    if form == CHANGES and any(mark[0] in data and contains(data, mark) for mark in _UNUSUAL_CHANGES):
        return False
    return form != MESSAGES and data[:1] == b'{' and is_utf8(data)


@lru_cache(maxsize=64)
def as_columns(header: tuple[str, ...], columns: tuple[str, ...]) -> tuple[str, ...]:
    """The names of a file, spelled as the columns of its table. SQL ignores case, and a later file may use another."""
    shared = set(header).intersection(columns)
    missing = {name.lower(): name for name in reversed(columns) if name not in shared}
    return tuple(name if name in shared else missing.pop(name.lower(), name) for name in header)


def _with_spelled_floats(value: Any) -> Any:
    """A record whose floats will be written as the engine writes those of Parquet (`formatFloat`).

    Otherwise NaN and infinities would become null, and a column of text would depend on how its rows have arrived.
    """
    if type(value) is float:  # within this range, Python's own spelling is the same
        return value if 1e-4 <= abs(value) < 1e16 or not value else Digits(_float_text(value))
    if type(value) is dict:
        return {name: _with_spelled_floats(member) for name, member in value.items()}
    return list(map(_with_spelled_floats, value)) if type(value) is list else value


def _float_text(value: float) -> str:
    """Spells a float as JavaScript does, with an exponent only below 1e-6 and from 1e21 on."""
    if not isfinite(value):
        return json.dumps(value)
    if not 1e-6 <= abs(value) < 1e21:
        return repr(value).replace('e-0', 'e-')
    return format(Decimal(repr(value)), '.1f' if value.is_integer() else 'f')


class Rows:
    """Some records as JSON Lines."""

    def __init__(self) -> None:
        self.data = b''
        self.types: dict[str, str] = {}  # the column types that Kafka Connect's envelopes declare
        self.given = NOT_GIVEN  # the Python types that JSON hides (`python_values.py`)
        self.versions: list[Version] = []  # the schemas in those envelopes
        self.spaced: list[str] = []  # the text columns that have kept a space (`spaced_fields.py`)
        self.picks: list[int] = []  # for each line, the index of its record
        self.failed: list[tuple[int, Exception, Any]] = []  # the index, the error and the record


def values_of(records: Sequence[Any]) -> Rows:
    """The lines of a table whose records may be any JSON values."""
    rows = Rows()
    lines = []
    for index, record in enumerate(records):
        try:
            text = record if isinstance(record, str) else json.dumps(record)
            if line := text.strip().encode():
                parse_line(line)
                lines.append(line + b'\n')
                rows.picks.append(index)
        except (ValueError, RecursionError) as error:
            rows.failed.append((index, ValueError(f'the record is not valid JSON: {error}'), record))
    rows.data = b''.join(lines)
    return rows


def rows_of(
    records: Sequence[Any],
    table: TableInput,
    form: str,
    is_csv: bool,
    columns: tuple[str, ...] = (),
    convert: Callable[[Any], Any] | None = None,
    types: Mapping[str, str] | None = None,
    topic: TopicTable | None = None,
) -> Rows:
    """Converts the records of a table. A string is a line of JSON, or the column `line` if it comes from `lines()`.

    `convert` is applied to each CSV row first, and may reject it with a ValueError. `types` has those of a CSV
    table's columns that are decided. `topic` knows the earlier messages of a keyed topic.
    """
    rows = Rows()
    if form == ROWS and has_envelopes(table):
        records = list(map(with_binary_as_text, records))
    objects = _objects_of(rows, records, table, form, is_csv, columns, convert, topic)
    if is_csv:
        rows.spaced = trim_fields([row for row in objects if type(row) is dict], types or {}, table.spelling)
    written = _write_lines(rows, objects, records)
    if not is_csv:
        rows.given = given_type([fields for fields in written if type(fields) is not str], form != ROWS)
    return rows


def named_lines_of(records: Sequence[str]) -> Rows:
    """Converts lines of text that the engine has turned into JSON objects with the fields `line` and `filename`."""
    rows = Rows()
    rows.data = ''.join(f'{record}\n' for record in records).encode()
    rows.picks = list(range(len(records)))
    return rows


def _objects_of(
    rows: Rows,
    records: Sequence[Any],
    table: TableInput,
    form: str,
    is_csv: bool,
    columns: tuple[str, ...],
    convert: Callable[[Any], Any] | None,
    topic: TopicTable | None,
) -> list[Any]:
    """The object or line to write for each record. Notes in `rows` which records they are, and which have failed."""
    objects = []
    envelopes = Envelopes(is_change=form == CHANGES)
    is_text = table.has_lines
    pads = is_csv and table.dialect is not None and table.dialect.pads_rows
    # Only a connector's NaN is kept. The results of a Python function are written as JSON, in which NaN is null.
    is_from_connector = isinstance(table.origin, Source) and table.origin.function is None
    has_floats = form == ROWS and not is_csv and is_from_connector
    for index, record in enumerate(records):
        try:
            if form == CHANGES:
                fields = change_of(record, envelopes)
            elif form == ROWS and not is_text and _is_object_line(record):
                fields = record.strip()  # DuckDB judges it, as in any other batch
            elif is_csv and isinstance(record, Row) and is_fence(record):
                fields = None
            else:
                if is_csv and isinstance(record, Row):
                    check_row(record, table.declares_quote, pads)
                row = convert(record) if convert else record
                fields = {'line': row} if is_text else _fields_of(row, is_csv, columns)
                if has_floats:
                    fields = _with_spelled_floats(fields)
        except (ValueError, RecursionError) as error:
            rows.failed.append((index, error, record))
            continue
        if fields is not None and form == MESSAGES:
            changes, problem = _changes_of(fields, table, envelopes, topic)
            objects += changes
            rows.picks += [index] * len(changes)
            if problem is not None:
                rows.failed.append((index, problem, record))
        elif fields is not None:
            objects.append(fields)
            rows.picks.append(index)
    if form == MESSAGES:
        respell_keys(objects, table.key, topic.columns if topic else ())
    rows.types = envelopes.columns()
    rows.versions = envelopes.versions
    return objects


def _write_lines(rows: Rows, objects: list[Any], records: Sequence[Any]) -> list[Any]:
    """Sets `rows.data`, and returns the objects in it. The record of an object without a form in JSON fails."""
    errors: dict[int, Exception] = {}  # by the id of an object
    _, rows.data = lines_of(objects, True, lambda error, fields: errors.update({id(fields): error}))
    if not errors:
        return objects
    picks = []
    written = []
    for index, fields in zip(rows.picks, objects):
        if id(fields) in errors:
            rows.failed.append((index, errors[id(fields)], records[index]))
        else:
            picks.append(index)
            written.append(fields)
    rows.picks = picks
    return written


def _fields_of(record: Any, is_csv: bool, columns: tuple[str, ...]) -> Any:
    """The record as an object with named fields, or None for a blank line."""
    if isinstance(record, Row):
        fields = zip(as_columns(record._names, columns), record)
        if not (is_csv and '' in record):
            return dict(fields)
        return {name: None if value == '' and type(value) is not QuotedEmpty else value for name, value in fields}
    if isinstance(record, str):
        if not record.strip():
            return None
        try:
            record = decode_exactly(record)
        except json.JSONDecodeError as error:
            raise ValueError(f'invalid JSON at character {error.pos + 1}: {error.msg}') from None
    if isinstance(record, dict) or hasattr(record, '_fields') or hasattr(record, '__dataclass_fields__'):
        return record
    raise ValueError('a row of a table must be a dictionary or a JSON object')


def _is_object_line(record: Any) -> bool:
    if type(record) is not str or '\n' in record:
        return False
    try:
        return _is_ascii_object(record) or isinstance(parse_line(record.encode()), dict)
    except ValueError:  # `_fields_of` reports the cause
        return False


def _is_ascii_object(line: str) -> bool:
    """Recognizes most lines much faster than `parse_line`, which also allows extensions and checks surrogates."""
    if not line.isascii() or '\\u' in line:
        return False
    try:
        value, end = scan(line, 0)
    except (StopIteration, ValueError):
        return False
    return type(value) is dict and end == len(line)


def _changes_of(
    message: Any, table: TableInput, envelopes: Envelopes, topic: TopicTable | None
) -> tuple[list[dict[str, Any]], Exception | None]:
    """The changes that a message causes, and the error with which it fails. One that fails may still delete rows."""
    try:
        changes = message_changes(message, table, envelopes, topic)
    except (ValueError, RecursionError) as error:
        deletions = _deletions_of(message, table, topic)
        if topic is not None:
            topic.take_doubt()
        return deletions, error
    doubt = None if topic is None else topic.take_doubt()
    return changes, ValueError(doubt) if doubt and 'isRejected' not in message else None


def _deletions_of(message: Any, table: TableInput, topic: TopicTable | None) -> list[dict[str, Any]]:
    """Deletes the row that a rejected message should have replaced, unless its key cannot be read either."""
    try:
        return message_changes({**message, 'value': None, 'isRejected': True}, table, Envelopes(), topic)
    except (ValueError, RecursionError):
        return []


def sample_of(records: Sequence[Any], table: TableInput, form: str, is_csv: bool) -> tuple[bytes, dict[str, str]]:
    """JSON Lines for the first records of a source, and the types that they declare. Lines may be malformed."""
    if set(map(type, records)) == {str} and rows_of(records[:1], table, form, is_csv).data:
        data = '\n'.join([*records, '']).encode(errors='surrogatepass')
        if is_plain_json(data, form) and not may_have_binary(data, table) and data.count(b'\n') == len(records):
            return data, {}
    rows = rows_of(records, table, form, is_csv)
    return rows.data, rows.types


def current_rows(data: bytes) -> bytes:
    """The rows in lines of changes, as a sample."""
    rows = []
    for line in data.decode().split('\n'):
        with suppress(ValueError, RecursionError):  # the line fails again when the job reads it
            change = json.loads(line)
            if isinstance(change, dict) and 'op' in change and isinstance(change.get('after'), dict):
                rows.append(json.dumps(change['after']) + '\n')
    return ''.join(rows).encode()
