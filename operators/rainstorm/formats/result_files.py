"""Reads the output of a job back as records."""

from __future__ import annotations

import csv
import io
import json
import os
import sys
from importlib import import_module

from .archives import GZIP, ZSTD, text_bytes
from .record import Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import IO, Any

# As in `src/job/output-name.ts`.
_FORMS = {'.csv': 'csv', '.tsv': 'tsv', '.parquet': 'parquet', '.parq': 'parquet', '.pq': 'parquet'}
_COMPRESSED = ('.gz', '.gzip', '.zst', '.zstd')


def named_form(name: str, chosen: str | None) -> str | None:
    """The form in which `-o name` writes, with `chosen` as its `--format`. None if neither decides."""
    stem, extension = os.path.splitext(name.lower())
    implied = _FORMS.get(os.path.splitext(stem)[1] if extension in _COMPRESSED else extension)
    return implied if chosen is None or (chosen, implied) == ('csv', 'tsv') else chosen


def decompressed(file: IO[bytes], name: str) -> IO[bytes]:
    is_compressed = file.read(4).startswith(GZIP + ZSTD)
    file.seek(0)
    if not is_compressed:
        return file
    read = text_bytes(file.read, name)
    return io.BytesIO(b''.join(iter(lambda: read(1 << 20), b'')))


def read_results(file: IO[bytes], form: str, name: str, texts: int | None) -> list[Any]:
    """`form` is that of `--format`, or 'tsv'. `texts` results were strings; None: an operator of lines wrote them."""
    if form == 'parquet':
        try:
            return list(map(Record, import_module('pyarrow.parquet').read_table(file).to_pylist()))
        except ImportError:
            raise ImportError(f'reading {name} needs PyArrow; run `{sys.executable} -m pip install pyarrow`') from None
    lines = (line.decode('utf-8', 'surrogateescape') for line in file)
    if form not in ('csv', 'tsv'):
        return _values([line.removesuffix('\n') for line in lines], texts)
    limit = csv.field_size_limit(2**31 - 1)
    try:
        return list(map(Record, csv.DictReader(lines, delimiter='\t' if form == 'tsv' else ',')))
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
