"""Pairs a few changed results by their key in Python, and gives the lines that `results.lines_query` would.

That query groups twice and sorts, which takes DuckDB two milliseconds even for one row. DuckDB still writes all values.
"""

from __future__ import annotations

from collections.abc import Iterator

from ..._patterns import lazy_pattern
from ..duckdb.database import Database
from ..plan import Plan
from .results import DELETED, PIECE_BYTES, Lines, json_object, key_fields, pieces_of, written_fields

# For more rows in the result's store, DuckDB is faster.
ROWS_MAX = 1000
# Values of these types are equal exactly if their JSON is. That does not hold for 0.0 and -0.0, or for intervals.
_EXACT_TYPE = lazy_pattern(r'U?(TINY|SMALL|BIG|HUGE)?INT(EGER)?|BOOLEAN|VARCHAR|UUID|DATE|TIMESTAMP|DECIMAL\([\d, ]+\)')


def are_few(plan: Plan, form: str, rows: int) -> bool:
    """Whether `read_few` applies. The key of a plan that is recomputed whole might have a collation."""
    is_paired = form == 'upserts' or (form == 'changes' and not plan.is_key_optional)
    if rows > ROWS_MAX or not is_paired or plan.key is None or plan.append_only or plan.is_whole:
        return False
    return all(_EXACT_TYPE.fullmatch(duck[0]) for name, _, duck in written_fields(plan) if name in plan.key)


def read_few(database: Database, plan: Plan, form: str, condition: str, table: str) -> Iterator[Lines]:
    fields = written_fields(plan)
    key_object = json_object(key_fields(plan, fields))
    cells = f"concat_ws('\n', {key_object}, {json_object(fields)}, w::VARCHAR)"
    data = database.value(f"SELECT string_agg({cells}, '\n') FROM {table} WHERE {condition}") or b''
    old, new = _sides(data.split(b'\n'))
    deleted = [key for key in old if key not in new]
    if form == 'upserts':
        lines = [*(DELETED + key for key in deleted), *new.values()]
    else:
        lines = [_change(old.get(key), new.get(key)) for key in (*deleted, *new)]
    return pieces_of(len(lines), b'\n'.join([*lines, b'']), PIECE_BYTES)


def _sides(cells: list[bytes]) -> tuple[dict[bytes, bytes], dict[bytes, bytes]]:
    """The retracted and the added row of each key. `cells` has the key, row and weight of one change after another."""
    weights: dict[tuple[bytes, bytes], int] = {}
    for key, row, text in zip(cells[::3], cells[1::3], cells[2::3]):
        weights[key, row] = weights.get((key, row), 0) + int(text)
    old: dict[bytes, bytes] = {}
    new: dict[bytes, bytes] = {}
    for (key, row), weight in weights.items():
        if weight:
            (old if weight < 0 else new).setdefault(key, row)
    keys = (key for (key, _), weight in weights.items() if weight and key in new)
    return old, {key: new[key] for key in keys}  # in the order of their first change


def _change(old: bytes | None, new: bytes | None) -> bytes:
    if old is None:
        op = b'insert'
    elif new is None:
        op = b'delete'
    else:
        op = b'update'
    return b'{"op":"%b","before":%b,"after":%b}' % (op, old or b'null', new or b'null')
