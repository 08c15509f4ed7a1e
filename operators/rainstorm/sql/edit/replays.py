"""Computes the present rows of a changing output from stored state, so that the output can be added or edited.

A *store* is a table of a query's state, and a *writer* turns the new rows of some stores into changes of another. To
*replay* a store is to show a writer all of its flushed rows as new. The writer then gives its whole result so far:

    counts per page (kept) --replay--> top ten pages (new) --> output

A *seed* is such a query. It runs once, at the switch, and the next flush passes its rows on like any others.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import NamedTuple

from ..._dataclass import replace
from ..compile.event_time import BEFORE, NOW
from ..duckdb.text import as_columns, commas, parameter
from ..plan import CLOCK, START, TIME, Plan
from .gained_stores import gained_stores, recomputed_outputs
from .kept_stores import KeptStores
from .store_graph import StoreGraph, Writer, output_store, with_stores

_FLUSHED = parameter('flushed')


class Retraction(NamedTuple):
    """`query` runs on the state before the switch, and `writer` gets its result as the parameter `rows` afterwards."""

    query: str
    writer: Writer


class Seed(NamedTuple):
    """The number of a writer, and the stores for `replaying` it. It has no SQL, so it also fits a corrected plan."""

    number: int
    replayed: Sequence[str]
    empty: Sequence[str]

    def writer(self, plan: Plan) -> Writer:
        graph = StoreGraph.of(plan)
        writer = graph.writers[self.number]
        return replace(writer, query=replaying(graph, writer, self.replayed, self.empty))


def is_replayable(graph: StoreGraph, store: str, kept: Collection[str]) -> bool:
    """Whether all rows that `store` has ever got follow from the present rows of the `kept` stores."""
    for name in {store, *graph.upstream(store, stops_at=kept)}:
        for writer in graph.writers_to(name):
            is_timed = TIME in writer.causes or CLOCK in writer.causes
            looks_up = set(writer.follows) != set(writer.reads) and name not in graph.upstream(name)
            has_lost_rows = any(graph.stores[read].dead for read in writer.reads if read in kept)
            if writer.table is not None or is_timed or looks_up or has_lost_rows:
                return False
    return True


def lasting(graph: StoreGraph, stores: Collection[str]) -> set[str]:
    return {store for store in stores if not graph.is_transient(store)}


def replaying(graph: StoreGraph, writer: Writer, replayed: Collection[str], empty: Collection[str] = ()) -> str:
    """The query of a writer as of the last flush, with the `replayed` stores as new, and without rows in `empty`.

    A transient store has forgotten its rows, so its own writers take its place.
    """

    def rows_of(store: str) -> str:
        if store in replayed:
            return f'(SELECT * REPLACE ({_FLUSHED} + 1 AS step) FROM (FROM {store} WHERE step <= {_FLUSHED}))'
        if store not in empty and not graph.is_transient(store):
            return f'(FROM {store} WHERE step <= {_FLUSHED})'
        parts = [f'FROM {store} WHERE false']
        for inner in () if store in empty else graph.writers_to(store):
            if inner.table is None:
                parts.append(f'SELECT *, {_FLUSHED} + 1 FROM ({replaying(graph, inner, replayed, {*empty, store})})')
        return f'({" UNION ALL ".join(parts)})'

    return with_stores(writer.query, rows_of).replace(f'\0{NOW}.', f'\0{BEFORE}.')


def retraction_of(stores: KeptStores, old: Plan, new: Plan, output: int) -> Retraction:
    """Takes back the results that an output has under the running plan `old`, in the columns of the edited one."""
    number = stores.previous[output]
    assert number is not None
    return _retraction(stores.old, old, number, new, output)


def replays_for_gained(old: Plan, new: Plan) -> tuple[list[Retraction], list[Writer]]:
    """The retractions and the seeds with which a converted plan fills the stores that it gains (`gained_stores.py`)."""
    outputs = recomputed_outputs(old, new)
    if not outputs:
        return [], []
    graph = StoreGraph.of(new)
    seeds = []
    for store, partials in gained_stores(old, new).items():
        (writer,) = graph.writers_to(store)
        seeds.append(replace(writer, query=replaying(graph, writer, [partials], [store])))
    return [_retraction(StoreGraph.of(old), old, number, new, number) for number in outputs], seeds


def _retraction(graph: StoreGraph, old: Plan, number: int, new: Plan, output: int) -> Retraction:
    """`graph` is that of `old`, in which the output has this `number`."""
    kept = lasting(graph, graph.stores)
    rows = [f'({replaying(graph, writer, kept)})' for writer in graph.writers_to(output_store(number))]
    old_positions = _positions(old, number)
    types = new.stores[-1].types
    values = ['NULL'] * len(types)
    for name, position in _positions(new, output).items():
        if name in old_positions:
            values[position] = f'c{old_positions[name]}'
    if new.outputs:
        values[-1] = str(output)
    # The rows pass through Parquet, which lacks some of DuckDB's types.
    texts = as_columns(f'{value}::VARCHAR' for value in values)
    typed = as_columns(f'c{position}::{kind}' for position, kind in enumerate(types))
    return Retraction(
        f'SELECT {commas(texts)}, w FROM ({" UNION ALL ".join(rows)})',
        Writer(output_store(output), f'SELECT 0::UBIGINT AS h, {commas(typed)}, -w AS w FROM {parameter("rows")}'),
    )


def _positions(plan: Plan, output: int) -> dict[str, int]:
    """Where each column of an output is in the result's store."""
    names = list(plan.each_output()[output].columns)
    return dict(zip(names, plan.outputs[output].positions if plan.outputs else range(len(names))))


def seeds_of(stores: KeptStores, whole: Collection[int], new: Collection[int], changing: Collection[int]) -> list[Seed]:
    """The seeds of some outputs of the edited plan.

    Those in `whole` get all rows that follow from the kept state. A `new` one starts from now, but needs the rows that
    the kept state may retract later. `changing` are the outputs that take retractions themselves.
    """
    graph = stores.new
    kept = lasting(graph, stores.carried)
    seeded = [output_store(output) for output in (*whole, *new)]
    others = [output_store(output) for output in range(len(stores.previous)) if output_store(output) not in seeded]
    shared = set().union(*(graph.upstream(store) for store in (*others, *kept)))
    shared -= lasting(graph, shared)
    fresh = set(seeded).union(*(graph.upstream(store, stops_at=kept) for store in seeded)) - shared

    wanted = set()  # the fresh stores that need the earlier rows
    for output in whole:
        wanted.update([output_store(output), *graph.upstream(output_store(output), stops_at=kept)])
    wanted.update(store for store in fresh if store in graph.stores and stores.takes_retractions(store))
    wanted.update(output_store(output) for output in new if output in changing)

    seeds = []
    for number, writer in enumerate(graph.writers):
        # `fill_constants` covers the rows that come from no table, except for results.
        is_filled = list(writer.causes) == [START] and writer.store not in seeded
        if writer.store in fresh and writer.store in wanted and writer.table is None and not is_filled:
            replayed = kept.intersection(graph.upstream(writer.store, only_followed=True))
            seeds.append(Seed(number, sorted(replayed), sorted(fresh)))
    return seeds
