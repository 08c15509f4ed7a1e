"""Decides whether a CSV value such as `2,4` is the number 2.4 or a list, where the file does not show that.

`Table.lists` has such columns, each with the type that it would have as a number. The query decides. A column stays
text if the query only copies it, or does not bind with a number. Any other use makes it a number, so a use that is not
recognized here never compares numbers as text. `Table.spelling['commas']` lists the columns that became numbers.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ..._dataclass import replace
from ..plan import Plan, Table
from ..uses.column_uses import Uses
from ..uses.query_index import QueryIndex


def with_numbers(query: QueryIndex, table: Table, tables: Mapping[str, Table]) -> Table:
    """The table with number types for the possible lists that the query computes with.

    `tables` are all that the query reads. Names are matched in any scope.
    """
    if not table.lists:
        return table
    known: set[str] = set()
    for other in tables.values():
        known.update(other.columns)
    numbers = {name: kind for name, kind in table.lists.items() if not Uses(query, (name,)).is_only_copied(known)}
    if not numbers:
        return table
    spelling = table.spelling.copy()
    spelling['commas'] = [*spelling.get('commas', ()), *numbers]
    return replace(table, columns={**table.columns, **numbers}, spelling=spelling)


def numbers_of(table: Table) -> list[str]:
    """The possible lists that are read as numbers."""
    return [name for name in table.lists if name in table.spelling.get('commas', ())]


def as_text(table: Table, column: str) -> Table:
    """Undoes `with_numbers` for one column."""
    spelling = table.spelling.copy()
    spelling['commas'] = [name for name in spelling['commas'] if name != column]
    return replace(table, columns={**table.columns, column: 'string'}, spelling=spelling)


def list_warnings(tables: Mapping[str, Table], plan: Plan) -> Iterator[str]:
    for name, table in tables.items():
        for column in table.lists:
            if column not in plan.used[name]:
                continue
            if column in numbers_of(table):
                reading = "decimals; if they are lists, read the file with csv(..., decimal := '.')"
            else:
                reading = "text; if they are decimals, read the file with csv(..., decimal := ',')"
            yield f'values such as 2,4 in {column} of {name} are read as {reading}'
