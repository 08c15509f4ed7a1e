"""A stream as HTML, for Jupyter."""

from __future__ import annotations

from html import escape

from ..graph.nodes import GraphError, Source
from ..hosts.preview import preview
from .running import check_steps

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

    from ..graph.graph import Graph
    from ..graph.nodes import Node

_BOX = 'border:1px solid #888;border-radius:4px;padding:2px 8px;white-space:nowrap'
_ROW = 'display:flex;flex-wrap:wrap;align-items:center;gap:6px'
_COLUMN = 'display:flex;flex-direction:column;align-items:flex-end;gap:6px'


def html_of(graph: Graph) -> str:
    """The graph from left to right, and a table of its first results."""
    try:
        check_steps(graph.nodes)
        records, remark = preview(graph)
    except GraphError as error:
        records, remark = [], str(error)
    return f'<div>{_drawn(graph, graph.sinks[0].inputs[0], set())}{_table(records)}<p>{escape(remark)}</p></div>'


def _drawn(graph: Graph, node: Node, seen: set[Node]) -> str:
    """The steps up to `node`. Several inputs are stacked, and the inputs of a shared step are drawn once."""
    boxes: list[str] = []
    while True:
        if not node.is_hidden or node.kind in ('source', 'late'):
            boxes.insert(0, _box(graph, node))
        inputs = [] if node in seen and boxes else node.inputs[::-1] if node.kind == 'join' else node.inputs
        seen.add(node)
        if len(inputs) != 1:
            break
        node = inputs[0]
    if inputs:
        boxes.insert(0, f'<div style="{_COLUMN}">{"".join(_drawn(graph, one, seen) for one in inputs)}</div>')
    return f'<div style="{_ROW}">{"<span>&rarr;</span>".join(boxes)}</div>'


def _box(graph: Graph, node: Node) -> str:
    kind = node.form.kind if isinstance(node, Source) else node.kind
    return f'<span style="{_BOX}"><b>{escape(graph.names[node])}</b> <small>{escape(kind)}</small></span>'


def _table(records: list[dict[str, str] | str]) -> str:
    def row(tag: str, texts: Iterable[str]) -> str:
        return f'<tr>{"".join(f"<{tag}>{escape(text)}</{tag}>" for text in texts)}</tr>'

    rows = [record if isinstance(record, dict) else {'': record} for record in records]
    names = list(dict.fromkeys(name for one in rows for name in one))
    body = ''.join(row('td', (one.get(name, '') for name in names)) for one in rows)
    return f'<table><thead>{row("th", names)}</thead><tbody>{body}</tbody></table>' if rows else ''
