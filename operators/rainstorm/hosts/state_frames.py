"""Handles the frames that move the state of an open part: restoring it, snapshots, and releasing slots."""

from __future__ import annotations

from .planning import Planning

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

    from ..graph.graph import Graph
    from ..runtime.builder import Builder
    from ..runtime.context import Context
    from ..runtime.runner import Runner
    from ..state.codec import Codec
    from ..state.store import Changes
    from .migration import Migration
    from .protocols import Connection, Head


class StateFrames(Planning):
    # `Worker.on_open` sets these.
    built: Builder
    codec: Codec
    context: Context
    runner: Runner
    _migration: Migration

    def __init__(self, graph: Graph, connection: Connection) -> None:
        super().__init__(graph, connection)
        self._is_restoring = False
        self._snapshot: Iterator[tuple[bytes, Head]] | None = None
        self._leaving: Iterator[tuple[int, Changes]] | None = None

    def on_restore(self, _: Head, data: bytes) -> None:
        self._is_restoring = True
        self._migration.apply(self.codec.decode(data, self._migration.can_skip))
        self._relieve()

    def _relieve(self) -> None:
        """Spills what takes too much memory. All changes must have been logged."""
        self.context.store.relieve()
        for clock in self.built.histories:
            clock.history.relieve()
        for sorter in self.built.sorters:
            sorter.blocks.relieve()

    def finish_restore(self) -> None:
        self._is_restoring = False
        self._migration.finish()

    def on_confirm(self, head: Head, _: bytes) -> None:
        if head.get('last'):
            self.finish_restore()
            self.runner.refresh()
        self.connection.write('confirmed')

    def on_snapshot(self, head: Head, _: bytes) -> None:
        is_sorting = any(sorter.is_finished and sorter.is_active for sorter in self.built.sorters)
        # A snapshot of the input that is being sorted would only repeat its changelog.
        if self._snapshot is None and (is_sorting or self.codec.is_compact(self.context.store)):
            self.connection.write('snapshot', postponed=True)
            return
        self._snapshot = self._snapshot or self.codec.snapshot(self.context.store, head.get('extend', False))
        data, members = next(self._snapshot, (b'', {}))
        if not data:
            self._snapshot = None
        self.connection.write('snapshot', data, **members)

    def on_release(self, head: Head, _: bytes) -> None:
        store = self.context.store
        self._leaving = self._leaving or self.built.release(head['shares'], self._slot_of)
        share, states = next(self._leaving, (0, {}))
        if not states:
            self._leaving = None
        changes = self.codec.encode_logged(store.changes())
        self.connection.write('released', self.codec.encode_moved(states) + changes, share=share, state=len(changes))

    def _slot_of(self, key: Any) -> int:
        return self.codec.slot_of(self.built.routed(key))
