"""Fills the empty store of a keyed table, as after its snapshot.

`_upserts` in `compile/sources.py` builds three hash tables of the waiting rows. With nothing to retract, one is enough:

    new(C) = upserts in waiting, without those whose key has a later change

The statement is not part of the plan, whose fingerprint must stay that of earlier releases.
"""

from __future__ import annotations

from collections.abc import Iterator

from ..compile.sources import truncation
from ..duckdb.text import columns, commas, parameter
from ..plan import Plan


def first_row_queries(plan: Plan) -> Iterator[tuple[int, str]]:
    """The position of each statement of `_upserts`, and a query that equals it while its store is empty."""
    if plan.needs_order:
        return
    for table, spec in enumerate(plan.inputs):
        if not spec.changing or spec.is_keyless:
            continue
        pending = [[store] for store, _ in spec.inserts]
        for position, (emptying, filling) in enumerate(zip(plan.statements, plan.statements[1:]), 1):
            if emptying.causes == [truncation(table)] and emptying.store == filling.store and filling.causes in pending:
                yield position, _latest_upserts(plan, table, filling.causes[0])


def _latest_upserts(plan: Plan, table: int, pending: str) -> str:
    spec = plan.inputs[table]
    names, position = columns(len(spec.columns)), f'c{len(spec.columns)}'
    key = [names[n] for n in spec.key]
    waiting = f'FROM {pending} WHERE step > {parameter("flushed")} AND {position} >= {parameter(f"cut{table}")}'
    repeated = f'SELECT {commas(key)}, max({position}) AS latest {waiting} GROUP BY ALL HAVING count(*) > 1'
    same_key = ' AND '.join(f'waiting.{part} IS NOT DISTINCT FROM repeated.{part}' for part in key)
    return (
        f'SELECT {commas("h", names, "w")} FROM ({waiting} AND w > 0) AS waiting '
        f'ANTI JOIN ({repeated}) AS repeated ON {same_key} AND {position} < latest'
    )
