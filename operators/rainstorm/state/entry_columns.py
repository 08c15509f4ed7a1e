"""Pickles the waiting records of a step by column, which is several times as fast as one entry after the other.

Such a pickle loads as the plain dictionary, and calls only the standard library and `row_of`. So it is no format of
its own, and every node can read it.
"""

from __future__ import annotations

from itertools import repeat

from .._packed import DICTS, REPEATED, TUPLES, pack
from .._rows import row_of
from .table import ENTRY_KEY

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any


class _Call:
    """It loads as the result of the call."""

    def __init__(self, function: Callable[..., Any], *arguments: Any) -> None:
        self._call = function, arguments

    def __reduce__(self) -> tuple[Any, ...]:
        return self._call


def in_columns(entries: dict[Any, Any]) -> Any:
    """What to pickle for the values of one of `ENTRY_TABLES`."""
    values = list(entries.values())
    kinds = set(map(type, values))
    if kinds not in ({tuple}, {list}) or len(set(map(len, values))) > 1:
        return entries
    columns = list(zip(*values))
    if list(zip(*columns[:ENTRY_KEY])) != list(entries):
        return entries
    texts: dict[str, str] = {}
    fields = [_Call(list, _decompression(pack(column, texts), len(values))) for column in columns]
    ids, rows = _Call(zip, *fields[:ENTRY_KEY]), _Call(map, kinds.pop(), _Call(zip, *fields))
    return _Call(dict, _Call(zip, ids, rows))


def _decompression(compressed: Any, size: int) -> Any:
    """It loads as an iterable of the values that `pack` has compressed."""
    if type(compressed) is list:
        return compressed
    if type(compressed) is str:
        return _Call(str.split, compressed, '\n')
    if compressed[0] == REPEATED:
        return _Call(repeat, compressed[1], size)
    shape, names, fields = compressed
    records = _Call(zip, *(_decompression(field, size) for field in fields))
    if shape == TUPLES:
        return records
    if shape == DICTS:
        return _Call(map, dict, _Call(map, zip, _Call(repeat, names), records))
    return _Call(map, row_of, _Call(repeat, names), records)
