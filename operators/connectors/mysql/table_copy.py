"""A copy of a table in a temporary file, so that a slow job does not keep a transaction open on the server.

A snapshot cannot be resumed, so an interrupted copy is taken again. Its position is a digest of the rows that the job
has read. If the new copy begins with the same rows, it continues after them. Otherwise it begins with a truncation.
"""

from __future__ import annotations

import hashlib
import io
import pickle
import time
from collections.abc import Iterable, Iterator
from typing import IO, Any, NamedTuple

from rainstorm.connectors import Change, CopyProgress

PROGRESS_SECONDS = 0.5
COLUMNS_PREFIX = 'columns:'


class Columns(NamedTuple):
    """Rows as an Arrow table. Equal tables need not have equal bytes, so it comes with a digest of its rows."""

    table: Any
    digest: bytes


class Chunk(NamedTuple):
    """`digest` is that of all rows up to its end. The last chunk of a table has no rows."""

    rows: Any
    digest: str
    unread: int
    is_last: bool


class TableCopy:
    """Several copies may share a `file`. With `after`, its digests also cover the copy that has that one.

    Attributes:
        takes_columns: Its chunks, except the first, may be `Columns`. Not so if it is to continue after the digest
            `copied` of a copy that could have only dictionaries.
    """

    def __init__(self, url: str, file: IO[bytes], copied: str | None, after: str = '') -> None:
        self.url = url
        self.takes_columns = copied is None or copied.startswith(COLUMNS_PREFIX)
        self._file = file
        self.digests: list[str] = []
        self.size = 0
        self._digest = hashlib.sha256(after.encode())
        # For each chunk, where it starts in the file, and the number of rows up to its end.
        self._places: list[tuple[int, int]] = []

    def fill(self, chunks: Iterable[list[Any] | Columns], estimate: int) -> Iterator[CopyProgress]:
        reported_at = time.monotonic()
        for rows in chunks:
            # A truncation joins the first chunk, so that is a list even if all of its rows have been left out.
            if rows or not self.digests:
                self._add(rows)
            if time.monotonic() - reported_at >= PROGRESS_SECONDS:
                yield CopyProgress(self.url, self.size, max(estimate, self.size))
                reported_at = time.monotonic()
        self._add([])
        yield CopyProgress(self.url, self.size, self.size, is_done=True)

    def chunks(self, copied: str | None, is_new: bool) -> Iterator[Chunk]:
        """The chunks after the digest `copied`, or else all. Unless the table `is_new`, those follow a truncation."""
        first = self.digests.index(copied) + 1 if copied in self.digests else 0
        truncation = [] if first or is_new else [Change('truncate')]
        for digest, (offset, count) in zip(self.digests[first:], self._places[first:]):
            self._file.seek(offset)
            rows = pickle.load(self._file)
            is_last = digest == self.digests[-1]
            yield Chunk(truncation + rows if truncation else rows, digest, self.size - count, is_last)
            truncation = []

    def _add(self, chunk: list[Any] | Columns) -> None:
        rows = chunk.table if isinstance(chunk, Columns) else chunk
        data = pickle.dumps(rows, 5) if isinstance(chunk, Columns) else _pickled(rows)
        self._digest.update(chunk.digest if isinstance(chunk, Columns) else data)
        self.size += len(rows)
        self.digests.append((COLUMNS_PREFIX if self.takes_columns else '') + self._digest.hexdigest())
        self._places.append((self._file.tell(), self.size))
        self._file.write(data)


def _pickled(rows: list[Any]) -> bytes:
    buffer = io.BytesIO()
    pickler = pickle.Pickler(buffer, 4)
    # Without the memo, the bytes do not depend on which values are the same object.
    pickler.fast = True
    pickler.dump(rows)
    return buffer.getvalue()
