"""Turns the records of a table into the bytes that DuckDB reads, where the source's own bytes will not do."""

from __future__ import annotations

import csv
import json
import re
from codecs import BOM_UTF8
from contextlib import suppress
from decimal import Decimal
from functools import lru_cache
from math import isfinite

from ..._results import DICTIONARIES, lines_of
from ..._rows import Row
from ...formats.connect import PLACEHOLDER_MARKS, Envelopes, decode_exactly, is_placeholder
from ...formats.fast_json import flat_lines
from ...formats.uniform_json import uniform_lines
from ...formats.values import Digits
from ...graph.nodes import Source
from ...graph.query import CHANGES, MESSAGES, ROWS
from ...sql.api import NOT_GIVEN, Csv, contains, parse_line
from .csv_checks import check_row, is_fence
from .empty_strings import QUOTED_EMPTY
from .python_values import BINARY, given_type

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from ...formats.connect import Version
    from ...graph.query import TableInput

# Fewer records do not pay for importing orjson.
BULK_RECORDS_MIN = 200
# Envelopes, tombstones and placeholders. A search for the first byte alone is several times as fast.
_UNUSUAL_CHANGES = (b'"payload"', b'\nnull', *(mark.encode() for mark in PLACEHOLDER_MARKS))


def is_utf8(data: bytes) -> bool:
    try:
        return data.isascii() or bool(data.decode())
    except UnicodeDecodeError:
        return False


def is_plain_json(data: bytes, form: str) -> bool:
    """Whether each line of a batch can go to DuckDB as it is."""
    if form == CHANGES and any(mark[0] in data and contains(data, mark) for mark in _UNUSUAL_CHANGES):
        return False
    return form != MESSAGES and data[:1] == b'{' and is_utf8(data)


def plain_csv(data: bytes, layout: Mapping[str, Any]) -> bytes | None:
    """A batch in which DuckDB either finds the same rows and fields as the package's reader would, or fails.

    None if there is no such text.
    """
    delimiter = layout['delimiter'][0].encode()
    has_quotes = b'"' in data
    blank = delimiter + b' ' if len(layout['delimiter']) > 1 else None  # the reader skips blanks before a field
    if not has_quotes:
        data = data.replace(b'\r\n', b'\n') if b'\r' in data else data
        data = data.replace(blank, delimiter) if blank else data
    has_return = b'\r' in data
    if len(delimiter) > 1 or not is_utf8(data):
        return None
    if _has_skipped_row(data, delimiter, layout.get('repeated')):
        return None
    if blank and data.startswith(b' '):
        return None
    escaped = re.escape(delimiter)
    suspect_places = []  # patterns that match right after a space
    if has_quotes:
        suspect_places += [b'"', b'(?<=" )']  # before and after a quote
    if blank:
        suspect_places.append(b'(?<=[%b\n] )' % escaped)  # at the start of a field
    has_suspect_space = suspect_places and b' ' in data and re.search(b' (?:%b)' % b'|'.join(suspect_places), data)
    if not (has_suspect_space or has_return):
        return data
    # DuckDB would skip spaces around quotes, so each quote must belong to a whole field. Only that may have a CR.
    quoted_field = b'"(?<![^%b\n]")[^"]*(?:""[^"]*)*"(?![^%b\n])' % (escaped, escaped)
    unquoted = re.sub(quoted_field, b'', data)
    has_stray_quote = b'"' in unquoted
    has_leading_blank = blank and (blank in unquoted or b'\n ' in unquoted)
    return None if has_stray_quote or has_leading_blank or b'\r' in unquoted else data


def csv_format(
    layout: Mapping[str, Any], columns: tuple[str, ...], has_line_breaks: bool, empty_strings: frozenset[str]
) -> Csv:
    """How DuckDB reads the text that `plain_csv` has returned, for a table with these columns."""
    own = layout['names']
    fields = layout.get('fields') or ()
    names = as_columns((*own, *(field['name'] for field in fields)), columns)
    constants = tuple(zip(names[len(own) :], (field['value'] for field in fields)))
    decimals = tuple(layout.get('decimals', ()))
    return Csv(names[: len(own)], layout['delimiter'][0], '"', has_line_breaks, decimals, constants, empty_strings)


def _has_skipped_row(data: bytes, delimiter: bytes, header: Sequence[str] | None) -> bool:
    """Whether a line may be blank or repeat the header. DuckDB would also drop a byte order mark from the first."""
    starts = [b'[ %b]*\n' % re.escape(delimiter), BOM_UTF8]  # patterns for such lines
    initials = b' \n' + delimiter + BOM_UTF8[:1]  # the bytes with which they can begin
    if header:
        names = [name.partition('"')[0].encode() for name in header]
        starts.append(b'"?' + (b'(?:"[^\n]*?)?%b"?' % re.escape(delimiter)).join(map(re.escape, names)))
        initials += b'"' + names[0][:1]
    if re.match(b'|'.join(starts), data):
        return True
    suspect = re.search(b'\n[%b]' % re.escape(initials), data)  # twice as fast as the whole pattern
    return bool(suspect and re.compile(b'\n(?:%b)' % b'|'.join(starts)).search(data, suspect.start()))


@lru_cache(maxsize=64)
def as_columns(header: tuple[str, ...], columns: tuple[str, ...]) -> tuple[str, ...]:
    """The names of a file, spelled as the columns of its table. SQL ignores case, and a later file may use another."""
    missing = {name.lower(): name for name in reversed(columns) if name not in header}
    return tuple(name if name in columns else missing.pop(name.lower(), name) for name in header)


def _with_spelled_floats(value: Any) -> Any:
    """A record whose floats will be written as the engine writes those of Parquet (`formatFloat`).

    Otherwise NaN and infinities would become null, and a column of text would depend on how its rows have arrived.
    """
    if type(value) is float:
        return value if 1e-4 <= abs(value) < 1e16 or not value else Digits(_float_text(value))
    if type(value) is dict:
        return {name: _with_spelled_floats(member) for name, member in value.items()}
    return list(map(_with_spelled_floats, value)) if type(value) is list else value


def _float_text(value: float) -> str:
    if not isfinite(value):
        return json.dumps(value)
    if not 1e-6 <= abs(value) < 1e21:
        return repr(value).replace('e-0', 'e-')
    return format(Decimal(repr(value)), '.1f' if value.is_integer() else 'f')


class Rows:
    """JSON Lines for some records. `picks` has the index of each line's record, and `types` what they declare."""

    def __init__(self) -> None:
        self.data = b''
        self.types: dict[str, str] = {}
        self.given = NOT_GIVEN  # as in `python_values.py`
        self.versions: list[Version] = []
        self.picks: list[int] = []
        self.failed: list[tuple[int, Exception, Any]] = []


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


def rows_of(records: Sequence[Any], table: TableInput, form: str, is_csv: bool, columns: tuple[str, ...] = ()) -> Rows:
    """A text record is a line of JSON, unless it comes from `lines()`; then it is the column `line`."""
    rows = Rows()
    objects = []
    envelopes = Envelopes(is_change=form == CHANGES)
    is_text = table.has_lines
    if form == ROWS and not (is_text or is_csv) and (data := _ordinary_lines(records)):
        rows.data = data
        rows.picks = list(range(len(records)))
        return rows
    origin = table.origin  # the results of a function are written as JSON, in which NaN is null
    has_floats = form == ROWS and not is_csv and isinstance(origin, Source) and origin.function is None
    for index, record in enumerate(records):
        try:
            if form == CHANGES:
                fields = _change_of(record, envelopes)
            elif form == ROWS and not is_text and _is_object_line(record):
                fields = record.strip()  # DuckDB judges it, as in any other batch
            elif is_csv and isinstance(record, Row) and is_fence(record):
                fields = None
            else:
                if is_csv and isinstance(record, Row):
                    check_row(record, table.declares_quote)
                fields = {'line': record} if is_text else _fields_of(record, is_csv, columns)
                fields = _with_spelled_floats(fields) if has_floats else fields
            if fields is not None and form == MESSAGES:
                fields = _message_change(fields, table, envelopes)
        except (ValueError, RecursionError) as error:
            rows.failed.append((index, error, record))
            fields = _deletion_of(record, table) if form == MESSAGES else None
        if fields is not None:
            objects.append(fields)
            rows.picks.append(index)
    rows.types = envelopes.columns()
    rows.versions = envelopes.versions
    written = _write_lines(rows, objects, records)
    if not is_csv:
        rows.given = given_type([fields for fields in written if type(fields) is not str], form != ROWS)
    return rows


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


def _ordinary_lines(records: Sequence[Any]) -> bytes | None:
    """The lines of many records that need no conversion and have no given type. None for any others."""
    if len(records) < BULK_RECORDS_MIN or not DICTIONARIES.issuperset(map(type, records)):
        return None
    if data := flat_lines(records):
        return data
    text = uniform_lines(records)
    try:
        return None if text is None else text.encode() + b'\n'
    except UnicodeEncodeError:  # `lines_of` escapes surrogates
        return None


def _fields_of(record: Any, is_csv: bool, columns: tuple[str, ...]) -> Any:
    """None for a blank line."""
    if isinstance(record, Row):
        fields = zip(as_columns(record._names, columns), record)
        return {name: None if is_csv and value == '' and value is not QUOTED_EMPTY else value for name, value in fields}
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
    try:
        return type(record) is str and '\n' not in record and isinstance(parse_line(record.encode()), dict)
    except ValueError:  # `_fields_of` reports the cause
        return False


def _change_of(record: Any, envelopes: Envelopes) -> Any:
    """None for a blank line, and for the tombstone that Debezium sends after a deletion.

    A line that may have marks (`sql/read/marked_values.py`) stays as it is, unless it needs a conversion.
    """
    line = record.strip() if isinstance(record, str) else ''
    if isinstance(record, str):
        record = decode_exactly(record) if line else None
    change = envelopes.open(record)
    if change is None:
        return None
    if not isinstance(change, dict) or 'op' not in change:
        raise ValueError("a change must be a dictionary with 'op', 'before' and 'after'")
    change = _without_placeholders(change) if change['op'] in ('u', 'c') else change
    return line if change is record and '\t' in line and '\n' not in line else change


def _without_placeholders(change: dict[str, Any]) -> dict[str, Any]:
    row = change.get('after')
    if not isinstance(row, dict):
        return change
    unchanged = [name for name, value in row.items() if is_placeholder(value)]
    return {**change, 'after': {**row, **dict.fromkeys(unchanged)}, 'unchanged': unchanged} if unchanged else change


def _message_change(message: Mapping[str, Any], table: TableInput, envelopes: Envelopes) -> dict[str, Any]:
    value = _opened(message['value'], table, envelopes)
    if value is None:
        return {'op': 'delete', 'before': _key_fields(message['key'], table), 'after': None}
    if not isinstance(value, dict):
        raise ValueError('the value of a message must be a JSON object')
    if not value.keys() >= set(table.key):
        value = {**_key_fields(message['key'], table), **value}
    return _without_placeholders({'op': 'update', 'before': None, 'after': value})


def _opened(value: Any, table: TableInput, envelopes: Envelopes) -> Any:
    """The source puts its `timeField` beside a `schema` and a `payload`, but the field belongs to the row."""
    if not (isinstance(value, dict) and len(value) == 3 and 'payload' in value and (name := table.time_field)):
        return envelopes.open(value)
    row = envelopes.open({field: member for field, member in value.items() if field != name})
    if isinstance(row, dict) and name in row:
        raise ValueError(f'the row already has the field {name}; choose another name for timeField')
    return {**row, name: value.get(name)} if isinstance(row, dict) else row


def _deletion_of(record: Any, table: TableInput) -> dict[str, Any] | None:
    """Deletes the row that a rejected message should have replaced. None if its key cannot be read either."""
    try:
        return _message_change({'key': _fields_of(record, False, ())['key'], 'value': None}, table, Envelopes())
    except (ValueError, RecursionError):
        return None


def _key_fields(fields: Any, table: TableInput) -> dict[str, Any]:
    """A message's key is an object with the key's columns, their only value, or their values as a row of CSV."""
    key = table.key
    if isinstance(fields, str) and 'keyFormat=' not in (getattr(table.origin, 'path', None) or ''):
        fields = _detected_key(fields, is_single=len(key) == 1)
    fields = Envelopes().open(fields)
    if fields is None:
        raise ValueError(f'the message has no key, so its {", ".join(key)} is unknown')
    if isinstance(fields, dict):
        return fields
    values = next(csv.reader([fields])) if len(key) > 1 and isinstance(fields, str) else [fields]
    if len(values) != len(key):
        raise ValueError(f"the message's key does not have a value for each of {', '.join(key)}")
    return dict(zip(key, values))


def _detected_key(text: str, is_single: bool) -> Any:
    if BINARY.search(text):
        raise ValueError("the message's key is not text; name its format in the URL, as in keyFormat=avro")
    if text.startswith('{') or (is_single and text.startswith('"')):
        with suppress(ValueError):  # it only begins like JSON
            return decode_exactly(text)
    return text


def sample_of(records: Sequence[Any], table: TableInput, form: str, is_csv: bool) -> tuple[bytes, dict[str, str]]:
    """JSON Lines for the first records of a source, and the types that they declare. Lines may be malformed."""
    if set(map(type, records)) == {str} and rows_of(records[:1], table, form, is_csv).data:
        data = '\n'.join([*records, '']).encode(errors='surrogatepass')
        if is_plain_json(data, form) and data.count(b'\n') == len(records):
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
