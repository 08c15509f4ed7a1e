"""Decides whether a file that a query names without a format is JSON, CSV or a log, from its name and first text.

The hard case is a log with commas, such as `2026-01-31 12:00:00,123 INFO started`, which parses as CSV too. The
evidence is the first row, how regular the rows are, and which columns the query names.

The engine applies the same rules in `src/records/text-kind.ts` and `json-values.ts`.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from io import BufferedReader

from ._dialect import delimiter_of, find_header, told_delimiter
from ._table import Dialect, first_rows
from .formats.archives import text_bytes
from .formats.csv_text import lines_of
from .formats.header import data_value_in, has_name_above_numbers, is_numeric, usual_width, without_repeats

_SAMPLE_BYTES = 256 * 1024
_JSON_START = re.compile(
    r'[\s\[]*\{\s*(?:"|\}\s*(?:[,\]\n{]|\Z)|\Z)'  # an object, perhaps empty or inside an array
    r'|\s*\[[\s\[\]]*\Z'  # nothing but brackets
    r'|\s*[{\[].*\n\s*\{\s*"'  # a damaged first line, and then an object
)
_OBJECTS_OR_NOTHING = r'[\s\[]*\{|[\s\[\]]*\Z'
_STRING = r'"(?:[^"\\\n]|\\.)*(?:"|\\?\Z)'  # the end of the sample may cut it off
_JSON_PUNCTUATION = r'[\s\[\]{}:,]+'
_VALUES_WITHOUT_COMMA = r'[\w"\]][ \t]+[\w"\[]'
_LINE_WITH_ONE_WORD = r'[^\s,:]+\s*(?:\n|\Z)'
# A JSON scalar, in text whose strings have each been reduced to one quote.
_SCALAR = re.compile(r'|"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null|NaN|-?Infinity', re.ASCII)
_TABLE_NAME = re.compile(r'\.(?:csv|tsv|tab|psv)(?:\.\w+)?$', re.IGNORECASE)
# As in app.log, access_log and app.log.2.gz.
_LOG_NAME = re.compile(r'[._]log(?:[.-][\d-]+)?(?:\.(?:gz|zst))?$', re.IGNORECASE)
_CLOCK = re.compile(r'\d:\d\d:\d\d')
# The comma in 12:00:00,123 is no delimiter.
_MILLISECONDS = re.compile(r':\d\d,\d{3}[ \]]')
_FOUR_WORDS = re.compile(r'(?:\S\s+\S*){2}\S\s+\S')
# Several words that begin with a digit or bracket, or that include `INFO:`, `[main]` or `user=ann`.
_LOG_MARKS = re.compile(r'^(?:[\d\[{<].*|.*[:=\]])\s+\S|\s\S*=')
# In a regular table, at least this share of the rows has the same number of fields.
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


def _column_names(rows: list[list[str]], header: int | None) -> list[str]:
    names = map(str, range(usual_width(rows))) if header is None else rows[header]
    return [' '.join(name.lower().split()) for name in names]


def holds_values(text: str, is_all: bool) -> bool:
    """Whether this is JSON whose rows are scalars or arrays: one on each line, or the items of one array."""
    if re.match(_OBJECTS_OR_NOTHING, text):
        return False
    bare = re.sub(_STRING, '"', text).strip()
    words = re.split(_JSON_PUNCTUATION, bare)
    if not is_all:
        words.pop()  # it may be cut off
    if not all(map(_SCALAR.fullmatch, words)) or re.search(_VALUES_WITHOUT_COMMA, bare):
        return False
    end = _end_of_array(bare) if bare[0] == '[' else 0
    first_array = bare[:end]
    rest = bare[end:]
    if not rest:
        return True
    if first_array:
        fills_first_line = '\n' not in first_array and re.match(r'\s*\n', rest)
    else:
        fills_first_line = re.match(_LINE_WITH_ONE_WORD, rest)
    has_object_line = re.search(r'\n\s*\{', rest)
    return bool(fills_first_line) and not has_object_line


def _end_of_array(text: str) -> int:
    """The position after the bracket that closes the first one, or the end of the text."""
    depth = 0
    for position, character in enumerate(text, 1):
        if character == '[':
            depth += 1
        elif character == ']':
            depth -= 1
        if depth == 0:
            return position
    return len(text)


def _table_or_log(text: str, has_log_name: bool, queried: Collection[str]) -> str:
    delimiter = delimiter_of(text, told_delimiter(text))
    rows, _ = first_rows(lines_of(text), delimiter)
    if not rows:
        return 'csv'
    place = find_header(Dialect(), rows, may_have_title=True)
    has_header = place is not None
    columns = set(_column_names(rows, place))
    rows = rows[place:]  # without a title above the header
    if not _is_log(rows, delimiter, has_header, has_log_name):
        return 'csv'
    # It looks like a log, whose only column is `line`. The query may show what the user expects.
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
    has_marks = _has(_LOG_MARKS, first)
    if not below:
        return not has_marks
    first_word = first[0].split()[:1]
    alike = sum((has_marks and _has(_LOG_MARKS, row)) or row[0].split()[:1] == first_word for row in below)
    return 2 * alike < len(below)


def _has(pattern: re.Pattern[str], row: Sequence[str]) -> bool:
    fields = (field.strip()[:_FIELD_CHARS_MAX] for field in row)
    return any(pattern.search(field) for field in fields if not is_numeric(field))


def _is_log(rows: list[list[str]], delimiter: str, has_header: bool, has_log_name: bool) -> bool:
    first, *below = rows
    has_clock = _has(_CLOCK, first)
    has_message = _has(_FOUR_WORDS, first) or _has(_LOG_MARKS, first)
    has_sure_header = has_header and has_name_above_numbers(first, without_repeats(first, below))
    width = usual_width(rows)
    if delimiter == ',' and _MILLISECONDS.search(','.join(first)):
        return True
    if has_log_name and not has_header and any(len(row) > width for row in rows):
        return True
    is_regular = width > 1 and sum(len(row) == width for row in rows) >= _REGULAR_SHARE_MIN * len(rows)
    if is_regular:
        # Regular rows are a table, unless the row that was taken for its header is really a log entry.
        if has_sure_header or not has_header:
            return False
        has_value = data_value_in(first, without_repeats(first, below)) is not None
        return has_clock or (has_log_name and (has_message or has_value))
    if has_sure_header:
        return has_clock
    return has_clock or has_message or (has_log_name and has_header)
