"""Replaces queries that read each other directly with one query, in which each of them is a view.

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
            read = (one for one in member.tables if isinstance(one.node, Query))
            ctes = ', '.join(f'{_quoted(one.name)} AS (FROM {self._view(one.node)})' for one in read)
            text += f'CREATE VIEW {self._view(member)} AS {"WITH " * bool(ctes)}{ctes} FROM (\n'
            self._starts.append(len(text))
            text += f'{member.view_text}\n);\n'
        text += ''.join(f"COPY {self._view(one)} TO '{n}';\n" for n, one in enumerate(exposed))
        tables = list({table.name: table for table in _outer_tables(members)}.values())
        types = {name: kind for member in members for name, kind in member.types.items()}
        super().__init__(text, tables, [one.node for one in tables], types, ' + '.join(one.label for one in members))
        self.file, self.line, self.rejects_as = members[0].file, members[0].line, members[0].rejects_as
        self.python_functions = list({one.name: one for member in members for one in member.python_functions}.values())
        self.time_zone = members[0].time_zone
        # What takes the place of each exposed member.
        self.outputs: dict[Node, Node] = {
            one: QueryOutput(self, n) if len(exposed) > 1 else self for n, one in enumerate(exposed)
        }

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
        if groups and all(graph.names[one] == graph.state_names[one] for one in queries):
            for query in queries:  # it keeps its name when earlier ones leave the graph
                query.label = graph.names[query]
            self._candidates = [FusedQuery(group, _exposed(graph, group)) for group in groups]

    def __bool__(self) -> bool:
        return bool(self._candidates)

    def fuse_new(self, stored: Collection[str]) -> None:
        """`stored` names the queries that the job has stored."""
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
        chosen = [one for one in self._candidates if one.label in names]
        if [one.label for one in chosen] == self.names:
            return
        self.names = [one.label for one in chosen]
        outputs = {member: output for one in chosen for member, output in one.outputs.items()}
        for node, (number, inputs) in self._original.items():
            node.number = number
            if not isinstance(node, Query):  # no query reads a fused one
                node.inputs[:] = [outputs.get(one, one) for one in inputs]
        # Inputs must come before their consumers, and the sinks must keep their order.
        later = [node for node in self._original if chosen and not isinstance(node, Sink)]
        later = [node for node in later if any(one in outputs.values() for one in self._graph.upstream(node))]
        for node in dict.fromkeys([*chosen, *outputs.values(), *later, *(self._graph.sinks if chosen else ())]):
            node.renumber()
        self._graph.reconnect()


def _quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def _outer_tables(group: Sequence[Query]) -> list[TableInput]:
    return [table for query in group for table in query.tables if not isinstance(table.node, Query)]


def _exposed(graph: Graph, group: Sequence[Query]) -> list[Query]:
    return [query for query in group if any(one not in group for one, _ in graph.consumers[query])]


def _groups(graph: Graph, queries: Sequence[Query]) -> list[list[Query]]:
    def neighbours(node: Node) -> list[Node]:
        return [one for one in (*node.inputs, *(each for each, _ in graph.consumers[node])) if isinstance(one, Query)]

    components = dict.fromkeys(tuple(reachable([query], neighbours)) for query in queries)
    return [[query for query in queries if query in nodes] for nodes in components if len(nodes) > 1]


def _can_fuse(graph: Graph, group: Sequence[Query]) -> bool:
    tables = [table for query in group for table in query.tables]
    if any(query.view_text is None or not query.tables for query in group) or any(one.node.is_timed for one in tables):
        return False  # (1)
    if any(query.can_reject_rows and any(one in group for one in query.inputs) for query in group):  # (6)
        return False
    if any((one.computes_columns or one.types) and one not in _exposed(graph, group) for one in group):  # (7)
        return False
    if any(query.emit for query in group) or not _has_clear_options(group):  # (2)
        return False
    before = reachable([one.node for one in _outer_tables(group)], lambda node: node.inputs)
    after = reachable(group, lambda node: [one for one, _ in graph.consumers[node]])
    if any(isinstance(node, Query) and node not in group for node in (*before, *after)):  # (3)
        return False
    if any(node in group for node in before) or any(isinstance(node, Timed) for node in after):  # (3)
        return False
    written = [sink.inputs[0] for sink in graph.sinks if ':' in (sink.path or '')]
    if any(one in written and one.inputs[0] not in group and is_row_by_row(one.text) for one in group):  # (5)
        return False
    with_steps = [one for one in group if any(not isinstance(each, (Sink, Query)) for each, _ in graph.consumers[one])]
    return all(set(before) <= set(graph.upstream(query)) for query in with_steps)  # (4)


def _has_clear_options(group: Sequence[Query]) -> bool:
    outer = _outer_tables(group)
    inner = [table for query in group for table in query.tables if table not in outer]
    if any(table.types or table.key or table.form != ROWS for table in inner):
        return False
    if any(query.types and query.tables != outer for query in group) or len({one.time_zone for one in group}) > 1:
        return False
    meanings = {(one.name, one.node, ascii((one.types, one.key, one.form))) for one in outer}
    functions = {(one.name.lower(), one.digest()) for query in group for one in query.python_functions}
    return len(meanings) == len({one.name.lower() for one in outer}) and len(functions) == len(dict(functions))
