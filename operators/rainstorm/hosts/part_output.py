"""Collects the output of a part between two answers to the engine. native-proto/batch.md has the layout."""

from __future__ import annotations

from .._traits import traits_by_kind
from ..graph.planner import Part

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from ..graph.nodes import Node, Sink
    from ..runtime.builder import Builder
    from ..runtime.context import Context
    from ..runtime.sinks import LineSink

# Results are sent in frames of about this size at the end of the input.
LAST_PART_BYTES = 1 << 20


class PartOutput:
    """`head` is that of the `open` frame."""

    def __init__(self, head: dict[str, Any], line_sink: type[LineSink]) -> None:
        self.on_full: Callable[[], None] | None = None  # called when a sink has results for a whole frame
        self._line_sink = line_sink
        self._feeds: dict[str, dict[str, Any]] = head.get('sinks', {})
        self._lines: dict[Node, list[bytes]] = {}  # by sink, the results that have not been sent
        self._results: dict[Node, int] = {}

    def sink(self, context: Context, node: Sink) -> LineSink:
        def write(number: int, lines: bytes) -> None:
            self._lines.setdefault(node, []).append(lines)
            self._results[node] = self._results.get(node, 0) + number
            if self.on_full and sum(map(len, self._lines[node])) >= LAST_PART_BYTES:
                self.on_full()

        sink = self._line_sink(context, node, write)
        if feed := self._feeds.get(context.graph.names[node]):
            sink.key, sink.has_controls, sink.is_forwarded = feed['key'], feed['controls'], feed['forwarded']
            sink.is_typed, sink.keeps_infinity = feed['typed'], feed.get('infinite', False)
            sink.is_bag = feed.get('isBag', False)
            sink.required = feed.get('required', ())
            sink.declared_only, sink.reads_floats = feed.get('declaredOnly'), feed.get('readsFloats', False)
            sink.encoding = feed.get('encoding', '')
            sink.partition_by = feed.get('partitionBy', ())
            sink.connectors = traits_by_kind(feed)
            if feed.get('upserts'):
                sink.keep_groups_apart()
        return sink

    def take(self, built: Builder) -> tuple[list[bytes], dict[str, Any]]:
        """The output since the last call, in sections if the part has several outputs or feeds another part."""
        sections: list[tuple[int, int, int, list[bytes]]] = []
        for index, output in enumerate(built.part.outputs):
            if isinstance(output, Part):
                port = built.ports[output.name]
                sections += [(index, task, port.counts.pop(task), sent) for task, sent in port.messages.items()]
                port.messages = {}
            elif output in self._lines:
                sections.append((index, 0, self._results.pop(output), self._lines.pop(output)))
        data: list[bytes] = []
        for index, task, number, lines in sections:
            if built.has_sections:
                data.append(b'%d %d %d %d\n' % (index, task, number, sum(map(len, lines))))
            data += lines
        return data, {'results': sum(section[2] for section in sections)}
