"""From the bytes of a file to its text, whatever program saved it.

A byte order mark decides. Without one, the text is UTF-8, or its encoding has to be named.

1. No byte is replaced by one that could stand for something else: strays in UTF-8 become lone surrogates
   (`surrogateescape`), which are written as the same bytes.
2. ASCII text leaves it open. The first letter beyond it decides, however far down it stands.
"""
from __future__ import annotations

import codecs

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

# Stray bytes in UTF-8 for each of its characters beyond ASCII.
STRAY_MAX = 4


class Unreadable(ValueError):
    """The input as a whole cannot be read: a sentence for people."""


class Decoder:
    """Text of the bytes that it is given, in pieces of any size."""

    def __init__(self, source: str, encoding: str | None) -> None:
        self.source = source
        self.encoding = encoding
        self.errors = 'strict'
        self.rest = b''
        self.begun = False
        self.is_utf8 = False  # a whole character beyond ASCII was seen
        self.convert: Callable[[bytes, bool], str] | None = None
        if encoding is not None:
            try:
                name = codecs.lookup(encoding).name
            except LookupError:
                raise Unreadable(f'unknown encoding {encoding!r}; common ones are utf-8, utf-16, '
                                 'windows-1252 and shift_jis') from None
            self.use(name)

    def decode(self, data: bytes, final: bool = False) -> str:
        data = self.rest + data
        self.rest = b''
        if not self.begun:
            if len(data) < 4 and not final:
                self.rest = data
                return ''
            self.begun = True
            if not self.encoding and data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
                self.use('utf-16')
            elif not self.encoding and is_unmarked_utf16(data):
                raise unknown_encoding(data, self.source)
            return self.text(data, final).removeprefix('\ufeff')
        return self.text(data, final)

    def text(self, data: bytes, final: bool) -> str:
        if self.convert is not None:
            try:
                return self.convert(data, final)
            except UnicodeDecodeError as error:
                raise Unreadable(f'cannot decode {self.source} as {error.encoding} '
                                 f'({error.reason}); pass the correct encoding=') from None
        try:
            text, used = codecs.utf_8_decode(data, self.errors, final)
        except UnicodeDecodeError:
            if not (self.is_utf8 or is_mostly_utf8(data)):
                raise unknown_encoding(data, self.source) from None
            self.errors = 'surrogateescape'
            return self.text(data, final)
        self.is_utf8 = self.is_utf8 or not text.isascii()
        self.rest = data[used:]
        return text

    def use(self, name: str) -> None:
        if name in ('utf-8', 'utf-8-sig'):
            self.errors = 'surrogateescape'
        else:
            errors = 'windows' if name == 'cp1252' else 'surrogatepass' if 'utf' in name else 'strict'
            self.convert = codecs.getincrementaldecoder(name)(errors).decode


def is_unmarked_utf16(data: bytes) -> bool:
    return [*map(bool, data[:4])] in ([True, False] * 2, [False, True] * 2)


def is_mostly_utf8(data: bytes) -> bool:
    """Letters of a code page hardly ever make a character of UTF-8 by chance."""
    beyond = [mark for mark in data.decode('utf-8', 'surrogateescape') if mark > '\x7f']
    stray = sum('\udc80' <= mark <= '\udcff' for mark in beyond)
    return STRAY_MAX * (len(beyond) - stray) > stray


def unknown_encoding(data: bytes, source: str) -> Unreadable:
    if data.startswith(b'\x89PNG\r\n'):
        return Unreadable(f'cannot read {source} as text: it is a PNG image; find the file that contains the data')
    return Unreadable(f'cannot read {source}: it is not UTF-8, and has no byte order mark; save it as UTF-8, or set its '
                      "`encoding`, as in csv(..., encoding='windows-1252') for a Western file from Excel")


def control(error: UnicodeError) -> tuple[str, int]:
    """Five bytes have no letter in Windows-1252; browsers and RainStorm read them as control characters."""
    assert isinstance(error, UnicodeDecodeError)
    return error.object[error.start:error.end].decode('latin-1'), error.end


codecs.register_error('windows', control)
