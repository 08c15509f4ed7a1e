"""Handles the frames that prepare a worker (`worker.py`) for its task: it opens the part, and checks stored state."""

from __future__ import annotations

from _weakref import ref
from functools import partial

from .._bytecode import kept_bytecode
from .._traits import traits_by_kind
from .._waiting import waiting
from ..graph.aggregate import Aggregate
from ..runtime.deadline import DeadlinePause
from ..runtime.runner import Runner
from ..runtime.sinks import LineSink
from ..state.codec import Codec
from ..upgrade.stages import stage_opener
from ..variables.watch import Watch
from .answering import Answering
from .combining import Combination
from .letters import Letters
from .migration import Migration
from .opening import open_part
from .part_output import PartOutput
from .source_readers import SourceReaders
from .state_guard import StateGuard
from .table_clocks import keep_stored_clocks

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..graph.graph import Graph
    from ..graph.nodes import Sink
    from ..runtime.builder import Builder
    from ..runtime.context import Context
    from ..runtime.operator import Operator
    from ..state.store import Store
    from .protocols import Connection, Head


class PartSetup(Answering):
    line_sink = LineSink
    returns_results = False  # as in `Context`

    def __init__(self, graph: Graph, connection: Connection) -> None:
        super().__init__(graph, connection)
        self.may_continue = False  # the outputs are complete, and this process is to run the code after `run()`
        self.store: Store | None = None
        self.pause = DeadlinePause()
        self._has_user_code = True
        self._is_scheduled = False  # the next run continues the state, so no input ends

    def on_open(self, head: Head, _: bytes) -> None:
        self.pause.write = self.connection.write if head.get('mayPause') else None
        self.pause.set(True)
        graph = self.graph
        self.codec = Codec()
        self._use_views(head)
        if graph.fusions:
            graph.fusions.use(head.get('queries', ()))
        keep_stored_clocks(graph, head.get('queries', {}))
        self._unsent = PartOutput(head, self.line_sink)
        if open_stage := stage_opener(head):
            builder, self.codec = open_stage(graph, head, self._failed, self._unsent.sink)
        else:
            builder = self._open_part(head)
        self.built = builder
        self._is_scheduled = 'scheduled' in head
        self.context = builder.context
        self.context.returns_results = self.returns_results
        self.context.unhurried = waiting.unhurried = self.pause
        waiting.report = partial(_report_outage, self.connection)
        has_functions = any(query.node.python_functions for query in builder.queries)
        self._has_user_code = not builder.queries or has_functions or bool(graph.user_steps())
        self.store = store = self.context.store
        opened = [given or {} for given in head.get('inputs', [head])]
        self._unread = {index for index, given in enumerate(head.get('inputs', ())) if given is None}
        self._readers = SourceReaders(opened, self.context.inputs, self.graph)
        formats = self._readers.formats
        self._delimiters = {index: form['delimiter'] for index, form in enumerate(formats) if 'delimiter' in form}
        self.watch = self.context.watch = Watch(fn for node in builder.part.nodes for fn in node.functions())
        self._guard = StateGuard(graph, self.watch)
        keeping = {node.label for node in graph.steps if isinstance(node, Aggregate) and node.has_windows}
        self._letters = Letters(self.context, keeping)
        self.runner = Runner(builder)
        for clock in builder.histories:
            clock.paused_inputs = self._paused_inputs
        sinks = [traits for feed in head.get('sinks', {}).values() for traits in traits_by_kind(feed).values()]
        is_scanning = builder.scanner is not None
        self._combination = Combination(
            is_allowed=is_scanning or (bool(builder.queries) and not graph.user_steps()),
            may_absorb=bool(builder.queries) and _has_steps_only_after_queries(graph),
            is_scanning=is_scanning,
            memory=head.get('spill', {}).get('memory'),
            feeds_server=any(traits.holds == 'rows' and not traits.is_local for traits in sinks),
        )
        sorts = any(sorter.sorts for sorter in builder.sorters)
        self.context.commits_parts = store.is_logged and bool(builder.queries or builder.histories or sorts)
        self.context.commits_parts |= store.is_logged and graph.has_table
        self._migration = Migration(self.runner)

    def _open_part(self, head: Head) -> Builder:
        builder = open_part(self.graph, head, self._failed, self._sink)
        context = builder.context
        context.can_retry = True
        context.undo = head.get('undo')
        if context.store.is_logged and 'spill' in head:
            context.store.limit_memory(head['spill'])
            context.store.folder = head['spill']['folder']
        return builder

    def _sink(self, context: Context, node: Sink) -> Operator:
        return self._unsent.sink(context, node)

    def on_pin(self, head: Head, _: bytes) -> None:
        with kept_bytecode():
            from .late_imports import PinnedModules

        this = ref(self)

        def is_at_work() -> bool:
            worker = this()
            return worker is not None and not worker.may_continue

        PinnedModules(head['modules'], self.connection).watch(is_at_work)

    def on_memory(self, head: Head, _: bytes) -> None:
        if self.context.store.memory is not None:
            self.context.store.limit_memory(head)

    def on_read(self, head: Head, _: bytes) -> None:
        from .functions import serve_source_function

        serve_source_function(self.graph, self.connection, head)

    def on_connect(self, head: Head, _: bytes) -> None:
        from .functions import serve_sink_function

        serve_sink_function(self.graph, self.connection, head)

    def on_check(self, head: Head, data: bytes) -> None:
        if 'open' in head:
            self.on_open(head['open'], b'')
        start = 0
        for size in head['sizes']:
            self.on_restore(head, data[start : start + size])
            start += size
        if head.get('last'):
            from .missing_fields import check_fields

            self.finish_restore()
            self._migration.check_inputs()
            check_fields(self.built.operators)
        reports = []
        for query in self.built.queries if head.get('last') else ():
            if report := query.report_change(bool(head.get('reportsEdits'))):
                reports.append(report)
        members: Head = {'edits': reports} if reports else {}
        self.connection.write('checked', b'', **members)


def _report_outage(connection: Connection, outage: dict[str, str] | None) -> None:
    connection.write('waiting', outage=outage)


def _has_steps_only_after_queries(graph: Graph) -> bool:
    for node in graph.nodes:
        if node.steps() and not any(earlier.kind == 'sql' for earlier in graph.upstream(node)):
            return False
    return True
