"""Tells whether a running query would accept another type for a column, before a batch widens that column.

`avg(temp)` accepts a double but not text, so 2.5 widens a column of integers, and "ERR" does not. A type is accepted if
the query compiles with it. That depends on no row, so a recovery decides as the first run did.
"""

from __future__ import annotations

from ..._dataclass import replace
from ...sql.api import (
    MixedPaths,
    SqlError,
)
from .later_queries import LaterQueries
from .mixed_types import check_wider_types
from .planning import compile_final

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ...graph.query import Query
    from ..context import Context
    from .binding import Binding


class AcceptedTypes:
    """Caches the answers for one plan."""

    def __init__(self, context: Context, node: Query, binding: Binding) -> None:
        self.binding = binding
        self.uses = LaterQueries.running(context, node).mixed_uses()
        self.mixed_paths = [MixedPaths() for _ in node.tables]
        self._context = context
        self._node = node
        self._answers: dict[tuple[int, str, str], bool] = {}

    def accepts(self, side: int, column: str, kind: str) -> bool:
        if (side, column, kind) not in self._answers:
            with self._context.unhurried:
                self._answers[side, column, kind] = self._compiles(side, column, kind)
        return self._answers[side, column, kind]

    def _compiles(self, side: int, column: str, kind: str) -> bool:
        schemas = [replace(schema) for schema in self.binding.schemas]
        schemas[side].widen({column: kind})
        try:
            check_wider_types(self.uses[side], self.binding.schemas[side], {column: kind}, self._context.can_rebuild)
            plan = compile_final(self._node, schemas, self.binding.plan)
        except SqlError:
            return False
        assert self.binding.plan is not None
        later = LaterQueries.running(self._context, self._node)
        # The queries that read its results must accept the type too, unless they are invalid anyway.
        return later.accept(plan) or not later.accept(self.binding.plan)
