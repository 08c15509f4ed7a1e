"""The rule for `session()`, which gives each row the times of the first and the last row of its session.

`script/window_bounds.py` writes that with window functions, which DuckDB can run. For planning they are replaced by

    min(ts) OVER (PARTITION BY key, 'tag'), max(ts) OVER (PARTITION BY key, 'tag')

DuckDB optimizes around these as it may around sessions, and the tag, which has the gap, marks them in its plan.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from ..duckdb.errors import UnreadablePlan
from ..duckdb.syntax import Syntax, Tree, arguments, column, column_index, replaced, walk
from ..duckdb.text import as_columns, columns, commas, expanded, parameter, with_keys_of
from ..plan import TIME
from ..script.window_bounds import END, SESSION_TAG, START, in_order, session_bounds
from .builder import FLUSHED, Builder, Recomputation, Store
from .event_time import BEFORE, NOW, Floor
from .relation import Relation, Term

# No limit holds for a session without a pause.
_STATE = 'all rows of open sessions'


def with_session_markers(syntax: Syntax, query: str) -> str:
    """The query for planning."""

    def marker(call: Tree) -> Tree | None:
        if gap_of(call) is None:
            return None
        name = 'min' if call['function_name'] == 'max' else 'max'
        time = {'name': '', 'expression': call['orders'][0]['expression']}
        return {**call, 'function_name': name, 'qualified_name': {'path': [name]}, 'arguments': [time], 'orders': []}

    return syntax.query(replaced(syntax.parse(query), marker)) if SESSION_TAG in query else query


def gap_of(call: Tree) -> int | None:
    """The gap in microseconds, if a node is a bound of a session."""
    for node in walk(call['partitions'][-1:] if call.get('class') == 'WINDOW' else []):
        if (text := str(node.get('literal', {}).get('text'))).startswith(SESSION_TAG):
            return int(text.removeprefix(SESSION_TAG))
    return None


def without_marker_casts(expressions: list[Tree]) -> list[Tree]:
    """DuckDB's plan casts each marker to its own type, which would hide that the column is a bound."""
    found: list[Tree] = replaced(expressions, lambda one: one['child'] if _is_cast_marker(one) else None)
    return found


def _is_cast_marker(node: Tree) -> bool:
    return node.get('class') == 'CAST' and gap_of(node['child']) is not None


@dataclass(frozen=True)
class _Sessions:
    """`key` and `time` are columns of `rows`."""

    rows: Relation
    key: Sequence[int]
    time: int
    gap: int

    @property
    def key_names(self) -> list[str]:
        return [f'c{n}' for n in self.key]

    @property
    def labels(self) -> tuple[str, ...]:
        return (*self.rows.labels, START, END)


def sessions(builder: Builder, relation: Relation, calls: list[Tree]) -> Relation:
    """Appends a column for each call, which is a marker of the start or the end."""
    text, gap = builder.syntax.text, gap_of(calls[0])
    if gap is None or len({tuple(map(text, [*one['partitions'], *arguments(one)])) for one in calls}) > 1:
        raise UnreadablePlan('sessions beside another window function')
    operands = [*calls[0]['partitions'][:-1], *arguments(calls[0])]
    computed = [one for one in operands if column_index(one) is None]
    rows = builder.project(relation, [*map(column, range(relation.width)), *computed])
    *key, time = (relation.width + computed.index(one) if (n := column_index(one)) is None else n for one in operands)
    spec = _Sessions(rows, list(dict.fromkeys(key)), time, gap)
    output = (_when_closed if rows.append_only and time in rows.floors else _recomputed)(builder, spec)
    bounds = [rows.width + (one['function_name'] == 'max') for one in calls]
    return replace(output, keys=rows.keys, not_null=rows.not_null).pick([*range(relation.width), *bounds])


def _recomputed(builder: Builder, spec: _Sessions) -> Relation:
    """The general rule, for rows that may change or come at any time."""
    edges, first, last = session_bounds(f'c{spec.time}', spec.key_names, spec.key_names, spec.gap)

    def body(rows: str) -> str:
        return f'SELECT {commas(as_columns([*spec.rows.columns, first, last]))} FROM (SELECT *, {edges} FROM ({rows}))'

    return builder.recompute(Recomputation('session', body, spec.labels, spec.key, is_orderless=True), spec.rows)


def _when_closed(builder: Builder, spec: _Sessions) -> Relation:
    """Holds the rows R of each session until the watermark is a gap past the last, and then emits them together.

    The store X has *extents*: the first and last time of some rows of a session, with their number as the weight.
    join() merges the extents of a key that are less than a gap apart, so a flush reads no row of an open session.

        new(X)   = extents(new(R)) - closed,  with closed = the extents in join(all(X)) that no later row can join
        new(out) = rows of all(R) within closed, with its bounds
        new(R)   = the input - new(out)

    `SELECT k, window_start FROM session(e, ts, INTERVAL 1 MINUTE, key := k)` generates:

        X += SELECT k, min(ts), max(ts), sum(w) FROM new(E) GROUP BY k, time_bucket(INTERVAL 1 MINUTE, ts)
        X += SELECT k, first, last, -w FROM join(all(X)[due]) WHERE last + INTERVAL 1 MINUTE <= floor(ts)
        O += SELECT k, ts, first, last, e.w FROM all(E)[closed] ASOF JOIN closed USING (k) ON ts >= first AND ts <= last
        E += SELECT k, ts, -w FROM new(O)

    Here `due` are the extents that the watermark has left behind in this flush.
    """
    rows, floor = spec.rows, spec.rows.floors[spec.time]
    shown = [rows.labels[n] for n in spec.key]
    builder.describe('session', 'emits each session once, when the watermark has passed it', shown, _STATE)
    held = builder.store(replace(rows, append_only=False), spec.key_names)
    extents = _extents(builder, spec, held, floor)
    builder.closings[extents.name] = [floor.closing]
    builder.insert_only.append(held.name)  # it retracts only its own rows
    closed = f'{extents.new} AND w < 0'
    first, last = columns(2, rows.width)
    theirs = [f'key{n}' for n in range(len(spec.key))]
    matches = [*map('{} IS NOT DISTINCT FROM {}'.format, spec.key_names, theirs), f'c{spec.time} >= {first}']
    # Rows of earlier sessions, and their retractions, come before `first`.
    joined = (
        f'SELECT {commas(rows.columns, first, last, "w")} FROM ({with_keys_of(held.all, closed)}) '
        f'ASOF JOIN ({closed}) AS closed({commas("closed_h", theirs, first, last, "size")}) '
        f'ON {" AND ".join(matches)} WHERE c{spec.time} <= {last}'
    )
    complete = tuple(frozenset([*spec.key, n]) for n in (rows.width, rows.width + 1))
    term = Term(expanded(joined), frozenset({TIME, held.name}), is_costly=True, complete=complete)
    floors = {rows.width + 1: floor.mapped(f'(c0 - to_microseconds({spec.gap - 1}))')}
    output = Relation((term,), spec.labels, True, floors=floors)
    output = builder.keyed([(rows, spec.key_names)], output, [frozenset({n}) for n in spec.key])
    output = builder.shared(output)
    _free(builder, spec, held, output.terms[0])
    return output


def _free(builder: Builder, spec: _Sessions, held: Store, emitted: Term) -> None:
    """No condition on a row says that its session has closed, so it is retracted, and compaction drops both."""
    retracted = f'SELECT {commas(spec.rows.columns, "-w AS w")} FROM ({emitted.query})'
    builder.insert(held, Term(retracted, emitted.causes), spec.rows.columns, spec.key_names)


def _extents(builder: Builder, spec: _Sessions, held: Store, floor: Floor) -> Store:
    """The store X. Its new rows with a negative weight are the sessions that this flush closes."""
    key, (first, last) = columns(len(spec.key)), columns(2, len(spec.key))
    time, gap = f'c{spec.time}', f'to_microseconds({spec.gap})'

    def joined(extents: str) -> str:
        earlier = f'{in_order(key, first)} ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING'
        opens = f'coalesce(max({last}) OVER ({earlier}) + {gap} <= {first}, true)'
        start = f'max(CASE WHEN opens THEN {first} END) OVER ({in_order(key, first)})'
        numbered = f'SELECT *, {start} AS start FROM (SELECT *, {opens} AS opens FROM ({extents}))'
        selected = commas('h', key, f'start AS {first}', f'max({last}) AS {last}', 'sum(w)::BIGINT AS w')
        return f'SELECT {selected} FROM ({numbered}) GROUP BY {commas("h", key, "start")} HAVING sum(w) <> 0'

    def is_closed(when: str) -> str:
        return floor.exceeds(f'{last} + to_microseconds({spec.gap - 1})', when)

    summary = commas(spec.key_names, f'min({time})', f'max({time})', 'sum(w)::BIGINT')
    grouped = f'SELECT {summary} FROM ({held.new}) GROUP BY {commas(spec.key_names, f"time_bucket({gap}, {time})")}'
    fresh = Term(f'FROM ({grouped}) AS t({commas(key, first, last, "w")})', frozenset({held.name}))
    labels = (*(spec.rows.labels[n] for n in spec.key), START, END)
    store = builder.store(Relation((fresh,), labels, False), key, merge=joined)
    builder.notes.stores[held.name].title, note = 'waiting rows', builder.notes.stores[store.name]
    note.title, note.finals = 'open sessions', f'SELECT {commas(key, first, last)} FROM ({parameter("rows")})'
    due = f'{store.all} WHERE {is_closed(NOW)} AND (step > {FLUSHED} OR NOT {is_closed(BEFORE)})'
    closing = f'SELECT {commas(key, first, last, "-w AS w")} FROM ({joined(with_keys_of(store.all, due))})'
    term = Term(f'{closing} WHERE {is_closed(NOW)}', frozenset({TIME, held.name}))
    builder.insert(store, term, [*key, first, last], key)
    return store
