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


def read_results(file: IO[bytes], form: str, name: str, texts: int | None) -> list[Any]:
    """`form` is that of `--format`. `texts` results were strings; None: an operator of lines has written them."""
    if form == 'parquet':
        try:
            return list(map(Record, import_module('pyarrow.parquet').read_table(file).to_pylist()))
        except ImportError:
            raise ImportError(f'reading {name} needs PyArrow; run `{sys.executable} -m pip install pyarrow`') from None
    lines = (line.decode('utf-8', 'surrogateescape') for line in file)
    if form != 'csv':
        return _values([line.removesuffix('\n') for line in lines], texts)
    limit = csv.field_size_limit(2**31 - 1)
    try:
        return list(map(Record, csv.DictReader(lines)))
    finally:
        csv.field_size_limit(limit)


def _values(lines: list[str], texts: int | None) -> list[Any]:
    """Strings are written without quotes, so only their number tells whether the line `12` is one."""
    values: list[Any] = []
    scalars: list[int] = []  # the lines that are JSON, but no objects
    objects: list[int] = []
    for index, line in enumerate(lines):
        try:
            value = json.loads(line, object_pairs_hook=Record, parse_constant=_refuse)
        except (ValueError, RecursionError):
            value = line
        else:
            is_quoted_text = texts is not None and line[:1] == '"' and '\\n' in line  # as `text_of` writes it
            if not is_quoted_text:
                (objects if isinstance(value, dict) else scalars).append(index)
        values.append(value)
    hidden = len(scalars) if texts is None else texts - (len(lines) - len(scalars) - len(objects))
    if hidden <= 0:
        return values
    if hidden not in (len(scalars), len(scalars) + len(objects)):
        raise ValueError(
            'cannot decode the results: they mix strings that look like JSON with other values, and the output does '
            'not show which is which; let the job return dictionaries'
        )
    for index in scalars if hidden == len(scalars) else scalars + objects:
        values[index] = lines[index]
    return values


def _refuse(constant: str) -> None:
    raise ValueError(f'{constant} is not JSON')
