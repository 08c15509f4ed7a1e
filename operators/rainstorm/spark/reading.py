"""Turns the lines that Spark has read back into bytes, so that the package's own readers parse them.

A *segment* is the part of one file that one task reads. A later segment of a file is read behind the file's head, whose
records are skipped, so that the encoding, header and dialect are detected as for the whole file.
"""

from __future__ import annotations

import io
import zlib
from itertools import islice

from .._encoding import Unreadable
from .._files import PIECE_BYTES, SAMPLE_PIECES, Format, pieces_of
from .._json_values import is_spread
from ..hosts.tables import PartitionFile, with_partition_fields

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

    from .._pieces import Piece
    from ..graph.nodes import Source
    from .parquet_files import ParquetFile

HEAD_BYTES = SAMPLE_PIECES * PIECE_BYTES
JOINED_LINES = 256


class File:
    """`name` is shown to users. `head` is compressed, and is set only for a text file that is read in segments."""

    def __init__(self, name: str, uri: str, size: int) -> None:
        self.name, self.uri, self.size = name, uri, size
        self.head: bytes | None = None
        self.is_split = False
        self.parquet: ParquetFile | None = None


def head_of(start: bytes, form: Format) -> bytes | None:
    """The head of a file that starts with these bytes; None unless each of its lines is one record."""
    head = start[: start.find(b'\n', HEAD_BYTES) + 1]
    lines = head.split(b'\n')
    is_wide = b'\0' in head or '\n'.encode(form.encoding or 'utf-8')[-1:] != b'\n'
    if len(lines) <= form.skip + 2 or is_wide:  # compressed data has zero bytes too
        return None
    if form.dialect is not None and form.dialect.is_rewritten:
        return None
    if form.kind == 'csv' and any(line.count(b'"') % 2 for line in lines):
        return None
    text = b'\n'.join(lines[form.skip :]).decode('utf-8-sig', 'replace')
    if form.kind == 'jsonl' and is_spread(text, False, form.has_values) is not False:
        return None
    return zlib.compress(head)


def with_fields(pieces: Iterator[Piece], file: File, form: Format) -> Iterator[Piece]:
    """Add the values of the partition folders that `file` is in."""
    return with_partition_fields(pieces, file.name, form) if isinstance(file.name, PartitionFile) else pieces


def segment_pieces(source: Source, file: File, start: int, lines: Iterator[Any]) -> Iterator[Piece]:
    """The records of the segment of `file` at byte `start`. A Parquet file has rows in place of lines."""
    if file.parquet:
        return file.parquet.pieces(source, lines)
    return with_fields(_own_pieces(source, file, start, lines), file, source.form)


def _own_pieces(source: Source, file: File, start: int, lines: Iterator[bytes]) -> Iterator[Piece]:
    head = zlib.decompress(file.head) if start and file.head else b''
    raw = _Rejoined(head, lines, file.size)
    try:
        yield from (piece for piece in pieces_of(raw, file.name, source.form) if raw.position > len(head))
    except Unreadable as error:
        if not file.is_split:
            raise
        raise Unreadable(
            f'{error}. The file was read in segments, and this one starts at byte {start}; if a record spans lines, '
            'set spark.sql.files.maxPartitionBytes above the size of the file'
        ) from None


class _Rejoined(io.RawIOBase):
    """No read returns bytes of both `head` and `lines`."""

    def __init__(self, head: bytes, lines: Iterator[bytes], size: int) -> None:
        self._data, self._lines, self._size = memoryview(head), lines, size
        self.position = 0

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True  # the readers then take a whole sample

    def tell(self) -> int:
        return self.position

    def readinto(self, buffer: Any) -> int:
        if not self._data:
            data = bytearray()
            while len(data) < len(buffer) and (batch := list(islice(self._lines, JOINED_LINES))):
                data += b'\n'.join(batch) + b'\n'
            self._data = memoryview(data)
            if self.position + len(data) == self._size + 1 and self._is_at_end():  # the file has no final line feed
                self._data = self._data[:-1]
        size = min(len(buffer), len(self._data))
        buffer[:size], self._data = self._data[:size], self._data[size:]
        self.position += size
        return size

    def _is_at_end(self) -> bool:
        following = next(self._lines, None)
        if following is not None:
            self._data = memoryview(bytes(self._data) + following + b'\n')
        return following is None
