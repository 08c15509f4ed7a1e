"""Passes batches and watermarks to the view of a compiled query, and returns the rows that it rejects.

The *view* is the running plan in DuckDB, and a table's *side* is its number in the query. This is one layer of the
query's operator: `TypedTables` below it widens the column types, and `QueryTables` above it collects the batches.
"""

from __future__ import annotations

from contextlib import contextmanager

from ..._dataclass import replace
from ...formats.data_types import format_type
from ...graph.graph import reachable
from ...graph.nodes import Source
from ...graph.query import MESSAGES, ROWS, Query
from ...sql.api import (
    CHANGES,
    CSV_OBJECTS,
    JSON_LINES,
    NOT_GIVEN,
    RELAYED_CHANGES,
    DataError,
    Format,
    LateRule,
    RunError,
    Split,
    TypeCheck,
    as_column,
    closing_bounds,
)
from ..chunk import FOREVER
from ..context import UnsupportedError
from ..stamps import shown_time
from ..wrong_clocks import SplitCheck, WrongClocks
from .key_spellings import KeySpellings
from .originals import RowError
from .typed_tables import TypedTables

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from ...formats.data_types import DataType
    from ...sql.api import Absorbed, Horizon, Plan, RunningTable
    from ..context import Context
    from .originals import Describe

# The microseconds that DuckDB's timestamps can hold.
TIME_RANGE = (-9_223_372_022_400_000_000, (1 << 63) - 2)
_RETRIED_TOO_LATE = 'the row cannot be retried, because the watermark has passed its event time'
_LATE_REMEDY = 'set late in timed() to wait longer, or to leave such rows out'


class ViewFeeder(TypedTables):
    def __init__(self, context: Context, node: Query) -> None:
        super().__init__(context, node)
        self._split: Split | None = None  # see `QueryTables.absorbing`
        self._horizon: Horizon | None = None  # of that split
        self._absorbed_bytes = 0  # since a flush was last considered
        self._key_spellings: dict[int, KeySpellings] = {}
        self._bounds: dict[int, tuple[Plan, list[str] | None]] = {}  # by side, with the plan that has them
        # The tables whose watermarks stand still until they end, or until a scheduled run has caught up.
        unordered = [side for side, table in enumerate(node.tables) if not table.has_late]
        self._scheduled_sides = [side for side in unordered if context.is_scheduled(node.inputs[side])]
        self._finished_sides = [side for side in unordered if context.is_finished(node.inputs[side])]

    def closing_bounds(self, side: int) -> list[str] | None:
        """As in `LateRule`. None if no row behind the watermark may count."""
        plan = self.state.binding.plan
        table = self.node.tables[side]
        if plan is None or table.has_late or table.has_late_reader or table.has_history:
            return None
        if side not in self._bounds or self._bounds[side][0] is not plan:
            consumers = self.context.graph.consumers
            steps = reachable([self.node], lambda step: [consumer for consumer, _ in consumers[step]])
            has_later_query = any(isinstance(step, Query) and step is not self.node for step in steps)
            self._bounds[side] = plan, closing_bounds(plan, plan.inputs.index(self._spec(side)), has_later_query)
        return self._bounds[side][1]

    def _late_rule(self, side: int) -> LateRule:
        if not self._spec(side).is_timed:
            return LateRule()
        problem = '' if self.node.tables[side].has_late else self._lateness(side)
        if self.context.is_retried:  # a dead letter must not vanish
            problem = _RETRIED_TOO_LATE
        holds_watermark = side in self._finished_sides or side in self._scheduled_sides
        return LateRule(holds_watermark, self.closing_bounds(side), problem)

    def _lateness(self, side: int) -> str:
        """Why a row is rejected. The watermark of a scheduled run stays where the run before it has left it."""
        is_scheduled = side in self._scheduled_sides
        watermark = self.state.view.watermarks().get(self._spec(side).name) if is_scheduled else None
        if watermark is None:
            return f'the row is behind the watermark; {_LATE_REMEDY}'
        return f'the row is behind the watermark {shown_time(watermark)}; {self.mistyped_time(side)}{_LATE_REMEDY}'

    def _catch_up(self) -> None:
        """At the end of a scheduled run, the watermarks move to the newest rows."""
        if self.context.is_caught_up and self.state.binding.plan is not None:
            for side in self._scheduled_sides:
                self.state.view.catch_up(self._spec(side).name)

    def keeps_late(self, side: int) -> bool:
        return self._spec(side).keeps_late

    def _changes(self, side: int) -> Format:
        """The format of a table's changes, which depends on whether their snapshot is one transaction."""
        graph = self.context.graph
        table = self.node.tables[side]
        if not self._spec(side).is_timed or self.state.binding.schemas[side].form == MESSAGES:
            return CHANGES
        announced = self._task('snapshot') | self._task('held snapshot')
        is_transaction = any(graph.names[node] in announced for node in graph.upstream(table.node))
        return CHANGES if is_transaction else RELAYED_CHANGES

    def _is_ordered(self, side: int) -> bool:
        """Whether the rows move the watermark. Changes may do so in a snapshot too, because no flush interrupts it."""
        if self.keeps_late(side):
            return self.state.binding.schemas[side].followed
        return self.context.graph.names[self.node.tables[side].origin] not in self._task('snapshot')

    def _absorb_lines(self, side: int, data: bytes, given: DataType, describe: Describe) -> list[tuple[int, Exception]]:
        schema = self.state.binding.schemas[side]
        rows = replace(CSV_OBJECTS, empty_strings=self._empty_strings(side)) if schema.is_csv else JSON_LINES
        layout = self._changes(side) if schema.form != ROWS else rows
        blocks = [as_column(data) if schema.has_values else data]
        rejected = self._absorb(side, blocks, layout, self._is_ordered(side), describe, given=given)
        if given != NOT_GIVEN:
            self._check_doubles(side, data, given)
        return rejected

    def _absorb(
        self,
        side: int,
        blocks: list[bytes],
        layout: Format,
        is_ordered: bool,
        describe: Describe,
        repairs: bool = True,
        given: DataType = NOT_GIVEN,
    ) -> list[tuple[int, Exception]]:
        """Adds a batch to the view. Returns the position and error of each rejected row. See `View.absorb`."""
        table = self.node.tables[side]
        if self._is_satisfied(side):
            return []
        self._absorbed_bytes += sum(map(len, blocks))
        may_reorder = not self.context.graph.user_steps()  # a function's own state is recovered by a replay
        horizon = self._horizon
        has_own_watermark = self._spec(side).late is not None and side not in self._finished_sides
        if has_own_watermark:
            horizon = SplitCheck(self._wrong_clocks(side), table.name)

        def absorb(check: TypeCheck) -> Absorbed:
            spelled = [self.spelled(side, block, check.table) for block in blocks]
            self.state.view.late_rule = self._late_rule(side)
            spellings = self._spellings_of(side, layout, check.table)
            if spellings:
                spelled, check.ambiguous = spellings.respelled(spelled)
                check.filled = spellings.filled_paths()
            try:
                absorbed = self.state.view.absorb(
                    table.name, spelled, layout, self._split, is_ordered, repairs, may_reorder, check, horizon
                )
            except DataError as error:
                if not table.is_of_view:
                    raise
                raise self._batch_failure(table.name, blocks, layout, error.cause) from None
            except RunError as error:
                if not table.is_of_view:
                    raise
                from .failed_views import engine_failure

                assert self.node.expansion is not None
                views = self.node.expansion.readers_of(table.name)
                raise engine_failure(self.context.graph, self.node, views, error.cause) or error from None
            if spellings:
                spellings.suspect(check.with_nulls)
            return absorbed

        absorbed = self.widening(side, absorb, given)
        if absorbed.rejected and table.is_of_view:
            _, problem = absorbed.rejected[0]
            raise self._batch_failure(table.name, blocks, layout, problem)
        if absorbed.deferred:
            self.state.originals.add(absorbed.deferred, describe)
        self.state.note_respelled(table.name, absorbed.respelled)
        if absorbed.is_truncating and self.state.binding.schemas[side].is_partitioned:
            raise UnsupportedError(
                f'{table.name} has a truncate event, which has no order among the changes in its other partitions; '
                'add start=TIME to the URL, with the time of the truncation, and run the job with --restart'
            )
        if has_own_watermark and not self.keeps_late(side):
            self._wrong_clocks(side).refuse_strays(is_sql=True)
        if self._split is not None:
            self._split.dropped += absorbed.late
        elif absorbed.late:
            self.context.late[self.node] += absorbed.late
        return [(index, RowError(message)) for index, message in absorbed.rejected]

    def _spellings_of(self, side: int, layout: Format, table: RunningTable) -> KeySpellings | None:
        """None unless the rows are JSON whose keys no schema of the source fixes."""
        schema = self.state.binding.schemas[side]
        has_free_keys = schema.columns is None or schema.is_inferred or self.node.tables[side].listed_format == 'json'
        if not (has_free_keys and layout in (JSON_LINES, CHANGES, RELAYED_CHANGES)):
            return None
        columns = dict(table.spec.columns)
        for name, column in table.types.columns.items():
            if column.has_named_members and name in columns:
                columns[name] = format_type(table.known_type(name))
        if side not in self._key_spellings or self._key_spellings[side].columns != columns:
            self._key_spellings[side] = KeySpellings(self.node.text, columns, schema.form != ROWS)
        return self._key_spellings[side]

    def _wrong_clocks(self, side: int) -> WrongClocks:
        """For a table whose watermark the view keeps."""
        table = self.node.tables[side]
        time = table.clock.time if table.clock else ''
        return WrongClocks(self.context, self.state, self.node.label, table.ahead, lambda name: f'{name} {time}')

    def _batch_failure(self, table: str, blocks: list[bytes], layout: Format, cause: str) -> UnsupportedError:
        """The error for a batch of a followed view's table that has a failing row."""
        from .failed_views import view_failure, views_failing_batch

        with self.context.unhurried:
            views = views_failing_batch(self.node, self.state.binding, table, blocks, layout)
        has_flushed = 'has flushed' in self.state.task.data
        return view_failure(self.context.graph, self.node, views, f'in {table}, {cause}', has_flushed)

    @contextmanager
    def _blaming_views(self) -> Iterator[None]:
        """Turns a failed statement into the failure of the followed views that need it, if there are any."""
        try:
            yield
        except RunError as error:
            if self.node.expansion is None:
                raise
            from .failed_views import engine_failure, view_failure, views_of_statement

            views = views_of_statement(self.node, self.state.binding, error.statement)
            if not isinstance(error, DataError):
                raise engine_failure(self.context.graph, self.node, views, error.cause) or error from None
            has_flushed = 'has flushed' in self.state.task.data
            raise view_failure(self.context.graph, self.node, views, error.cause, has_flushed) from None

    def _is_satisfied(self, side: int) -> bool:
        """Whether the rest of a bounded table can be skipped."""
        if self.role is not None or not self.state.has_view or self.state.binding.schemas[side].followed:
            return False
        return self.state.view.is_satisfied(self.node.tables[side].name)

    def satisfied_sources(self) -> list[Source]:
        """The sources that only this query reads, and of which it needs no more."""
        nodes = [table.node for side, table in enumerate(self.node.tables) if self._is_satisfied(side)]
        graph = self.context.graph
        return [node for node in nodes if isinstance(node, Source) and graph.sole_consumer(node) is self.node]

    def _advance_view(self, side: int, watermark: int) -> None:
        if side >= len(self.node.tables):
            return
        spec = self._spec(side)
        is_followed = self.state.binding.schemas[side].followed
        has_outer_clock = spec.is_timed and spec.late is None  # otherwise the view keeps the watermark itself
        if watermark == FOREVER:
            self.state.view.end(spec.name)
        elif has_outer_clock and (is_followed or not spec.keeps_late):
            earliest, latest = TIME_RANGE
            self.state.view.advance(spec.name, min(max(watermark, earliest), latest))
