"""The general rule, which maintains any operator by running it again on the stored rows of the keys that changed.

It has four forms, depending on how long a key can get further rows:

    Builder.static    All input has ended before the first flush, so the operator runs once.
    _at_once          All rows of a key come in one flush, as those of a session do.
    _when_closed      The watermark closes each key, as it does a window.
    _on_each_change   A key can always change, so its earlier output must be retracted.

../README.md defines the notation of the formulas.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from ..duckdb.text import (
    expanded,
    parameter,
    union_all,
    with_keys_of,
)
from ..plan import START, TIME
from .builder import FLUSHED, ONCE, Builder, Merge, Store
from .event_time import BEFORE, NOW
from .notes import StoreNote
from .relation import Relation, Term


@dataclass(frozen=True)
class Reading:
    """What an operator reads in a flush."""

    # New rows in any of these make it run.
    stores: Sequence[Store]
    # A query for the hashes of the keys that changed.
    changed: str
    # For each input, a query for the rows of those keys.
    rows: Sequence[str]

    @staticmethod
    def of(stores: Sequence[Store], key: Sequence[object]) -> Reading:
        """All stored rows of the keys that have new ones."""
        changed = union_all(f'SELECT h FROM ({store.new})' for store in stores)
        return Reading(stores, changed, [with_keys_of(store.all, changed) if key else store.all for store in stores])


@dataclass(frozen=True)
class Recomputation:
    """An operator for the general rule.

    `body` gets a query for the rows of each input, and returns a query for the output. It must treat each value of
    the columns `key` by itself, and return these columns at the same positions.
    """

    name: str
    body: Callable[..., str]
    labels: Sequence[str]
    key: Sequence[int] = ()
    # Replaces the default way of shrinking stored rows. `body` then sees its rows with their weights.
    merge: Merge | None = None
    rule: str = 'recomputes the keys that changed'
    # Whether more input only ever adds to the output.
    only_adds: bool = False
    # Whether `merge` keeps a limited number of rows for each key.
    is_small: bool = False
    # Saves storing the output of an operator with a key. It gets a query for the stored rows of the keys that changed,
    # with the column `is_old`, and returns the changes of the output. It must repeat an earlier output exactly.
    difference: Callable[[str], str] | None = None
    # Whether its output is the same for any order of its input, ties included.
    is_orderless: bool = False
    # False if `body` gives the same output for rows that `merge` has not shrunk.
    needs_merge: bool = True
    # Stores the inputs in another way, and gives the queries for `body`. Only for an operator that `may_level`.
    read: Callable[[], Reading] | None = None
    # What the cost of a change grows with. Empty if it does not grow, and None for the default: the rows of its key.
    grows: str | None = None


def recompute(builder: Builder, operator: Recomputation, *inputs: Relation) -> Relation:
    """The general rule: run the operator on the rows of the keys that changed, and subtract its earlier output.

        new(out) = net(f(all(R)[new(R)]) - old(out)[new(R)])

    `SELECT k, median(v) FROM t GROUP BY k` generates:

        O += net(SELECT k, median(v), 1 AS w FROM all(T)[new(T)] GROUP BY k
                 UNION ALL
                 SELECT k, median, -w FROM all(O)[new(T)])

    The statement runs before O has new rows, so all(O) is old(O). Without a key, every row is recomputed.
    """
    key = [f'c{n}' for n in operator.key]
    builder.needs_order |= not operator.is_orderless
    first = len(builder.stores)
    output = _recomputed(builder, operator, key, inputs)
    _note_results(operator, [builder.notes.stores[store.name] for store in builder.stores[first:]])
    return builder.keyed([(relation, key) for relation in inputs], output, [frozenset({n}) for n in operator.key])


def _recomputed(builder: Builder, operator: Recomputation, key: list[str], inputs: Sequence[Relation]) -> Relation:
    """Chooses the form of the rule by how long a key can get further rows."""
    shown = [operator.labels[n] for n in operator.key]
    if all(relation.is_static for relation in inputs):
        builder.describe(operator.name, ONCE, shown, 'bounded')
        rows = [builder.once(relation, key, operator.merge, operator.needs_merge) for relation in inputs]
        return builder.static(operator.body(*rows), operator.labels, *inputs)
    if len(inputs) == 1 and any(whole_key.issubset(operator.key) for whole_key in inputs[0].complete):
        builder.describe(operator.name, 'emits each key once, with its session', shown, 'none')
        return _at_once(builder, operator, key, inputs[0])
    if len(inputs) == 1 and any(n in inputs[0].floors for n in operator.key):
        builder.describe(operator.name, 'emits each key once, when the watermark has passed it', shown, 'bounded')
        return _when_closed(builder, operator, key, builder.stamps.on_time(inputs[0], operator.key))
    reads_everything = not (operator.key or operator.merge or operator.read)
    rule = 'recomputes everything' if reads_everything else operator.rule
    state = 'bounded' if operator.is_small and not shown else 'unbounded'
    all_rows = 'the rows of its key' if key else 'all its rows'
    builder.describe(operator.name, rule, shown, state, all_rows if operator.grows is None else operator.grows)
    return _on_each_change(builder, operator, key, inputs)


def _on_each_change(builder: Builder, operator: Recomputation, key: list[str], inputs: Sequence[Relation]) -> Relation:
    """The formula of `recompute`, for keys that can always get further rows."""
    if operator.read:
        reading = operator.read()
        rows = reading.rows
    else:
        reading = Reading.of([builder.store(relation, key, merge=operator.merge) for relation in inputs], key)
        rows = [_body_rows(operator, *stored) for stored in zip(inputs, reading.stores, reading.rows)]
    stores = reading.stores
    changed = reading.changed

    def affected(store: Store) -> str:
        return with_keys_of(store.all, changed) if key else store.all

    if operator.difference and key:
        aged = f'SELECT *, step <= {FLUSHED} AS is_old FROM {stores[0].name}'
        term = Term(operator.difference(with_keys_of(aged, changed)), frozenset({stores[0].name}), is_costly=True)
        return Relation((term,), tuple(operator.labels), operator.only_adds)
    causes = frozenset(store.name for store in stores)
    if not key:  # count(*) has a result even before the first row
        causes |= {START}
    fresh = Term(f'SELECT *, 1::BIGINT AS w FROM ({operator.body(*rows)})', causes)
    output = builder.replacing(fresh, len(operator.labels), key, affected, operator.only_adds)
    term = Term(expanded(output.new) if operator.only_adds else output.new, frozenset({output.name}))
    return Relation((term,), tuple(operator.labels), operator.only_adds)


def _at_once(builder: Builder, operator: Recomputation, key: list[str], relation: Relation) -> Relation:
    """All rows of a key come in one flush, so no row is needed after it.

        new(out) = f(new(R))

    `SELECT k, window_start, median(v) FROM session(e, ts, '1m', key := k) GROUP BY ALL` generates:

        result += SELECT k, window_start, median(v), 1 AS w
                  FROM new(R) GROUP BY k, window_start
    """
    store = builder.store(relation, key, merge=operator.merge, dead='true', is_hashed=False)
    query = f'SELECT *, 1::BIGINT AS w FROM ({operator.body(_body_rows(operator, relation, store, store.new))})'
    complete = tuple(whole_key for whole_key in relation.complete if whole_key.issubset(operator.key))
    floors = {n: relation.floors[n] for n in operator.key if n in relation.floors}
    term = Term(query, frozenset({store.name}), is_costly=True, complete=complete)
    return Relation((term,), tuple(operator.labels), append_only=True, floors=floors)


def _when_closed(builder: Builder, operator: Recomputation, key: list[str], relation: Relation) -> Relation:
    """Runs the operator once for each key, in the flush after which the key can get no more rows.

        new(out) = f(rows of all(R) whose key closed in this flush)

    `SELECT ts, median(v) FROM e GROUP BY ts` generates:

        result += SELECT ts, median(v), 1 AS w FROM all(E)
                  WHERE passed(ts, now) AND NOT passed(ts, before)
                  GROUP BY ts

    The output is final, so it is not stored, and a row of E is dead once passed(ts, before). A changing table
    may still add such rows, which count as late.
    """
    floors = {n: relation.floors[n] for n in operator.key if n in relation.floors}

    def closed(when: str) -> str:
        tests = [floor.exceeds(f'c{n}', when) for n, floor in floors.items()]
        return f'({" OR ".join(tests)})'

    store = builder.store(relation, key, merge=operator.merge, dead=closed(BEFORE), is_hashed=False)
    builder.closings[store.name] = [floor.closing for floor in floors.values()]
    rows = _body_rows(operator, relation, store, f'{store.all} WHERE {closed(NOW)} AND NOT {closed(BEFORE)}')
    query = f'SELECT *, 1::BIGINT AS w FROM ({operator.body(rows)})'
    term = Term(query, frozenset({TIME}), is_costly=True)
    return Relation((term,), tuple(operator.labels), append_only=True, floors=floors)


def _note_results(operator: Recomputation, notes: Sequence[StoreNote]) -> None:
    """Records how to show an operator's stores to the user. Partial results are shown as the results they stand for."""
    is_aggregate = operator.name == 'aggregate'
    for note in notes:
        if note.is_output:
            keeps_columns = (len(notes) == 2 or bool(operator.read)) and not is_aggregate
            note.labels = operator.labels
            note.repeated = notes[0].repeated if keeps_columns else frozenset()
        elif is_aggregate and operator.merge and not operator.read:
            note.labels = operator.labels
            note.finals = operator.body(parameter('rows'))
            note.repeated = frozenset()


def _body_rows(operator: Recomputation, relation: Relation, store: Store, rows: str) -> str:
    """Prepares stored rows for `operator.body`. Unless that reads weights, a row of weight n is repeated n times."""
    rows = store.merge(rows) if operator.needs_merge else rows
    return rows if operator.merge or relation.append_only else expanded(rows)
