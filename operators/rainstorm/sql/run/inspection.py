"""Reads the stores of a restored query, for `rainstorm state` and the web UI.

A *store* is a DuckDB table of the query's state. It has the columns `c0, c1, ...`, and the number of copies of each row
in `w`. A `ShownStore` gives those columns the user's names, so that a row can be printed as:

    {"row":{"shop":"north","total":12},"copies":1}
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence

from ..compile.views import ShownStore
from ..duckdb.database import Database
from ..duckdb.text import as_columns, bind, commas, literal
from ..duckdb.types import INTEGERS, parse_duck
from ..plan import Plan
from ..read.results import json_object, read_lines
from .stores import StoredRows


class Inspector:
    """`values` are those of the statements' parameters."""

    def __init__(
        self, database: Database, plan: Plan, stores: Mapping[str, StoredRows], values: Mapping[str, str]
    ) -> None:
        self._database = database
        self._stores = stores
        self._values = values
        self._merges = {store.name: store.merge for store in plan.stores}

    def has_rows(self, store: ShownStore) -> bool:
        """False also if another part of the query has the store."""
        return store.name in self._stores and self._stores[store.name].live_count(self._values) > 0

    def size(self, store: ShownStore) -> tuple[int, int]:
        """The number of its rows, and an estimate of their bytes."""
        count = self._database.value(f'SELECT count(*) FROM ({self._rows(store, None)})')
        return int(count), self._stores[store.name].size(store.condition, self._values)

    def lines(self, store: ShownStore, head: str, key: str | None = None, limit: int | None = None) -> Iterator[bytes]:
        """JSON lines with the members in `head`, which is empty or ends with a comma, and `row` and `copies`."""
        rows = self._rows(store, key)
        types = {column[0]: column[1] for column in self._database.describe(rows)}
        row = json_object([(name, f'c{n}', parse_duck(types[f'c{n}'])) for n, name in store.columns.items()])
        line = f"""concat({literal('{' + head + '"row":')}, {row}, ',"copies":', w, '}}')"""
        order = commas([f'c{n}' for n in store.columns], 'w')
        if limit is not None:
            order += f' LIMIT {limit}'
        query = f'SELECT {line} AS line FROM (FROM ({rows}) ORDER BY {order})'
        return (block.data for block in read_lines(self._database, query, is_small=limit is not None))

    def _rows(self, store: ShownStore, key: str | None) -> str:
        """A store has a history of changes, which its merge turns into the present rows."""
        rows = f'FROM ({self._stores[store.name].live_rows(self._values)}) WHERE {store.condition}'
        if merge := self._merges[store.name]:
            rows = bind(merge, {**self._values, 'rows': rows})
        if store.finals:
            rows = f'SELECT *, 1 AS w FROM ({bind(store.finals, {"rows": rows})})'
        return rows if key is None else f'FROM ({rows}) WHERE {self._has_key(rows, store.key, key)}'

    def _has_key(self, rows: str, parts: Sequence[str], key: str) -> str:
        """A condition for the rows with a key that the user has typed, as in `north` or `["north", 2026]`.

        `parts` are the SQL expressions of the store's key. The user may give only the first few.
        """
        if not parts:
            return 'false'
        types = [kind for _, kind in self._database.describe(f'SELECT {commas(as_columns(parts))} FROM ({rows})')]
        alternatives = []
        for reading in ([key], _parts_of(key)):
            if 0 < len(reading) <= len(parts):
                equalities = ' AND '.join(map(_equals, parts, types, reading))
                alternatives.append(f'({equalities})')
        return ' OR '.join(alternatives)


def _parts_of(key: str) -> list[str | None]:
    try:
        value = json.loads(key, parse_float=str, parse_int=str)
    except ValueError:
        return []
    parts = value if isinstance(value, list) else [value]
    return [part if part is None or isinstance(part, str) else json.dumps(part) for part in parts]


def _equals(expression: str, kind: str, text: str | None) -> str:
    if text is None:
        return f'({expression}) IS NULL'
    # A cast would round 1.5 to an integer, and cut a timestamp to a date.
    if kind in INTEGERS or kind.startswith('DECIMAL('):
        wider = 'DOUBLE'
    elif kind == 'DATE':
        wider = 'TIMESTAMP'
    else:
        wider = kind
    value = literal(text)
    return ' AND '.join(
        f'TRY_CAST(({expression}) AS {type_name}) = TRY_CAST({value} AS {type_name})' for type_name in (kind, wider)
    )
