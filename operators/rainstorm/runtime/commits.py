"""Marks the points at which sinks in one database commit together; src/job/commit-groups.ts has the design.

1. A mark needs all of them at the same source transaction: none is open, and each of their queries has flushed.
2. Once one of those queries has flushed, the others follow as soon as they can.
3. Nothing here is stored. A new process marks every sink, and delivery passes over a mark inside a transaction.
"""

from __future__ import annotations

from .sinks import LineSink

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from .builder import Builder
    from .query.step import QueryOperator

_MARK = b'\xffC'


class CommitGroup:
    """`sinks` are by their number in the job. The lowest is the lead."""

    def __init__(self, built: Builder, sinks: Mapping[int, LineSink]) -> None:
        upstream = {node for sink in sinks.values() for node in built.graph.upstream(sink.node)}
        (_, self._lead), *self._others = sorted(sinks.items())
        revision = built.context.transactions[built.graph.names[self._lead.node]].get('revision')
        self._suffix = b';%d' % revision if revision else b''
        self._inputs = {index for index, one in enumerate(built.context.inputs) if one.source in upstream}
        self._open: set[int] = set()
        self._queries: Sequence[QueryOperator] = [one for one in built.queries if one.node in upstream]
        self._marked_flushes = 0

    def notify(self, index: int, transaction: str) -> None:
        if transaction == 'end':
            self._open.discard(index)
        elif index in self._inputs:
            self._open.add(index)

    @property
    def _flushes(self) -> int:
        return sum(query.flushes for query in self._queries)

    def hurries(self, query: QueryOperator) -> bool:
        """Whether `query` must not postpone its flush (2)."""
        return query in self._queries and self._flushes > self._marked_flushes

    @property
    def is_overdue(self) -> bool:
        """Whether the batches so far should be answered now, because the next one may open a transaction."""
        if self._open:
            return False
        return self._flushes > self._marked_flushes if self._queries else self._has_news

    @property
    def _has_news(self) -> bool:
        return self._lead.is_unmarked or any(sink.is_unmarked for _, sink in self._others)

    def mark(self, is_last: bool) -> None:
        """Call this after a whole batch, and with `is_last` after the last results."""
        if not is_last and (self._open or not all(query.is_current for query in self._queries)):  # (1)
            return
        self._marked_flushes = self._flushes
        if not self._has_news:
            return
        named = [(number, sink) for number, sink in self._others if sink.is_unmarked]
        for _, sink in named:
            _write(sink, self._suffix)
        _write(self._lead, b','.join(b'%d' % number for number, _ in named) + self._suffix)


def _write(sink: LineSink, text: bytes) -> None:
    sink.write(1, b'%s%s\n' % (_MARK, text))
    sink.is_unmarked = False


def commit_groups(built: Builder) -> list[CommitGroup]:
    groups: dict[int, dict[int, LineSink]] = {}
    for sink in built.operators:
        if isinstance(sink, LineSink):
            terms = built.context.transactions.get(built.graph.names[sink.node], {})
            if 'committedBy' in terms:
                groups.setdefault(terms['committedBy'], {})[terms['number']] = sink
    return [CommitGroup(built, sinks) for sinks in groups.values()]
