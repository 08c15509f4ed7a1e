"""From the bytes of a file to its text, whatever program saved it.

A byte order mark decides. Without one, UTF-16 shows by the zero bytes of its ASCII characters, and UTF-8
by being well-formed. What is left is Windows-1252 or Mac OS Roman, or an encoding that has to be named.

1. No byte is replaced by one that could stand for something else: strays in UTF-8 become lone surrogates
   (`surrogateescape`), which are written as the same bytes.
2. ASCII text leaves it open. The first letter beyond it decides, however far down it stands.
"""
from __future__ import annotations

import codecs

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

# UTF-16 of any language has this share of zero bytes: blanks, digits and line ends.
ZERO_SHARE = 0.02
# In UTF-16 hardly any character is made of two ASCII letters, unless others have bytes that are no UTF-8.
WORDS_SHARE = 0.06
# Then a quarter of the characters without a zero byte are: Chinese ones.
CHINESE_SHARE = 0.5
TEXT = frozenset((9, 10, 13, *range(0x20, 0x7f)))
# Stray bytes in UTF-8 for each of its characters beyond ASCII.
STRAY_MAX = 4
# Letters of Mac OS Roman that are rare in Windows-1252, and no punctuation that touches a word.
MAC_LETTERS = frozenset(b'\x80\x81\x83\x86\x87\x88\x89\x8a\x8d\x8e\x8f\x90\x98\x9a\x9d\x9e\x9f')
# `ã`, `å`, `ß`, `æ` and `’` of Mac OS Roman inside a word, where Windows-1252 would have `‹`, `Œ`, `§`, `¾` and `Õ`.
MAC_IN_WORDS = rb'[A-Za-z][\x8b\x8c\xa7\xbe](?=[a-z])|[a-z]\xd5(?=[a-z])'

# Polish letters inside of words, which are signs such as `³` in Windows-1252, and `ø` in Mac OS Roman.
CENTRAL_LETTERS = rb'[A-Za-z\xc0-\xff](?:[\xb3\xb9\xbf][a-z\xc0-\xff]|\xa3[A-Za-z])'
# Letters that Western texts have as well, for each of them: in Polish prose about one, in a list of towns five.
WESTERN_MAX = 10
# What no word contains: bytes without a character, and signs other than apostrophes, dashes and the like.
NO_LETTERS = '\x81\x8d\x8f\x90\x9d\uf8ff‚ƒ„†‡ˆ‰‹˜›¡¢¤¥¦¨¬¯¶¸¼½¾÷∂∑∏∫√≈≠≤≥∞◊'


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
            found = None if self.encoding else by_first_bytes(data)
            if found:
                self.use(found)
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
            if self.is_utf8 or is_mostly_utf8(data):
                self.errors = 'surrogateescape'
            else:
                self.use(code_page(data, self.source))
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


def by_first_bytes(data: bytes) -> str | None:
    if data.startswith((b'\xff\xfe', b'\xfe\xff')):
        return 'utf-16'
    size = min(len(data), 65536) & ~1
    even, odd = data[:size:2].count(0), data[1:size:2].count(0)
    if max(even, odd) < max(1, ZERO_SHARE * size) or has_words(data[:size]):
        return None
    return 'utf-16-le' if odd > 8 * even else 'utf-16-be' if even > 8 * odd else None


def has_words(data: bytes) -> bool:
    """Whether the zero bytes stand among words: `Anna\\0Paris`."""
    units = [*zip(data[::2], data[1::2])]
    pairs = sum(one in TEXT and other in TEXT and not is_kana(one, other) and not is_kana(other, one) for one, other in units)
    filled = sum(map(all, units))
    return pairs > WORDS_SHARE * len(data) and (pairs > CHINESE_SHARE * filled or data.isascii() or is_mostly_utf8(data))


def is_kana(high: int, low: int) -> bool:
    """A Japanese syllable, whose bytes are a zero and a letter in ASCII."""
    return high == 0x30 and low > 0x40


def is_mostly_utf8(data: bytes) -> bool:
    """Letters of a code page hardly ever make a character of UTF-8 by chance."""
    beyond = [mark for mark in data.decode('utf-8', 'surrogateescape') if mark > '\x7f']
    stray = sum('\udc80' <= mark <= '\udcff' for mark in beyond)
    return STRAY_MAX * (len(beyond) - stray) > stray


def code_page(data: bytes, source: str) -> str:
    import re

    words = [len(word) for word in re.findall(rb'[\x80-\xff]+', data)]
    if 2 * sum(length for length in words if length > 2) > sum(words):
        if data.startswith(b'\x89PNG\r\n'):
            raise Unreadable(f'cannot read {source} as text: it is a PNG image; find the file that contains the data')
        raise Unreadable(f'cannot detect the encoding of {source}: it is neither Unicode nor a Western code page; '
                         "set it, such as encoding='shift_jis'")
    if b'\r' in data and b'\n' not in data:
        return 'mac-roman'
    letters = re.findall(rb'(?<=[A-Za-z])[\x80-\xff]|[\x80-\xff](?=[A-Za-z])', data)
    mac = sum(letter[0] in MAC_LETTERS for letter in letters)
    windows = sum(letter[0] >= 0xc0 for letter in letters)
    central = len(re.findall(CENTRAL_LETTERS, data))
    if central and central >= mac and WESTERN_MAX * central >= windows:
        raise Unreadable(f'cannot detect the encoding of {source}: it is neither Unicode nor a Western code page; '
                         "set it, such as encoding='windows-1250'")
    in_words = re.findall(MAC_IN_WORDS, data)
    apostrophes = sum(found.endswith(b'\xd5') for found in in_words)
    guess = 'mac-roman' if mac + len(in_words) > windows - apostrophes else 'cp1252'
    inside = b''.join(re.findall(rb'(?<=[A-Za-z])[\x80-\xff](?=[a-z])', data)).decode(guess, 'windows')
    # Mac OS Roman has its capitals where DOS has small letters.
    wrong = sum(one in NO_LETTERS or (guess == 'mac-roman' and one.isupper()) for one in inside)
    if WESTERN_MAX * wrong > len(inside):
        raise Unreadable(f'cannot detect the encoding of {source}: it is not Unicode, and {guess} would misspell its '
                         "words; set it, such as encoding='cp850'")
    return guess


def control(error: UnicodeError) -> tuple[str, int]:
    """Five bytes have no letter in Windows-1252; browsers and RainStorm read them as control characters."""
    assert isinstance(error, UnicodeDecodeError)
    return error.object[error.start:error.end].decode('latin-1'), error.end


codecs.register_error('windows', control)
