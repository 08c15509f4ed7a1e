"""Collects the versions of outputs that must finish their windows or sessions, and builds the `Handover`.

A session has no end that is known in advance. The running version finishes those that begin at most a gap after the
newest row, and the new version emits the later ones, which no earlier row can belong to. That divides the sessions only
if both versions find the same ones.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, replace

from ..._time import iso
from ..duckdb.syntax import Syntax
from ..plan import Plan
from .handover import Handover, OldColumn, Span, Version
from .kept_stores import KeptStores
from .partial_windows import PartialWindows
from .store_graph import Session, StoreGraph, output_store
from .window_ends import WindowEnds

_NEEDS_HISTORY = 'needs earlier rows, as a deduplication, a running total or a join does, and the edit changes it'


class Inexact(Exception):
    """An output cannot switch without losing state. The message continues a sentence that begins with its name."""


class OldVersions:
    """Until `handover`, versions and spans have the names of the running plan."""

    def __init__(
        self, syntax: Syntax, running: Handover, plan: Plan, stores: KeptStores, newest: Sequence[int | None]
    ) -> None:
        self._ends = WindowEnds(syntax)
        self._running, self._plan, self._stores, self._newest = running, plan, stores, newest
        self._versions: list[Version] = []
        self._spans = {span.emitted: span for span in running.spans}
        self.partial = PartialWindows(self._ends, running, plan, stores, newest)

    def _pending(self, output: int) -> list[Version]:
        return [version for version in self._running.versions if version.output == output]

    def keep(self, output: int) -> str:
        """An earlier edit of the output continues as it is. Describes it, if there is one."""
        pending = self._pending(output)
        self._versions += pending
        return self._description(pending[-1]) if pending else ''

    def _description(self, version: Version) -> str:
        if not version.session:
            return f'the old query finishes the windows that end by {iso(version.until)}; later ones are new'
        last = self._spans[version.session].until
        assert last is not None
        return f'the old query finishes the sessions that begin by {iso(last)}; later ones are new'

    def finish(self, output: int) -> str:
        """Lets the running version of an output finish, and describes that. Raises Inexact."""
        stores = self._stores
        lost, gained = stores.differences(output)
        tables = sorted(stores.old.tables(output_store(output), True) | stores.new.tables(output_store(output), True))
        tables = [table for table in tables if self._plan.inputs[table].is_timed]
        # With no rows so far, the checks must still hold for those that arrive before the switch.
        times = [time for table in tables if (time := self._newest[table]) is not None]
        old_sessions, new_sessions = stores.old.sessions(lost), stores.new.sessions(gained)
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
        """If an earlier edit is still pending, the version before it continues, and the one between is dropped."""
        stores, pending = self._stores, self._pending(output)
        lost, gained = stores.differences(output)
        if not all(map(stores.old.window_bounds, lost)) or not all(store in self._plan.closings for store in gained):
            raise Inexact(_NEEDS_HISTORY)
        if any(version.session for version in pending):
            raise Inexact('is still finishing the sessions of an earlier edit')
        version = pending[0] if pending else self._version(output, tables)
        old, new = _windows(stores.old, version.store), _windows(stores.new, output_store(output))
        if not (old and new):
            raise Inexact('would switch between single rows and windows')
        start = max(newest, version.until) if pending else newest
        for store in sorted(gained):
            end = self._ends.last_partial_end(self._plan.closings[store], newest)
            if end is None:
                raise Inexact('has windows over a time that is not a simple function of the event time')
            start = max(start, end)
        until = self._ends.common_end([*old.values(), *new.values()], start)
        if until is None:
            raise Inexact('would have windows that never end together with the present ones')
        if self._open_keys(stores.old, old, until).isdisjoint(self._open_keys(stores.new, new, until)):
            until = self._end_before_longer(old, new, newest) if len(tables) == 1 else None
        if until is None:
            raise Inexact('would have windows of another length or offset, which repeat or skip some starts')
        return replace(version, until=until, tables=sorted({*tables, *version.tables}))

    def _end_before_longer(self, old: Mapping[str, Sequence[str]], new: Collection[str], newest: int) -> int | None:
        """For a single operator with a single bound. Its store must begin empty, so that it skips the old starts."""
        bounds = [bound for own in old.values() for bound in own]
        closings = [closing for store in new for closing in self._plan.closings.get(store, ())]
        if len(bounds) != 1 or len(closings) != 1 or any(store in self._stores.carried for store in new):
            return None
        return self._ends.end_before_longer(bounds[0], closings[0], newest)

    def _open_keys(self, graph: StoreGraph, windows: Mapping[str, Sequence[str]], time: int) -> set[str | None]:
        """The bounds of the first window that is still open at a time, in the last operators."""
        earlier = {name for store in windows for name in graph.upstream(store)}
        return {value for store in windows.keys() - earlier for value in self._ends.values(windows[store], time)}

    def _finish_sessions(
        self, output: int, sessions: tuple[Session, Session], tables: list[int], times: Sequence[int]
    ) -> Version:
        stores, (old, new) = self._stores, sessions
        is_shared = old.held in stores.origins.values() or new.held in stores.origins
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
        plan = self._running.plan
        described, types = plan.each_output()[output], plan.stores[-1].types
        places = plan.outputs[output].positions if plan.outputs else range(len(types))
        shown = []
        for place, (name, kind) in zip(places, described.columns.items()):
            meaning = asdict(described.meanings[name]) if name in described.meanings else None
            shown.append(OldColumn(name, kind, meaning, place=place, stored_as=types[place]))
        time = None if described.time is None else places[described.time]
        return Version(output_store(output), output, shown, time, 0, tables)

    def handover(self) -> tuple[Handover, dict[str, str]]:
        """Also returns, for each of its stores that starts with rows, the name in the running plan."""
        graph, carried = self._stores.old, self._stores.carried
        names = {origin: store for store, origin in reversed(carried.items())}
        needed = {name for version in self._versions for name in graph.upstream(version.store, names)}
        in_order = [store for store in graph.stores if store in needed]
        own = {store: f'earlier{number}' for number, store in enumerate(in_order)}
        roots = {version.store: f'version{number}' for number, version in enumerate(self._versions)}
        names.update({**own, **roots})
        writers = [writer.renamed(names) for writer in graph.writers if writer.store in own or writer.store in roots]
        spans = [_renamed(span, names) for span in self._spans.values() if span.emitted in own]
        skips = [replace(skip, store=own[skip.store]) for skip in self._running.skips if skip.store in own]
        versions = [replace(one, store=names[one.store], session=names.get(one.session, '')) for one in self._versions]
        functions = {**self._running.functions, **self._running.plan.functions}
        called = {name: code for name, code in functions.items() if any(_calls(one.query, name) for one in writers)}
        handover = Handover(
            self._plan,
            versions,
            [*spans, *self.partial.spans],
            [replace(graph.stores[store], name=name) for store, name in own.items()],
            writers,
            self._reads() if versions else (),
            bool(versions) and (self._running.needs_order or self._running.plan.needs_order),
            called,
            [*skips, *self.partial.skips],
        )
        return handover, {**carried, **{name: store for store, name in own.items()}}

    def _reads(self) -> list[list[OldColumn]]:
        """For each table, the columns of the batches from which the versions get their rows."""
        graph, running = self._stores.old, self._running.combined()
        used = {name for version in self._versions for name in (version.store, *graph.upstream(version.store))}
        reads = []
        for table, spec in enumerate(running.inputs):
            writers = (writer for writer in graph.writers if writer.table == table and writer.store in used)
            names = dict.fromkeys(name for writer in writers for name in writer.columns)
            meanings = {name: asdict(meaning) for name, meaning in spec.meanings.items()}
            read = (OldColumn(name, spec.columns[name], meanings.get(name), name in spec.inferred) for name in names)
            reads.append(list(read))
        return reads


def _calls(query: str, function: str) -> bool:
    return re.search(rf'\b{re.escape(function)}"?\(', query, re.IGNORECASE) is not None


def _is_one_session(sessions: Sequence[Session], stores: Collection[str]) -> bool:
    return len(sessions) == 1 and set(stores) == {sessions[0].held, sessions[0].extents}


def _windows(graph: StoreGraph, store: str) -> dict[str, list[str]]:
    """The bounds of each store of windows on the way to a store."""
    upstream = sorted(graph.upstream(store, only_followed=True))
    return {name: bounds for name in upstream if (bounds := graph.window_bounds(name))}


def _renamed(span: Span, names: Mapping[str, str]) -> Span:
    return replace(span, held=names[span.held], extents=names[span.extents], emitted=names[span.emitted])
