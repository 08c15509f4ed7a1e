"""Several variables for one stream.

Steps change a stream in place, so `a = s.aggregate(...)` and `b = s.aggregate(...)` put two aggregates in a row, and
`a`, `b` and `s` all stand for the end of that row. To notice a later use of `a`, each such call returns an object of
its own that shares the stream's `Head`. It is refused once a step added through another variable supersedes it.
"""

from __future__ import annotations

from _weakref import ref

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..graph.nodes import Node
    from ..graph.time import Timed
    from .chains import Link

_heads: set[ref[Head]] = set()


def live_heads() -> list[Head]:
    return [head for head in (one() for one in list(_heads)) if head is not None]


class Head:
    """The last step of a stream, its last `timed`, and the aliases that its steps have returned."""

    def __init__(self, node: Node, timed: Timed | None = None) -> None:
        self.node, self.timed = node, timed
        self.aliases: list[Alias] = []
        self.links: list[Link] = []
        self.cell_steps: list[Any] = []  # the steps that notebook cells have added, as `cells.CellStep`
        _heads.add(ref(self, _heads.discard))

    def add(self, node: Node, through: Alias | None, returned: object = None) -> Alias | None:
        """Append a step. If it returns a stream, that is `returned`, and the result is its alias."""
        node.attach()
        self.node = node
        alias = None if returned is None else Alias(node, through, returned)
        for other in self.aliases:
            if through is None or other not in through.lineage:
                other.bypassed_by.append((node, alias))
        if alias is not None:
            self.aliases.append(alias)
        return alias

    def forget(self, node: Node) -> None:
        """A step that has been replaced neither supersedes an alias nor has one."""
        for alias in self.aliases:
            alias.bypassed_by = [one for one in alias.bypassed_by if node not in (one[0], alias.node)]
        self.aliases = [alias for alias in self.aliases if alias.node is not node]
        self.links = [link for link in self.links if link.node is not node]


class Alias:
    """What `aggregate` with a dictionary, `timed` or `unique` has returned."""

    def __init__(self, node: Node, through: Alias | None, stream: object) -> None:
        self.node = node
        self.lineage: list[Alias] = [self, *(through.lineage if through else ())]
        self.bypassed_by: list[tuple[Node, Alias | None]] = []  # later steps that were added through other variables
        self._stream = ref(stream)
        self._is_used = False

    def use(self) -> None:
        """Raise GraphError if a later step is of the same kind, or is treated as a stream of its own too."""
        self._is_used = True
        for node, alias in self.bypassed_by:
            if node.kind == self.node.kind or alias is not None and (alias._is_used or alias._stream() is not None):
                raise node.error(
                    f'this {node.kind}() reads the results of the {self.node.kind}() in line {self.node.line}, whose '
                    'variable is used later as if it were a separate stream. Steps change a stream in place; for '
                    f'independent results, write stream.branch().{self.node.kind}(...) in line {self.node.line}'
                )
