"""What a view does when its query is edited while it runs (`../edit`)."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from ..compile.conversions import widens_numbers
from ..duckdb.text import bind, commas, literal
from ..plan import RESULT, START, TIME, Plan, deferred_store
from .failures import reported
from .progress import TableProgress
from .recasting import copy_rows, is_lossless
from .view import View


class SwitchingView(View):
    def take_stores(
        self, other: SwitchingView, origins: Mapping[str, str], reshaped: Mapping[str, Sequence[int | None]]
    ) -> None:
        """Continues from the checkpoint that was just taken of a view of another plan. This one must be new.

        `origins` has, for each store that starts with rows, its name in the other view. For those with other columns,
        `reshaped` has the position that each had, or None.
        """
        progress = other._state.progress.copy()
        assert RESULT in origins or not progress.unreleased, 'results must leave under the plan that made them'
        with reported():
            for store, origin in origins.items():
                selected = '*'
                if store in reshaped:
                    moved = ['NULL' if position is None else f'c{position}' for position in reshaped[store]]
                    selected = commas('h', moved, 'w', 'step')
                copy_rows(other._state, self._state, origin, store, selected)
        known = {spec.name: table for spec, table in zip(other._plan.inputs, progress.tables)}
        progress.tables = [known.pop(spec.name, TableProgress()) for spec in self._plan.inputs]
        # Rows are numbered by the sum of all positions, which must not fall when a table is removed.
        progress.tables[0].position += sum(table.position for table in known.values())
        filled = [store for store, origin in origins.items() if origin in progress.causes]
        progress.causes = [*(cause for cause in progress.causes if cause not in other._state.stores), *filled]
        self._state.continue_from(progress)

    def fill_constants(self, carried: Collection[str]) -> None:
        """Gives the other stores the rows that come from no table, as the first flush would."""
        progress = self._state.progress
        if START in progress.causes:  # the first flush is still to come
            return
        for statement in self._plan.statements:
            if statement.causes == [START] and statement.store not in (RESULT, *carried):
                with reported():
                    self._insert(statement.store, bind(statement.query, progress.parameters()))

    def export(self, query: str) -> bytes:
        """The result of a query over the stores, as Parquet."""
        file = self._database.file
        rows = bind(query, self._state.progress.parameters())
        with reported():
            self._database.run(f'COPY ({rows}) TO {literal(file.path)} (FORMAT parquet, USE_TMP_FILE false)')
        return file.read()

    def seed(self, store: str, query: str, exported: bytes = b'') -> None:
        """Adds rows for the next flush, unless that is the first. The query may read `exported` as its `rows`."""
        progress = self._state.progress
        if START in progress.causes:
            return
        file = self._database.file
        file.write(exported)
        with reported():
            self._insert(store, bind(query, {**progress.parameters(), 'rows': f'read_parquet({literal(file.path)})'}))

    def can_cast_stores(self, plan: Plan) -> bool:
        """As `can_become`, apart from the results."""
        stores = [store.name for store in self._plan.running_stores() if store.name != RESULT]
        with reported():
            return is_lossless(self._database, self._plan, plan, stores)

    def holds_uncastable_results(self, plan: Plan) -> bool:
        """Whether results are waiting that a cast cannot turn into those of `plan`."""
        if not self._state.progress.unreleased:
            return False
        old = self._plan.columns
        if list(old) != list(plan.columns) or not all(map(widens_numbers, old.values(), plan.columns.values())):
            return True
        with reported():
            return not is_lossless(self._database, self._plan, plan, [RESULT])

    def has_new_rows(self, stores: Collection[str]) -> bool:
        """Whether results, deferred rows, or rows in one of these stores, are waiting for a flush."""
        stores = {*stores, *map(deferred_store, range(len(self._plan.inputs)))}
        progress = self._state.progress
        return progress.unreleased > 0 or any(cause in stores for cause in progress.causes)

    def has_rows(self, query: str) -> bool:
        with reported():
            return bool(self._database.rows(f'SELECT 1::BIGINT FROM ({query}) LIMIT 1'))

    def newest_time(self, table: str) -> int | None:
        """The highest event time that the view knows of. It does not see those of a table with a clock of its own."""
        if table not in self._indexes:
            return None
        progress = self._state.progress.tables[self._indexes[table]]
        return max((time for time in (progress.highest, progress.watermark) if time is not None), default=None)

    def has_reached(self, tables: Sequence[int], time: int, is_flushed: bool = False) -> bool:
        """Whether the watermarks of all these tables have reached a time, now or in the last flush."""
        for progress in (self._state.progress.tables[table] for table in tables):
            watermark = progress.flushed_watermark if is_flushed else progress.watermark
            has_ended = progress.had_ended if is_flushed else progress.has_ended
            if not has_ended and (watermark is None or watermark < time):
                return False
        return True

    def flush_until(self, limit: int) -> None:
        """Flushes as if no watermark had passed `limit` yet. The next flush closes the later windows."""
        held = []
        for spec, table in zip(self._plan.inputs, self._state.progress.tables):
            is_beyond = table.has_ended or (table.watermark is not None and table.watermark > limit)
            is_held = spec.is_timed and not spec.keeps_late and spec.name not in self._plan.waits_for
            if is_held and is_beyond and not table.had_ended:
                held.append((table, table.watermark, table.has_ended))
                flushed = limit if table.flushed_watermark is None else table.flushed_watermark
                table.watermark = max(limit, flushed)
                table.has_ended = False
        self._state.cause(TIME)
        self.flush()
        for table, watermark, has_ended in held:
            table.watermark = watermark
            table.has_ended = has_ended
            self._state.cause(TIME)
