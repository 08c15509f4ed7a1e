"""Lists the views of a query and prints their stored rows, from the loaded state of one task."""

from __future__ import annotations

import json
import re
from itertools import zip_longest

from ..graph.fusion import FusedQuery
from ..runtime.query.planning import tables_of
from ..runtime.query.results import output_names
from ..sql.api import MERGE, RESULT, describe_views, uncompiled_views

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from typing import Any

    from ..runtime.query.step import QueryOperator
    from ..sql.api import ShownOperator, ShownStore, ShownView


class QueryInspection:
    """Serves all tasks of one query, so that it is compiled once."""

    def __init__(self, query: QueryOperator) -> None:
        node, binding, names = query.node, query.state.binding, output_names(query)
        if binding.plan is None:
            self._views = uncompiled_views(node.text, names)
        else:
            tables = tables_of(node, binding.schemas)
            plan = binding.handover.plan if binding.handover else binding.plan
            self._views = describe_views(node.text, tables, node.python_functions, plan, names)
        if isinstance(node, FusedQuery):
            _name_after_members(self._views, node)

    def listing(self, query: QueryOperator, first: int | None) -> Iterator[bytes]:
        """A JSON array. Unless `first` is None, each store has its size and so many of its rows."""

        def measured(store: ShownStore) -> dict[str, Any]:
            if first is None or not _has_rows(query, store):
                return {'title': store.title, 'rows': 0, 'bytes': 0, 'first': []}
            inspector = query.state.view.inspector()
            rows, size = inspector.size(store)
            lines = b''.join(inspector.lines(store, '', limit=first)).decode().split('\n')[:-1] if first else []
            texts = [line[len('{"row":') : line.rindex(',')] for line in lines]
            return {'title': store.title, 'rows': rows, 'bytes': size, 'first': texts}

        def listed(view: ShownView) -> dict[str, Any]:
            operators = [
                {'name': title, 'rule': one.rule, 'stores': list(map(measured, one.stores))}
                for title, one in _titled(view)
            ]
            return {**vars(view), 'operators': operators}

        yield json.dumps(list(map(listed, self._views))).encode()

    def rows(self, query: QueryOperator, name: str | None, key: str | None) -> Iterator[bytes]:
        """JSON lines for the views and outputs with this name, or for all."""
        for view in (one for one in self._views if name in (None, one.name)):
            for title, operator in _titled(view):
                for store in (one for one in operator.stores if _has_rows(query, one)):
                    members = {'view': view.name, 'operator': title, 'store': store.title}
                    head = json.dumps(members, separators=(',', ':'))
                    yield from query.state.view.inspector().lines(store, f'{head[1:-1]},', key)


def _name_after_members(views: Sequence[ShownView], node: FusedQuery) -> None:
    """The script of Python queries is generated, and has a view for each of them."""
    labels = {view.name: member.label for view, member in zip(views, node.members)}
    pattern = re.compile('|'.join(rf'\b{name}\b' for name in labels))
    for view, member in zip_longest(views, node.members):
        view.reads = [labels.get(one, one) for one in view.reads]
        view.note = pattern.sub(lambda one: labels[one[0]], view.note)
        if member is not None:
            view.name, view.text = member.label, member.text
        else:
            view.name, view.text = view.reads[0] if view.name == node.label else view.name, f'FROM {view.reads[0]}'


def _titled(view: ShownView) -> Iterator[tuple[str, ShownOperator]]:
    titles: list[str] = []
    for operator in view.operators:
        title = f'{operator.name} by {", ".join(operator.key)}' if operator.key else operator.name
        titles.append(title)
        yield title if titles.count(title) == 1 else f'{title} #{titles.count(title)}', operator


def _has_rows(query: QueryOperator, store: ShownStore) -> bool:
    state = query.state
    is_in_transit = store.name == RESULT and state.role not in (None, MERGE)
    return state.has_view and not is_in_transit and state.view.inspector().has_rows(store)
