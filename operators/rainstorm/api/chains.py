"""Guards chains of steps, such as `orders.filter(lambda ...).to('large.csv')`.

A chain looks as if it left `orders` alone, but its steps change that stream in place. The difference shows if the
program takes the records of the chain and also goes on using `orders`, so that is refused, in either order.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..graph.nodes import Node


class Link:
    """A step that was given a lambda, and so has returned a stream."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.is_read = False
        self._is_bypassed = False

    def note_use(self, is_in_chain: bool, reads: bool) -> None:
        """`is_in_chain`: the use goes through what this step returned. It `reads` the records, or only adds a step."""
        is_read = self.is_read or (is_in_chain and reads)
        is_bypassed = self._is_bypassed or not is_in_chain
        if is_read and is_bypassed:
            kind = self.node.kind
            raise self.node.error(
                f'this {kind}() changes its stream in place, but its result and the stream are used as two streams; '
                f'write stream.branch().{kind}(...) for independent results, '
                'and end with rainstorm.run() if each has its own to()'
            )
        self.is_read = is_read
        self._is_bypassed = is_bypassed
