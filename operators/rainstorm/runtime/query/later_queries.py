"""Compiles the queries that read the results of another, to learn whether they accept its types."""

from __future__ import annotations

from ..._dataclass import replace
from ...graph.query import Query
from ...sql.api import SqlError
from .binding import Binding
from .planning import known_verdict
from .schema import Schema

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from ...graph.graph import Graph
    from ...sql.api import Plan, Verdict
    from ..context import Context


class LaterQueries:
    """A Python step ends the chain, because the query after it infers its own types."""

    def __init__(self, graph: Graph, node: Query, schemas_of: Callable[[Query], Sequence[Schema]]) -> None:
        self._node = node
        self._schemas_of = schemas_of
        self._schemas: dict[Query, Sequence[Schema]] = {}
        self.readers: list[Query] = []
        for other in graph.nodes:
            if isinstance(other, Query) and any(table.origin in (node, *self.readers) for table in other.tables):
                self.readers.append(other)

    @staticmethod
    def running(context: Context, node: Query) -> LaterQueries:
        from .state import ViewState

        def schemas_of(reader: Query) -> Sequence[Schema]:
            state = context.store.steps.get(context.graph.state_names.get(reader, ''))
            if isinstance(state, ViewState):
                return state.binding.schemas
            if stored := context.queries.get(context.graph.names[reader]):  # it runs in another process
                return Binding.decode(stored['binding']).schemas
            return [Schema(table.form, followed=False) for table in reader.tables]

        return LaterQueries(context.graph, node, schemas_of)

    def error_after(self, plan: Plan) -> SqlError | None:
        """Why one of them would be invalid after this plan."""
        return next((verdict.error for verdict in self._verdicts(plan) if verdict and verdict.error), None)

    def read_alike(self, old: Plan, new: Plan) -> bool:
        """Whether none of them reads a column in which the results of these plans differ."""
        for before, after in zip(self._verdicts(old), self._verdicts(new)):
            if not (before and before.plan and after and after.plan):
                return False
            if [spec.columns for spec in before.plan.inputs] != [spec.columns for spec in after.plan.inputs]:
                return False
        return True

    def _verdicts(self, plan: Plan) -> Iterator[Verdict | None]:
        plans: dict[object, Plan | None] = {self._node: plan}
        for reader in self.readers:
            if reader not in self._schemas:
                self._schemas[reader] = self._schemas_of(reader)
            schemas = [replace(schema) for schema in self._schemas[reader]]
            for table, schema in zip(reader.tables, schemas):
                if earlier := plans.get(table.origin):
                    schema.follow(earlier)
            verdict = known_verdict(reader, schemas)
            yield verdict
            plans[reader] = verdict.plan if verdict else None
