"""Replaces queries that read each other directly with one query, in which each of them is a view.

For example, `b = sql('SELECT sum(n) FROM a', a=sql('FROM t WHERE n > 0', t=t))` becomes a script with two views, and a
COPY of the second. The original queries are the *members* of the fused one.

Rows then stay in DuckDB, and one flush brings all results up to date. Queries stay apart if the job has stored them
that way, or if one plan could behave differently:

1. A query uses event time, a volatile function, a collation or recursion, which would change the rules for the others.
2. Options or names are ambiguous once the queries share their tables.
3. A step connects one of them with another query, or takes event time from it.
4. A step would wait for the end of a table that its query does not read.
5. A filter writes to a URL. That needs no plan at submission, whereas the fused query would.
6. A query could reject a result of another. That makes a dead letter, but would fail the job within one plan.
7. A query could reject a row for a column that no output reads, and that one plan would not compute.

In a new job, a query that has a `name=` stays apart too, because the user may look for its step by that name.
"""

from __future__ import annotations

from ..sql.declaring import Place, is_row_by_row
from .graph import reachable
from .nodes import Node, Sink
from .query import ROWS, Query, QueryOutput
from .time import Timed

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Sequence

    from .graph import Graph
    from .query import TableInput
    from .query_files import QueryFile


class FusedQuery(Query):
    """`exposed` are the members whose results leave it."""

    is_script = True

    def __init__(self, members: Sequence[Query], exposed: Sequence[Query]) -> None:
        self.members = members
        self._starts: list[int] = []  # of each member's own text
        text = ''
        for member in members:
            text += f'CREATE VIEW {self._view(member)} AS {self._with_clause(member)} FROM (\n'
            self._starts.append(len(text))
            text += f'{member.view_text}\n);\n'
        for position, member in enumerate(exposed):
            text += f"COPY {self._view(member)} TO '{position}';\n"

        tables = list({table.name: table for table in _outer_tables(members)}.values())
        types = {}
        functions = {}
        for member in members:
            types.update(member.types)
            functions.update({function.name: function for function in member.python_functions})
        label = ' + '.join(member.label for member in members)
        super().__init__(text, tables, [table.node for table in tables], types, label)
        self.file = members[0].file
        self.line = members[0].line
        self.rejects_as = members[0].rejects_as
        self.time_zone = members[0].time_zone
        self.python_functions = list(functions.values())
        self.type_problems = [problem for member in members for problem in member.type_problems]
        self.outputs: dict[Node, Node] = {}  # what takes the place of each exposed member
        for position, member in enumerate(exposed):
            self.outputs[member] = QueryOutput(self, position) if len(exposed) > 1 else self

    def _with_clause(self, member: Query) -> str:
        """Gives the views of other members the names by which this one reads them."""
        ctes = []
        for table in member.tables:
            if isinstance(table.node, Query):
                ctes.append(f'{_quoted(table.name)} AS (FROM {self._view(table.node)})')
        return f'WITH {", ".join(ctes)}' if ctes else ''

    def _view(self, member: Node) -> str:
        return f'__query{self.members.index(member)}'

    def as_written(self, place: Place) -> tuple[Place, QueryFile | None]:
        """A place in the generated text around a member becomes the beginning of that member."""
        for member, start in zip(self.members, self._starts):
            if place.at <= start + len(member.view_text or ''):
                return Place(member.text, max(0, place.at - start)), member.query_file
        return Place(self.members[-1].text, 0), self.members[-1].query_file


class Fusions:
    """Switches the groups of queries in a graph between their two forms. At first they are all apart."""

    def __init__(self, graph: Graph) -> None:
        self._graph = graph
        self._original = {node: (node.number, list(node.inputs)) for node in graph.nodes}
        queries = [node for node in graph.nodes if isinstance(node, Query)]
        groups = [group for group in _groups(graph, queries) if _can_fuse(graph, group)]
        self._named = {query for query in queries if query.label != 'sql'}
        self._candidates: list[FusedQuery] = []
        self.names: list[str] = []  # of the fused queries that are in the graph
        if groups and all(graph.names[query] == graph.state_names[query] for query in queries):
            for query in queries:  # it keeps its name when earlier ones leave the graph
                query.label = graph.names[query]
            self._candidates = [FusedQuery(group, _exposed(graph, group)) for group in groups]

    def __bool__(self) -> bool:
        return bool(self._candidates)

    def fuse_new(self, stored: Collection[str]) -> None:
        """Fuses the groups that the job has stored as fused, and new ones. `stored` names its stored queries."""
        fused = []
        for query in self._candidates:
            stays_apart = any(member.label in stored or member in self._named for member in query.members)
            if query.label in stored or not stays_apart:
                fused.append(query.label)
        self.use(fused)

    def keep_apart(self, is_excluded: Callable[[Query], bool]) -> None:
        """No group with such a query is fused from now on."""
        kept = [fused for fused in self._candidates if not any(map(is_excluded, fused.members))]
        self.use([fused.label for fused in kept if fused.label in self.names])
        self._candidates = kept

    def use(self, names: Collection[str]) -> None:
        """Puts exactly the fused queries with these names into the graph."""
        chosen = [fused for fused in self._candidates if fused.label in names]
        chosen_names = [fused.label for fused in chosen]
        if chosen_names == self.names:
            return
        self.names = chosen_names
        outputs: dict[Node, Node] = {}
        for fused in chosen:
            outputs.update(fused.outputs)
        for node, (number, inputs) in self._original.items():
            node.number = number
            if not isinstance(node, Query):  # no query reads a fused one
                node.inputs[:] = [outputs.get(upstream, upstream) for upstream in inputs]
        if chosen:
            # Inputs must come before their consumers, and the sinks must keep their order.
            replacements = set(outputs.values())
            steps = [node for node in self._original if not isinstance(node, Sink)]
            later = [node for node in steps if not replacements.isdisjoint(self._graph.upstream(node))]
            for node in dict.fromkeys([*chosen, *outputs.values(), *later, *self._graph.sinks]):
                node.renumber()
        self._graph.reconnect()


def _quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def _outer_tables(group: Sequence[Query]) -> list[TableInput]:
    """The tables that come from outside the group."""
    return [table for query in group for table in query.tables if not isinstance(table.node, Query)]


def _readers(graph: Graph, node: Node) -> list[Node]:
    return [consumer for consumer, _ in graph.consumers[node]]


def _exposed(graph: Graph, group: Sequence[Query]) -> list[Query]:
    """The queries whose results are read outside their group."""
    return [query for query in group if set(_readers(graph, query)).difference(group)]


def _groups(graph: Graph, queries: Sequence[Query]) -> list[list[Query]]:
    """The sets of two or more queries that are connected without any step in between."""

    def neighbours(node: Node) -> list[Node]:
        return [other for other in (*node.inputs, *_readers(graph, node)) if isinstance(other, Query)]

    groups = []
    for component in dict.fromkeys(tuple(reachable([query], neighbours)) for query in queries):
        if len(component) > 1:
            groups.append([query for query in queries if query in component])
    return groups


def _can_fuse(graph: Graph, group: Sequence[Query]) -> bool:
    exposed = _exposed(graph, group)
    for query in group:
        uses_event_time = any(table.node.is_timed for table in query.tables)
        if query.view_text is None or not query.tables or uses_event_time:  # (1)
            return False
        reads_member = any(upstream in group for upstream in query.inputs)
        if query.can_reject_rows and reads_member:  # (6)
            return False
        may_check_unread_column = (query.computes_columns or query.types) and query not in exposed
        if may_check_unread_column:  # (7)
            return False
    return _has_clear_options(group) and _suits_other_steps(graph, group)


def _suits_other_steps(graph: Graph, group: Sequence[Query]) -> bool:
    before = reachable([table.node for table in _outer_tables(group)], lambda node: node.inputs)
    after = reachable(group, lambda node: _readers(graph, node))
    has_other_query = any(isinstance(node, Query) and node not in group for node in (*before, *after))
    has_step_between_members = any(node in group for node in before)
    gives_event_time = any(isinstance(node, Timed) for node in after)
    if has_other_query or has_step_between_members or gives_event_time:  # (3)
        return False
    written_to_url = [sink.inputs[0] for sink in graph.sinks if ':' in (sink.path or '')]
    for query in group:
        if query in written_to_url and query.inputs[0] not in group and is_row_by_row(query.text):  # (5)
            return False
        feeds_step = any(not isinstance(reader, (Sink, Query)) for reader in _readers(graph, query))
        reads_all_tables = set(before) <= set(graph.upstream(query))
        if feeds_step and not reads_all_tables:  # (4)
            return False
    return True


def _has_clear_options(group: Sequence[Query]) -> bool:
    """Whether each option, table name and function name would keep its meaning in one query (2)."""
    outer = _outer_tables(group)
    for query in group:
        types_would_spread = query.types and query.tables != outer
        if query.emit or types_would_spread or query.time_zone != group[0].time_zone:
            return False
        for table in query.tables:
            has_options = table.types or table.key or table.form != ROWS
            if has_options and table not in outer:
                return False

    tables = {(table.name, table.node, ascii((table.types, table.key, table.form))) for table in outer}
    table_names = {table.name.lower() for table in outer}
    functions: set[tuple[str, str]] = set()
    for query in group:
        functions.update((function.name.lower(), function.digest()) for function in query.python_functions)
    function_names = {name for name, _ in functions}
    return len(tables) == len(table_names) and len(functions) == len(function_names)
