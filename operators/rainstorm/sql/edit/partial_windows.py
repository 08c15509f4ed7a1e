"""Finds the windows and sessions that the stores of an edited plan must not emit, because they may lack earlier rows.

A *store* is a table of the query's state. One that begins empty after the edit skips every window that a row up to the
newest one could belong to. One that is *carried*, and so keeps its rows, goes on skipping what it did. The old version
of the query emits the skipped windows, unless the user has dropped its state.

If the newest row is from 10:03:10, a new hop() of four minutes skips the windows that begin by 10:03, and end by 10:07.

That is impossible if the times of the earlier rows are not known, or do not show which windows those rows are in, as
after a join. The output then needs --drop-state, and its first windows count only the rows from now on.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

from ..._dataclass import replace
from ..._time import iso
from ..plan import Plan
from .first_event_time import gains_event_time
from .handover import Handover, Skip, Span
from .kept_stores import KeptStores
from .store_graph import Session, output_store
from .window_ends import WindowEnds


class PartialWindows:
    """Its results are cached, so read them only after the last `KeptStores.drop`.

    Stores have their names in the edited plan, and `newest` has each table's highest event time so far.
    """

    def __init__(
        self, ends: WindowEnds, running: Handover, plan: Plan, stores: KeptStores, newest: Sequence[int | None]
    ) -> None:
        self._ends = ends
        self._running = running
        self._plan = plan
        self._stores = stores
        self._newest = newest

    @cached_property
    def skips(self) -> list[Skip]:
        """For each store of windows that lacks rows, the windows to leave out."""
        carried = self._stores.carried
        earlier = {skip.store: skip for skip in self._running.skips}
        skips = [replace(earlier[origin], store=store) for store, origin in carried.items() if origin in earlier]
        for store, closings in self._plan.closings.items():
            newest = self._newest_in(store)
            if store in carried or newest is None or not self._stores.new.window_bounds(store):
                continue
            until = self._ends.last_partial_end(closings, newest)
            if until is not None:
                skips.append(Skip(store, until, self._timed_tables(store)))
        return skips

    @cached_property
    def spans(self) -> list[Span]:
        """For each session operator that lacks rows, the sessions that it may emit."""
        carried = self._stores.carried
        earlier = {span.extents: span for span in self._running.spans}
        spans = []
        for session in self._stores.new.sessions(self._stores.new.stores):
            if session.extents in carried:
                span = earlier.get(carried[session.extents])
            elif self._newest_in(session.extents) is not None:
                span = self.whole_sessions(session)
            else:
                span = None  # No row has arrived, so none is missing.
            if span is not None:
                spans.append(replace(span, held=session.held, extents=session.extents, emitted=session.emitted))
        return spans

    def whole_sessions(self, session: Session) -> Span | None:
        """The sessions that begin more than a gap after the newest row. None if that time is not known."""
        (closing,) = self._plan.closings[session.extents]
        if not closing.peaks:
            return None
        newest = self._newest_in(session.extents) or 0
        last = f'{self._ends.peak(closing, newest)} + to_microseconds({session.gap})'
        due = self._ends.passing(closing, last, newest)
        if due is None:
            return None
        after = self._ends.microseconds(last)
        tables = self._timed_tables(session.extents)
        return Span(session.held, session.extents, session.emitted, after, until=None, due=due, tables=tables)

    def describe(self, output: int) -> list[str]:
        """What an output loses if no earlier version finishes its windows."""
        stores = self._stores
        state = stores.state_of(stores.new, output_store(output))
        ends = {skip.store: skip.until for skip in self.skips if skip.store in state}
        starts = {span.extents: span.after for span in self.spans if span.extents in state and span.after is not None}
        notes = []
        if ends:
            notes.append(f'it skips the windows that end by {iso(max(ends.values()))}, which may lack earlier rows')
        if starts:
            last = iso(max(starts.values()))
            notes.append(f'it skips the sessions that begin by {last}, which may lack earlier rows')
        _, gained = stores.differences(output)
        if self.are_emitted_by(output):
            notes.append('its first windows do not count the earlier rows')
        elif stores.old_output(output) and gained.intersection(self._plan.closings, stores.carried):
            notes.append('it continues with the open windows of another output')
        return notes

    def are_emitted_by(self, output: int) -> bool:
        """Whether an output has windows that may lack earlier rows, and that cannot be skipped."""
        stores = self._stores
        windows = stores.state_of(stores.new, output_store(output)).intersection(self._plan.closings)
        skipping = {skip.store for skip in self.skips}.union(span.extents for span in self.spans)
        for store in windows.difference(stores.carried):
            if self._has_untimed_rows(store) or (store not in skipping and self._newest_in(store) is not None):
                return True
        return False

    def _has_untimed_rows(self, store: str) -> bool:
        before, after = self._running.plan.inputs, self._plan.inputs
        return any(gains_event_time(before[table], after[table]) for table in self._timed_tables(store))

    def _timed_tables(self, store: str) -> list[int]:
        tables = sorted(self._stores.new.tables(store, only_followed=True))
        return [table for table in tables if self._plan.inputs[table].is_timed]

    def _newest_in(self, store: str) -> int | None:
        times = [self._newest[table] for table in self._timed_tables(store)]
        return max((time for time in times if time is not None), default=None)
