"""Decides up to which window or session the old version of an edited output runs, and builds the `Handover`.

The edited query has not seen the rows of the windows that are open, so the old version must finish those. An hourly sum
that is edited at 10:20 switches at the watermark 11:00 (`window_ends.py`). The stores that only the old version has are
*lost*, and those that only the new one has are *gained*. The switch is exact only if all of them hold windows, or one
operator's sessions.

A session has no end that is known in advance. The running version finishes those that begin at most a gap after the
newest row, and the new version emits the later ones, which no earlier row can belong to. That divides the sessions only
if both versions find the same ones.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from ..._dataclass import asdict, replace
from ..._time import iso
from ..duckdb.syntax import Syntax
from ..plan import Closing, Plan
from .handover import Handover, OldColumn, Span, Version
from .held_calls import calls
from .kept_stores import KeptStores
from .partial_windows import PartialWindows
from .store_graph import Session, StoreGraph, Writer, output_store
from .window_ends import WindowEnds

NEEDS_HISTORY = 'needs earlier rows, as a deduplication, a running total or a join does, and the edit changes it'


class Inexact(Exception):
    """An output cannot switch without losing state. The message continues a sentence that begins with its name."""


class OldVersions:
    """Call `keep` or `finish` for each output whose state is not dropped, and then `handover`.

    `newest` has each table's highest event time so far. Until `handover`, stores have their names in the running plan.
    """

    def __init__(
        self, syntax: Syntax, running: Handover, plan: Plan, stores: KeptStores, newest: Sequence[int | None]
    ) -> None:
        self._ends = WindowEnds(syntax)
        self._running = running
        self._plan = plan
        self._stores = stores
        self._newest = newest
        self._versions: list[Version] = []
        self._spans = {span.emitted: span for span in running.spans}
        self.partial = PartialWindows(self._ends, running, plan, stores, newest)

    def _pending(self, output: int) -> list[Version]:
        """The versions of an output that are still finishing after an earlier edit."""
        previous = self._stores.previous[output]
        return [replace(version, output=output) for version in self._running.versions if version.output == previous]

    def keep(self, output: int) -> str:
        """Lets the pending versions of an output continue. Returns their description, or '' if there are none."""
        pending = self._pending(output)
        self._versions += pending
        return self._description(pending[-1]) if pending else ''

    def _description(self, version: Version) -> str:
        verb = 'has given up' if self._running.has_given_up(version) else 'finishes'
        if not version.session:
            return f'the old query {verb} the windows that end by {iso(version.until)}; later ones are new'
        last = self._spans[version.session].until
        assert last is not None
        return f'the old query {verb} the sessions that begin by {iso(last)}; later ones are new'

    def finish(self, output: int) -> str:
        """Lets the running version of an output finish, and describes that. Raises Inexact."""
        stores = self._stores
        lost, gained = stores.differences(output)
        old_tables = stores.old.tables(stores.old_output(output), only_followed=True)
        if not stores.old.tables(stores.old_output(output)).isdisjoint(stores.tables.removed):
            raise Inexact('has state that depends on a source which the edit removes')
        new_tables = stores.new.tables(output_store(output), only_followed=True)
        tables = [table for table in sorted(old_tables | new_tables) if self._plan.inputs[table].is_timed]
        # With no rows so far, the checks must still hold for those that arrive before the switch.
        times = [time for table in tables if (time := self._newest[table]) is not None]
        old_sessions = stores.old.sessions(lost)
        new_sessions = stores.new.sessions(gained)
        if not (old_sessions or new_sessions):
            versions = [self._finish_windows(output, tables, max(times, default=0))]
        elif _is_one_session(old_sessions, lost) and _is_one_session(new_sessions, gained):
            sessions = old_sessions[0], new_sessions[0]
            versions = [*self._pending(output), self._finish_sessions(output, sessions, tables, times)]
        else:
            raise Inexact('has sessions, and the edit changes other state of it too')
        if not times:
            return ''
        self._versions += versions
        return self._description(versions[-1])

    def _finish_windows(self, output: int, tables: list[int], newest: int) -> Version:
        """The version that finishes the open windows, with the watermark at which it stops.

        If an earlier edit is still pending, its old version runs for longer, and the one that has emitted nothing yet
        is dropped.
        """
        stores = self._stores
        pending = self._pending(output)
        lost, gained = stores.differences(output)
        loses_only_windows = all(stores.old.window_bounds(store) for store in lost)
        gains_only_windows = all(store in self._plan.closings for store in gained)
        if not (loses_only_windows and gains_only_windows):
            raise Inexact(NEEDS_HISTORY)
        if any(version.session for version in pending):
            raise Inexact('is still finishing the sessions of an earlier edit')
        version = pending[0] if pending else self._version(output, tables)
        old = _windows(stores.old, version.store)
        new = _windows(stores.new, output_store(output))
        if not (old and new):
            raise Inexact('would switch between single rows and windows')
        start = max(newest, version.until) if pending else newest
        until = self._first_common_end([*old.values(), *new.values()], gained, start, newest)
        old_keys = self._open_keys(stores.old, old, until)
        new_keys = self._open_keys(stores.new, new, until)
        if old_keys.isdisjoint(new_keys):  # the new windows would not continue where the old ones stop
            end = self._end_before_longer(old, new, newest) if len(tables) == 1 else None
            if end is None:
                raise Inexact('would have windows of another length or offset, which repeat or skip some starts')
            until = end
        if until > version.until and self._running.has_given_up(version):
            raise Inexact('has given up the windows of an earlier edit, and would lose more until those have ended')
        return replace(version, until=until, tables=sorted({*tables, *version.tables}))

    def _first_common_end(self, bounds: list[list[str]], gained: Collection[str], start: int, newest: int) -> int:
        """The watermark from `start` on at which windows of both versions end, and no later new window lacks rows."""
        for store in sorted(gained):
            end = self._ends.last_partial_end(self._plan.closings[store], newest)
            if end is None:
                raise Inexact('has windows over a time that is not a simple function of the event time')
            start = max(start, end)
        until = self._ends.common_end(bounds, start)
        if until is None:
            raise Inexact('would have windows that never end together with the present ones')
        return until

    def _end_before_longer(self, old: Mapping[str, Sequence[str]], new: Collection[str], newest: int) -> int | None:
        """Where the old version stops if sliding windows become longer, or None.

        Each version must have one store of windows with one bound. The new store must begin empty, so that it skips the
        old starts.
        """
        bounds: list[str] = []
        for store_bounds in old.values():
            bounds += store_bounds
        closings: list[Closing] = []
        for store in new:
            closings += self._plan.closings.get(store, ())
        begins_empty = self._stores.carried.keys().isdisjoint(new)
        if len(bounds) != 1 or len(closings) != 1 or not begins_empty:
            return None
        return self._ends.end_before_longer(bounds[0], closings[0], newest)

    def _open_keys(self, graph: StoreGraph, windows: Mapping[str, Sequence[str]], time: int) -> set[str | None]:
        """The bounds of the first window that is open at a watermark. If windows feed others, only the last count."""
        earlier = set()
        for store in windows:
            earlier.update(graph.upstream(store))
        keys = set()
        for store in windows.keys() - earlier:
            keys.update(self._ends.values(windows[store], time))
        return keys

    def _finish_sessions(
        self, output: int, sessions: tuple[Session, Session], tables: list[int], times: Sequence[int]
    ) -> Version:
        """The version that finishes the open sessions. Also records the span of starts that it emits."""
        stores = self._stores
        old, new = sessions
        is_shared = old.extents in stores.origins.values() or new.extents in stores.origins
        if is_shared or stores.old_signatures.of_session(old) != stores.new_signatures.of_session(new):
            raise Inexact('would find other sessions, because their rows, key or gap change')
        if any(not version.session for version in self._pending(output)):
            raise Inexact('is still finishing the windows of an earlier edit')
        later = self.partial.whole_sessions(new)
        if later is None:
            raise Inexact('has sessions over a time that is not a simple function of the event time')
        if times:
            earlier = self._spans.get(old.emitted)
            after = earlier.after if earlier else None
            self._spans[old.emitted] = Span(old.held, old.extents, old.emitted, after, later.after, later.due, tables)
        return replace(self._version(output, tables), until=later.due, session=old.emitted)

    def _version(self, output: int, tables: list[int]) -> Version:
        """Describes an output of the running plan. The caller sets `until`."""
        plan = self._running.plan
        previous = self._stores.previous[output]
        assert previous is not None
        described = plan.each_output()[previous]
        types = plan.stores[-1].types
        places = plan.outputs[previous].positions if plan.outputs else range(len(types))
        shown = []
        for place, (name, kind) in zip(places, described.columns.items()):
            meaning = asdict(described.meanings[name]) if name in described.meanings else None
            shown.append(OldColumn(name, kind, meaning, place=place, stored_as=types[place]))
        time = None if described.time is None else places[described.time]
        return Version(output_store(previous), output, shown, time, until=0, tables=tables)

    def handover(self) -> tuple[Handover, dict[str, str]]:
        """The handover, and for each of its stores that starts with rows, the name in the running plan."""
        graph = self._stores.old
        carried = self._stores.carried
        # Maps names in the running plan to names in the combined one. If a store is carried twice, the first copy
        # counts. The old statements cannot read a store whose columns have changed.
        names = {origin: store for store, origin in reversed(carried.items()) if store not in self._stores.reshaped}
        own = self._own_stores(shared=names)
        roots = {version.store: f'version{number}' for number, version in enumerate(self._versions)}
        names.update(own)
        names.update(roots)

        versions = []
        for version in self._versions:
            versions.append(replace(version, store=names[version.store], session=names.get(version.session, '')))
        writers = [writer.renamed(names) for writer in graph.writers if writer.store in own or writer.store in roots]
        spans = [_renamed(span, names) for span in self._spans.values() if span.emitted in own]
        skips = [replace(skip, store=own[skip.store]) for skip in self._running.skips if skip.store in own]
        handover = Handover(
            plan=self._plan,
            versions=versions,
            spans=[*spans, *self.partial.spans],
            stores=[replace(graph.stores[store], name=name) for store, name in own.items()],
            writers=writers,
            reads=self._reads() if versions else (),
            needs_order=bool(versions) and (self._running.needs_order or self._running.plan.needs_order),
            functions=self._functions_called_by(writers),
            skips=[*skips, *self.partial.skips],
        )
        origins = dict(carried)
        for store, name in own.items():
            origins[name] = store
        return handover, origins

    def _own_stores(self, shared: Collection[str]) -> dict[str, str]:
        """A new name for each store that the versions need, apart from those that they share with the edited plan."""
        graph = self._stores.old
        needed = set()
        for version in self._versions:
            needed.update(graph.upstream(version.store, stops_at=shared))
        in_order = [store for store in graph.stores if store in needed]
        return {store: f'earlier{number}' for number, store in enumerate(in_order)}

    def _functions_called_by(self, writers: Sequence[Writer]) -> dict[str, str]:
        functions = {**self._running.functions, **self._running.plan.functions}
        called = {}
        for name, code in functions.items():
            if any(calls(writer.query, name) for writer in writers):
                called[name] = code
        return called

    def _reads(self) -> list[list[OldColumn]]:
        """For each table, the columns of the batches from which the versions get their rows."""
        graph = self._stores.old
        used = set()
        for version in self._versions:
            used.add(version.store)
            used.update(graph.upstream(version.store))
        reads = []
        for table, spec in enumerate(self._running.combined().inputs[: len(self._plan.inputs)]):
            names: list[str] = []
            for writer in graph.writers:
                if writer.table == table and writer.store in used:
                    names += writer.columns
            read = []
            for name in dict.fromkeys(names):
                meaning = asdict(spec.meanings[name]) if name in spec.meanings else None
                read.append(OldColumn(name, spec.columns[name], meaning, name in spec.inferred))
            reads.append(read)
        return reads


def _is_one_session(sessions: Sequence[Session], stores: Collection[str]) -> bool:
    """Whether `stores` are the state of a single session operator, and nothing else."""
    return len(sessions) == 1 and set(stores) - {sessions[0].held} == {sessions[0].extents}


def _windows(graph: StoreGraph, store: str) -> dict[str, list[str]]:
    """The bounds of each store of windows on the way to a store."""
    upstream = sorted(graph.upstream(store, only_followed=True))
    return {name: bounds for name in upstream if (bounds := graph.window_bounds(name))}


def _renamed(span: Span, names: Mapping[str, str]) -> Span:
    return replace(span, held=names[span.held], extents=names[span.extents], emitted=names[span.emitted])
