"""Writes the files of sinks under plain Python. A file is replaced only when the run has succeeded."""

from __future__ import annotations

import json
import os
import sys

from .._encoding import Unreadable
from .inputs import needs_engine

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

    from ..graph.nodes import Sink
    from .latest import LatestLines


class OutputFile:
    """Collects results as JSON Lines beside the file, because a CSV header depends on all of them."""

    def __init__(self, sink: Sink) -> None:
        path = self.path = sink.path or ''
        extension = os.path.splitext(path)[1].lower()
        self.format = sink.options.get('format') or ('csv' if extension == '.csv' else 'json')
        self.columns: list[str] | None = sink.options.get('columns')
        is_other = 'format' not in sink.options and extension in ('.gz', '.zst', '.bz2', '.xz', '.zip', '.xlsx', '.tsv')
        has_known_options = sink.options.keys() <= {'format', 'columns', 'keep', 'keyBy', 'apply'}
        is_simple = has_known_options and self.format in ('csv', 'json', 'jsonl')
        if needs_engine(path) or is_other or not is_simple:
            raise Unreadable(f'cannot write {path} this way under plain Python; use `rainstorm run {sys.argv[0]}`')
        self.table: LatestLines | None = None
        if sink.options.get('keep') == 'last':
            from . import latest

            self.table = latest.LatestLines(sink)
        self._partial = f'{path}.{os.getpid()}.partial'
        try:
            os.makedirs(os.path.dirname(path) or '.', exist_ok=True)
            self.file = open(self._partial, 'w+b')
        except OSError as error:
            raise Unreadable(f'cannot write {path}: {error.strerror}') from None

    def commit(self) -> None:
        if self.table is not None:
            self.file.writelines(self.table.sorted())
        if self.format != 'csv':
            self.file.close()
            os.replace(self._partial, self.path)
            return
        from csv import writer

        columns = self.columns or list(dict.fromkeys(name for row in self._rows() for name in row))
        with open(self.path, 'w', encoding='utf-8', errors='surrogateescape', newline='') as file:
            rows = writer(file, lineterminator='\n')
            if columns:
                rows.writerow(columns)
            rows.writerows([row.get(name, '') for name in columns] for row in self._rows())

    def close(self) -> None:
        self.file.close()
        if os.path.exists(self._partial):
            os.unlink(self._partial)

    def _rows(self) -> Iterator[dict[str, str]]:
        self.file.seek(0)
        for line in self.file:
            row = cells_of(line)
            if row is None:
                shown = line.decode('utf-8', 'replace').rstrip()[:200]
                raise Unreadable(f'cannot write {self.path}: a CSV row needs a dictionary, but a result is {shown}')
            yield row


def cells_of(line: bytes) -> dict[str, str] | None:
    """The CSV cells of a result; None unless it is a JSON object."""
    try:
        row = json.loads(line, parse_float=_Number)
    except ValueError:
        return None
    return {name: _cell(value) for name, value in row.items()} if isinstance(row, dict) else None


class _Number(float):
    """Keeps all digits of a decimal."""

    def __init__(self, text: str) -> None:
        self.text = text


def _cell(value: Any) -> str:
    if value is None or isinstance(value, str):
        return value or ''
    return value.text if isinstance(value, _Number) else json.dumps(value, ensure_ascii=False)
