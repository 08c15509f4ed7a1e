"""Decides whether a file that a query names without a format is JSON, CSV or a log.

The rules are those of `src/records/text-kind.ts` and `json-values.ts`.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from io import BufferedReader
from itertools import accumulate

from ._dialect import delimiter_of, find_header, told_delimiter
from ._encoding import Decoder, Unreadable
from ._table import Dialect, first_rows
from .formats.archives import text_bytes
from .formats.csv_text import lines_of
from .formats.header import data_value_in, has_name_above_numbers, is_numeric, usual_width, without_repeats

_SAMPLE_BYTES = 256 * 1024
_JSON_START = re.compile(r'[\s\[]*\{\s*(?:"|\}\s*(?:[,\]\n{]|\Z)|\Z)|\s*\[[\s\[\]]*\Z|\s*[{\[].*\n\s*\{\s*"')
_SCALAR = re.compile(r'|"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null|NaN|-?Infinity', re.ASCII)
_TABLE_NAME = re.compile(r'\.(?:csv|tsv|tab|psv)(?:\.\w+)?$', re.IGNORECASE)
_LOG_NAME = re.compile(r'[._]log(?:[.-][\d-]+)?(?:\.(?:gz|zst))?$', re.IGNORECASE)
_CLOCK = re.compile(r'\d:\d\d:\d\d')
_MILLISECONDS = re.compile(r':\d\d,\d{3}[ \]]')
_FOUR_WORDS = re.compile(r'(?:\S\s+\S*){2}\S\s+\S')
_LOG_MARKS = re.compile(r'^(?:[\d\[{<].*|.*[:=\]])\s+\S|\s\S*=')
_REGULAR_SHARE_MIN = 0.95
_FIELD_CHARS_MAX = 200


def _first_bytes(file: BufferedReader, name: str) -> bytes:
    data = b''
    read = text_bytes(file.read1, name)
    while len(data) < _SAMPLE_BYTES and (more := read(_SAMPLE_BYTES - len(data))):
        data += more
    return data


def beginning_of(path: str) -> tuple[str, bool]:
    with open(path, 'rb') as file:
        return beginning_in(file, path)


def beginning_in(file: BufferedReader, name: str) -> tuple[str, bool]:
    """The first text of a file, and whether that is all."""
    data = _first_bytes(file, name)
    text = data.decode('utf-16' if data[:2] in (b'\xff\xfe', b'\xfe\xff') else 'utf-8-sig', 'replace')
    whole_lines = text[: text.rfind('\n') + 1] if len(data) >= _SAMPLE_BYTES else text
    return (whole_lines or text).replace('\0', ' '), len(data) < _SAMPLE_BYTES


def kind_of_text(name: str, text: str, is_all: bool = True, queried: Collection[str] = ()) -> str:
    """'jsonl', 'csv', 'doubtful csv' or 'lines'. `queried` are the columns that the query names, in lower case."""
    if _JSON_START.match(text):
        return 'jsonl'
    is_named = _TABLE_NAME.search(name) or _LOG_NAME.search(name)
    if not is_named and text.lstrip().startswith('[') and holds_values(text, is_all):
        return 'jsonl'
    return 'csv' if _TABLE_NAME.search(name) else _table_or_log(text, bool(_LOG_NAME.search(name)), queried)


def ignores_encoding(path: str, queried: Collection[str]) -> bool:
    """Whether a table's code page is unknown, and the query reads none of its accents (`unread-accents.ts`)."""
    if any(name == '*' or not name.isascii() for name in queried):
        return False
    with open(path, 'rb') as file:
        data = _first_bytes(file, path)
    try:
        Decoder(path, None).decode(data)
    except Unreadable:
        text = data.decode('latin-1')
        rows, _ = first_rows(lines_of(text), delimiter_of(text, told_delimiter(text)))
        names = _column_names(rows, find_header(Dialect(), rows, may_have_title=True))
        return all(field.isascii() for row in rows for name, field in zip(names, row) if name in queried)
    return False


def _column_names(rows: list[list[str]], header: int | None) -> list[str]:
    names = map(str, range(usual_width(rows))) if header is None else rows[header]
    return [' '.join(name.lower().split()) for name in names]


def holds_values(text: str, is_all: bool) -> bool:
    """Whether this is JSON whose rows are scalars or arrays: one on each line, or the items of one array."""
    if re.match(r'[\s\[]*\{|[\s\[\]]*\Z', text):
        return False
    bare = re.sub(r'"(?:[^"\\\n]|\\.)*(?:"|\\?\Z)', '"', text).strip()
    words = re.split(r'[\s\[\]{}:,]+', bare)[: None if is_all else -1]
    if not all(map(_SCALAR.fullmatch, words)) or re.search(r'[\w"\]][ \t]+[\w"\[]', bare):
        return False
    depths = accumulate((mark == '[') - (mark == ']') for mark in bare)
    end = next((at for at, depth in enumerate(depths, 1) if not depth), len(bare)) if bare[0] == '[' else 0
    if end == len(bare):
        return True
    is_lines = re.match(r'\s*\n' if end else r'[^\s,:]+\s*(?:\n|\Z)', bare[end:])
    return bool(is_lines) and '\n' not in bare[:end] and not re.search(r'\n\s*\{', bare[end:])


def _table_or_log(text: str, has_log_name: bool, queried: Collection[str]) -> str:
    delimiter = delimiter_of(text, told_delimiter(text))
    rows, _ = first_rows(lines_of(text), delimiter)
    if not rows:
        return 'csv'
    place = find_header(Dialect(), rows, may_have_title=True)
    has_header, columns, rows = place is not None, set(_column_names(rows, place)), rows[place:]
    if not _is_log(rows, delimiter, has_header, has_log_name):
        return 'csv'
    if 'line' in queried and 'line' not in columns:
        return 'lines'
    if not columns.isdisjoint(queried):
        return 'csv'
    return 'doubtful csv' if has_header and not has_log_name and _may_be_header(rows) else 'lines'


def _may_be_header(rows: Sequence[Sequence[str]]) -> bool:
    """Whether the first row could name the columns, and differs in form from most of the others."""
    first, *below = rows
    if _has(_CLOCK, first) or any(len(row) > len(first) for row in below):
        return False
    has_marks, first_word = _has(_LOG_MARKS, first), first[0].split()[:1]
    alike = sum((has_marks and _has(_LOG_MARKS, row)) or row[0].split()[:1] == first_word for row in below)
    return 2 * alike < len(below) or not (below or has_marks)


def _has(pattern: re.Pattern[str], row: Sequence[str]) -> bool:
    fields = (field.strip()[:_FIELD_CHARS_MAX] for field in row)
    return any(pattern.search(field) for field in fields if not is_numeric(field))


def _is_log(rows: list[list[str]], delimiter: str, has_header: bool, has_log_name: bool) -> bool:
    first, *below = rows
    has_clock, has_message = _has(_CLOCK, first), _has(_FOUR_WORDS, first) or _has(_LOG_MARKS, first)
    is_named = has_header and has_name_above_numbers(first, without_repeats(first, below))
    width = usual_width(rows)
    if delimiter == ',' and _MILLISECONDS.search(','.join(first)):
        return True
    if has_log_name and not has_header and any(len(row) > width for row in rows):
        return True
    if width > 1 and sum(len(row) == width for row in rows) >= _REGULAR_SHARE_MIN * len(rows):
        has_value = data_value_in(first, without_repeats(first, below)) is not None
        return has_header and not is_named and (has_clock or (has_log_name and (has_message or has_value)))
    return has_clock or (not is_named and (has_message or (has_log_name and has_header)))
