"""The records of a source's Parquet files: their columns, pandas indexes and partition values."""

from __future__ import annotations

import json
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


class ParquetFile:
    def __init__(self, path: str, columns: dict[str, Stored], indexes: dict[str, range]) -> None:
        self.path, self.columns, self.indexes = path, columns, indexes
        self.common: dict[str, DataType] = {}  # the columns of its source; one that this file lacks is null
        self.projection: Collection[str] | None = None  # those that its only reader, a query, needs; in lower case
        self.is_queried = False

    def _common_name(self, column: str) -> str:
        """An earlier file may spell it in another case."""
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
        """One for each selected column. Raises RefusedError."""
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
        form, writers, constants = source.form, self._writers(), self._partition_values()
        read = reader_of({'format': 'jsonl'}, source)
        if form.typed or form.columns:
            read = LayoutReader(self._layout() if form.typed else {}, source).typed_piece
        names = list(dict.fromkeys(form.columns or [*self._wanted(), *constants]))
        labels = [json.dumps(name, ensure_ascii=False).replace('%', '%%') for name in names]
        template = '{' + ','.join(f'{label}:%s' for label in labels) + '}\n'
        while batch := list(islice(rows, PIECE_ROWS)):
            *columns, numbers = zip(*batch)
            texts: dict[str, Iterable[object]] = {name: repeat(constants.get(name, 'null')) for name in names}
            texts.update({name: map(index.__getitem__, numbers) for name, index in self.indexes.items()})
            texts.update({name: map(writers[name], values) for name, values in zip(writers, columns)})
            lines = [template % row[1:] for row in zip(numbers, *(texts[name] for name in names))]
            yield read(''.join(lines).encode('utf-8', 'backslashreplace').decode())

    def _partition_values(self) -> dict[str, str]:
        """As JSON."""
        if not isinstance(self.path, PartitionFile):
            return {}
        integers = self.path.integers
        values = {name: int(text) if text and name in integers else text for name, text in self.path.values.items()}
        return {name: json.dumps(value, ensure_ascii=False) for name, value in values.items()}

    def _layout(self) -> dict[str, Any]:
        zones = {}
        for column, stored in self.columns.items():
            found = {leaf.arrow.get('timezone') for leaf in leaves_of(stored)} - {None}
            if len(found) == 1:
                zones[self._common_name(column)] = found.pop()
        return {'types': {name: format_type(kind) for name, kind in self.types().items()}, 'zones': zones}


def range_indexes(pandas: str, rows: int) -> dict[str, range]:
    """Those with a name in a file's `pandas` metadata, unless the file no longer has the rows that they describe."""
    ranges = {}
    for index in json.loads(pandas).get('index_columns', ()):
        if isinstance(index, dict) and isinstance(index.get('name'), str):
            ranges[index['name']] = range(index['start'], index['stop'], index['step'])
    return {name: values for name, values in ranges.items() if len(values) == rows}


def unite_columns(pattern: str, files: Sequence[ParquetFile], form: Format) -> None:
    common: dict[str, DataType] = {}
    for file in files:
        file.common = common
        common.update(extended(('struct', common), ('struct', file.types()))[1])
    if form.columns is None:
        return
    for name in set(form.columns).difference(common, getattr(files[0].path, 'values', ())):
        raise RefusedError(f'cannot read {pattern} with the column {name!r}, which it does not have')
    chosen = {name: common[name] for name in form.columns if name in common}
    for file in files:
        file.common = chosen


def type_facts(files: Sequence[ParquetFile]) -> dict[str, Any]:
    """From these, the compiler finds types that hold the values of all files (`hosts/folders.py`)."""
    common = {name: format_type(kind) for name, kind in files[0].common.items()}
    schemas = []
    for file in files:
        schemas.append(tuple((name, format_type(kind)) for name, kind in file.types().items() if name in common))
    return {'types': common, 'isFolder': len(files) > 1, 'fileTypes': list(dict.fromkeys(schemas))}
