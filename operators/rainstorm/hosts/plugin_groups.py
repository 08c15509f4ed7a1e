"""The row groups of a plug-in source, which stand for lines of JSON (`src/connectors/python/plugin-groups.ts`).

A query takes one as it is, if it reads the columns with their own types. Otherwise the spelling of a value may matter,
so the group becomes those lines. So does one that was logged before an edit gave the source another reader.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..runtime.runner import Runner

_LENGTH_BYTES = 4


def offer_group(runner: Runner, index: int, head: dict[str, Any], block: bytes) -> tuple[dict[str, Any], bytes] | None:
    """Takes any batch of columns. Returns the batch that is still to be read, or None if a query has taken it."""
    if block[_LENGTH_BYTES : _LENGTH_BYTES + 1] != b'{':  # the engine has decoded them
        return head, block
    from json import loads

    start = _LENGTH_BYTES + int.from_bytes(block[:_LENGTH_BYTES], 'little')
    header = loads(bytes(block[_LENGTH_BYTES:start]))
    if not header.get('standsForLines'):
        return head, block
    if runner.take_group(index, block, head['records']):
        return None
    return {**head, 'columnar': False}, _lines(header, bytes(block[start:]))


def _lines(header: dict[str, Any], file: bytes) -> bytes:
    from pyarrow import BufferReader
    from pyarrow.parquet import ParquetFile

    from ..connectors.serving.record_lines import RecordLines

    writer = RecordLines(wants_changes=False, follow=False, skipped=(), refused={})
    writer.declare(dict(header['types']))
    table = ParquetFile(BufferReader(file)).read(use_threads=False)
    return writer.lines(table.slice(header['skip'], header['until'] - header['skip']))[0]
