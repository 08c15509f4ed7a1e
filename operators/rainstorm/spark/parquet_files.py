"""Turns the rows that Spark reads from a source's Parquet files into the JSON records that the engine would give.

A record has the columns of all files of its source, the range indexes that pandas stores only as metadata, and the
values of partition folders. So a row of `year=2026/a.parquet` may become `{"id":1,"note":null,"year":2026}`, where
only another file has `note`.
"""

from __future__ import annotations

import json
import re
from itertools import islice, repeat

from ..formats.data_types import format_type
from ..hosts.source_readers import LayoutReader, reader_of
from ..hosts.tables import PartitionFile
from . import RefusedError
from .parquet_rows import column_writer
from .parquet_schema import extended, leaves_of, type_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Sequence
    from typing import Any

    from .._files import Format
    from .._pieces import Piece
    from ..formats.data_types import DataType
    from ..graph.nodes import Source
    from .parquet_rows import Write
    from .parquet_schema import Stored

PIECE_ROWS = 1024
# The parts of an archive only ever gain columns, but their names do not show their order.
_ARCHIVE_PART = re.compile(r'(?:^|/)part-(?:[\da-f]{32}_k|-schema-)[^/]*$')


class ParquetFile:
    def __init__(self, path: str, columns: dict[str, Stored], indexes: dict[str, range]) -> None:
        self.path = path
        self.columns = columns
        self.indexes = indexes
        self.common: dict[str, DataType] = {}  # the columns of its source; one that this file lacks is null
        self.projection: Collection[str] | None = None  # the columns that a query needs, in lower case; None for all
        self.is_queried = False
        self.may_lack_columns = False  # it has no rows, or the log of its table declares the columns

    def _common_name(self, column: str) -> str:
        """The source's name for a column of this file. An earlier file may spell it in another case."""
        if column in self.common:
            return column
        missing = {name.lower(): name for name in self.common if name not in self.columns}
        return missing.get(column.lower(), column)

    def types(self) -> dict[str, DataType]:
        types = {self._common_name(column): type_of(stored) for column, stored in self.columns.items()}
        return types | {name: ('int64',) for name in self.indexes if name not in types}

    def _wanted(self) -> list[str]:
        return [name for name in self.common if self.projection is None or name.lower() in self.projection]

    def selected(self) -> dict[str, Stored]:
        """The columns that Spark has to read."""
        wanted = set(self._wanted())
        return {column: stored for column, stored in self.columns.items() if self._common_name(column) in wanted}

    def _writers(self) -> dict[str, Write]:
        """For each selected column, the function that writes a value as JSON. Raises RefusedError."""
        writers = {}
        for column, stored in self.selected().items():
            name = self._common_name(column)
            try:
                writers[name] = column_writer(stored, self.common[name], self.is_queried)
            except TypeError as error:
                problem = f'cannot read the column {column} of {self.path} with Spark: {error}'
                raise RefusedError(f'{problem}; leave the column out, or run the job without --spark') from None
        return writers

    def pieces(self, source: Source, rows: Iterator[Sequence[Any]]) -> Iterator[Piece]:
        """Each row has the values of the selected columns, and then its number in the file."""
        form = source.form
        writers = self._writers()
        constants = self._partition_values()
        read = reader_of({'format': 'jsonl'}, source)
        if form.typed or form.columns:
            read = LayoutReader(self._layout() if form.typed else {}, source).typed_piece
        names = list(dict.fromkeys(form.columns or [*self._wanted(), *constants]))
        labels = [json.dumps(name, ensure_ascii=False).replace('%', '%%') for name in names]
        template = '{' + ','.join(f'{label}:%s' for label in labels) + '}\n'
        while batch := list(islice(rows, PIECE_ROWS)):
            *columns, numbers = zip(*batch)
            # A stored column takes precedence over an index, and that over a partition value.
            texts: dict[str, Iterable[object]] = {name: repeat(constants.get(name, 'null')) for name in names}
            texts.update({name: map(index.__getitem__, numbers) for name, index in self.indexes.items()})
            texts.update({name: map(writers[name], values) for name, values in zip(writers, columns)})
            # `numbers` ends the zip if every column is a constant.
            lines = [template % row[1:] for row in zip(numbers, *(texts[name] for name in names))]
            yield read(''.join(lines).encode('utf-8', 'backslashreplace').decode())

    def _partition_values(self) -> dict[str, str]:
        """The JSON text of each value in the file's path."""
        if not isinstance(self.path, PartitionFile):
            return {}
        integers = self.path.integers
        values = {name: int(text) if text and name in integers else text for name, text in self.path.values.items()}
        return {name: json.dumps(value, ensure_ascii=False) for name, value in values.items()}

    def _layout(self) -> dict[str, Any]:
        """The types and time zones of the columns, which a source with `typed=True` needs."""
        zones = {}
        for column, stored in self.columns.items():
            found = {leaf.arrow.get('timezone') for leaf in leaves_of(stored)} - {None}
            if len(found) == 1:
                zones[self._common_name(column)] = found.pop()
        return {'types': {name: format_type(kind) for name, kind in self.types().items()}, 'zones': zones}


def range_indexes(pandas: str, rows: int) -> dict[str, range]:
    """The named range indexes in a file's `pandas` metadata, unless the file now has another number of rows."""
    ranges = {}
    for index in json.loads(pandas).get('index_columns', ()):
        if isinstance(index, dict) and isinstance(index.get('name'), str):
            ranges[index['name']] = range(index['start'], index['stop'], index['step'])
    return {name: values for name, values in ranges.items() if len(values) == rows}


def unite_columns(pattern: str, files: Sequence[ParquetFile], form: Format) -> None:
    """Sets `common` of each file to the columns of all files, or to those that the user has chosen."""
    common: dict[str, DataType] = {}
    for file in files:
        file.common = common
        common.update(extended(('struct', common), ('struct', file.types()))[1])
    if form.columns is None:
        return
    partitions = getattr(files[0].path, 'values', ())
    if unknown := set(form.columns).difference(common, partitions):
        raise RefusedError(f'cannot read {pattern} with the column {unknown.pop()!r}, which it does not have')
    chosen = {name: common[name] for name in form.columns if name in common}
    for file in files:
        file.common = chosen


def headers_of(files: Iterable[ParquetFile]) -> dict[tuple[str, ...], str]:
    """Each list of columns with the first file that has it. It leaves out the files that may lack some."""
    headers: dict[tuple[str, ...], str] = {}
    for file in files:
        if not (file.may_lack_columns or _ARCHIVE_PART.search(file.path)):
            headers.setdefault((*file.columns, *file.indexes, *getattr(file.path, 'values', ())), file.path)
    return headers


def type_facts(files: Sequence[ParquetFile]) -> dict[str, Any]:
    """From these, the compiler finds types that hold the values of all files (`hosts/folders.py`)."""
    common = {name: format_type(kind) for name, kind in files[0].common.items()}
    schemas = []
    for file in files:
        schemas.append(tuple((name, format_type(kind)) for name, kind in file.types().items() if name in common))
    return {'types': common, 'isFolder': len(files) > 1, 'fileTypes': list(dict.fromkeys(schemas))}
