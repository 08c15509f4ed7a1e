"""Turns the nodes of one part into connected operators, fusing as many steps as possible into each loop.

A job's graph is cut into *parts* that run in different tasks. A *node* is a step as the user wrote it, an *operator*
runs one or more nodes, and a *side* is the number of a node's input. The builder walks from each source along its
consumers. It collects consecutive filters and transforms in a `run`, which becomes one loop, a `Mapping`.

A loop ends where one record may become several, where a list is needed, where the stream forks, and at a step with
state. Modules are imported when a graph needs them, because a short run waits for each.
"""

from __future__ import annotations

from .._code_cache import Bundle
from .._steps import Batch, Filter, Spread, Transform
from ..graph.aggregate import Aggregate
from ..graph.calls import Calls
from ..graph.frames import FrameBatch
from ..graph.keyed import MAIN, OTHER, Join, Process, Unique
from ..graph.nodes import Map, Node, Sink, Source, Union
from ..graph.planner import Part, can_pause, last_before_gates
from ..graph.query import QueryOutput, TableClock
from ..graph.routes import Route, depends_on_order, routes_of
from ..graph.time import Late, Timed
from .chunk import NEVER
from .fused import Mapping
from .operator import Operator, StatefulOperator
from .part_edges import PartEdges
from .sinks import Entry, LineSink

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from ..graph.fed_clocks import FedClock
    from .aggregation import Aggregation
    from .chunk import Chunk
    from .clock import Clock
    from .context import Context
    from .frames import FrameBatches
    from .gate import Gate
    from .history_clock import HistoryClock
    from .input_sorter import InputSorter
    from .merge import Merge
    from .mirror import Transactions
    from .query.scanner import Scanner
    from .query.step import QueryOperator
    from .relayed_clock import RelayedClock
    from .reloaded_join import ReloadedJoin, TableVersions
    from .tables.operators import TableOperators
    from .waypoints import Waypoint


class Builder(PartEdges):
    """`sink` makes the operator of a sink. The operators are listed with producers before their consumers."""

    def __init__(self, context: Context, parts: list[Part], part: Part, sink: Callable[[Sink], Operator]) -> None:
        super().__init__(context, parts, part)
        self._sink = sink
        self.entries: dict[Node, Entry] = {}
        self.frame_readers: dict[Node | None, FrameBatches] = {}  # by the source whose text they parse
        self.clocks: list[Clock] = []
        self.histories: list[HistoryClock] = []  # some of the clocks
        self.sorters: list[InputSorter] = []  # of the clocks
        self.relayed_clock: RelayedClock | None = None  # one of the clocks
        self.tables: list[TableVersions] = []
        self.transactions: list[Transactions] = []
        self.queries: list[QueryOperator] = []
        self.row_steps: TableOperators | None = None  # if the part has a table or a cached step
        self.scanner: Scanner | None = None  # the only query of a scanning part
        self.generations: dict[str, ReloadedJoin] = {}  # by the edge on which they learn of a new generation
        self.has_sections = len(part.outputs) > 1 or isinstance(part.outputs[0], Part)
        self.has_hints = True  # the engine understands pausing and watermark reports
        self.gates: dict[Node | None, Gate] = {}  # by source
        gated = last_before_gates(self.graph) if part.mode == 'replicated' else {}
        self._ungated = {last: source for source, last in gated.items()}
        self._made: dict[Node, Operator] = {}
        self._waypoints: list[Waypoint] = []
        self._aggregations: dict[Node, Aggregation] = {}

    def build(self) -> None:
        for node in self.part.nodes:
            if isinstance(node, Source):
                producers = [index for index, given in enumerate(self.context.inputs) if given.source is node]
                self.entries[node] = Entry(self.context, node, producers)
                self._follow(self._add(self.entries[node]), node)
            for side, upstream in enumerate(node.inputs):
                if self._part_of[upstream] is not self.part:
                    is_prepared = node.is_keyed or self._fed_clock(node) is not None
                    self._attach(self._add(self.inlet(upstream, node, side)), upstream, [], node, side, is_prepared)
        self._connect_waypoints()
        for join in self.generations.values():
            join.inlet = self.inlets[self._edge(join.node, MAIN)]
        self.operators.sort(key=lambda operator: operator.node.number)
        self.queries.sort(key=lambda operator: operator.node.number)
        names: set[str] = set()
        for operator in self.operators:
            while operator.name in names:
                operator.name += "'"
            names.add(operator.name)

    @property
    def sorting(self) -> list[Clock | Merge]:
        """The operators in whose buffers records wait for a watermark."""
        from .merge import Merge

        return [*self.clocks, *(operator for operator in self.operators if isinstance(operator, Merge))]

    @property
    def windows(self) -> list[StatefulOperator]:
        """The steps whose results wait for a watermark."""
        stateful = [operator for operator in self.operators if isinstance(operator, StatefulOperator)]
        return [operator for operator in stateful if _awaits_watermark(operator.node)]

    def _add(self, operator: Operator, upstream: Operator | None = None, side: int = 0) -> Operator:
        if operator not in self.operators:
            self.operators.append(operator)
        if upstream is not None:
            upstream.connect(operator, side)
        return operator

    def _follow(self, operator: Operator, node: Node) -> None:
        """Connect the consumers of `node`, whose output `operator` emits."""
        consumers = [(reader, side) for reader, side in self.graph.consumers[node] if not isinstance(reader, Late)]
        operator.keeps_times = self._needs_times(node)
        operator.output_of = node
        if isinstance(operator, Entry) and len(consumers) > 1:  # rows must exist before they can be shared
            operator = self._mapping(operator, node, [])
        if len(consumers) > 1:
            operator = self._gated(operator, node)
        for consumer, side in consumers:
            self._attach(operator, node, [], consumer, side, self._receiver(node) is consumer)

    def _gated(self, operator: Operator, node: Node) -> Operator:
        """Appends a gate, where records can wait, if one belongs after `node`. Returns the last operator."""
        if node not in self._ungated:
            return operator
        from .gate import Gate

        gate = self.gates[self._ungated.pop(node)] = Gate(self.context, node)
        return self._add(gate, operator)

    def _attach(
        self, operator: Operator, start: Node, run: list[Map], node: Node, side: int, is_prepared: bool = False
    ) -> None:
        """`operator` emits the output of `start`, which is to pass through `run` and then enter `node`.

        `is_prepared` means that another part has already computed the keys, or the event times.
        """
        is_local = self._part_of[node] is self.part
        if is_local and isinstance(node, Map) and isinstance(node.step, (Filter, Transform, Spread)):
            run = [*run, node]
            if not isinstance(node.step, Spread) and len(self.graph.consumers[node]) == 1:
                self._attach(operator, start, run, *self.graph.consumers[node][0])
            else:
                self._follow(self._mapping(operator, start, run), node)
            return
        if is_local and isinstance(node, Aggregate) and not (node.gap or node.ttl or node.size):
            if node.inputs[0] in self._ungated:
                mapping = self._mapping(operator, start, run)
                mapping.discards = False
                operator = self._gated(mapping, node.inputs[0])
                run = []
            self._aggregation(operator, node, run)
            return
        operator = self._end_loop(operator, start, run, node, side, is_prepared)
        operator = self._gated(operator, node.inputs[side])
        if self._is_reloaded(node, side) and self._part_of[start] is self.part:
            from .reloaded_join import TableVersions

            self.tables.append(TableVersions(self.context, node.inputs[side], node))
            operator = self._add(self.tables[-1], operator)
        if not is_local and (clock := self._fed_clock(node)):
            self._feed_clock(operator, clock)
        elif not is_local:
            self._send_to_other_part(operator, node, side)
        elif node in self._made:
            self._add(self._made[node], operator, side)
        else:
            made = self._add(self._operator(node), operator, side)
            self._made[node] = made
            if isinstance(made, StatefulOperator):
                made.is_ranked = self._is_ranked(node)
            self._follow(made, node)

    def _end_loop(
        self, operator: Operator, start: Node, run: list[Map], node: Node, side: int, is_prepared: bool
    ) -> Operator:
        """Adds the loop for `run`, which also computes the keys or event times of `node`, unless it has no work."""
        is_local = self._part_of[node] is self.part
        needs_keys = bool(node.keys) and not is_prepared and (is_local or node.is_keyed)
        reads_times = not is_prepared if is_local else self._fed_clock(node) is not None
        needs_events = reads_times and isinstance(node, Timed) and not isinstance(node, TableClock)
        if not (run or needs_keys or needs_events or isinstance(operator, Entry)):
            return operator
        mapping = self._mapping(operator, start, run)
        mapping.discards = not isinstance(node, (Aggregate, Timed))
        # Any result of a transform may turn out to have no JSON form, and must then be traced to its source record.
        only_filters = isinstance(operator, Entry) and all(isinstance(fused.step, Filter) for fused in run)
        mapping.is_traced = not (only_filters and isinstance(node, Sink))
        if needs_keys:
            mapping.target = node
            mapping.key = node.keys[side]
            mapping.check_key = hash if is_local else self.check_key()
        elif isinstance(node, Timed) and needs_events:
            mapping.target = node.readers[0] if node.is_hidden else node
            mapping.timed = node
        return mapping

    def _send_to_other_part(self, operator: Operator, node: Node, side: int) -> None:
        outlet = self.outlet(node.inputs[side], node, side)
        if side == MAIN and self._is_reloaded(node, OTHER) and self._part_of[node].mode == 'keyed':
            from .reloaded_join import GenerationSender

            sender = GenerationSender(self.context, self.outlets[-1], self._generation_edge(node))
            operator = self._add(sender, operator)
        self._add(outlet, operator)

    def _feed_clock(self, operator: Operator, clock: FedClock) -> None:
        """The keys come after the feed, because the time of a record counts even if its key fails."""
        feed, outlet = self.feed(clock)
        operator = self._add(feed, operator)
        if clock.aggregate is not None:
            operator = self._end_loop(operator, clock.node, [], clock.aggregate, 0, False)
            operator.keeps_times = True
        self._add(outlet, operator)

    def _mapping(self, operator: Operator, start: Node, run: list[Map]) -> Mapping:
        mapping = Mapping(self.context, run, start)
        mapping.keeps_times = self._needs_times(run[-1] if run else start)
        self._add(mapping, operator)
        return mapping

    def _aggregation(self, operator: Operator, node: Aggregate, run: list[Map]) -> None:
        """Fuses `run` into the aggregate's own loop. A running aggregate also takes the steps from it to a sink."""
        from .aggregation import Aggregation

        after: list[Map] = []
        following = self.graph.sole_consumer(node)
        while isinstance(following, Map) and isinstance(following.step, (Filter, Transform)):
            after.append(following)
            following = self.graph.sole_consumer(following)
        if not node.is_running or not isinstance(following, Sink):
            after = []
        aggregation = Aggregation(self.context, node, run, after)
        aggregation.is_ranked = self._is_ranked(node)
        self._aggregations[node] = aggregation
        self._follow(self._add(aggregation, operator), after[-1] if after else node)

    def _operator(self, node: Node) -> Operator:
        context = self.context
        if isinstance(node, Sink):
            return self._sink_of(node)
        if node.traces_rows:
            from .tables.operators import TableOperators

            self.row_steps = self.row_steps or TableOperators(context)
            return self.row_steps.make(node, self.queries)
        if isinstance(node, Map) and isinstance(node.step, Batch):
            return self._batches(node, node.step)
        if isinstance(node, Map) and isinstance(node.step, Calls):
            from .calls import CallsOperator

            return CallsOperator(context, node, node.step)
        if isinstance(node, Timed):
            return self._clock(node)
        if isinstance(node, QueryOutput):
            return Operator(context, node)  # the query passes its results to the consumers of this one
        if node.kind == 'sql':
            with Bundle('stored-query'):  # a process that has compiled the query has imported it already
                from .query.step import QueryOperator

            self.queries.append(QueryOperator(context, node))  # type: ignore[arg-type]
            return self.queries[-1]
        if isinstance(node, Aggregate) and node.size:
            from .count_windows import CountWindows

            return CountWindows(context, node)
        if isinstance(node, Aggregate):
            from .sessions import Sessions

            return Sessions(context, node)
        if isinstance(node, (Process, Unique)):
            from .process import ProcessOperator, UniqueOperator

            return ProcessOperator(context, node) if isinstance(node, Process) else UniqueOperator(context, node)
        return self._merge(node)

    def _batches(self, node: Map, step: Batch) -> Operator:
        from ..variables.watch import Watch
        from .batches import Batches

        context = self.context
        context.watch = context.watch or Watch(fn for other in self.part.nodes for fn in other.functions())
        if not isinstance(step, FrameBatch):
            return Batches(context, node, step, context.watch)
        from .frames import FrameBatches

        frames = FrameBatches(context, node, step, context.watch)
        # As the only reader of a source, it can parse the text straight into a data frame.
        upstream = node.inputs[0]
        source = upstream.inputs[0] if isinstance(upstream, Map) and upstream.is_hidden else upstream
        if isinstance(source, Source) and source.form.kind != 'lines' and self.graph.sole_consumer(upstream):
            self.frame_readers[source] = frames
        return frames

    def _sink_of(self, node: Sink) -> Operator:
        sink = self._sink(node)
        if node.takes_upserts:
            return sink
        terms = self.context.transactions.get(self.graph.names[node])
        is_mirror = node.options.get('apply')
        if node.options.get('ofQuery') and isinstance(sink, LineSink):
            return self._applied_results(node, sink)
        # A query makes each flush a transaction.
        if (terms is None and not is_mirror) or any(step.kind == 'sql' for step in self.graph.upstream(node)):
            return sink
        from .mirror import Mirror, Transactions

        assert isinstance(sink, LineSink)
        self._add(sink)
        self.transactions.append((Mirror if is_mirror else Transactions)(self.context, node, sink, terms or {}))
        return self.transactions[-1]

    def _applied_results(self, node: Sink, sink: LineSink) -> Operator:
        from ..graph.mirrors import query_before
        from .query.applied import AppliedResults

        query = next(query for query in self.queries if query.node is query_before(node.inputs[0]))
        self._add(sink)
        query.applied.append(AppliedResults(self.context, node, sink, query))
        self.transactions.append(query.applied[-1])
        return query.applied[-1]

    def _routes(self, node: Timed) -> list[Route]:
        """The ways from a source to this clock along which it tracks a watermark for each file or partition."""
        sources = self.graph.split_sources(node)
        is_short = self.context.is_short and any(self.graph.splits_mode(source) != 'always' for source in sources)
        fed = self._fed_clock(node)
        gets_notices = fed.tracks_splits if fed else all(source in self.part.nodes for source in sources)
        if is_short or self.context.keeps_arrival_order or not gets_notices:
            return []
        return self.graph.routes(node)

    def _routes_through(self, node: Node) -> list[Route]:
        clocks = [step for step in self.part.nodes if isinstance(step, Timed)]
        return [route for clock in clocks for route in self._routes(clock) if node in route.nodes]

    def _clock(self, node: Timed) -> Operator:
        clock: Clock
        if node.history:
            clock = _history_clock_type(node)(self.context, node, self._routes(node))
            self.histories.append(clock)
        elif fed := self._fed_clock(node):
            clock = self.relayed_clock = _relayed_clock(self.context, fed, self._routes(node))
        else:
            clock = _clock_type(node)(self.context, node, self._routes(node))
        self.clocks.append(clock)
        if clock.sorter:
            clock.sorter.join(self.sorters)
        for consumer, _ in self.graph.consumers[node]:
            if isinstance(consumer, Late):
                self._follow(clock.rejected, consumer)
        return clock

    def _connect_waypoints(self) -> None:
        for clock in self.clocks:
            nodes = {node for route in self._routes(clock.node) for node in route.nodes}
            clock.waypoints = [waypoint for waypoint in self._waypoints if waypoint.node in nodes]
        for waypoint in self._waypoints:
            waypoint.clocks = [clock for clock in self.clocks if waypoint in clock.waypoints]

    def _bounded_sides(self, node: Node) -> list[int]:
        upstream = [set(self.graph.upstream(side)) for side in node.inputs]
        return [side for side, nodes in enumerate(upstream) if nodes.isdisjoint(self.context.unbounded)]

    def _waypoint(self, node: Join | Union, routes: list[Route]) -> Merge:
        """A join or union on such a route. It must tell the clock which file each record came from."""
        from .waypoints import LookupWaypoint, ReloadedWaypoint, UnionWaypoint

        graph = self.graph
        bounded = self._bounded_sides(node)
        made: Waypoint
        if isinstance(node, Join):
            made = (ReloadedWaypoint if self._is_reloaded(node, OTHER) else LookupWaypoint)(self.context, node)
            made.awaited_sides = bounded if node.is_outer else ()
        else:
            rests = [route.nodes[route.nodes.index(node) :] for route in routes]
            keeps_order = graph.is_per_file and any(depends_on_order(rest, graph.consumers) for rest in rests)
            made = UnionWaypoint(self.context, node, bounded if keeps_order else [])
            made.fileless = [side for side, upstream in enumerate(node.inputs) if not routes_of(upstream)]
            made.awaited_sides = [side for side in made.fileless if side in bounded]
        self._waypoints.append(made)
        return made

    def _merge(self, node: Node) -> Operator:
        from ..upgrade.latest_join import UpgradingLatestJoin
        from .interval_join import IntervalJoin
        from .lookup_join import LookupJoin
        from .merge import TimedUnion, UntimedUnion

        assert isinstance(node, (Join, Union))
        graph = self.graph
        context = self.context
        made: Merge
        if routes := self._routes_through(node):
            made = self._waypoint(node, routes)
        elif isinstance(node, Join) and self._is_reloaded(node, OTHER):
            from .reloaded_join import ReloadedJoin

            made = ReloadedJoin(context, node)
            if self.part.mode == 'keyed':
                self.generations[self._generation_edge(node)] = made
        elif isinstance(node, Join):
            by_time = UpgradingLatestJoin if node.method == 'latest' else IntervalJoin
            made = by_time(context, node) if node.uses_time else LookupJoin(context, node)
        elif node.is_timed:
            made = TimedUnion(context, node, len(node.inputs))
        else:
            made = UntimedUnion(context, node, self._bounded_sides(node))
        if self.part.inputs:
            made.pausable = [side for side in made.pausable if can_pause(graph, node, side)]
        return made

    def inject(self, node: Node, side: int, chunk: Chunk) -> None:
        """Give `node` records that have already passed the steps before it, as if another part had sent them."""
        if not node.is_keyed:
            chunk.keys = None
        if self.part.mode != 'keyed':
            chunk.ranks = None
            if chunk.times is not None and chunk.times[0] == NEVER:
                chunk.times = None
        if node in self._aggregations:
            self._aggregations[node].push_unfused(chunk)
            return
        # A temporary operator feeds the node, whose real inputs are put back afterwards.
        feeder = Operator(self.context, node.inputs[side])
        made = self._made[node]
        feeder.keeps_times = True
        upstream = dict(made.upstream)
        self._attach(feeder, feeder.node, [], node, side, node.is_keyed)
        made.upstream = upstream
        feeder.emit(chunk)


def _clock_type(node: Timed) -> type[Clock]:
    if isinstance(node, TableClock):
        from .query.table_clock import QueryClock

        return QueryClock
    from .clock import Clock

    return Clock


def _relayed_clock(context: Context, fed: FedClock, routes: list[Route]) -> RelayedClock:
    from .relayed_clock import RelayedClock
    from .shared_clock import SharedClock

    if fed.aggregate is None:
        return RelayedClock(context, fed.node, routes)
    return SharedClock(context, fed.node, routes, fed.aggregate.keys[0])


def _history_clock_type(node: Timed) -> type[HistoryClock]:
    if isinstance(node, TableClock):
        from .query.history_clock import QueryHistoryClock

        return QueryHistoryClock
    from .history_clock import HistoryClock

    return HistoryClock


def _awaits_watermark(node: Node) -> bool:
    """True for windows, totals that expire, timers, and the unmatched records of a join in event time."""
    if isinstance(node, Aggregate):
        return bool(node.has_windows or node.ttl) and not node.is_running
    if isinstance(node, Join):
        return node.uses_time and (node.is_left or node.is_outer)
    return isinstance(node, Process) and node.on_timer is not None
