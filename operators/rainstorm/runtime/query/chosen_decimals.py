"""Finds the columns of `csv(..., decimal := ',')` for which a query fails if the file contradicts its first rows.

Only the columns that the query reads matter. Each has a *use*. With 'any', the query fails for a value with two
meanings, such as `1.234`. With 'number', it also fails for an unconverted `2,50`, which a column of notes may keep.

The engine gets the uses when the query is compiled, and checks the file itself. Without the engine, the package's
reader leaves its findings in the dialect (`formats/mixed_decimals.py`).
"""

from __future__ import annotations

from ...graph.nodes import Source
from ...sql.api import NUMBER_TYPES, cast_columns, outline_of
from ..context import UnsupportedError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..._table import Dialect
    from ...graph.query import Query, TableInput
    from .binding import Binding


def comma_dialect(table: TableInput) -> Dialect | None:
    """The dialect of a table that the query reads with `decimal := ','`."""
    dialect = table.origin.form.dialect if isinstance(table.origin, Source) else None
    return dialect if dialect is not None and dialect.decimal == ',' else None


def decimal_uses(node: Query, binding: Binding, side: int) -> dict[str, str]:
    """The use of each column that matters in a table, by its name in lower case. `*` stands for all."""
    table = node.tables[side]
    schema = binding.schemas[side]
    types = dict(schema.columns or {})
    for spec in binding.plan.inputs if binding.plan else ():
        if spec.name == table.name:
            types.update(spec.columns)
    used = binding.plan.used.get(table.name, ()) if binding.plan else outline_of(node.text).column_names
    numbers = [name for name, kind in types.items() if NUMBER_TYPES.fullmatch(kind)]
    numbers += [*schema.types.orders, *schema.types.changed, *cast_columns(node.text, tuple(used))]
    lowered = set(map(str.lower, numbers))
    return {name: 'number' if name in lowered else 'any' for name in map(str.lower, used)}


def check_decimals(node: Query, binding: Binding, side: int) -> None:
    """Raises UnsupportedError if the package's reader has found a problem in a column that matters."""
    dialect = comma_dialect(node.tables[side])
    if dialect is None or not dialect.decimal_problems or binding.plan is None:
        return
    uses = decimal_uses(node, binding, side)
    for (name, affected_use), problem in dialect.decimal_problems.items():
        if uses.get(name.lower()) in (affected_use, 'number'):
            raise UnsupportedError(problem)
