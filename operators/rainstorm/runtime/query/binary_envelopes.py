r"""Makes text of the binary keys and headers in the envelopes of Kafka messages, because DuckDB takes only UTF-8.

The source writes a byte that is not UTF-8 as a lone surrogate. Such a string gets DuckDB's spelling of a BLOB instead,
so that `key::BLOB` has the original bytes:

    "id\udcff"  ->  "id\xFF"
"""

from __future__ import annotations

from contextlib import suppress

from ..._patterns import lazy_pattern
from ..._traits import traits_of
from ...formats.connect import decode_exactly
from ...graph.nodes import Source

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ...graph.query import TableInput

# How JSON begins to spell such a surrogate.
_ESCAPED_BYTE = '\\udc'
_BYTE = lazy_pattern('[\udc80-\udcff]')
_PRINTABLE = frozenset(range(0x20, 0x7F)) - set(b'\\\'"')


def has_envelopes(table: TableInput) -> bool:
    """Whether its records are whole Kafka messages."""
    origin = table.origin
    if not isinstance(origin, Source) or table.has_lines:
        return False
    address, _, options = (origin.path or '').partition('?')
    has_envelopes = origin.envelope or 'envelope=true' in options.split('&')
    return has_envelopes and traits_of(address).changes == 'tombstones'


def may_have_binary(data: bytes, table: TableInput) -> bool:
    """Whether a batch of lines may need `with_binary_as_text`."""
    return has_envelopes(table) and _ESCAPED_BYTE.encode() in data


def with_binary_as_text(record: Any) -> Any:
    """Returns a record that needs no change as it is."""
    envelope = record
    if isinstance(record, str) and _ESCAPED_BYTE in record:
        with suppress(ValueError, RecursionError):  # the query reports that
            envelope = decode_exactly(record)
    if not isinstance(envelope, dict):
        return record
    parts = {name: envelope[name] for name in ('key', 'value', 'headers') if name in envelope}
    texts = {name: _as_text(part) if name == 'headers' else _string_as_text(part) for name, part in parts.items()}
    return record if texts == parts else {**envelope, **texts}


def _as_text(value: Any) -> Any:
    return list(map(_as_text, value)) if isinstance(value, list) else _string_as_text(value)


def _string_as_text(value: Any) -> Any:
    if not (isinstance(value, str) and _BYTE.search(value)):
        return value
    try:
        data = value.encode('utf-8', 'surrogateescape')
    except UnicodeEncodeError:  # it has another surrogate, for which the query rejects it
        return value
    return ''.join(chr(byte) if byte in _PRINTABLE else f'\\x{byte:02X}' for byte in data)
