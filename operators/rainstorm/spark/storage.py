"""Lists, reads and writes files through Spark, so that every Hadoop file system works.

For example, `files('hdfs:///orders', form)` lists a folder by the engine's rules, `cut` decides which of its files
several tasks read in segments, and `lines` returns their content as an RDD. The variables `system`, `path` and `status`
hold Hadoop's FileSystem, Path and FileStatus, which are Java objects.
"""

from __future__ import annotations

import io
import json
import os
import re
from base64 import b64decode
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from posixpath import basename, dirname

from py4j.protocol import Py4JJavaError
from pyspark.errors import PySparkException
from pyspark.sql import functions
from pyspark.sql.types import DataType

from .._files import PIECE_BYTES
from ..hosts.inputs import natural_order
from ..hosts.table_formats import is_in_delta_table, is_partition, uncommitted_files
from ..hosts.tables import BOOKKEEPING, with_partitions
from . import RefusedError, SparkError
from .parquet_files import ParquetFile, range_indexes, unite_columns
from .parquet_schema import physical_type, quoted, stored_columns, with_map_entries
from .reading import HEAD_BYTES, File, head_of
from .tasks import normal_uri

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from typing import Any

    from .._files import Format
    from .dataflow import Rdd
    from .parquet_schema import Stored

SETTING = 'spark.sql.files.'
# Spark's own default, 128 MiB, is meant for tasks that are much faster than Python.
SEGMENT_DEFAULT = '32m'
COMPRESSED = ('.bz2', '.deflate', '.gz', '.gzip', '.lz4', '.snappy', '.zst', '.zstd')
HIDDEN = ('.', '_')
# So many Parquet footers are read at the same time.
OPEN_FOOTERS = 16
WILDCARD = re.compile(r'[*?[{]')
# The message in a line of a stack trace, such as `Caused by: java.io.IOException: MESSAGE` or `KeyError: MESSAGE`.
ERROR_MESSAGE = re.compile(r'^(?:(?:Caused by)?: [\w.$]+|\w+Error): (.+)', re.MULTILINE)
# The results must not depend on the cluster's defaults.
SETTINGS = {
    'spark.sql.parquet.enableVectorizedReader': 'false',  # it does not give the stored bytes of every type
    'parquet.page.verify-checksum.enabled': 'true',
    'spark.sql.parquet.outputTimestampType': 'TIMESTAMP_MICROS',
    'spark.sql.parquet.datetimeRebaseModeInWrite': 'CORRECTED',  # the Gregorian calendar, also before 1582
    f'{SETTING}ignoreCorruptFiles': 'false',
    f'{SETTING}ignoreMissingFiles': 'false',
    f'{SETTING}minPartitionNum': 1,
    f'{SETTING}maxRecordsPerFile': 0,  # a further CSV file would lack its header
    # With these, no column name has a special meaning.
    'spark.sql.caseSensitive': 'true',
    'spark.sql.variable.substitute': 'false',
    'spark.sql.columnNameOfCorruptRecord': '\0',
}


class Storage:
    def __init__(self, spark: Any) -> None:
        self._spark = spark
        self._apache = spark.sparkContext._jvm.org.apache
        self._schemas: dict[tuple[str, str | None], dict[str, Stored]] = {}
        self._segment_bytes = max(2 * HEAD_BYTES, self.size_setting(f'{SETTING}maxPartitionBytes', SEGMENT_DEFAULT))

    def files(self, pattern: str, form: Format) -> list[File]:
        """The files of a source, in the engine's order. The first one decides whether they are Parquet."""
        files = self._listed(pattern)
        first = next((file for file in files if file.size), files[0])
        if self._start_of(first, 4) == b'PAR1':
            files = [file for file in files if file.size]
            has_log = is_in_delta_table(first.name, self)
            with ThreadPoolExecutor(OPEN_FOOTERS) as pool:
                for file, footer in zip(files, pool.map(self._footer, files)):
                    file.parquet = self._described(file, footer)
                    has_rows = any(group.getRowCount() for group in footer.getBlocks())
                    file.parquet.may_lack_columns = has_log or not has_rows
            unite_columns(pattern, [file.parquet for file in files if file.parquet], form)
        elif form.typed or form.columns is not None:
            raise RefusedError(f'cannot read {pattern} with typed= or columns=: it is not Parquet; remove the option')
        return files

    def _listed(self, pattern: str) -> list[File]:
        system, path = self._locate(pattern)
        is_literal = not WILDCARD.search(pattern) or system.exists(path)
        is_folder = is_literal and system.isDirectory(path)
        if is_literal and not system.exists(path):
            raise RefusedError(f'cannot read {pattern}: there is no such file; check the path')
        absolute = _name_of(system.makeQualified(path))
        found = list(_walk(system, path, ()) if is_literal else _matches(system, path, absolute))
        names = with_partitions((_name_of(status.getPath()), folders) for status, folders in found)

        skipped: set[str] = set()
        if is_folder or not is_literal:  # it may be a table with a commit log
            root = absolute if is_folder else dirname(WILDCARD.split(absolute)[0])
            skipped = uncommitted_files(pattern, root, names, is_pattern=not is_folder, folders=self)
        files = []
        for name, (status, _) in zip(names, found):
            if name not in skipped:
                _check_name(name)
                uri = normal_uri(status.getPath().toUri().toString())
                files.append(File(name, uri, status.getLen()))
        if not files:
            what = 'the folder has no file' if is_folder else 'no file matches it'
            raise RefusedError(f'cannot read {pattern}: {what}; Spark skips names that start with _ or a dot')
        return sorted(files, key=lambda file: natural_order(file.name))

    def cut(self, files: Sequence[File], form: Format) -> None:
        """Decides which files are read in segments."""
        for file in (file for file in files if file.size > self._segment_bytes):
            if not file.parquet and not file.name.endswith(COMPRESSED):
                file.head = head_of(self._start_of(file, HEAD_BYTES + PIECE_BYTES), form)
            file.is_split = bool(file.parquet or file.head)

    def _described(self, file: File, footer: Any) -> ParquetFile:
        about = footer.getFileMetaData()
        schema = about.getSchema()
        metadata = about.getKeyValueMetaData()
        arrow = metadata.get('ARROW:schema')
        pandas = metadata.get('pandas')
        key = schema.toString(), arrow
        if key not in self._schemas:  # walking one takes many calls into Java
            self._schemas[key] = stored_columns(schema, self._arrow_fields(arrow))
        indexes = range_indexes(pandas, sum(group.getRowCount() for group in footer.getBlocks())) if pandas else {}
        return ParquetFile(file.name, self._schemas[key], indexes)

    def _arrow_fields(self, stored: str | None) -> list[Any]:
        """Decodes the Arrow schema in a footer, which alone has time zones and the units of durations."""
        if stored is None:
            return []
        java = self._spark.sparkContext._jvm.java
        ipc = self._apache.arrow.vector.ipc
        stream = java.io.ByteArrayInputStream(b64decode(stored))
        channel = ipc.ReadChannel(java.nio.channels.Channels.newChannel(stream))
        return list(json.loads(ipc.message.MessageSerializer.deserializeSchema(channel).toJson())['fields'])

    def _footer(self, file: File) -> Any:
        system, path = self._locate(_path(file.name))
        return self._apache.parquet.hadoop.ParquetFileReader.readFooter(system.getConf(), path)

    def names_in(self, folder: str) -> list[str] | None:
        system, path = self._locate(_path(folder))
        return [status.getPath().getName() for status in system.listStatus(path)] if system.isDirectory(path) else None

    def read(self, path: str) -> bytes:
        system, located = self._locate(_path(path))
        with _Input(system.open(located)) as stream:
            return stream.readall()

    def opened(self, file: File) -> io.RawIOBase:
        return _Input(self._open(file, decompresses=True))

    def lines(self, files: Sequence[File]) -> Rdd:
        """Rows of a file's URI, the start of a segment, and a line or Parquet row.

        Spark splits exactly the files that are larger than its setting, and reads with one schema at a time. So the
        files are read in groups, and the setting is raised for large files that must stay whole.
        """
        groups: dict[tuple[bool, str], list[File]] = {}
        for file in files:
            is_whole = file.size > self._segment_bytes and not file.is_split
            schema = physical_type(('struct', file.parquet.selected())) if file.parquet else ''
            groups.setdefault((is_whole, schema), []).append(file)
        rdds = []
        for (is_whole, schema), group in groups.items():
            size = max(file.size for file in group) if is_whole else self._segment_bytes
            with configured(self._spark, {f'{SETTING}maxPartitionBytes': size}):
                rdds.append(self._read(group, schema))
        lines = self._spark.sparkContext.union(rdds)
        return lines if lines.getNumPartitions() else self._spark.sparkContext.parallelize([], 1)  # for a CSV header

    def _read(self, files: Sequence[File], schema: str) -> Rdd:
        paths = list(map(_literal_path, files))
        parquet = files[0].parquet
        if parquet:
            table = self._spark.read.schema(DataType.fromDDL(schema)).parquet(*paths)
        else:
            table = self._spark.read.text(paths, lineSep='\n')
        place = table.metadataColumn('_metadata')  # a file may have a column of that name
        if parquet:
            values = [with_map_entries(quoted(name), stored) for name, stored in parquet.selected().items()]
            record = functions.struct(*map(functions.expr, values), place['row_index'])
        else:
            record = functions.col('value').cast('binary')
        return table.select(place['file_path'], place['file_block_start'], record).rdd

    def check_output(self, folder: str, inputs: Sequence[File], may_replace: bool) -> bool:
        """Whether the folder has earlier results to remove. Raises RefusedError if it must not be replaced."""
        system, path = self._locate(folder)
        if not system.exists(path):
            return False
        inside = normal_uri(system.makeQualified(path).toUri().toString()) + '/'
        if any(f'{file.uri}/'.startswith(inside) for file in inputs):
            raise RefusedError(f'cannot write {folder}: it holds input of the job; choose another path')
        if not (system.isDirectory(path) and system.exists(self._locate(f'{folder}/_SUCCESS')[1])):
            raise RefusedError(f'{folder} exists and holds no Spark results; remove it or choose another path')
        if not may_replace:
            raise RefusedError(f'{folder} holds the results of an earlier run; pass --overwrite to replace them')
        return True

    def remove(self, folder: str) -> None:
        system, path = self._locate(folder)
        _, marker = self._locate(f'{folder}/_SUCCESS')
        system.delete(marker, False)  # first, so that a folder that is half removed does not look complete
        system.delete(path, True)

    def write(self, blocks: Rdd, folder: str, mode: str = 'error') -> None:
        self._texts(blocks).write.mode(mode).text(folder)

    def parsed(self, blocks: Rdd, schema: str, folder: str) -> Any:
        """A DataFrame to write as Parquet. A dry run finds any value that Spark lacks, such as an infinite date."""
        options = {'mode': 'FAILFAST', 'dateFormat': 'yyyy-MM-dd', 'enableDateTimeParsingFallback': 'false'}
        lines = self._texts(blocks).select(functions.explode(functions.split('value', '\n')).alias('line'))
        with reporting(f'cannot write {folder} as Parquet: '):
            rows = lines.select(functions.inline(functions.array(functions.from_json('line', schema, options))))
            rows.write.save(format='noop', mode='append')
        return rows

    def _texts(self, blocks: Rdd) -> Any:
        """Binary values keep bytes that are not UTF-8. Spark adds the last line feed of each block."""
        table = self._spark.createDataFrame(blocks.map(_without_line_feed), 'value binary', verifySchema=False)
        return table.select(functions.col('value').cast('string'))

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


@contextmanager
def configured(spark: Any, settings: Mapping[str, object]) -> Iterator[None]:
    """Applies settings for a while, because the session may be the user's own."""
    conf = spark.conf
    before = {name: conf.get(name, None) for name in settings}
    try:
        for name, value in settings.items():
            conf.set(name, str(value))
            spark.sparkContext.setLocalProperty(name, str(value))  # where the tasks of an RDD look for it
        yield
    finally:
        for name, old in before.items():
            if old is None:
                conf.unset(name)
            else:
                conf.set(name, old)
            spark.sparkContext.setLocalProperty(name, None)


@contextmanager
def reporting(prefix: str = '') -> Iterator[None]:
    """Raises SparkError with the first line of the innermost error that Java reports. Spark has logged the rest."""
    try:
        yield
    except (Py4JJavaError, PySparkException) as error:
        causes = ERROR_MESSAGE.findall(str(error)) or [str(error)]
        files = re.findall(r'while reading file (\S+)\.\s', str(error))
        place = f'cannot read {files[0]}: ' if files else ''
        raise SparkError(prefix + place + causes[-1].strip().partition('\n')[0][:500]) from None


def _walk(system: Any, path: Any, folders: tuple[str, ...]) -> Iterator[tuple[Any, tuple[str, ...]]]:
    """The status of each file in a folder and below its partitions, with the folders on the way."""
    for status in system.listStatus(path):
        name = status.getPath().getName()
        if status.isFile():
            if not _is_skipped(name):
                yield status, folders
        elif is_partition((*folders, name)[0]) and not _is_skipped(name):
            yield from _walk(system, status.getPath(), (*folders, name))


def _matches(system: Any, path: Any, pattern: str) -> Iterator[tuple[Any, tuple[str, ...]]]:
    """Like `_walk`, for a pattern. Hadoop's wildcards also match hidden folders and bookkeeping, which are dropped."""
    _, *folder_patterns = reversed(pattern.split('/'))
    for status in system.globStatus(path) or ():
        name, *folders = reversed(status.getPath().toString().split('/'))
        checked = [name]
        for folder, written in zip(folders, folder_patterns):
            is_asked_for = folder == written or written.startswith(HIDDEN)
            if not is_asked_for:
                checked.append(folder)
        if status.isFile() and not any(map(_is_skipped, checked)):
            yield status, ()


def _is_skipped(name: str) -> bool:
    return name.startswith('.') or bool(BOOKKEEPING.fullmatch(name))


def _check_name(path: str) -> None:
    """Spark ignores some names that the engine reads."""
    if basename(path).startswith('_'):
        raise RefusedError(f'Spark skips {path} because of its name; rename it, or leave it out with a pattern')


def _name_of(path: Any) -> str:
    return str(path.toString()).removeprefix('file:')


def _path(name: str) -> str:
    return f'file:{name}' if os.path.isabs(name) else name


def _literal_path(file: File) -> str:
    return ''.join(f'\\{char}' if char in '\\*?[]{}' else char for char in _path(file.name))


def _without_line_feed(block: bytes) -> tuple[bytes]:
    return (block[:-1],)
