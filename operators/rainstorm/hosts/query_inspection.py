"""Lists the views of a query and prints their stored rows, from the loaded state of one task.

A *view* is a CREATE VIEW or an output of the user's script. It has *operators*, such as a join, and each of those keeps
its rows in *stores*, such as one for each side of the join. A printed row names its view, operator and store.
"""

from __future__ import annotations

import json
import re
from itertools import zip_longest

from ..graph.description import visible
from ..graph.fusion import FusedQuery
from ..graph.nodes import Source
from ..runtime.query.consumers import output_names, output_nodes
from ..runtime.query.planning import tables_of
from ..sql.api import MERGE, RESULT, describe_views, uncompiled_views

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from typing import Any

    from ..graph.graph import Graph
    from ..graph.nodes import Node
    from ..runtime.query.step import QueryOperator
    from ..sql.api import ShownOperator, ShownStore, ShownView


class QueryInspection:
    """Serves all tasks of one query, so that it is compiled once.

    With `has_tables`, its tables are listed too, and each entry says what it runs and how it is connected.
    """

    def __init__(self, query: QueryOperator, has_tables: bool) -> None:
        self._has_tables = has_tables
        node = query.node
        binding = query.state.binding
        self._generation = binding.generation
        names = output_names(query)
        if binding.plan is None:
            self._views = uncompiled_views(node.text, names, has_tables)
        else:
            tables = tables_of(node, binding.schemas)
            plan = binding.handover.plan if binding.handover else binding.plan
            self._views = describe_views(node.text, tables, node.python_functions, plan, names, has_tables)
        if isinstance(node, FusedQuery):
            _name_after_members([view for view in self._views if view.kind != 'table'], node)

    def listing(self, query: QueryOperator, first: int | None) -> Iterator[bytes]:
        """A JSON array. Unless `first` is None, each store has its size and so many of its rows."""

        def measured(store: ShownStore) -> dict[str, Any]:
            if first is None or not self._has_rows(query, store):
                return {'title': store.title, 'rows': 0, 'bytes': 0, 'first': []}
            inspector = query.state.view.inspector()
            rows, size = inspector.size(store)
            lines = b''.join(inspector.lines(store, '', limit=first)).decode().split('\n')[:-1] if first else []
            # Each line is an object that has the row, and then one more member.
            texts = [line[len('{"row":') : line.rindex(',')] for line in lines]
            return {'title': store.title, 'rows': rows, 'bytes': size, 'first': texts}

        def listed(view: ShownView) -> dict[str, Any]:
            operators = []
            for title, operator in _titled(view):
                stores = [measured(store) for store in operator.stores]
                if self._has_tables:
                    for entry, store in zip(stores, operator.stores):
                        entry['id'] = store.name
                operators.append({'name': title, 'rule': operator.rule, 'stores': stores})
            written = {'name': view.name, 'kind': view.kind, 'text': view.text, 'reads': view.reads}
            outline = _outline(query, view) if self._has_tables else {}
            return {**written, 'operators': operators, 'note': view.note, **outline}

        yield json.dumps(list(map(listed, self._views))).encode()

    def rows(self, query: QueryOperator, name: str | None, key: str | None) -> Iterator[bytes]:
        """JSON lines for the views and outputs with this name, or for all."""
        for view in self._views:
            if name is not None and view.name != name:
                continue
            for title, operator in _titled(view):
                for store in operator.stores:
                    if self._has_rows(query, store):
                        members = {'view': view.name, 'operator': title, 'store': store.title}
                        without_braces = json.dumps(members, separators=(',', ':'))[1:-1]
                        yield from query.state.view.inspector().lines(store, f'{without_braces},', key)

    def _has_rows(self, query: QueryOperator, store: ShownStore) -> bool:
        state = query.state
        if not state.has_view or state.binding.generation != self._generation:  # a task without slots misses edits
            return False
        is_in_transit = store.name == RESULT and state.role not in (None, MERGE)
        return not is_in_transit and state.view.inspector().has_rows(store)


def _outline(query: QueryOperator, view: ShownView) -> dict[str, Any]:
    """The further members of `ViewOutline` in src/api/view-costs.ts."""
    graph = query.context.graph
    binding = query.state.binding
    members: dict[str, Any] = {
        'id': view.id,
        'from': view.read_ids,
        'plan': binding.plan and binding.plan.fingerprint,
        # While an earlier revision finishes its windows, the running plan has the statements of both.
        'statements': None if binding.handover else view.statements,
        'position': view.position,
    }
    if view.kind == 'table':
        (table,) = (table for table in query.node.tables if table.name == view.name)
        origin = visible(table.node)
        if isinstance(origin, Source):  # the query may call it by its whole URL
            members['name'] = graph.names[origin]
    elif view.kind == 'output':
        members['consumers'] = _consumer_names(graph, output_nodes(query)[view.position])
    return members


def _consumer_names(graph: Graph, node: Node) -> list[str]:
    """The steps and sinks that read a node, looking past any hidden steps."""
    names = []
    for consumer, _ in graph.consumers[node]:
        is_passed = consumer.is_hidden and graph.consumers[consumer]
        names += _consumer_names(graph, consumer) if is_passed else [graph.names[consumer]]
    return names


def _name_after_members(views: Sequence[ShownView], node: FusedQuery) -> None:
    """Shows the names and texts of the user's queries in place of the script that was generated from them."""
    labels = {view.name: member.label for view, member in zip(views, node.members)}
    pattern = re.compile('|'.join(rf'\b{name}\b' for name in labels))
    for view, member in zip_longest(views, node.members):
        view.reads = [labels.get(name, name) for name in view.reads]
        view.note = pattern.sub(lambda match: labels[match[0]], view.note)
        if member is not None:
            view.name = member.label
            view.text = member.text
        else:
            # The outputs come after the views of the members.
            if view.name == node.label:
                view.name = view.reads[0]
            view.text = f'FROM {view.reads[0]}'


def _titled(view: ShownView) -> Iterator[tuple[str, ShownOperator]]:
    """Each operator with a title that is unique in its view, such as `join by id #2`."""
    titles: list[str] = []
    for operator in view.operators:
        title = f'{operator.name} by {", ".join(operator.key)}' if operator.key else operator.name
        titles.append(title)
        yield title if titles.count(title) == 1 else f'{title} #{titles.count(title)}', operator
