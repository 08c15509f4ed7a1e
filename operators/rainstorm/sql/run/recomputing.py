"""Computes a query's state again when it must use another decimal type for PostgreSQL's `numeric`.

Casting the stored values would not do: a quotient may differ in its last bit, and a later retraction would then miss
it. But a query over changing tables stores their current rows, so `recompute` can start from those:

1. It runs the old plan over the rows, which gives the results that the sinks hold.
2. It runs the new plan over them, which fills the new *stores*, the tables of the state.
3. It keeps only the difference between the two results, which the next flush emits as corrections.
"""

from __future__ import annotations

from typing import NamedTuple

from ..._dataclass import replace
from ..duckdb.database import Database
from ..duckdb.text import bind, columns, commas, consolidated
from ..plan import RESULT, START, Plan
from ..read.postgres_values import misfit_of
from .recasting import copy_rows
from .state import State

_EARLIER = 'earlier_results'


class _TableStores(NamedTuple):
    pending: str  # the changes since the last flush
    current: str  # the rows at the last flush


def _table_stores(plan: Plan) -> list[_TableStores] | None:
    """The two stores of each table, which come first in a plan. None unless all tables keep their rows."""
    keeps_rows = all(spec.changing and not spec.is_timed and len(spec.inserts) == 1 for spec in plan.inputs)
    if plan.waits_for or not keeps_rows:
        return None
    names = [store.name for store in plan.stores]
    return [_TableStores(names[2 * n], names[2 * n + 1]) for n in range(len(plan.inputs))]


def needs_recomputing(old: Plan, new: Plan) -> bool:
    """Whether the plans hold the same tables in the same way, and compute with them in other ways."""
    pairs = list(zip(old.inputs, new.inputs))
    is_alike = all(before.columns == after.columns for before, after in pairs)
    has_tables = _table_stores(old) is not None and _table_stores(new) is not None
    return is_alike and has_tables and any(before.meanings != after.meanings for before, after in pairs)


def computes_alike(old: Plan, new: Plan) -> bool:
    """Whether the plans differ at most in the values that they accept."""
    return _inserts(old) == _inserts(new) and old.statements == new.statements


def _inserts(plan: Plan) -> list[tuple[str, str]]:
    inserts = []
    for spec in plan.inputs:
        for store, query in spec.inserts:
            inserts.append((store, query))
    return inserts


def can_recompute(database: Database, state: State, old: Plan, new: Plan) -> bool:
    """Whether each value that the tables of `old` hold now fits its arithmetic in `new`."""
    values = state.progress.parameters()
    for spec, (pending, current) in zip(new.inputs, _table_stores(old) or ()):
        misfits = []
        for n, name in enumerate(spec.columns):
            if name in spec.meanings and (check := misfit_of(f'c{n}', spec.meanings[name])):
                misfits.append(check.condition)
        for rows in (state.stores[pending].live_rows(values), _merged(current, len(spec.columns))):
            if database.value(f'SELECT count(*) FROM ({rows}) WHERE {" OR ".join(misfits) or "false"}'):
                return False
    return len(old.stores[-1].types) == len(new.stores[-1].types)


def _merged(store: str, width: int) -> str:
    return consolidated(f'FROM {store}', ['h', *columns(width)])


def recompute(old: State, old_plan: Plan, new: State, plan: Plan, database: Database) -> None:
    """`database` and `plan` are those of `new`. Where the plans disagree, the next flush corrects the results."""
    progress = old.progress
    if progress.flushed:
        _flush_all(old, State(database, old_plan, 0), old_plan, database)
        database.run(f'CREATE TABLE {_EARLIER} AS FROM {RESULT}')
        for layout in old_plan.stores:
            database.run(f'DROP TABLE {layout.name}')
        for store in new.stores.values():
            store.clear()
        _flush_all(old, new, plan, database)
    new.continue_from(progress)
    if progress.flushed:
        _keep_corrections(new, plan, database)
    copy_rows(old, new, RESULT)
    for table in _table_stores(plan) or ():
        copy_rows(old, new, table.pending)


def _flush_all(old: State, new: State, plan: Plan, database: Database) -> None:
    """Fills empty stores as a first flush would, with the current rows of `old` as its changes."""
    first = replace(old.progress, flushed=0, released=0, clock=old.progress.flushed_clock, flushed_clock=None)
    step = old.progress.flushed
    values = first.parameters()
    tables = [table.current for table in _table_stores(plan) or ()]
    for name in tables:
        copy_rows(old, new, name)
        merge = next(store.merge for store in plan.stores if store.name == name)
        assert merge is not None
        rows = bind(merge, {'rows': f'SELECT * EXCLUDE (step) FROM {name}'})
        merged = f'CREATE OR REPLACE TABLE {name} AS SELECT *, {step}::BIGINT AS step FROM ({rows})'
        new.stores[name].count = database.run(merged)
    causes = {START, *tables}
    for statement in plan.statements:
        if statement.store not in tables and causes.intersection(statement.causes):
            store = new.stores[statement.store]
            store.count += store.insert(bind(statement.query, values), step)
            causes.add(statement.store)


def _keep_corrections(state: State, plan: Plan, database: Database) -> None:
    """Replaces the whole result with its difference from the earlier one."""
    types = plan.stores[-1].types
    names = columns(len(types))
    casts = [f'{name}::{kind}' for name, kind in zip(names, types)]
    # `h` is the hash of a row's key and `w` its weight, so the negated rows cancel those that have not changed.
    earlier = f'SELECT {commas("h", casts, "-w")} FROM {_EARLIER}'
    difference = consolidated(f'SELECT * EXCLUDE (step) FROM {RESULT} UNION ALL {earlier}', ['h', *names])
    database.run(f'CREATE OR REPLACE TABLE {_EARLIER} AS {difference}')
    results = state.stores[RESULT]
    results.clear()
    with state.logged_by_caller() as step:
        results.count = results.insert(f'FROM {_EARLIER}', step)
        state.progress.unreleased += results.count
        if results.count:
            state.cause(RESULT)
    database.run(f'DROP TABLE {_EARLIER}')
