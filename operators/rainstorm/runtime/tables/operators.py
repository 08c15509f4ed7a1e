"""Creates the operators for the nodes of `graph/tables.py`, and passes them what the runner knows."""

from __future__ import annotations

from ...graph.tables import CachedStep, TableLookup, TableOutput, TableRows, TableStep, rows_node
from .lookup import TABLE, Lookup
from .outputs import BagChanges, FinalRows, KeyedChanges, Output, Upserts
from .rows import QueryRows, Rows, SourceRows
from .steps import CachedStreamStep, CachedTableStep, PlainTableStep

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from ...graph.nodes import Node
    from ..context import Context, Failure
    from ..operator import Operator
    from ..query.step import QueryOperator


class TableOperators:
    def __init__(self, context: Context) -> None:
        self._context = context
        self._tables: dict[Node, Rows] = {}
        self._ends: list[Output | Lookup] = []

    def make(self, node: Node, queries: Sequence[QueryOperator]) -> Operator:
        context = self._context
        if isinstance(node, CachedStep):
            return CachedStreamStep(context, node)
        if isinstance(node, TableRows):
            return self._table(node, queries)
        if isinstance(node, TableStep):
            return (CachedTableStep if node.caching else PlainTableStep)(context, node, self._table(node, queries))
        end: Output | Lookup
        if isinstance(node, TableLookup):
            end = Lookup(context, node, self._table(node.inputs[TABLE], queries))
        else:
            assert isinstance(node, TableOutput)
            forms = {'rows': FinalRows, 'upserts': Upserts, 'changes': KeyedChanges if node.key else BagChanges}
            end = forms[node.form](context, node, self._table(node.inputs[0], queries))
        self._ends.append(end)
        self._ends.sort(key=lambda each: each.node.number)
        return end

    def _table(self, node: Node, queries: Sequence[QueryOperator]) -> Rows:
        """A lookup may be reached from its stream first, and so before its table and that table's query."""
        first = rows_node(node)
        if first not in self._tables:
            is_of_query = first.inputs[0].kind == 'sql'
            made = QueryRows(self._context, first, queries) if is_of_query else SourceRows(self._context, first)
            self._tables[first] = made
        return self._tables[first]

    @property
    def has_portion(self) -> bool:
        return any(table.has_portion for table in self._tables.values())

    def notify(self, index: int, notice: Mapping[str, Any]) -> None:
        for table in self._tables.values():
            table.notify(index, notice)

    def refresh(self) -> None:
        for table in self._tables.values():
            table.refresh()

    def settle(self) -> None:
        for end in self._ends:
            end.settle()

    def check(self, failure: Failure) -> None:
        for table in self._tables.values():
            table.check(failure)
        for end in self._ends:
            end.check(failure)
