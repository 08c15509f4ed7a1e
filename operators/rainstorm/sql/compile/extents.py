"""Finds the sessions that a flush closes, without reading their rows.

The store X has *extents*: the first and last time of some rows of a session, with their number as the weight. join()
merges the extents of a key that are less than a gap apart.

    new(X) = extents(new(R)) - closed,  with closed = the extents in join(all(X)) that no later row can join

`session(e, ts, INTERVAL 1 MINUTE, key := k)` generates:

    X += SELECT k, min(ts), max(ts), sum(w) FROM new(E) GROUP BY k, time_bucket(INTERVAL 1 MINUTE, ts)
    X += SELECT k, first, last, -w FROM join(all(X)[due]) WHERE last + INTERVAL 1 MINUTE <= floor(ts)

Here `due` are the extents that the watermark has left behind in this flush. The weights of a closed session add up to
zero, so compaction drops it. `edit/store_graph.py` recognizes these statements, and ../README.md defines the notation.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from ..duckdb.text import as_columns, columns, commas, parameter, with_keys_of
from ..plan import TIME
from ..script.window_bounds import END, START, in_order
from .builder import FLUSHED, Builder, Store
from .event_time import BEFORE, NOW
from .partials import Partials
from .relation import Relation, Sessions, Term


@dataclass(frozen=True)
class Contents:
    """What an extent has between its key and its bounds: `groups`, and the partial results of `split`.

    Both are expressions of the rows. A session has one extent for each of its groups.
    """

    groups: Sequence[str] = ()
    split: Partials = field(default_factory=lambda: Partials(append_only=True))


def store_extents(builder: Builder, spec: Sessions, held: Store, contents: Contents | None = None) -> Store:
    """The store X for the rows in `held`. Its new rows with a negative weight are the sessions that a flush closes."""
    contents = contents or Contents()
    floor = spec.rows.floors[spec.time]
    time = f'c{spec.time}'
    gap = f'to_microseconds({spec.gap})'
    # The columns of X.
    key = columns(len(spec.key))
    groups = columns(len(contents.groups), len(key))
    partials = columns(len(contents.split.partials), len(key + groups))
    first, last = columns(2, len(key + groups + partials))
    names = [*key, *groups, *partials, first, last]

    # The first statement. Rows in one bucket are less than a gap apart, so they belong to one session.
    of_rows = [partial.aggregate for partial in contents.split.partials]
    summary = commas(spec.key_names, contents.groups, of_rows, f'min({time})', f'max({time})', 'sum(w)::BIGINT')
    buckets = commas(spec.key_names, contents.groups, f'time_bucket({gap}, {time})')
    grouped = f'SELECT {summary} FROM ({held.new}) GROUP BY {buckets}'
    fresh = Term(f'FROM ({grouped}) AS t({commas(names, "w")})', frozenset({held.name}))
    hidden = [''] * len(groups + partials)
    key_labels = [spec.rows.labels[position] for position in spec.key]
    extents = Relation((fresh,), (*key_labels, *hidden, START, END), append_only=False)
    types = builder.expression_types(extents, partials)
    totals = zip(contents.split.combined(partials), types, partials)
    combined = [f'{total}::{kind} AS {name}' for total, kind, name in totals]

    def joined(rows: str) -> str:
        """join(): an extent opens a session if it begins at least a gap after all earlier ones have ended."""
        earlier = f'{in_order(key, first)} ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING'
        opens = f'coalesce(max({last}) OVER ({earlier}) + {gap} <= {first}, true)'
        start = f'max(CASE WHEN opens THEN {first} END) OVER ({in_order(key, first)})'
        numbered = f'SELECT *, {start} AS start FROM (SELECT *, {opens} AS opens FROM ({rows}))'
        end = f'max({last})'
        if groups:  # each gets the end of the whole session
            end = f'max({end}) OVER (PARTITION BY {commas(key, "start")})'
        selected = commas('h', key, groups, combined, f'start AS {first}', f'{end} AS {last}', 'sum(w)::BIGINT AS w')
        return f'SELECT {selected} FROM ({numbered}) GROUP BY {commas("h", key, groups, "start")} HAVING sum(w) <> 0'

    def is_closed(when: str) -> str:
        return floor.exceeds(f'{last} + to_microseconds({spec.gap - 1})', when)

    store = builder.store(extents, key, merge=joined)
    builder.closings[store.name] = [floor.closing]
    # The second statement retracts the sessions that have closed.
    due = f'{store.all} WHERE {is_closed(NOW)} AND (step > {FLUSHED} OR NOT {is_closed(BEFORE)})'
    closing = f'SELECT {commas(names, "-w AS w")} FROM ({joined(with_keys_of(store.all, due))})'
    builder.insert(store, Term(f'{closing} WHERE {is_closed(NOW)}', frozenset({TIME, held.name})), names, key)

    # How the stores are shown to the user.
    builder.notes.stores[held.name].title = 'waiting rows'
    note = builder.notes.stores[store.name]
    note.title = 'open sessions'
    note.labels = (*key_labels, START, END)
    note.finals = f'SELECT DISTINCT {commas(as_columns([*key, first, last]))} FROM ({parameter("rows")})'
    return store
