"""Decides which columns of each table a plan takes from its batches, and describes them as an `Input`.

Besides the columns that the query reads, it needs the event time, and the key of a table whose rows change. The rows of
`late(t)` are an input of their own. They are copied from the batches of `t`, so both inputs have the same columns.
"""

from __future__ import annotations

from collections.abc import Sequence

from ..plan import Input
from .bound_query import BoundQuery
from .timed_tables import ViewTime


def inputs_of(bound: BoundQuery, used: Sequence[set[int]]) -> tuple[list[Input], list[list[int]]]:
    """The input of each table, and the positions of its columns in that table. `used` has those that the plan reads."""
    numbers = {name: number for number, name in enumerate(bound.tables)}
    references = bound.query.references.values()
    # Maps the number of each input of late rows to that of its timed table.
    timed = {numbers[table.name]: numbers[table.late_of] for table in references if table.late_of}
    used = list(used)
    for late_rows, origin in timed.items():
        used[origin] = used[origin] | used[late_rows]

    inputs = []
    positions = []
    for name, number in numbers.items():
        spec, kept = _input(bound, name, number, used[number])
        inputs.append(spec)
        positions.append(kept)

    for late_rows, origin in timed.items():
        spec = inputs[origin]
        name = inputs[late_rows].name
        inputs[late_rows] = Input(
            name, dict(spec.columns), inferred=[], key=[], changing=False, time=None, late=None, late_of=spec.name
        )
        positions[late_rows] = positions[origin]
    return inputs, positions


def _input(bound: BoundQuery, name: str, number: int, read: set[int]) -> tuple[Input, list[int]]:
    table = bound.tables[name]
    view = None
    if bound.query.references[name].view:  # a view computes the table's event time, perhaps from further columns
        view = ViewTime(bound.database, bound.syntax, bound.query, number)
        read = read | view.columns
    names = list(table.columns)
    needed = {table.time}
    if table.changing:
        needed.update(table.key)
    kept = [column for position, column in enumerate(names) if position in read or column in needed]
    if not kept and (table.changing or table.other_changes):
        kept = names[:1]  # the row of a change is a struct, and DuckDB has no empty ones
    spec = Input(
        name,
        columns={column: table.columns[column] for column in kept},
        inferred=[column for column in kept if column in table.inferred],
        key=[kept.index(column) for column in table.key] if set(table.key) <= set(kept) else [],
        changing=table.changing,
        time=None if table.time is None else kept.index(table.time),
        late=None if table.late is None else round(table.late * 1e6),
    )
    spec.take_traits(table)
    positions = [names.index(column) for column in kept]
    if view:
        spec.computed_time = view.computed(spec, positions)
    return spec, positions
