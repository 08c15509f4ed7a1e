"""Lists, reads and writes files through Spark, so that every Hadoop file system works."""

from __future__ import annotations

import io
import json
import os
import re
from base64 import b64decode
from contextlib import contextmanager
from datetime import timezone
from functools import partial
from posixpath import dirname

from py4j.protocol import Py4JJavaError
from pyspark.errors import PySparkException
from pyspark.sql import functions

from .._files import PIECE_BYTES
from ..hosts.inputs import natural_order
from ..hosts.table_formats import is_partition, uncommitted_files
from ..hosts.tables import BOOKKEEPING, with_partitions
from . import RefusedError, SparkError
from .parquet import FOREIGN_TYPES, duration_units, json_line, layout_of, query_types, quoted, range_indexes
from .reading import HEAD_BYTES, File, head_of
from .tasks import normal_uri

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from typing import Any

    from .._files import Format
    from .dataflow import Rdd
    from .parquet import RangeIndex
    from .tasks import Line

SETTING = 'spark.sql.files.'
# Spark's own default, 128 MiB, is meant for tasks that are much faster than Python.
SEGMENT_DEFAULT = '32m'
COMPRESSED = ('.bz2', '.deflate', '.gz', '.gzip', '.lz4', '.snappy', '.zst', '.zstd')
HIDDEN = ('.', '_')  # Spark skips such files


class Storage:
    def __init__(self, spark: Any) -> None:
        self._spark = spark
        self._apache = spark.sparkContext._jvm.org.apache
        self._segment_bytes = max(2 * HEAD_BYTES, self.size_setting(f'{SETTING}maxPartitionBytes', SEGMENT_DEFAULT))

    def files(self, pattern: str, form: Format) -> list[File]:
        """The files of a source, in the engine's order. The first one decides whether they are Parquet."""
        system, path = self._locate(pattern)
        is_literal = not set('*?[{') & set(pattern) or system.exists(path)
        is_folder = is_literal and system.isDirectory(path)
        if is_literal and not system.exists(path):
            raise RefusedError(f'cannot read {pattern}: there is no such file; check the path')
        whole = _name_of(system.makeQualified(path))
        found = list(_walk(system, path, ()) if is_literal else _matches(system, path, whole))
        names = with_partitions((_name_of(one.getPath()), folders) for one, folders in found)
        root = whole if is_folder else dirname(re.split(r'[*?[{]', whole)[0])
        skipped = uncommitted_files(pattern, root, names, not is_folder, self) if is_folder or not is_literal else ()
        files = [
            File(name, normal_uri(one.getPath().toUri().toString()), one.getLen())
            for name, (one, _) in zip(names, found)
            if name not in skipped
        ]
        if not files:
            what = 'the folder has no file' if is_folder else 'no file matches it'
            raise RefusedError(f'cannot read {pattern}: {what}; Spark skips names that start with _ or a dot')
        files.sort(key=lambda file: natural_order(file.name))
        is_parquet = self._start_of(next((file for file in files if file.size), files[0]), 4) == b'PAR1'
        for file in files:
            file.is_parquet = is_parquet
        if is_parquet:
            self._describe_parquet(pattern, files, form)
        elif form.typed or form.columns is not None:
            raise RefusedError(f'cannot read {pattern} with typed= or columns=: it is not Parquet; remove the option')
        return files

    def cut(self, files: Sequence[File], form: Format) -> None:
        """Decides which files are read in segments."""
        for file in (file for file in files if file.size > self._segment_bytes):
            if not file.is_parquet and not file.name.endswith(COMPRESSED):
                file.head = head_of(self._start_of(file, HEAD_BYTES + PIECE_BYTES), form)
            file.is_split = file.is_parquet or file.head is not None

    def parquet_types(self, files: Sequence[File], form: Format) -> tuple[dict[str, str], dict[str, str]]:
        """The columns that a query has on the engine, and Parquet's type of those that Spark reads differently."""
        files = [file for file in files if file.size]
        by_schema = {self._footer(file).getFileMetaData().getSchema().toString(): file for file in reversed(files)}
        foreign: dict[str, str] = {}
        for file in by_schema.values():
            foreign.update(dict.fromkeys(duration_units(self._arrow_fields(file)), 'duration'))
            for leaf in self._footer(file).getFileMetaData().getSchema().getColumns():
                annotation = str(leaf.getPrimitiveType().getLogicalTypeAnnotation())
                if FOREIGN_TYPES.search(annotation):
                    foreign[leaf.getPath()[0]] = annotation
                elif 'MILLIS,true' in annotation or 'MICROS,true' in annotation:
                    if any(self._has_int96([other]) for other in by_schema.values()):
                        foreign[leaf.getPath()[0]] = f'{annotation} beside INT96'
        types = query_types(self._schema(files), self._has_int96(files))
        for name, _, _ in files[0].indexes:
            types.setdefault(name, 'int64')
        return {name: types[name] for name in form.columns or types if name in types}, foreign

    def _schema(self, files: Sequence[File]) -> Any:
        try:
            return self._spark.read.option('mergeSchema', 'true').parquet(*map(_literal_path, files)).schema
        except (Py4JJavaError, PySparkException) as error:
            problem = f'Spark cannot read the schema of {files[0].name}, or of a file beside it: {_cause(error)}'
            raise RefusedError(f'{problem}; run the job without --spark') from None

    def _describe_parquet(self, pattern: str, files: Sequence[File], form: Format) -> None:
        """The largest file stands for all, except that each has its own pandas index."""
        largest = max(files, key=lambda file: file.size)
        for file in files if self._indexes_of(largest) else ():
            file.indexes = self._indexes_of(file) if file.size else []
        self._check_units(pattern, files, [files[0], largest], form)
        if not form.typed and form.columns is None:
            return
        schema = self._schema(files)
        known = {*schema.names, *getattr(largest.name, 'values', ()), *(index[0] for index in largest.indexes)}
        for name in set(form.columns or ()) - known:
            raise RefusedError(f'cannot read {pattern} with the column {name!r}, which it does not have')
        layout = layout_of(schema, self._arrow_fields(largest), self._has_int96(files)) if form.typed else {}
        for file in files:
            file.layout, file.columns = layout, form.columns

    def _check_units(self, pattern: str, files: Sequence[File], probed: Sequence[File], form: Format) -> None:
        """Spark reads a duration as a count, whatever its unit. The footers are read only if `probed` has durations."""
        if not any(duration_units(self._arrow_fields(file)) for file in probed if file.size):
            return
        first: dict[str, list[str]] = {}
        for file in (file for file in files if file.size):
            for name, units in duration_units(self._arrow_fields(file)).items():
                if (form.columns is None or name in form.columns) and first.setdefault(name, units) != units:
                    raise RefusedError(
                        f'cannot read {pattern} with Spark: the durations of {name!r} have another unit in {file.name} '
                        'than in an earlier file; run the job without --spark, or leave the column out with columns='
                    )

    def _indexes_of(self, file: File) -> list[RangeIndex]:
        footer = self._footer(file)
        pandas = footer.getFileMetaData().getKeyValueMetaData().get('pandas')
        return range_indexes(pandas, sum(group.getRowCount() for group in footer.getBlocks())) if pandas else []

    def _arrow_fields(self, file: File) -> list[Any]:
        stored = self._footer(file).getFileMetaData().getKeyValueMetaData().get('ARROW:schema')
        if stored is None:
            return []
        java, ipc = self._spark.sparkContext._jvm.java, self._apache.arrow.vector.ipc
        stream = java.io.ByteArrayInputStream(b64decode(stored))
        channel = ipc.ReadChannel(java.nio.channels.Channels.newChannel(stream))
        return list(json.loads(ipc.message.MessageSerializer.deserializeSchema(channel).toJson())['fields'])

    def _footer(self, file: File) -> Any:
        system, path = self._locate(_path(file.name))
        return self._apache.parquet.hadoop.ParquetFileReader.readFooter(system.getConf(), path)

    def names_in(self, folder: str) -> list[str] | None:
        system, path = self._locate(_path(folder))
        return [one.getPath().getName() for one in system.listStatus(path)] if system.isDirectory(path) else None

    def read(self, path: str) -> bytes:
        system, located = self._locate(_path(path))
        with _Input(system.open(located)) as stream:
            return stream.readall()

    def opened(self, file: File) -> io.RawIOBase:
        return _Input(self._open(file, True))

    def lines(self, files: Sequence[File]) -> Rdd:
        whole = [file for file in files if file.size > self._segment_bytes and not file.is_split]
        others = list(set(files).difference(whole))
        groups = [(whole, max((file.size for file in whole), default=0)), (others, self._segment_bytes)]
        return self._spark.sparkContext.union([self._read(group, size) for group, size in groups if group])

    def _read(self, files: Sequence[File], segment_bytes: int) -> Rdd:
        """Spark splits exactly the files that are larger than `segment_bytes`."""
        reader = self._spark.read
        paths = list(map(_literal_path, files))
        place = '_metadata.file_path', '_metadata.file_block_start'
        with self._settings({f'{SETTING}maxPartitionBytes': segment_bytes, f'{SETTING}minPartitionNum': 1}):
            if not files[0].is_parquet:
                return reader.text(paths, lineSep='\n').select(*place, functions.col('value').cast('binary')).rdd
            table = reader.option('mergeSchema', 'true').parquet(*paths)
            wanted = {name for file in files for name in file.columns or table.columns}
            if files[0].projection is not None:
                needed = {name.lower() for name in files[0].projection}
                wanted = {name for name in wanted if name.lower() in needed}
            record = functions.struct(*(quoted(name) for name in table.columns if name in wanted))
            indexes = {file.uri: file.indexes for file in files if file.indexes}
            rows = table.select(*place, '_metadata.row_index' if indexes else functions.lit(0), record)
            zone = None if self._has_int96(files) else timezone.utc
            return rows.rdd.map(partial(_json_line, rows.schema.fields[-1].dataType, zone, indexes))

    def _has_int96(self, files: Sequence[File]) -> bool:
        """Spark takes these old timestamps for instants, but the files give them no time zone."""
        columns = self._footer(max(files, key=lambda file: file.size)).getFileMetaData().getSchema().getColumns()
        return any(one.getPrimitiveType().getPrimitiveTypeName().name() == 'INT96' for one in columns)

    def check_output(self, folder: str, inputs: Sequence[File], may_replace: bool) -> None:
        system, path = self._locate(folder)
        if not system.exists(path):
            return
        inside = normal_uri(system.makeQualified(path).toUri().toString()) + '/'
        if any(f'{file.uri}/'.startswith(inside) for file in inputs):
            raise RefusedError(f'cannot write {folder}: it holds input of the job; choose another path')
        if not (system.isDirectory(path) and system.exists(self._locate(f'{folder}/_SUCCESS')[1])):
            raise RefusedError(f'{folder} exists and holds no Spark results; remove it or choose another path')
        if not may_replace:
            raise RefusedError(f'{folder} holds the results of an earlier run; pass --overwrite to replace them')

    def write(self, blocks: Rdd, folder: str, may_replace: bool) -> None:
        self._texts(blocks).write.mode('overwrite' if may_replace else 'error').text(folder)

    def write_parquet(self, blocks: Rdd, schema: str, folder: str, may_replace: bool) -> None:
        """Spark parses the lines, and fails at a value that it has no form for, such as an infinite date."""
        options = {'mode': 'FAILFAST', 'dateFormat': 'yyyy-MM-dd', 'enableDateTimeParsingFallback': 'false'}
        lines = self._texts(blocks).select(functions.explode(functions.split('value', '\n')).alias('line'))
        try:
            rows = lines.select(functions.inline(functions.array(functions.from_json('line', schema, options))))
            with self._settings({'spark.sql.parquet.outputTimestampType': 'TIMESTAMP_MICROS'}):
                rows.write.mode('overwrite' if may_replace else 'error').parquet(folder)
        except (Py4JJavaError, PySparkException) as error:
            raise SparkError(f'cannot write {folder} as Parquet: {_cause(error)}') from None

    def _texts(self, blocks: Rdd) -> Any:
        """Binary values keep bytes that are not UTF-8. Spark adds the last line feed of each block."""
        table = self._spark.createDataFrame(blocks.map(_without_line_feed), 'value binary', verifySchema=False)
        return table.select(functions.col('value').cast('string'))

    @contextmanager
    def _settings(self, settings: Mapping[str, object]) -> Iterator[None]:
        conf = self._spark.conf
        before = {name: conf.get(name, None) for name in settings}
        try:
            for name, value in settings.items():
                conf.set(name, str(value))
            yield
        finally:
            for name, old in before.items():
                conf.unset(name) if old is None else conf.set(name, old)

    def size_setting(self, name: str, default: str) -> int:
        return int(self._apache.spark.network.util.JavaUtils.byteStringAsBytes(self._spark.conf.get(name, default)))

    def _locate(self, text: str) -> tuple[Any, Any]:
        path = self._apache.hadoop.fs.Path(text)
        try:
            return path.getFileSystem(self._spark.sparkContext._jsc.hadoopConfiguration()), path
        except Py4JJavaError as error:
            reason = error.java_exception.getMessage()
            raise RefusedError(f"cannot open {text}: {reason}; add the file system's Hadoop connector") from None

    def _open(self, file: File, decompresses: bool = False) -> Any:
        system, path = self._locate(_path(file.name))
        stream = system.open(path)
        codecs = self._apache.hadoop.io.compress.CompressionCodecFactory(system.getConf())
        codec = decompresses and not file.name.endswith('.zst') and codecs.getCodec(path)
        return codec.createInputStream(stream) if codec else stream

    def _start_of(self, file: File, size: int) -> bytes:
        with _Input(self._open(file)) as stream:
            return stream.read(size) or b''


class _Input(io.RawIOBase):
    """A Java stream."""

    def __init__(self, stream: Any) -> None:
        self._stream = stream

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True  # the readers then take a whole sample

    def tell(self) -> int:
        return 0

    def readinto(self, buffer: Any) -> int:
        data = self._stream.readNBytes(len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def close(self) -> None:
        self._stream.close()
        super().close()


def _cause(error: Any) -> str:
    """The first line of the innermost error that Java reports."""
    causes = re.findall(r'^(?:Caused by)?: [\w.$]+: (.+)', str(error), re.MULTILINE)
    return str(causes[-1] if causes else error).partition('\n')[0][:500]


def _walk(system: Any, path: Any, folders: tuple[str, ...]) -> Iterator[tuple[Any, tuple[str, ...]]]:
    """The status of each file in a folder and below its partitions, with the folders on the way."""
    for one in system.listStatus(path):
        name = one.getPath().getName()
        if one.isFile():
            if not _is_skipped(name):
                yield one, folders
        elif is_partition((*folders, name)[0]) and not _is_skipped(name, is_folder=True):
            yield from _walk(system, one.getPath(), (*folders, name))


def _matches(system: Any, path: Any, pattern: str) -> Iterator[tuple[Any, tuple[str, ...]]]:
    """Hadoop's wildcards also match hidden folders and bookkeeping."""
    parts = pattern.split('/')[-2::-1]
    for one in system.globStatus(path) or ():
        name, *folders = reversed(one.getPath().toString().split('/'))
        guessed = (folder for folder, part in zip(folders, parts) if folder != part and not part.startswith(HIDDEN))
        if one.isFile() and not _is_skipped(name) and not any(_is_skipped(each, is_folder=True) for each in guessed):
            yield one, ()


def _is_skipped(name: str, is_folder: bool = False) -> bool:
    return name.startswith('.' if is_folder else HIDDEN) or bool(BOOKKEEPING.fullmatch(name))


def _name_of(path: Any) -> str:
    return str(path.toString()).removeprefix('file:')


def _path(name: str) -> str:
    return f'file:{name}' if os.path.isabs(name) else name


def _literal_path(file: File) -> str:
    return ''.join(f'\\{char}' if char in '\\*?[]{}' else char for char in _path(file.name))


def _without_line_feed(block: bytes) -> tuple[bytes]:
    return (block[:-1],)


def _json_line(schema: Any, zone: timezone | None, indexes: dict[str, list[RangeIndex]], row: Any) -> Line:
    uri, start, number, record = row
    values = {name: first + number * step for name, first, step in indexes.get(normal_uri(uri), ())} if indexes else {}
    return uri, start, json_line(schema, zone, record, values)
