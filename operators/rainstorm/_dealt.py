"""The steps in front of the first aggregate, done by other processes than the one that has the states.

Records come with their keys and times, in the order of the source, and that process does with them what it would have
done anyway. So the results are those of one process, whoever did which batch, in the same order.
"""
from __future__ import annotations

import marshal
from functools import partial
from itertools import repeat
from operator import length_hint

from ._loop import Loop
from ._pickled import dumps, loads
from ._rows import row_type

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from typing import Any

    from ._aggregate import Aggregate
    from ._chain import Chain
    from ._folds import Failed


# The version of `marshal` that does not look for values which occur twice: it takes half of the time of `pickle`.
PLAIN = 2
PICKLED = 0x80


class Keys:
    """The last link of such a process: the keys and times of the records that an aggregate will get."""

    counts = ()

    def __init__(self, aggregate: Aggregate, is_row: bool) -> None:
        self.cursor: Iterator[Any] = iter(())
        self.is_row = is_row
        self.keys: list[Any] = []
        self.times: list[int] = []
        self.lost: list[int] = []  # places of records that have no key
        loop = Loop()
        aggregate.write_key(loop, is_row)
        if aggregate.has_windows:
            aggregate.write_time(loop, is_row)
            loop.add('time(t)')
        loop.add('key(k)')
        loop.add(f'put({loop.record})')
        self.loop = loop.function('put, key, time')
        self.roles = loop.roles

    def run(self, records: Iterator[Any], failed: Failed) -> list[Any]:
        results: list[Any] = []
        self.keys, self.times, self.lost = [], [], []

        def lose(error: Exception, record: Any) -> None:
            self.lost.append(len(results) + len(self.lost))
            failed(error, record)

        self.loop(records, lose, results.append, self.keys.append, self.times.append)
        return results

    def finish(self) -> Iterator[list[Any]]:
        return iter(())


def parcel_of(chain: Chain, records: list[Any]) -> bytes:
    """What another process needs to go on with `records`, all that the chain has made of a piece."""
    link, piece = chain.links[-1], chain.piece
    assert isinstance(link, Keys) and piece is not None
    names = piece.names if link.is_row else None
    lost, link.lost = link.lost, []  # it is not reached when nothing is left before it
    if not records:
        return dumps((None, [], [], [], [], len(lost)))
    if names:
        records = list(map(tuple, records))
    places = places_in(chain, lost)
    known = places if isinstance(places, list) else piece.size
    parcel = names, link.keys, link.times, records, known, len(lost)
    try:
        return marshal.dumps(parcel, PLAIN)
    except ValueError:
        return dumps(parcel)  # there is more in the records than texts, numbers, lists and dictionaries


def places_in(chain: Chain, lost: list[int]) -> Any:
    """For each record the place in the piece of the one that it was made from."""
    places: Any = chain.origins.of_inputs(len(chain.links) - 1)
    if lost:
        places = list(places)
        for place in reversed(lost):
            del places[place]
    return places


class Dealt:
    """Some records with their keys; like a piece of the source, it knows where each of them stood."""

    names = None

    def __init__(self, data: bytes, inputs: int) -> None:
        read = loads if data[0] == PICKLED else marshal.loads
        names, keys, times, records, places, self.lost = read(data)
        self.places: Any = range(places) if isinstance(places, int) else places
        self.inputs = inputs
        self.size = len(keys)
        self.cursor = iter(keys)
        self.origins = records
        self.made: Callable[[Any], Any] = partial(map, partial(tuple.__new__, row_type(names))) if names else iter
        self.records = zip(self.cursor, times or repeat(0), self.made(records))
        self.line_of: Callable[[int], int] = self.places.__getitem__

    def reach(self, limit: int) -> int:
        """How many records are the next `limit`, with all that were made from the last one of the batch among them."""
        start = self.size - length_hint(self.cursor)
        end = min(start + limit, self.size)
        while end < self.size and self.places[end] == self.places[end - 1]:
            end += 1
        return end - start

    def left(self) -> int:
        """How many records of the batch are not done."""
        left = length_hint(self.cursor)
        return self.inputs - self.places[self.size - left] if left else 0
