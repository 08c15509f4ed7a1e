"""Keeps a type that only stands in for an unknown one from becoming that of a stored column.

A table or an archive outlives its job. If `fee` is empty in the first night's file, a text column would store the
numbers of later nights as text. So while such a result is null, it has the type `null`, and the sink waits for a value.
"""

from __future__ import annotations

from ..._traits_table import BUILT_IN
from ...graph.query import Query
from ...sql.api import Accepts, column_of_path, open_results
from .declarations import guessed_columns
from .planning import QueryQuestion
from .state import ViewState

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..context import Context
    from ..sinks import LineSink
    from .binding import Binding


def waits_for_types(sink: LineSink) -> bool:
    """Whether it can give a column its type later. A single file and the schema of a topic need all types at once.

    A plug-in would leave the column out meanwhile. So it gets text, which `ColumnTypes` replaces at the first value.
    """
    can_wait = False
    for kind, traits in sink.connectors.items():
        if traits.holds == 'messages' or kind not in BUILT_IN:
            return False
        is_table = traits.holds == 'rows' and traits.types != 'loose'
        is_archive = traits.holds == 'files' and kind != 'file'
        can_wait |= is_table or is_archive
    return can_wait and sink.is_typed


def open_paths(context: Context, node: Query, binding: Binding) -> list[set[str]]:
    """For each output of a compiled query, the paths with such types. They may come from an earlier query."""
    assert binding.plan is not None
    empty = []
    for table, schema in zip(node.tables, binding.schemas):
        if isinstance(table.origin, Query):
            earlier = context.store.steps.get(context.graph.state_names.get(table.origin, ''))
            keys = []
            if isinstance(earlier, ViewState) and earlier.binding.plan is not None:
                keys = sorted(open_paths(context, table.origin, earlier.binding)[0])
        else:
            guessed = guessed_columns(node, table, schema)
            keys = [key for key in schema.types.empty if column_of_path(key) in guessed]
        read = binding.plan.used.get(table.name, ())
        empty += [(table.name, key) for key in keys if column_of_path(key) in read]
    return open_results(Accepts(QueryQuestion(node, binding.schemas, like=binding.plan)), binding.plan, empty)
