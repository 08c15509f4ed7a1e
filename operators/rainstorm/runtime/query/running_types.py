"""Gathers what `sql/infer` needs to judge the batches of a query, for as long as that has one binding."""

from __future__ import annotations

from ...sql.api import Abilities, AcceptsChanges, RunningQuery, RunningTable, TypeCheck, merge
from .later_queries import LaterQueries
from .planning import QueryQuestion

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection

    from ...formats.data_types import DataType
    from ...graph.query import Query
    from ...sql.api import Input, Plan, Profiles
    from ..context import Context
    from .state import ViewState


class RunningTypes:
    def __init__(self, context: Context, node: Query, state: ViewState) -> None:
        self.binding = state.binding
        self._context = context
        self._state = state
        schemas = self.binding.schemas
        plan = self.binding.plan
        assert plan is not None
        question = QueryQuestion(node, schemas, LaterQueries.running(context, node), like=plan)
        query = RunningQuery(question, plan, context.can_rebuild, self._as_running, self._empty, context.unhurried)
        self._judges = [AcceptsChanges(query, side) for side in range(len(schemas))]
        self._profiles = [schema.types.profiles for schema in schemas]

    def check(self, side: int, spec: Input, given: DataType, fixed: Collection[str]) -> TypeCheck:
        """The check for the next attempt at a batch. The `fixed` columns must keep their guessed types for now."""
        judge = self._judges[side]
        table = RunningTable(
            spec,
            types=self.binding.schemas[side].types,
            guessed=judge.table.guessed.difference(fixed),
            profiles=merge(self._profiles[side], self._state.profiles(side)),
            abilities=self._abilities(side),
            given=given,
            judge=judge,
        )
        return TypeCheck(table, self._state.as_written(side, spec.name))

    def learn(self, side: int, profiles: Profiles) -> None:
        """Those that affect a result are committed with their batch."""
        if profiles:
            self._profiles[side] = merge(self._profiles[side], profiles)
            self._state.learn(side, profiles)

    def _abilities(self, side: int) -> Abilities:
        schema = self.binding.schemas[side]
        is_followed = any(other.followed for other in self.binding.schemas)
        may_grow = bool(schema.types.guessed) and schema.schema_id is None
        has_appended = 'has appended' in self._state.task.data and not self._context.can_rebuild
        return Abilities(
            is_followed=is_followed,
            can_rebuild=self._context.can_rebuild,
            has_sent=self._state.has_sent,
            never_rebuilds=has_appended or self._context.never_rebuilds,
            can_add_fields=may_grow and self._context.can_rebuild,
            can_forget_rows=not schema.has_old_rows,
        )

    def _as_running(self, plan: Plan) -> Plan:
        running = self.binding.with_plan(plan).plan
        assert running is not None
        return running

    def _empty(self) -> set[str]:
        empty: set[str] = set()
        for side, schema in enumerate(self.binding.schemas):
            empty.update(self._state.empty_paths(side, schema.types.guessed))
        return empty
