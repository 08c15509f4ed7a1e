"""A priority queue for timers, most of which are set in the order in which they are due."""

from __future__ import annotations

from collections import deque
from heapq import heappop, heappush

from .chunk import FOREVER

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    Item = tuple[Any, ...]  # it begins with its time


class TimerQueue:
    """Items that arrive in order wait in a plain queue, and only the others pay for a heap."""

    __slots__ = ('_heap', '_run', 'first_time', 'size')

    def __init__(self) -> None:
        self.reset([])

    def reset(self, items: list[Item]) -> None:
        items.sort()
        self._run = deque(items)
        self._heap: list[Item] = []
        self.first_time: int = items[0][0] if items else FOREVER
        self.size = len(items)

    def push(self, item: Item) -> None:
        run = self._run
        if not run or item > run[-1]:
            run.append(item)
        else:
            heappush(self._heap, item)
        if item[0] < self.first_time:
            self.first_time = item[0]
        self.size += 1

    def pop(self) -> Item:
        run, heap = self._run, self._heap
        item = heappop(heap) if heap and (not run or heap[0] < run[0]) else run.popleft()
        self.first_time = run[0][0] if run else FOREVER
        if heap and heap[0][0] < self.first_time:
            self.first_time = heap[0][0]
        self.size -= 1
        return item
