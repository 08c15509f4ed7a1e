"""Windows and sessions whose keys several tasks share.

Which records are late, and when a window closes, follows from the order of all records, and a task gets only those of its
keys. So one task in front of them does the steps up to the aggregate. For each record that arrives there it writes a line:

    2846102,["DE",1700000000000000,1700000003000000,{"country":"DE","price":"2.5"}]

the number of its key, by which the engine shares out lines; the key; the time of the record; the newest time up to it; and
the record, behind which a 1 says that it is a row of a table. What JSON would change is pickled.

T1  A task decides by that newest time, so it decides as one task would that has all records.
T2  Behind the records of an answer each task is told the newest time, `17,1700000003000000`, when something may close by
    it: the keys of a task may have no record for long. The engine says which numbers belong to different tasks.
"""
from __future__ import annotations

from base64 import b64decode, b64encode
from json import JSONDecoder

from ._folds import FUTURE, Fold
from ._pickled import dumps, loads
from ._results import FLAT, encoder
from ._rows import Row, row_of
from ._slots import number_of_key

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence
    from typing import Any

    from ._loop import Loop

scan = JSONDecoder().scan_once  # type: ignore[attr-defined]
encode = encoder(True, True, ',', ':')


class Clock(Fold):
    """The end of the steps in front of an aggregate whose windows are in other tasks."""

    told: int | None = None

    def write(self, loop: Loop) -> None:
        clashes, role = self.aggregate.clashes, f'the key of {self.aggregate.name}'
        loop.enter(f'if {loop.bind(type)}(k) not in {loop.bind(clashes.skipped)}:')
        loop.add(f'k = {loop.bind(clashes.add)}(k)', role)
        loop.leave()
        loop.add(f'put({loop.bind(line_of)}(k, t, newest, {loop.record}))', role)

    def closed(self, watermark: int) -> Iterator[Any]:
        return iter(())

    def marks(self, numbers: Sequence[str]) -> list[str]:
        """A line for each task, when a window or session may close that was open the last time (T2)."""
        each = self.aggregate
        reached = self.newest if each.gap else (self.newest - each.late - each.last - each.origin) // each.every
        if self.newest == -FUTURE or reached == self.told:
            return []
        self.told = reached
        return [f'{number},{self.newest}' for number in numbers]


def line_of(key: Any, at: int, newest: int, record: Any) -> str:
    number = number_of_key(key)
    is_row = isinstance(record, Row)
    content = dict(zip(record._names, record)) if is_row else record
    if is_data(content) and (type(key) in FLAT or type(key) is tuple and FLAT.issuperset(map(type, key))):
        return ''.join((number, ',', *encode([key, at, newest, content, 1] if is_row else [key, at, newest, content], 0)))
    return f'{number},"{b64encode(dumps((key, at, newest, record))).decode()}"'


def is_data(value: Any) -> bool:
    """Whether JSON gives back the very same."""
    kind = type(value)
    if kind is dict:
        return set(map(type, value)) <= {str} and (
            FLAT.issuperset(map(type, value.values())) or all(map(is_data, value.values())))
    return kind in FLAT or kind is list and all(map(is_data, value))


class Arrived:
    """Lines of a clock as keys, times, newest times and records, and what they say besides."""

    def __init__(self, lines: Iterable[str]) -> None:
        self.lines = lines
        self.newest = -FUTURE
        self.marks = 0

    def __iter__(self) -> Iterator[Any]:
        return filter(None, map(self.read, self.lines))

    def read(self, line: str) -> Any:
        value, _ = scan(line, line.index(',') + 1)
        if type(value) is int:
            self.newest = max(self.newest, value)
            self.marks += 1
            return None
        if type(value) is str:
            return loads(b64decode(value))
        key, at, newest, record, *is_row = value
        return (tuple(key) if type(key) is list else key, at, newest,
                row_of(tuple(record), record.values()) if is_row else record)
