"""Finds the results whose types are *open*, because they follow from a column that has had no value.

If `fee` is empty so far, text only stands in for its type, and so it does for `max(fee)`. `fee::VARCHAR` and
`upper(fee)` are text in any case. The compiler tells these apart: it gets another type for each empty path.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from ...._dataclass import replace
from ....formats.data_types import format_type, parse_type
from ...duckdb.types import DataType
from ...plan import Plan, Table
from ...read.conversion import Path
from ...read.members import PATH_SEPARATOR, column_of_path, type_at_path, with_members
from ..profiles import path_of
from .accepts import Accepts

# The name of a table, and the key of a path in it.
EmptyPath = tuple[str, str]


def open_results(accepts: Accepts, plan: Plan, empty: Sequence[EmptyPath]) -> list[set[str]]:
    """For each output of `plan`, the keys of the paths whose types depend on those of the `empty` ones."""
    outputs = plan.each_output()
    found: list[set[str]] = [set() for _ in outputs]
    for other_plan in _retyped_plans(accepts, accepts.final_inputs(), empty) if empty else ():
        for keys, output, other in zip(found, outputs, other_plan.each_output()):
            for name, kind in output.columns.items():
                paths = _differences(parse_type(kind), parse_type(other.columns.get(name, kind)), (name,))
                keys.update(map(PATH_SEPARATOR.join, paths))
    return found


def _retyped_plans(accepts: Accepts, inputs: Mapping[str, Table], empty: Sequence[EmptyPath]) -> Iterator[Plan]:
    """Plans that together have another type at each of these paths for which the query accepts one."""
    retyped = dict(inputs)
    for name, key in empty:
        retyped[name] = _with_other_type(retyped[name], key)
    if plan := accepts.with_inputs(retyped).plan:
        yield plan
    elif len(empty) > 1:
        middle = len(empty) // 2
        yield from _retyped_plans(accepts, inputs, empty[:middle])
        yield from _retyped_plans(accepts, inputs, empty[middle:])


def _with_other_type(table: Table, key: str) -> Table:
    column = column_of_path(key)
    path = path_of(key)
    kind = parse_type(table.columns[column])
    other = ('double',) if type_at_path(kind, path[1:]) == ('int64',) else ('int64',)
    columns = {**table.columns, column: format_type(with_members(kind, {path: other}, (column,)))}
    doubts = {doubted: example for doubted, example in table.doubts.items() if doubted != key}
    return replace(table, columns=columns, doubts=doubts)


def _differences(one: DataType, other: DataType, path: Path) -> Iterator[Path]:
    if one[0] == other[0] == 'struct':
        for name, member in one[1].items():
            yield from _differences(member, other[1].get(name, member), (*path, name))
    elif one[0] in ('list', 'map'):
        if one[0] == other[0]:
            yield from _differences(one[-1], other[-1], path)
    elif one != other and one[0] != 'struct':
        yield path
