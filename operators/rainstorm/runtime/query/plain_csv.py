"""Decides whether a batch of CSV can go straight to DuckDB, which is much faster than the package's own reader.

Both must give the same rows. They differ on blank lines, repeated headers, carriage returns, and spaces around quotes,
so a batch that may have those is left to the package's reader. A `layout` describes the file. A `delimiter` of two
characters, such as ', ', means that the spaces before a field are skipped.
"""

from __future__ import annotations

import re
from codecs import BOM_UTF8

from ...formats.csv_text import BEFORE_QUOTES, skips_all_spaces
from ...sql.api import Csv, contains_any
from .rows import as_columns, is_utf8

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any


def plain_csv(data: bytes, layout: Mapping[str, Any], initials: bytes | None = None) -> bytes | None:
    """A batch in which DuckDB either finds the same rows and fields as the package's reader would, or fails.

    None if there is no such text. `initials` has the bytes with which its lines begin, if the engine has noted them.
    """
    delimiter = layout['delimiter'][0].encode()
    has_quotes = b'"' in data
    skips_spaces = skips_all_spaces(layout['delimiter'])
    if not has_quotes:  # no field can contain what is replaced here
        if b'\r' in data:
            data = data.replace(b'\r\n', b'\n')
        if skips_spaces:
            data = data.replace(delimiter + b' ', delimiter)
    if layout['delimiter'].endswith(BEFORE_QUOTES):
        skips_spaces = True  # in the columns that are not text
    is_ascii = data.isascii()
    if len(delimiter) > 1 or not (is_ascii or is_utf8(data)):
        return None
    absent = (b'' if has_quotes else b'"') + (BOM_UTF8 if is_ascii else b'')
    if _has_skipped_row(data, delimiter, layout.get('repeated'), absent, initials):
        return None
    if skips_spaces and data.startswith(b' '):
        return None
    is_suspect = b'\r' in data or _has_suspect_space(data, delimiter, has_quotes, skips_spaces)
    if is_suspect and _differs_outside_quotes(data, delimiter, skips_spaces):
        return None
    return data


def _has_suspect_space(data: bytes, delimiter: bytes, has_quotes: bool, skips_spaces: bool) -> bool:
    """A quick search for a space that only one of the readers may skip."""
    places = []  # patterns that match right after a space
    if has_quotes:
        places += [b'"', b'(?<=" )']  # before and after a quote
    if skips_spaces:
        places.append(b'(?<=[%b\n] )' % re.escape(delimiter))  # at the start of a field
    return bool(places and b' ' in data and re.search(b' (?:%b)' % b'|'.join(places), data))


def _differs_outside_quotes(data: bytes, delimiter: bytes, skips_spaces: bool) -> bool:
    """The slow, exact test. Spaces and carriage returns are harmless inside a field that is wholly quoted."""
    opening_quote = b'"(?<![^%b\n]")' % re.escape(delimiter)
    closing_quote = b'"(?![^%b\n])' % re.escape(delimiter)
    unquoted = re.sub(opening_quote + b'[^"]*(?:""[^"]*)*' + closing_quote, b'', data)
    has_leading_space = skips_spaces and (delimiter + b' ' in unquoted or b'\n ' in unquoted)
    return b'"' in unquoted or has_leading_space or b'\r' in unquoted


def csv_format(
    layout: Mapping[str, Any], columns: tuple[str, ...], has_line_breaks: bool, empty_strings: frozenset[str]
) -> Csv:
    """How DuckDB reads the text that `plain_csv` has returned, for a table with these columns."""
    own = layout['names']
    fields = layout.get('fields') or ()  # from partition folders
    names = as_columns((*own, *(field['name'] for field in fields)), columns)
    constants = tuple(zip(names[len(own) :], (field['value'] for field in fields)))
    decimals = tuple(layout.get('decimals', ()))
    return Csv(names[: len(own)], layout['delimiter'][0], '"', has_line_breaks, decimals, constants, empty_strings)


def _has_skipped_row(
    data: bytes, delimiter: bytes, header: Sequence[str] | None, absent: bytes, known: bytes | None
) -> bool:
    """Whether a line may be blank or repeat the header. DuckDB would also drop a byte order mark from the first.

    `absent` has bytes that are known not to occur, and `known` those with which the lines begin.
    """
    starts = [b'[ %b]*\n' % re.escape(delimiter), BOM_UTF8]  # patterns for such lines
    initials = b' \n' + delimiter + BOM_UTF8[:1]  # the bytes with which they can begin
    if header:
        # Each name may be quoted, and is compared only up to a quote of its own.
        names = [name.partition('"')[0].encode() for name in header]
        between_names = b'(?:"[^\n]*?)?%b"?' % re.escape(delimiter)
        starts.append(b'"?' + between_names.join(map(re.escape, names)))
        initials += b'"' + names[0][:1]
    if re.match(b'|'.join(starts), data):
        return True
    if known is None:
        is_suspect = contains_any(data, [b'\n%c' % byte for byte in initials if byte not in absent])
    else:
        is_suspect = any(byte in known for byte in initials)
    return is_suspect and re.search(b'\n(?:%b)' % b'|'.join(starts), data) is not None
