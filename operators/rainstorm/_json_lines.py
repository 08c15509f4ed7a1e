"""JSON, a value a line."""
from __future__ import annotations

from collections import deque
from functools import partial
from itertools import repeat
from json import JSONDecodeError, JSONDecoder, loads

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

scan = JSONDecoder().scan_once  # type: ignore[attr-defined]
SEPARATOR = '-Infinity'
CONSTANTS = {'NaN': loads('NaN'), 'Infinity': loads('Infinity'), SEPARATOR: object()}
scan_with_separators = JSONDecoder(parse_constant=CONSTANTS.__getitem__).scan_once  # type: ignore[attr-defined]


def record(line: str) -> Any:
    """json.loads without its preparations, which take longer than a short line. Blank lines are no records."""
    try:
        value, end = scan(line, 0)
        if end == len(line):
            return value
    except (StopIteration, ValueError):
        pass
    except TypeError:  # its reader has already made a dictionary of it
        return line
    if not line or line.isspace():
        return None
    try:
        return loads(line)
    except JSONDecodeError as error:
        raise ValueError(f'invalid JSON at character {error.pos + 1}: {error.msg}') from None


def records_in(lines: Sequence[str]) -> list[Any] | None:
    """The value of each line; None unless each has exactly one. Parsed together, they share their field names.

    A separator proves that the lines do not complete each other: each must come out as an item of the outer array.
    """
    text = f',{SEPARATOR},'.join(lines)
    if text.count(SEPARATOR) != len(lines) - 1:
        return None
    try:
        items, end = scan_with_separators(f'[{text}]', 0)
    except (StopIteration, ValueError, RecursionError):
        return None
    is_separated = len(items) == 2 * len(lines) - 1 and items[1::2].count(CONSTANTS[SEPARATOR]) == len(lines) - 1
    return items[::2] if is_separated and end == len(text) + 2 else None


class ChunkParser:
    """After `prepare(lines)`, `parse` must be called with each of them in turn. It runs no Python code."""

    def __init__(self) -> None:
        self._records: deque[Any] = deque()
        self.parse = partial(next, map(deque.popleft, repeat(self._records)))

    def prepare(self, lines: Sequence[str]) -> bool:
        records = records_in(lines)
        self._records.clear()
        self._records.extend(records or ())
        return records is not None
