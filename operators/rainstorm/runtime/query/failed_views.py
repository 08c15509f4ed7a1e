"""Fails a query when one of its PostgreSQL views fails, and says which views are at fault.

Their results must equal PostgreSQL's, so no row may be rejected. A resumed job would meet the same change again, so the
error asks for a rebuild from a new snapshot. A later change, even in the same transaction, may have corrected the row.
If a view fails on a snapshot too, the rebuild gives it to the server where it can.
"""

from __future__ import annotations

from contextlib import closing
from time import time_ns

from ..._errors import NarrowTypesError
from ...graph.view_uses import movable_views
from ...sql.api import DataError, View, compile_query, outline_of, outputs_of_statement
from .planning import tables_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from ...graph.graph import Graph
    from ...graph.query import Query
    from ...sql.api import Format
    from .binding import Binding


def view_failure(graph: Graph, node: Query, names: Sequence[str], cause: str, has_flushed: bool) -> NarrowTypesError:
    """The error for the views with these names in the query."""
    assert node.expansion is not None
    views = [node.expansion.views[name] for name in names]
    subject = ', '.join(dict.fromkeys(view['name'] for view in views)) or node.label
    first_sentence, _, _ = cause.partition('. ')  # DuckDB's advice does not apply to a view in PostgreSQL
    problem = f'a row makes the query fail: {first_sentence.rstrip(".")}'
    # This reuses the request for wider types. The engine rebuilds automatically only if that names a column and differs
    # from the previous request.
    request: dict[str, object] = {'problem': problem, 'table': subject}
    if has_flushed:
        request['columns'] = [('row', str(time_ns()))]
    else:
        movable = _movable_digests(graph, node, names)
        request.update(columns=list(movable.items()), failedViews=movable)
    advice = 'correct the row or the view, and run the same command again to rebuild the results'
    return NarrowTypesError(f'{subject}: {problem}; {advice}', request)


def engine_failure(graph: Graph, node: Query, names: Sequence[str], cause: str) -> NarrowTypesError | None:
    """For a failure that no row is to blame for, such as a lack of memory. None if the server can take no view over."""
    assert node.expansion is not None
    movable = _movable_digests(graph, node, names)
    if not movable:
        return None
    subject = ', '.join(view['name'] for view in node.expansion.views.values() if view['path'] in movable)
    problem = f'the query failed: {cause.partition(". ")[0].rstrip(".")}'
    request = {'problem': problem, 'table': subject, 'columns': list(movable.items()), 'failedViews': movable}
    return NarrowTypesError(f'{subject}: {problem}; run the same command again to rebuild the results', request)


def _movable_digests(graph: Graph, node: Query, names: Sequence[str]) -> dict[str, str]:
    """By path, the digests of those of the views that the server could compute."""
    assert node.expansion is not None
    views = [node.expansion.views[name] for name in movable_views(graph, node) if name in names]
    return {view['path']: view['digest'] for view in views}


def views_of_statement(node: Query, binding: Binding, statement: int | None) -> list[str]:
    """The engine's views whose outputs need this statement of the plan. Without one, any of them may have failed."""
    assert node.expansion is not None and binding.plan is not None
    names = [name for name, view in node.expansion.views.items() if 'server' not in view]
    if statement is None:
        return names
    read = outline_of(node.text).read_views
    outputs = outputs_of_statement(binding.plan, statement)
    return [name for name in names if any(name in read[output] for output in outputs)]


def views_failing_batch(node: Query, binding: Binding, table: str, blocks: list[bytes], layout: Format) -> list[str]:
    """A plan checks a table's rows for all of its readers at once, so this tries the batch on each view alone."""
    assert node.expansion is not None
    expansion = node.expansion
    readers = expansion.readers_of(table)
    if len(readers) == 1:
        return readers
    tables = tables_of(node, binding.schemas)

    def fails(name: str) -> bool:
        with closing(View(compile_query(expansion.script_of(name), tables, (), node.time_zone))) as view:
            try:
                return bool(view.absorb(table, blocks, layout).rejected)
            except DataError:
                return True

    return [name for name in readers if fails(name)] or readers
