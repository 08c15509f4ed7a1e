"""Reads the output of a job back as records."""

from __future__ import annotations

import csv
import json
import sys
from importlib import import_module

from .record import Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import IO, Any


def read_results(file: IO[bytes], form: str, name: str) -> list[Any]:
    """`form` is that of `--format`."""
    if form == 'parquet':
        try:
            return list(map(Record, import_module('pyarrow.parquet').read_table(file).to_pylist()))
        except ImportError:
            raise ImportError(f'reading {name} needs PyArrow; run `{sys.executable} -m pip install pyarrow`') from None
    lines = (line.decode('utf-8', 'surrogateescape') for line in file)
    if form != 'csv':
        return _values([line.removesuffix('\n') for line in lines])
    limit = csv.field_size_limit(2**31 - 1)
    try:
        return list(map(Record, csv.DictReader(lines)))
    finally:
        csv.field_size_limit(limit)


def _values(lines: list[str]) -> list[Any]:
    """Strings are written without quotes. So among lines that are not JSON, `12` is taken for a string too."""
    values, has_text = [], False
    for line in lines:
        try:
            values.append(json.loads(line, object_pairs_hook=Record, parse_constant=_refuse))
        except ValueError:
            values.append(line)
            has_text = True
    if not has_text:
        return values
    return [value if isinstance(value, (dict, list, str)) else line for value, line in zip(values, lines)]


def _refuse(constant: str) -> None:
    raise ValueError(f'{constant} is not JSON')
