"""Separates the stateless steps after a source from all others, so that they can run ahead (`hosts/replicas.py`)."""

from __future__ import annotations

from collections import deque

from .operator import Operator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..graph.nodes import Node
    from .chunk import Chunk
    from .context import Context


class Gate(Operator):
    """Holds the output of `node` between `close` and `open`."""

    def __init__(self, context: Context, node: Node) -> None:
        super().__init__(context, node)
        self.name = f'gate after {self.name}'
        self._held: deque[Chunk] | None = None

    def close(self) -> None:
        self._held = deque()

    def push(self, side: int, chunk: Chunk) -> None:
        if self._held is None:
            self.emit(chunk)
        else:
            self._held.append(chunk)

    def open(self) -> None:
        held, self._held = self._held, None
        while held:
            self.emit(held.popleft())
