"""Recognizes an edit that only declares further members of a STRUCT.

The stores then keep their rows, in which those members are null. That is exact if the query only passes the struct on
and reads its other members. A query that compares it or prints it would treat earlier and later rows differently.
"""

from __future__ import annotations

from collections.abc import Iterator

from ..._dataclass import replace
from ...formats.data_types import parse_type
from ..compile.conversions import only_passes_on
from ..duckdb.types import DataType
from ..plan import Plan


def with_added_members(sql: str, old: Plan, new: Plan) -> Plan | None:
    """`old` with the types of `new`, so that the two can be compared. None unless just such structs gain members."""
    if _untyped(old) != _untyped(new):
        return None
    names: set[str] = set()
    for before, after in zip(old.inputs, new.inputs):
        for column, kind in before.columns.items():
            for name, is_extended in _changes(column, parse_type(kind), parse_type(after.columns[column])):
                if before.changing or not is_extended:
                    return None
                names.add(name.lower())
    if not names or not only_passes_on(sql, old, names):
        return None
    inputs = [replace(before, columns=after.columns) for before, after in zip(old.inputs, new.inputs)]
    return replace(old, inputs=inputs, stores=new.stores, columns=new.columns, outputs=new.outputs)


def _changes(name: str, old: DataType, new: DataType) -> Iterator[tuple[str, bool]]:
    """Each column or member with another type, and whether it is a struct that has lost no member."""
    if old == new:
        return
    if old[0] == new[0] == 'list':
        yield from _changes(name, old[1], new[1])
        return
    is_extended = old[0] == new[0] == 'struct' and set(old[1]) <= set(new[1])
    yield name, is_extended
    for member in old[1] if is_extended else ():
        yield from _changes(member, old[1][member], new[1][member])


def _untyped(plan: Plan) -> list[object]:
    return [
        [list(spec.columns) for spec in plan.inputs],
        [(store.name, len(store.types), store.merge, store.dead) for store in plan.stores],
        [(list(output.columns), output.key, output.append_only) for output in plan.each_output()],
        [output.positions for output in plan.outputs],
        plan.functions,
    ]
