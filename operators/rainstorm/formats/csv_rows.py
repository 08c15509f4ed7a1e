"""Turns results into the rows of a CSV file, under plain Python and on Spark.

`src/kernels/csv-rows.ts` states the rules, and `test/records/writers-differential.job.ts` compares the bytes.
"""

from __future__ import annotations

import re

from .result_fields import ABSENT, bytes_of, compact, find

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from typing import Any

_needs_quotes = re.compile('[,"\r\n]').search
_signed = re.compile('[ \t\r\n]*([=+@-])(.*)', re.DOTALL).match


def runs_as_formula(cell: Any) -> bool:
    """Whether a spreadsheet would run it. `src/kernels/formulas.ts` states the rule."""
    signed = _signed(cell) if isinstance(cell, str) else None
    if signed is None:
        return False
    sign, rest = signed.groups()
    if sign == '=' and re.match(' *[^ \t\r\n=<>)/;:,]', rest):
        return True
    if re.search('![^ \t\r\n]', rest.partition('|')[2]):
        return True
    code = re.split('[ \t\r\n]', rest)[0] if sign == '@' else rest
    return bool(re.search(r'[A-Za-z][0-9]{0,3}\(', code))


def quoted(text: str) -> str:
    """The text as a cell, in quotes where it needs them."""
    return '"' + text.replace('"', '""') + '"' if _needs_quotes(text) else text


def csv_line(values: Sequence[Any]) -> bytes:
    """Empty if there are no columns. A blank row is quoted, because CSV readers would skip it."""
    line = ','.join(map(_cell, values))
    return bytes_of(f'{line}\n' if line.strip(' \t') else f'"{line}"\n') if values else b''


def _cell(value: Any) -> str:
    if value is None or value is ABSENT:
        return ''
    return quoted(value if isinstance(value, str) else compact(value))


def row_values(fields: dict[str, Any], columns: Sequence[str], is_selection: bool) -> list[Any]:
    """Only a column that the user has selected is a path."""
    return [find(fields, name) for name in columns] if is_selection else list(map(fields.get, columns))


def all_columns(results: Iterable[Iterable[str]], input_headers: Sequence[Sequence[str]] = ()) -> list[str]:
    """The field names of the results, in order of appearance.

    If the first result contains one of `input_headers`, the input columns stay together and in the order of the files.
    """
    remaining = iter(results)
    first = list(next(remaining, ()))
    names = dict.fromkeys(first)
    for fields in remaining:
        names.update(dict.fromkeys(fields))
    for header in sorted(input_headers, key=len, reverse=True):
        start = first.index(header[0]) if header[0] in first else 0
        if first[start : start + len(header)] == list(header):
            others = {*first} - {*header}
            inputs = [name for each in input_headers for name in each if name in names and name not in others]
            return list(dict.fromkeys([*first[:start], *inputs, *names]))
    return list(names)
