"""Protects numbers from DuckDB's JSON parser, which reads every number with a point or an exponent as a double.

That would round 12345678901234567.89 in a decimal column, and turn 1.50 into 1.5 in a text column. So such a number is
*marked* before parsing: `{"price": 1.50}` becomes `{"price": "<mark>1.50"}`. The mark is removed when the value is
converted to its type.

`mark_lines` marks the bytes of a batch in Python. The functions after it build SQL that adds or removes marks.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterable, Iterator, Mapping

from ..duckdb.types import INTEGERS, DataType, to_duck

# Random, so that no input has it. It must therefore never be stored or shown. Digits could pass for a long number.
_MARK = '\ufdd0' + ''.join(chr(ord('a') + byte % 26) for byte in os.urandom(14))
# Begins a string that holds the text of a whole JSON value.
VERBATIM = _MARK + '='
# JSON's null in a list, map or struct travels like a number.
INNER_NULL = f'"{_MARK}null"'
_MARKED = rf'{_MARK}([-+\d.eE]+|null)'
# A double keeps any 15 digits, so only a longer number can be rounded.
_LONG_DIGITS = 16
_LONG = r'-?(?:\d[\d.]{16,}(?:[eE][+-]?\d+)?|\d{16}[eE][+-]?\d+)'
# How DuckDB prints a double: 1.5 or 1e+21.
_PRINTED_DOUBLE = r'-?\d+(\.\d+|(\.\d+)?e[+-]?\d+)'
# Numbers that it would print differently: 1.50, 1e3, 0.00001 and -0.
_RESPELLED = r'-?(?:\d+\.\d+0|[\d.]+[eE][+-]?\d+|0\.0000\d+)|-0'
# The tokens of JSON.
_NUMBER = r'-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?'
_STRING = r'"(?:[^"\\]|\\.)*"'
# Matches the pattern in the place of %s if it is a whole value of an object or array.
_VALUE = r'(?<=[:,\[])\s*(%s)(?=\s*[,\]}])'
# With every digit turned into 0, a plain search for zeros finds long numbers much faster than a regular expression.
_ZEROS_FOR_DIGITS = bytes.maketrans(b'123456789E', b'000000000e')
_ZEROS_FOR_POINT_AND_E = bytes.maketrans(b'.e', b'00')
_ZEROS_FOR_DIGITS_AND_POINTS = bytes.maketrans(b'123456789.', b'0000000000')
_SPACES_AND_SIGN = b' \t\r-'
# A long number has half of its digits on one side of the point, or all of them before the exponent.
_LONG_SHAPES = (b'00000000.', b'.00000000', b'0' * _LONG_DIGITS + b'e')
SHOWN_CHARS_MAX = 80
_NEVER_EXACT = ('float', 'double', 'boolean', 'null')


def has_exact_numbers(data_type: DataType) -> bool:
    """Whether a number anywhere in a value of this type must keep its digits."""
    if data_type[0] == 'struct':
        return not data_type[1] or any(map(has_exact_numbers, data_type[1].values()))
    return has_exact_numbers(data_type[-1]) if data_type[0] in ('list', 'map') else data_type[0] not in _NEVER_EXACT


def shows_rounding(data_type: DataType) -> bool:
    """Whether a number that DuckDB has read as a double is recognizable in a column of this type, by its spelling."""
    if data_type[0] in ('list', 'map'):
        return bool(data_type[-1][0] == 'string')
    if data_type[0] in _NEVER_EXACT:
        return True
    return to_duck(data_type) in ('VARCHAR', *INTEGERS) or data_type[0].startswith(('date', 'timestamp'))


def may_be_rounded_text(text: str) -> str:
    """A condition for text that DuckDB may have made from a double or -0, or from an array or object with one."""
    is_double = rf"regexp_full_match({text}, '{_PRINTED_DOUBLE}')"
    has_double = rf"regexp_matches({text}, '[\[:,](0|{_PRINTED_DOUBLE})[\]}},]')"
    # Text that begins with a digit or a minus sign sorts before ':'.
    return (
        f"CASE WHEN {text} = '0' THEN true "
        f"WHEN {text} < ':' THEN (contains({text}, '.') OR contains({text}, 'e')) AND {is_double} "
        f"WHEN prefix({text}, '[') OR prefix({text}, '{{') THEN {has_double} END"
    )


def mark_lines(data: bytes, wanted: Mapping[str, DataType], keeps_spelling: bool = False) -> bytes:
    """JSON Lines with their long numbers marked, if a wanted field may have one.

    With `keeps_spelling`, so are those that a double spells in another way, if a text may have one.
    """
    is_text = keeps_spelling and _may_be_respelled(data, wanted)
    if not (is_text or _may_be_rounded(data, wanted)):
        return data
    numbers = f'{_LONG}|{_RESPELLED}' if is_text else _LONG
    # Without escaped quotes, a match is outside all strings if an even number of quotes precedes it.
    data = data.replace(b'\\\\', b'\\u005c').replace(b'\\"', b'\\u0022')
    parts = []
    start = 0
    quotes = 0
    counted = 0
    for found in re.finditer((_VALUE % numbers).encode(), data):
        quotes = quotes + data.count(b'"', counted, found.start())
        counted = found.start()
        if quotes % 2 == 0 and _is_read_as_double(found[1]):
            parts += [data[start : found.start(1)], b'"%b%b"' % (_MARK.encode(), found[1])]
            start = found.end()
    return b''.join([*parts, data[start:]])


def _is_read_as_double(text: bytes) -> bool:
    """True for -0 and for valid JSON numbers with a point or exponent. A malformed number must stay malformed."""
    return re.fullmatch(rb'-0|-?(0|[1-9]\d*)(?=[.eE])(\.\d+)?([eE][+-]?\d+)?', text) is not None


def _may_be_rounded(data: bytes, wanted: Mapping[str, DataType]) -> bool:
    """A quick test for a long number in a field that must be exact. Long numbers are common in other fields."""
    fields = _exact_fields(wanted)
    if not fields or b'0' * _LONG_DIGITS not in data.translate(_ZEROS_FOR_DIGITS_AND_POINTS):
        return False
    shape = data.translate(_ZEROS_FOR_DIGITS, _SPACES_AND_SIGN)
    if not any(long_shape in shape for long_shape in _LONG_SHAPES):
        return False
    if None in fields:
        return True
    # The batch has a long number. It matters only after the name of an exact field, or nested below that name.
    shape = shape.translate(_ZEROS_FOR_POINT_AND_E)
    value_starts = (b':' + b'0' * (_LONG_DIGITS + 1), b':[', b':{')
    for spelling in _spellings(fields):
        name = spelling.translate(_ZEROS_FOR_DIGITS, _SPACES_AND_SIGN).translate(_ZEROS_FOR_POINT_AND_E)
        if any(name + start in shape for start in value_starts):
            return True
    return False


def _may_be_respelled(data: bytes, wanted: Mapping[str, DataType]) -> bool:
    """Whether a number, an array or an object follows the name of a field that has text."""
    fields: set[str] = set()
    for name, kind in wanted.items():
        fields.update(_text_fields(name, kind))
    names = b'|'.join(map(re.escape, sorted(_spellings(fields))))
    if not fields or not re.search(rb':\s*[-\d\[{]', data):
        return False
    return re.search(rb'(?:%b)\s*:\s*[-\d\[{]' % names, data) is not None


def _spellings(names: Iterable[str | None]) -> set[bytes]:
    """The names as JSON. Some writers escape what is not ASCII, and others do not."""
    spellings = set()
    for name in names:
        spellings.add(json.dumps(name).encode())
        spellings.add(json.dumps(name, ensure_ascii=False).encode())
    return spellings


def _text_fields(name: str, data_type: DataType) -> Iterator[str]:
    if data_type[0] == 'struct':
        for field, kind in data_type[1].items():
            yield from _text_fields(field, kind)
    elif data_type[0] in ('list', 'map'):
        yield from _text_fields(name, data_type[-1])
    elif data_type[0] == 'string':
        yield name


def _exact_fields(fields: Mapping[str, DataType]) -> set[str | None]:
    """The names of the fields whose numbers must be exact. None stands for the items of lists, maps and JSON."""
    found: set[str | None] = set()
    for name, data_type in fields.items():
        if data_type[0] == 'struct' and data_type[1]:
            found |= _exact_fields(data_type[1])
        elif has_exact_numbers(data_type):
            found.add(None if data_type[0] in ('list', 'map', 'struct', 'json') else name)
    return found


def marked_json(text: str) -> str:
    """An expression for JSON text with its numbers marked, if one needs that. Valid JSON has no chr(1)."""
    # Each number is put between chr(1) and chr(2). A string is followed by an empty pair, which is then removed.
    tokens = rf"""regexp_replace({text}, '({_STRING})|({_NUMBER})', '\1' || chr(1) || '\2' || chr(2), 'g')"""
    marked = f"""replace(replace(replace({tokens}, chr(1) || chr(2), ''), chr(1), '"{_MARK}'), chr(2), '"')"""
    return f'CASE WHEN {has_fragile_number(text)} THEN {marked} ELSE {text} END'


def has_fragile_number(text: str) -> str:
    """A condition for JSON text in which DuckDB's parser may round or respell a number."""
    return rf"regexp_matches({text}, '[\d.]{{16}}|(^|[\[:,])\s*({_RESPELLED})\s*([\]}},]|$)')"


def unmarked(text: str) -> str:
    """An expression for the text of any value, with its numbers as they were written."""
    restored = rf"""regexp_replace({text}, '^{_MARKED}$|"{_MARKED}"', '\1\2', 'g')"""
    return f"CASE WHEN contains({text}, '{_MARK}') THEN {restored} ELSE {text} END"


def written_json(text: str) -> str:
    """An expression for JSON text with its numbers as they were written."""
    return rf"""regexp_replace({text}::VARCHAR, '"{_MARKED}"', '\1', 'g')"""


def shown_value(raw: str) -> str:
    """An expression for the beginning of a raw value, in quotes, for a message."""
    return f"to_json(left(regexp_replace({written_json(raw)}, '{_MARK}=?', '', 'g'), {SHOWN_CHARS_MAX}))"


def unmarked_json(text: str) -> str:
    """An expression for the value of a JSON column, without marks.

    Whether a short number is marked depends on the rest of its batch. So a value without a long number is parsed again,
    which gives it the spelling that it would have had without marks.
    """
    restored = written_json(text)
    is_long = rf"regexp_matches({text}, '[\d.]{{16}}')"
    return (
        f"CASE WHEN NOT contains({text}, '{_MARK}') THEN {text}::VARCHAR WHEN {is_long} THEN {restored} "
        f'ELSE try(json({restored}))::VARCHAR END'
    )


def verbatim_json(raw: str, otherwise: str) -> str:
    """An expression for the JSON in a string that begins with `VERBATIM`, or else `otherwise`."""
    text = f"({raw}->>'$')[{len(VERBATIM) + 1}:]"
    return f"""CASE WHEN prefix({raw}, '"{VERBATIM}') THEN TRY_CAST({text} AS JSON) ELSE {otherwise} END"""


def minified(text: str) -> str:
    """An expression for JSON text without white space between its tokens, and without trailing commas."""
    return rf"""regexp_replace({text}, '({_STRING})|\s+|,\s*([\]}}])', '\1\2', 'g')"""
