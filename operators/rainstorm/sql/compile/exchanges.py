"""Turns the places of a query's operators (`placement.py`) into parts, and the exchanges between them.

A statement runs in the part that has the stores which it reads. If it fills a store of a later part, its rows are
exchanged. That is checked on the generated SQL, and a query that fails the check runs in one task.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence

from ..duckdb.text import parameter
from ..plan import CLOCK, RESULT, START, TIME, Statement
from ..plan_exchanges import (
    BROADCAST,
    GATHER,
    HASH,
    KEYED,
    MERGE,
    READ,
    Cut,
    Exchange,
    Exchanges,
    QueryPart,
    stores_read,
)
from .builder import Builder
from .cuts import cut_statements, with_cuts
from .hints import Hints
from .placement import Place, Placement, is_keyed

# Each task of each part is a process, with a DuckDB of its own.
KEYED_PARTS_MAX = 12
_IN_READER = Place(0, -1)


def decide_exchanges(
    builder: Builder, table_stores: int, hints: Hints, name_of: Callable[[str], str]
) -> Exchanges | str | None:
    """The parts, or why the query needs a single task. None if no operator could be divided among tasks.

    The first `table_stores` stores belong to changing tables.
    """
    if any(table.has_commits and not table.is_stamped for table in builder.inputs):
        return 'it has a lookup join of rows from a database, which follows the order of their commits'
    placement = Placement(builder.partitioner, builder.scratch, hints)
    keyed_depths = [place.depth for place in placement.places.values() if is_keyed(place.depth)]
    keyed_depths += [place.depth for _, place in placement.cuts if is_keyed(place.depth)]
    if not keyed_depths:
        return None
    if len(set(keyed_depths)) > KEYED_PARTS_MAX:
        return f'its key changes more than {KEYED_PARTS_MAX - 1} times'
    places = {store.name: _IN_READER for store in builder.stores[:table_stores]}
    places.update({**placement.places, RESULT: Place(max(keyed_depths) + 1, -1)})
    if any(store.name not in places for store in builder.stores):
        return 'a part of its state has no key'
    readers = Counter(query for inlined in builder.partitioner.inlined for query in set(inlined.queries))
    cuts: list[Cut] = []
    for inlined, place in placement.cuts:
        if any(readers[query] > 1 for query in inlined.queries):
            return 'two of its operators read the same subquery'
        name = f'store{len(builder.stores) + len(cuts)}'
        merge = inlined.merge(parameter('rows')) if inlined.merge else None
        queries = [with_cuts(query, cuts) for query in inlined.queries]
        terms = [(query, sorted(term.causes)) for query, term in zip(queries, inlined.relation.terms)]
        types = builder.column_types(inlined.relation)
        cuts.append(Cut(name, types, merge, with_cuts(inlined.text, cuts), terms))
        places[name] = place
    statements = [statement for _, statement in cut_statements(builder.statements, cuts)]
    if obstacle := _obstacle(builder, placement, places, statements, cuts):
        return obstacle
    flows = [(0, store) for table in builder.inputs for store, _ in table.inserts]
    flows += [(depth_of(statement, _depths(places)), statement.store) for statement in statements]
    slots = {name: place.slot for name, place in places.items() if place.slot}
    replicated = [name for name, place in places.items() if place.is_replicated]
    return Exchanges(_parts(places, flows, name_of), slots, replicated, cuts, sorted(hints.partitioned))


def _depths(places: Mapping[str, Place]) -> dict[str, int]:
    return {name: place.depth for name, place in places.items()}


def _sources(statement: Statement, stores: Mapping[str, object]) -> list[str]:
    return [*stores_read(statement.query), *(cause for cause in statement.causes if cause in stores)]


def depth_of(statement: Statement, depths: Mapping[str, int]) -> int:
    """Where a statement runs, given the depth of each store. Constant rows are computed where they are stored."""
    sources = _sources(statement, depths)
    return depths[sources[0] if sources else statement.store]


def _obstacle(
    builder: Builder, placement: Placement, places: Mapping[str, Place], statements: list[Statement], cuts: list[Cut]
) -> str | None:
    def location(store: str) -> tuple[int, int]:
        place = places[store]
        return place.depth, placement.group_of(place.group) if is_keyed(place.depth) else -1

    def can_send(depth: int, store: str) -> bool:
        place = places[store]
        return place.depth > depth and (not is_keyed(place.depth) or place.is_replicated or place.slot is not None)

    cut_stores = {cut.store for cut in cuts}
    is_sound = cut_stores <= {statement.store for statement in statements}
    for statement in statements:
        locations = {location(store) for store in _sources(statement, places)}
        target = location(statement.store)
        if not locations:
            is_sound &= not is_keyed(target[0]) and set(statement.causes) <= {START, TIME, CLOCK}
            continue
        depth = min(locations)[0]
        if depth == 0 and (START in statement.causes or statement.store in cut_stores):
            return 'it reads a table that has a key and is not followed'  # the reading part waits for no table
        is_local = locations == {target} and not places[statement.store].is_replicated
        is_sound &= len(locations) == 1 and (is_local or can_send(depth, statement.store))
    for table in builder.inputs:
        is_sound &= all(places[store].depth == 0 or can_send(0, store) for store, _ in table.inserts)
    for cause, query in builder.late_counts.items():
        is_sound &= all(location(store) == location(cause) for store in stores_read(query))
    return None if is_sound else 'its operators cannot be separated'


def _parts(
    places: Mapping[str, Place], flows: Sequence[tuple[int, str]], name_of: Callable[[str], str]
) -> list[QueryPart]:
    """Each of `flows` has a depth, and a store that is filled from there."""
    depths = sorted({0, *_depths(places).values()})
    names = {0: READ, depths[-1]: MERGE}
    for kind, parity in ((KEYED, 1), ('single', 0)):
        for number, depth in enumerate(depth for depth in depths[1:-1] if depth % 2 == parity):
            names[depth] = f'{kind}{number + 1}' if number else kind
    parts = {}
    for depth in depths:
        stores = [name for name, place in places.items() if place.depth == depth]
        parts[depth] = QueryPart(names[depth], is_keyed(depth), stores, [])
    for depth, store in sorted(flows):
        place = places[store]
        route = BROADCAST if place.is_replicated else HASH if is_keyed(place.depth) else GATHER
        exchange = Exchange(names[depth], route, [*map(name_of, place.key)] if route == HASH else [])
        if depth != place.depth and exchange not in parts[place.depth].inputs:
            parts[place.depth].inputs.append(exchange)
    return list(parts.values())
