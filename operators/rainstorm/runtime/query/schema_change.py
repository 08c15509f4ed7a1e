"""Converts the state of a query to the columns of an edited schema file.

Only the state knows its present types, because it may have widened since the job stored its plan. So the engine first
asks for a `report` on a copy of the state, and refuses the edit if that has an obstacle. The task then makes the same
decision in `apply`, before its first batch. A query that reads the results of a converted one is converted likewise.
"""

from __future__ import annotations

from ..._dataclass import asdict, replace
from ..._errors import UnsupportedError
from ...graph.query import Query
from ...sql.api import KEEP_STATE, Handover, recomputed_outputs, replays_for_gained
from .binding import Binding
from .closed_tables import continued_schemas, listed_fields
from .consumers import output_names, output_nodes, queries_after
from .planning import compile_final
from .schema_obstacles import column_changes, obstacle_in_plans, obstacle_to

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ...sql.api import Obstacle
    from .step import QueryOperator


class SchemaChange:
    """`stored` is the job's binding. Raises SqlError."""

    def __init__(self, query: QueryOperator, stored: Binding) -> None:
        running = query.state.binding
        assert running.plan is not None
        self._query = query
        self._schemas = continued_schemas(query.node, running.schemas)
        for side, schema in enumerate(stored.latest().schemas):
            if isinstance(query.node.tables[side].origin, Query) and schema.columns:
                self._schemas[side] = schema
        self._old = running.handover.plan if running.handover else running.plan
        self._new = compile_final(query.node, self._schemas, self._old)
        self._changes = column_changes(self._old, self._new)
        self._has_other_columns = bool(self._changes) or list(self._old.columns) != list(self._new.columns)

    def report(self) -> dict[str, Any]:
        """In the format of `edit_report.py`. The sinks widen their own types, so only new columns concern them."""
        outputs = []
        for name, old, new in zip(output_names(self._query), self._old.each_output(), self._new.each_output()):
            added = [column for column in new.columns if column not in old.columns]
            columns = {'added': added, 'removed': [], 'retyped': [], 'nulled': []}
            outputs.append({'name': name, 'action': KEEP_STATE, 'detail': 'it keeps its state', **columns})
        obstacle = self._obstacle()
        obstacles = [asdict(obstacle)] if obstacle else []
        return {'step': self._query.name, 'views': [], 'outputs': outputs, 'obstacles': obstacles}

    def apply(self) -> None:
        query = self._query
        if not self._has_other_columns:
            has_other_fields = listed_fields(self._old) != listed_fields(self._new)
            is_alone = not query.state.is_shared and query.state.binding.handover is None
            if not (has_other_fields and is_alone and self._old.fingerprint == self._new.fingerprint):
                return
        query.drain_parts()
        if obstacle := self._obstacle():  # rows may have arrived since the engine's check
            raise UnsupportedError(f'{obstacle.problem}; restore the schema file, or start over with --restart')
        if self._has_waiting_results():
            query.flush(in_parts=False)
        self._convert()
        query.forget_results()

    def _convert(self) -> None:
        state = self._query.state
        retractions, seeds = replays_for_gained(self._old, self._new)
        old_results = [(writer, state.view.export(query)) for query, writer in retractions]
        state.convert(replace(state.binding, schemas=self._schemas).with_plan(self._new))
        handover = Handover(self._new)
        for writer, rows in old_results:
            state.view.seed(*handover.insertion(writer), rows)
        for writer in seeds:
            state.view.seed(*handover.insertion(writer))

    def _has_waiting_results(self) -> bool:
        """Whether results must leave under the old plan, because a cast cannot give them the new columns."""
        view = self._query.state.view
        if recomputed_outputs(self._old, self._new) and view.has_changed:
            return True
        return self._has_other_columns and view.holds_uncastable_results(self._new)

    def _obstacle(self) -> Obstacle | None:
        if not self._has_other_columns:
            return None
        if obstacle := obstacle_in_plans(self._query.node, self._schemas, self._old, self._new):
            return obstacle
        reason = self._reason_in_task() or self._reason_in_readers()
        return obstacle_to(self._changes, reason) if reason else None

    def _reason_in_task(self) -> str | None:
        state = self._query.state
        if state.is_shared or not state.may_convert:
            return 'the query is partitioned among several tasks'
        if state.binding.handover:
            return 'an earlier version of the query is still finishing its windows'
        if not state.view.can_cast_stores(self._new):
            return 'a value in the state does not fit the new type exactly'
        if self._has_waiting_results() and not self._query.can_flush_early(within_transaction=False):
            return 'results are waiting for a lookup table or for the end of a transaction'
        return None

    def _reason_in_readers(self) -> str | None:
        """A later query judges its own state, provided that it knows the new types."""
        context = self._query.context
        outputs = output_nodes(self._query)
        for number, (old, new) in enumerate(zip(self._old.each_output(), self._new.each_output())):
            for reader in queries_after(self._query, outputs[number]) if old.columns != new.columns else ():
                name = context.graph.names[reader]
                if any(isinstance(table.origin, Query) for table in reader.tables):
                    if name not in context.queries or Binding.decode(context.queries[name]['binding']).plan is None:
                        return f'the query {name} has taken its types from the first results'
                elif not old.append_only:
                    return f'the query {name} holds what a step has made of the earlier results'
        return None
