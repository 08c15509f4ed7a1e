"""The `history` and `key` options of `Stream.timed`."""

from __future__ import annotations

from .._files import Format
from .._json_lines import record
from .._steps import Transform
from .._table import Dialect
from ..graph.nodes import Map, Node, Source, keeps_records
from .running import declare

TYPE_CHECKING = False
if TYPE_CHECKING:
    from os import PathLike


def history_node(stream: Node, history: Node | str | PathLike[str]) -> Node:
    """The node with the records of `history`. A path is read as rows if `stream` has rows, and otherwise as JSON."""
    if not isinstance(history, Node):
        return _read(history, _has_rows(stream))
    if _has_rows(history) != _has_rows(stream):
        raise stream.error('timed(): only one of the stream and its history has CSV rows; read both in the same way')
    return history


def _read(path: str | PathLike[str], has_rows: bool) -> Node:
    source = Source(Format('csv', dialect=Dialect()) if has_rows else Format('jsonl'), path, False, 'history')
    declare(source)
    if has_rows:
        return source
    parsed = Map(source, Transform(record), is_hidden=True)
    parsed.attach()
    return parsed


def _has_rows(node: Node) -> bool:
    while keeps_records(node):
        node = node.inputs[0]
    return isinstance(node, Source) and node.form.dialect is not None
