"""From a file, or what comes through a pipe, to pieces of records.

A piece is what one read gave, cut behind its last whole line: a file comes in pieces that fit the
processor's cache, and what a live pipe says is worked on at once.
"""
from __future__ import annotations

import io

from ._encoding import Decoder, Unreadable
from ._pieces import LineReader, Piece

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import Any

    from ._decimal_check import DecimalCheck
    from ._table import Dialect, TableReader

    Read = Callable[[int], bytes]

PIECE_BYTES = 64 * 1024
LINE_LENGTH = 16 * 1024 * 1024
# Files that people give for a text by mistake, by their first bytes.
NOT_TEXT = (
    (b'PK\x03\x04', 'an Excel or another ZIP file', 'save its table as CSV, or unpack it'),
    (b'\xd0\xcf\x11\xe0', 'an old Excel or Word file', 'save it as CSV or text'),
    (b'%PDF-', 'a PDF file', 'save its text'),
    (b'\xfd7zXZ', 'packed with xz', 'unpack it with `xz -d`'),
    (b'BZh91AY&SY', 'packed with bzip2', 'unpack it with `bzip2 -d`'),
    (b'SQLite format 3\0', 'an SQLite database', 'export its table as CSV'),
    (b'\x7fELF', 'a program', 'name the file that has the data'),
)
GZIP, ZSTD = b'\x1f\x8b', b'\x28\xb5\x2f\xfd'


class Format:
    """How the records of a source are written."""

    def __init__(self, kind: str, encoding: str | None = None, skip: int = 0,
                 dialect: Dialect | None = None) -> None:
        self.kind = kind
        self.encoding = encoding
        self.skip = skip
        self.dialect = dialect

    def described(self) -> dict[str, Any]:
        """The source as a job file writes it."""
        source: dict[str, Any] = {'format': 'json' if self.kind == 'jsonl' else self.kind,
                                  'encoding': self.encoding or 'auto', 'skip': self.skip}
        if self.dialect is not None:
            source.update(delimiter=self.dialect.delimiter or 'auto', header=self.dialect.header or 'auto',
                          decimal=self.dialect.decimal)
        return source

    def afresh(self, names: Sequence[str] | None = None) -> Format:
        """The same for other records, of whose columns nothing is known but maybe their names."""
        dialect = self.dialect and self.dialect.afresh(names)
        return Format(self.kind, self.encoding, self.skip, dialect)

    def decimal_check(self) -> DecimalCheck | None:
        """The check for a CSV source, unless `decimal=` declares the format of all its numbers."""
        if self.dialect is None or isinstance(self.dialect.decimal, str):
            return None
        from ._decimal_check import DecimalCheck

        return DecimalCheck(self.dialect.decimal)

    def reader(self, source: str) -> LineReader | TableReader:
        if self.dialect is None:
            return LineReader(self.skip + 1)
        from ._table import TableReader

        return TableReader(self.dialect, source, self.skip + 1)


def pieces_of(file: Any, source: str, form: Format) -> Iterator[Piece]:
    """The records of an open file, which people call `source`."""
    read = unpacked(io.BufferedReader(file, PIECE_BYTES), source)
    decoder = Decoder(source, form.encoding)
    reader = form.reader(source)
    skip, rest, data = form.skip, '', b'-'
    is_open = form.kind == 'jsonl'  # whether its values stand one to a line
    while data:
        data = read(PIECE_BYTES)
        text = rest + decoder.decode(data, not data)
        end = line_end(text, form.dialect is not None) if data else len(text)
        if end == 0 and len(text) > LINE_LENGTH:
            raise Unreadable(f'{source} has a line of more than {LINE_LENGTH >> 20} MiB')
        rest, text = text[end:], text[:end]
        while skip and text:
            text = text[line_end(text, True, first=True) or len(text):]
            skip -= 1
        if is_open and not skip:
            from ._json_values import is_spread, values_in

            text, rest = text + rest, ''
            is_several = is_spread(text, not data)
            if is_several:
                yield from values_in(texts_from(text, read, decoder), form.skip + 1, source)
                return
            if is_several is None:
                rest = text
                continue
            is_open = False
            end = line_end(text, False) if data else len(text)
            rest, text = text[end:], text[:end]
        piece = reader.take(text, not data) if text or not data else None
        if piece is not None:
            yield piece


def texts_from(text: str, read: Read, decoder: Decoder) -> Iterator[str]:
    """`text`, and all that follows it."""
    yield text
    while data := read(PIECE_BYTES):
        yield decoder.decode(data, False)
    yield decoder.decode(b'', True)


def line_end(text: str, is_cr_enough: bool, first: bool = False) -> int:
    """Behind the last line of `text` that is whole, or behind its first one; 0 when none is."""
    find = text.find if first else text.rfind
    end = find('\n') + 1
    # A CR at the very end may have its LF in the next piece.
    return end or (find('\r', 0, len(text) - 1) + 1 if is_cr_enough else 0)


def unpacked(file: io.BufferedReader, source: str) -> Read:
    """What reads the content of `file`, which may be packed."""
    head = file.peek(16)
    for begin, kind, remedy in NOT_TEXT:
        if head.startswith(begin):
            raise Unreadable(f'{source} is {kind}, not a text; give its data as text ({remedy})')
    if head.startswith(GZIP):
        import gzip

        return careful(gzip.GzipFile(fileobj=file).read1, source)
    if head.startswith(ZSTD):
        try:
            from compression import zstd  # type: ignore[import-not-found, unused-ignore]
        except ImportError:
            raise Unreadable(f'{source} is packed with zstd, which Python reads from 3.14 on; '
                             'unpack it, as in `zstdcat FILE | python3 ...`') from None
        return careful(zstd.ZstdFile(file).read1, source)
    return file.read1


def careful(read: Read, source: str) -> Read:
    import zlib

    def attempt(size: int) -> bytes:
        try:
            return read(size)
        except (EOFError, OSError, zlib.error) as error:
            raise Unreadable(f'{source} is packed and damaged, or cut off ({error})') from None
    return attempt
