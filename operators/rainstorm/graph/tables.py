"""The nodes of a table: rows that may change, over which steps see plain rows. `runtime/tables` runs them.

    source or query -> TableRows -> TableStep -> TableStep -> TableOutput -> a sink, a query or a stream

`CachedStep` and `TableLookup` are the steps of an ordinary stream that have `cache=` or `table=`.
"""

from __future__ import annotations

from .nodes import Node, Source

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any, Literal

    from .._steps import Step
    from .supplied import Supplied

    Form = Literal['upserts', 'changes', 'rows']


class _Traced(Node):
    traces_rows = True


class TableRows(_Traced):
    """Holds the rows of a source's changes by `key`. Those of a query have none, since it gives whole old rows."""

    kind = 'table'
    is_stateful = True
    is_table = True

    def __init__(self, changes: Node, key: Sequence[str]) -> None:
        super().__init__('table', [changes])
        self.key = tuple(key)

    def signature(self) -> str:
        return f'the rows of a table by {list(self.key)}'

    def described(self) -> dict[str, Any]:
        return {'kind': self.kind, 'hasHistory': True}  # after an edit, it emits its rows again over several commits


class Caching:
    """The options `cache` and `cache_ttl`. The latter is in microseconds."""

    def __init__(self, field: str, ttl: int) -> None:
        self.field = field
        self.ttl = ttl


class RowStep(_Traced):
    """A filter, transform or batch step whose results are each traced to one row."""

    def __init__(self, stream: Node, step: Step, caching: Caching | None, edition: int) -> None:
        super().__init__(step.name, [stream])
        self.step = step
        self.kind = step.kind
        self.caching = caching
        self.edition = edition  # its `version=`, which selects cached results and converts no state
        self.is_stateful = caching is not None

    def functions(self) -> list[Callable[..., Any]]:
        return self.step.functions()

    def steps(self) -> list[Step]:
        return [self.step]

    def signature(self) -> str:
        return 'a cache'

    def described(self) -> dict[str, Any]:
        return self.step.described()


class TableStep(RowStep):
    is_table = True


class CachedStep(RowStep):
    caching: Caching


class TableOutput(_Traced):
    """Holds what each row of a table has produced, and turns that into an ordinary stream.

    upserts  rows and deletions for one sink, by `key`
    changes  dictionaries with `op`, `before` and `after`; updates only if it has a `key`
    rows     the final rows, at the end of the input
    """

    kind = 'results'
    is_hidden = True
    is_stateful = True

    def __init__(self, table: Node, form: Form, key: Sequence[str] = ()) -> None:
        super().__init__(f'table {form}', [table])
        self.form = form
        self.key = tuple(key)

    def signature(self) -> str:
        return f'{self.form} by {list(self.key)}'


class TableLookup(_Traced):
    """Precedes a step with `table=`, and gives its function the present rows of that table."""

    kind = 'lookup'
    is_stateful = True

    def __init__(self, stream: Node, table: Node, function: Supplied) -> None:
        super().__init__(f'table of {function.__name__}', [stream, table])
        self.function = function

    def check_readers(self, later: Sequence[Node]) -> None:
        """Records that wait for the table lose their file or partition, which a later watermark would need."""
        if any(node.kind == 'timed' for node in later) and not self.is_timed:
            raise self.error(f'{self.function.__name__} has table=, so call timed() before that step, not after it')


def rows_node(table: Node) -> TableRows:
    """The node at which a table begins."""
    while not isinstance(table, TableRows):
        table = table.inputs[0]
    return table


def is_followed(node: Node) -> bool:
    return node.follow if isinstance(node, Source) else any(map(is_followed, node.inputs))


def final_rows(table: Node, remedy: str) -> Node:
    """An ordinary stream of the rows of a table that does not change. Raises GraphError for any other."""
    if is_followed(table):
        raise Node('', ()).error(f'the rows of a followed table may change or go; {remedy}')
    return attached(TableOutput(table, 'rows'))


def upserts_of(table: Node, options: dict[str, Any]) -> Node:
    """What a sink reads that holds the rows of a table. Completes the `options` of that sink. Raises ValueError."""
    if not options.get('keyBy'):
        raise ValueError('a sink that holds the rows of a table needs key=, the fields that identify a row')
    if options.get('keep') == 'all':
        raise ValueError("a table has one row for each key; remove keep='all' or key=")
    options['keep'] = 'last'
    options['ofQuery' if rows_node(table).inputs[0].kind == 'sql' else 'apply'] = True
    return attached(TableOutput(table, 'upserts', options['keyBy']))


def attached(node: Node) -> Node:
    node.attach()
    return node
