"""Traces values back to the input records that they were made from, so that a failed record gives no results.

An origin is the index of a record in the piece being processed. A batch function may return anything for its list, so
the origin of its results can be unknown. Such an origin is stored as the complement of a nearby index, which is
negative and only used in messages. Nothing is computed until a record fails, and no step is ever run twice.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any


def inexact(origin: int) -> int:
    return origin if origin < 0 else ~origin


class Origins:
    """The origins of the inputs of each link, for one pass through `links` that starts at link `first`.

    `size` is the number of records in the piece, or None if the pass does not start with them.
    """

    def __init__(self, links: Sequence[Any], first: int, size: int | None) -> None:
        self._links = links
        self._first = first
        self._known: dict[int, Sequence[int] | None] = {first: None if size is None else range(size)}

    def of_inputs(self, place: int) -> Sequence[int] | None:
        """None after an aggregate. The inputs of the place after the last link are the results."""
        if place not in self._known:
            before = self.of_inputs(place - 1) if place > self._first else None
            trace = getattr(self._links[place - 1], 'trace', None)
            self._known[place] = None if before is None or trace is None else trace(before)
        return self._known[place]

    def discard(self, place: int, failed: Sequence[int], results: list[Any]) -> tuple[list[Any], set[int]]:
        """Drop the results that share an origin with the inputs `failed` of the link at `place`.

        Return the remaining results, and the origins that have left nothing behind.
        """
        inputs = self.of_inputs(place)
        if inputs is None or min(inputs) < 0:
            return results, set()
        origins = {inputs[index] for index in failed}
        outputs = inputs if place == len(self._links) else self.of_inputs(place + 1)
        if outputs is None:  # an aggregate keeps what it has consumed
            skipped = set(failed)
            return results, origins.difference(origin for index, origin in enumerate(inputs) if index not in skipped)
        if min(outputs, default=0) < 0:
            origins -= self._links[place].untraced(inputs)
        self._known[place + 1] = [origin for origin in outputs if origin not in origins]
        return [result for result, origin in zip(results, outputs) if origin not in origins], origins
