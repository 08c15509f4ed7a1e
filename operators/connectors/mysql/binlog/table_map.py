"""The columns of a table as the log describes them before each statement's rows."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import count

from .fields import Fields
from .stream import HEADER

TINY, SHORT, LONG, FLOAT, DOUBLE, LONGLONG, INT24, DATE, YEAR = 1, 2, 3, 4, 5, 8, 9, 10, 13
VARCHAR, BIT, TIMESTAMP, DATETIME, TIME = 15, 16, 17, 18, 19
VECTOR, JSON, DECIMAL, ENUM, SET, BLOB, STRING, GEOMETRY = 242, 245, 246, 247, 248, 252, 254, 255
# MariaDB's compressed columns.
COMPRESSED_BLOB, COMPRESSED_VARCHAR = 140, 141

_METADATA_SIZES = {
    **dict.fromkeys((FLOAT, DOUBLE, TIMESTAMP, DATETIME, TIME, VECTOR, JSON, BLOB, GEOMETRY, COMPRESSED_BLOB), 1),
    **dict.fromkeys((VARCHAR, BIT, DECIMAL, STRING, COMPRESSED_VARCHAR), 2),
}
_NUMBERS = {TINY, SHORT, LONG, FLOAT, DOUBLE, LONGLONG, INT24, YEAR, DECIMAL}
_TEXTS = {VARCHAR, BLOB, STRING, VECTOR, COMPRESSED_BLOB, COMPRESSED_VARCHAR}
# The optional fields, which binlog_row_metadata = FULL adds.
_SIGNS, _USUAL_COLLATION, _COLLATIONS, _NAMES, _SET_MEMBERS, _ENUM_MEMBERS = 1, 2, 3, 4, 5, 6
_USUAL_MEMBER_COLLATION, _MEMBER_COLLATIONS = 10, 11


@dataclass
class LoggedColumn:
    code: int
    # Its meaning depends on the code: the size of a value or of its length, a count of digits, or two of those.
    metadata: int
    name: str = ''
    is_unsigned: bool = False
    collation: int = 0
    members: list[bytes] = field(default_factory=list)


def logged_columns(event: bytes, is_mariadb: bool) -> list[LoggedColumn] | None:
    """None if the event lacks the names."""
    fields = Fields(event, HEADER.size + 8)
    for _ in ('database', 'table'):
        fields.take(fields.number(1) + 1)
    codes = fields.counted()
    metadata = Fields(fields.counted())
    columns = [_column(code, metadata.number(_METADATA_SIZES.get(code, 0))) for code in codes]
    fields.take((len(columns) + 7) // 8)
    optional = {}
    while fields.has_more:
        kind = fields.number(1)
        optional[kind] = Fields(fields.counted())
    if _NAMES not in optional:
        return None

    def having(*wanted: int) -> list[LoggedColumn]:
        return [column for column in columns if column.code in wanted]

    for column in columns:
        column.name = optional[_NAMES].counted().decode()
    for index, column in enumerate(having(*_NUMBERS)):
        column.is_unsigned = bool(optional[_SIGNS].data[index // 8] & 0x80 >> index % 8)
    texts = having(*_TEXTS, GEOMETRY) if is_mariadb else having(*_TEXTS)
    for column, collation in zip(texts, _collations(optional, _USUAL_COLLATION, _COLLATIONS)):
        column.collation = collation
    for column, collation in zip(having(ENUM, SET), _collations(optional, _USUAL_MEMBER_COLLATION, _MEMBER_COLLATIONS)):
        column.collation = collation
        members = optional[_ENUM_MEMBERS if column.code == ENUM else _SET_MEMBERS]
        column.members = [members.counted() for _ in range(members.packed())]
    return columns


def _column(code: int, metadata: int) -> LoggedColumn:
    if code != STRING:
        return LoggedColumn(code, metadata)
    # The low byte is the real type, and two of its bits, inverted, extend the size in the high byte.
    real, size = metadata & 0xFF, metadata >> 8
    return LoggedColumn(real | 0x30, size | (~real & 0x30) << 4)


def _collations(optional: dict[int, Fields], usual: int, each: int) -> Iterator[int]:
    """The log has either a list, or the usual collation and its exceptions."""
    if each in optional:
        while optional[each].has_more:
            yield optional[each].packed()
        return
    fields = optional[usual]
    default = fields.packed()
    exceptions = {}
    while fields.has_more:
        index = fields.packed()
        exceptions[index] = fields.packed()
    for index in count():
        yield exceptions.get(index, default)
