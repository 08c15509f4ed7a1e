"""The rules for GROUP BY. `aggregate` uses the first of these that applies:

    _from_sessions   The input is `session()`, and each open session can keep partial results.
    _from_partials   Every call can be computed from *partial results*, as `avg` can from a sum and a count.
    _set_by_set      The same holds for ROLLUP, CUBE or GROUPING SETS.
    _from_rows       Some call, such as `median`, needs all rows of its group.

Here `groups` are the GROUP BY expressions, and `calls` the aggregate calls. `split` collects the partial results that
the calls need, and `finals` are the expressions that compute the calls from them.

../README.md defines the notation of the formulas.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from itertools import chain
from typing import NamedTuple

from ..duckdb.syntax import Tree, column, columns_in, function_name, substituted
from ..duckdb.text import as_columns, columns, commas, parameter
from ..duckdb.types import variants_of
from ..plan import LEVEL_COST
from .builder import Builder
from .distinct_values import with_distinct_values
from .extremes import Extremes, is_extreme, side_by_side
from .general_rule import Reading, Recomputation, recompute
from .panes import panes_of
from .partials import Partials, is_additive, operand_of, with_sum_for_count_if
from .picks import pick_of
from .relation import Relation, Step, Term, smallest_keys
from .rules import concatenate, distinct
from .session_partials import session_partials
from .sessions import with_session_rows
from .tiers import RULE

# Each grouping set has statements of its own, which a small flush pays for.
GROUPING_SETS_MAX = 16
# Sums of these types do not depend on the order, and equal values look the same, unlike 0.0 and -0.0.
_EXACT = re.compile(r'U?(TINY|SMALL|BIG|HUGE)?INT(EGER)?|DECIMAL\(.*\)|BOOLEAN|VARCHAR|UUID|DATE|TIMESTAMP[A-Z_ ]*')
# The argument of an aggregate over a partial result or the weight, as in sum(p0) and sum(w).
_STORED_ARGUMENT = r'\((p\d+|w)\)'


class _Totals(NamedTuple):
    """The partial results of each change, and the operator that combines them."""

    operator: Recomputation
    partials: Relation


def aggregate(
    builder: Builder, relation: Relation, groups: list[Tree], sets: list[list[int]], calls: list[Tree]
) -> Relation:
    """The output has the groups, then the calls. `sets` are the grouping sets, as positions in `groups`."""
    everything = list(range(len(groups)))
    is_plain = not sets or (len(sets) == 1 and sorted(sets[0]) == everything)
    grouped = builder.project(relation, groups)
    labels = [*grouped.labels, *(builder.label(relation, call) for call in calls)]
    if builder.edition >= LEVEL_COST and not relation.is_static:
        calls = [with_sum_for_count_if(builder.syntax, call) for call in calls]
    output = _from_sessions(builder, relation, groups, calls, labels) if is_plain else None
    if output is None:
        relation = with_session_rows(builder, relation)
        if is_plain and groups and not calls:
            return distinct(builder, builder.project(relation, groups))
        if is_plain:
            output = _from_partials(builder, relation, groups, calls, labels)
        elif len(sets) <= GROUPING_SETS_MAX and builder.may_level(grouped, everything):
            relation = builder.shared(relation)
            output = _set_by_set(builder, relation, groups, sets, calls, labels)
    if output is None:
        output = _from_rows(builder, relation, groups, sets or [everything], calls, labels)
    if is_plain:
        return replace(output, keys=smallest_keys([frozenset(everything), *grouped.keys]), not_null=grouped.not_null)
    return replace(output, keys=_grouping_set_keys(builder, groups, sets, calls, grouped))


def _grouping_set_keys(
    builder: Builder, groups: list[Tree], sets: list[list[int]], calls: list[Tree], grouped: Relation
) -> tuple[frozenset[int], ...]:
    """The key of an aggregate with grouping sets: its groups and its GROUPING() calls, if they identify a row."""
    repeats_a_set = len({frozenset(grouping_set) for grouping_set in sets}) < len(sets)
    if repeats_a_set:
        return ()
    flags = {len(groups) + n: call for n, call in enumerate(calls) if call['type'] == 'GROUPING_FUNCTION'}
    flagged: set[str] = set()
    for call in flags.values():
        flagged.update(map(builder.syntax.text, call['children']))
    for n, group in enumerate(groups):
        if n in grouped.not_null or builder.syntax.text(group) in flagged:
            continue
        if any(n not in grouping_set for grouping_set in sets):  # a subtotal would look like the group of nulls
            return ()
    return (frozenset([*range(len(groups)), *flags]),)


def _set_by_set(
    builder: Builder,
    relation: Relation,
    groups: list[Tree],
    sets: list[list[int]],
    calls: list[Tree],
    labels: list[str],
) -> Relation | None:
    """ROLLUP, CUBE and GROUPING SETS as a UNION ALL of plain aggregates. None if a call has no partial results.

    `SELECT k, sum(v), grouping(k) FROM t GROUP BY ROLLUP (k)` is compiled as:

        SELECT k, sum(v), 0 FROM t GROUP BY k UNION ALL SELECT NULL, sum(v), 1 FROM t
    """
    texts = [builder.syntax.text(group) for group in groups]
    types = builder.expression_types(relation, texts)
    aggregates = [call for call in calls if call['type'] != 'GROUPING_FUNCTION']
    if not aggregates:
        return None
    call_labels = [label for label, call in zip(labels[len(groups) :], calls) if call in aggregates]
    parts = []
    for grouping_set in sets:
        kept = sorted(set(grouping_set))
        own_labels = [*(labels[position] for position in kept), *call_labels]
        part = _from_partials(builder, relation, [groups[position] for position in kept], aggregates, own_labels)
        if part is None:  # This depends only on the calls, so no earlier set has added stores.
            return None
        selected = []
        for position, kind in enumerate(types):
            selected.append(f'c{kept.index(position)}' if position in kept else f'NULL::{kind}')
        for call in calls:
            if call in aggregates:
                selected.append(f'c{len(kept) + aggregates.index(call)}')
            else:
                positions = [texts.index(builder.syntax.text(child)) for child in call['children']]
                bits = ''.join('0' if position in kept else '1' for position in positions)
                selected.append(f'{int(bits, 2)}::BIGINT')
        parts.append(part.then(Step(tuple(selected)), labels))
    return concatenate(parts)


def _from_rows(
    builder: Builder,
    relation: Relation,
    groups: list[Tree],
    sets: list[list[int]],
    calls: list[Tree],
    labels: list[str],
) -> Relation:
    """Any aggregate, by the general rule. The store holds the groups and the arguments of every row.

        new(out) = net(aggregate(all(R)[new(R)]) - old(out)[new(R)])

    The key consists of the groups that are in every grouping set. `SELECT k, median(v) FROM t GROUP BY k` generates:

        O += net(SELECT k, median(v), 1 AS w FROM all(T)[new(T)] GROUP BY GROUPING SETS ((k))
                 UNION ALL
                 SELECT k, median, -w FROM all(O)[new(T)])
    """
    text = builder.syntax.text
    used = columns_in(calls)
    group_texts = [text(group) for group in groups]

    def moved(call: Tree) -> Tree:
        if call['type'] == 'GROUPING_FUNCTION':
            return {**call, 'children': [column(group_texts.index(text(child))) for child in call['children']]}
        found: Tree = substituted(call, lambda n: column(len(groups) + used.index(n)))
        return found

    selected = commas(columns(len(groups)), [text(moved(call)) for call in calls])
    set_texts = []
    for grouping_set in sets:
        members = commas(f'c{n}' for n in grouping_set)
        set_texts.append(f'({members})')
    grouping = commas(set_texts)

    def body(rows: str) -> str:
        query = f'SELECT {selected} FROM ({rows}) GROUP BY GROUPING SETS ({grouping})'
        return f'SELECT * FROM ({query}) AS t({commas(columns(len(labels)))})'

    # A subtotal spans all values of a column that its set omits, so only the columns of every set divide the work.
    key = sorted(set(range(len(groups))).intersection(*sets))
    stored = builder.project(relation, [*groups, *map(column, used)])
    return recompute(builder, Recomputation('aggregate', body, labels, key), stored)


def _from_sessions(
    builder: Builder, relation: Relation, groups: list[Tree], calls: list[Tree], labels: list[str]
) -> Relation | None:
    """Combines the partial results that sessions keep while they are open. None if they must keep their rows."""
    if relation.terms[0].sessions is None:
        return None
    counts_values = any(call.get('distinct') for call in calls)
    if counts_values and builder.may_level(builder.project(relation, groups), range(len(groups))):
        return None  # the group outlives its sessions, and only `distinct_values.py` keeps its cost level
    sessions = session_partials(builder, relation, groups, calls)
    if sessions is None:
        return None
    operator = _combining(builder, sessions.partials, len(groups), sessions.split, sessions.finals, labels)
    return recompute(builder, operator, sessions.partials)


def _from_partials(
    builder: Builder, relation: Relation, groups: list[Tree], calls: list[Tree], labels: list[str]
) -> Relation | None:
    """Stores partial results P instead of rows. Returns None if a call cannot be split.

        new(P)   = partial(new(R))
        new(out) = net(final(all(P)[new(P)]) - old(out)[new(P)])

    `SELECT k, sum(v) FROM t GROUP BY k` generates:

        P += SELECT k, sum(v) AS p0, count(v) AS p1, count(*) AS w
             FROM batch(t)
             GROUP BY k

    The second formula is the general rule. For exact types, `_difference` replaces it.
    """
    grouped = builder.project(relation, groups)
    width = len(groups)
    is_level = builder.may_level(grouped, range(width))
    # A delete can remove the minimum, so changing rows are kept ranked (`extremes.py`).
    may_rank = is_level and not relation.append_only
    is_growing = relation.append_only and not relation.is_static
    # A pick is a call that returns a value of one row, such as arg_max (`picks.py`).
    may_pick = may_rank or (builder.allows_final_rows and is_growing)
    picks = [pick_of(builder.syntax, call) if may_pick else None for call in calls]
    operands = [pick.operands if pick else operand_of(builder.syntax, call) for call, pick in zip(calls, picks)]
    if not all(operands):
        return None
    expressions = list(dict.fromkeys(chain.from_iterable(operands)))
    step = Step((*map(builder.syntax.text, groups), *expressions))
    rows = replace(relation.then(step), floors=grouped.floors)
    types = builder.expression_types(rows, rows.columns)
    result_types = builder.expression_types(relation, [*map(builder.syntax.text, calls)])

    # Each call is computed from one of three inputs: ranked rows, distinct values, or the rows themselves.
    split = Partials(relation.append_only)
    extremes = Extremes(width)
    counted: list[int] = []  # the columns whose distinct values are aggregated
    reads_rows = False
    finals = []
    for call, pick, call_operands, result_type in zip(calls, picks, operands, result_types):
        positions = [width + expressions.index(expression) for expression in call_operands]
        name = function_name(call)
        first = positions[0]
        final: str | None
        if may_rank and pick:
            final = extremes.picked(pick, positions)
        elif may_rank and is_extreme(name):
            final = extremes.extreme(name, first)
        elif is_level and call['distinct'] and is_additive(name, types[first]):
            if first not in counted:
                counted.append(first)
            distinct_column = f'c{rows.width + counted.index(first)}'
            final = split.final({**call, 'distinct': False}, distinct_column, types[first])
        else:
            reads_rows = True
            names = [f'c{position}' for position in positions]
            final = split.picked(pick, names) if pick else split.final(call, names[0], types[first])
        if final is None:
            return None
        finals.append(f'({final})::{result_type}')

    reader_count = sum(map(bool, (extremes.parts, counted, reads_rows)))
    if reader_count > 1:
        rows = builder.shared(rows)
    if counted:
        summed = with_distinct_values(builder, rows, width, counted, reads_rows)
    else:
        summed = builder.stamps.on_time(rows, range(width))
    if not extremes.parts:
        operator, partials = _combine(builder, summed, width, split, finals, labels)
        return recompute(builder, operator, partials)
    totals = _combine(builder, summed, width, split, finals, labels) if counted or reads_rows else None
    ranked = side_by_side(rows, width, extremes.parts)
    return _with_extremes(builder, ranked, extremes, totals, split, finals, labels)


def _with_extremes(
    builder: Builder,
    ranked: Relation,
    extremes: Extremes,
    totals: _Totals | None,
    split: Partials,
    finals: Sequence[str],
    labels: list[str],
) -> Relation:
    """The general rule over the top-ranked rows H (`extremes.py`), and the partial results P of any other calls.

    changed  = new(H) + new(P)
    new(out) = net(final(all(H)[changed] + all(P)[changed]) - old(out)[changed])
    """
    key = columns(len(labels) - len(finals))

    def body(leading: str, merged: str = '') -> str:
        rows = extremes.named(leading)
        if merged:
            rows = f'({rows}) UNION ALL BY NAME (FROM ({merged}) t({commas("h", key, split.names, "w")}))'
        return f'SELECT {commas(as_columns([*key, *finals]))} FROM ({rows}) GROUP BY {commas(key) or "()"}'

    def read() -> Reading:
        head = extremes.store(builder, ranked)
        stores = [head]
        if totals:
            partials = builder.store(totals.partials, key, merge=totals.operator.merge)
            stores.append(partials)
            note = builder.notes.stores[partials.name]
            note.labels = labels
            note.repeated = frozenset()
            note.finals = body(head.merge(head.all), parameter('rows'))
        reading = Reading.of(stores, key)
        return replace(reading, rows=[store.merge(rows) for store, rows in zip(stores, reading.rows)])

    grows = totals.operator.grows if totals else ''
    inputs = [ranked, totals.partials] if totals else [ranked]
    operator = Recomputation('aggregate', body, labels, range(len(key)), rule=RULE, read=read, grows=grows)
    return recompute(builder, replace(operator, is_orderless=True), *inputs)


def _combine(
    builder: Builder, rows: Relation, groups: int, split: Partials, finals: Sequence[str], labels: list[str]
) -> _Totals:
    """Aggregates each change of `rows`, whose first `groups` columns are the groups, before it is stored."""
    key = columns(groups)
    by = columns(groups + len(split.values))  # the groups, and the values that are counted one by one
    stored = columns(len(split.partials), len(by))
    weight = 'count(*)' if split.append_only else 'sum(w)::BIGINT'
    summary = commas(key, split.values, [partial.aggregate for partial in split.partials], weight)
    # With deletes, values that compare equal are counted apart, so that no result shows one that was deleted.
    by_types = [] if split.append_only else builder.expression_types(rows, [*key, *split.values])
    positions = [str(n + 1) for n in range(len(by))]
    grouping = f'GROUP BY {commas(positions, variants_of([*key, *split.values], by_types)) or "()"}'
    aliases = commas(by, stored, 'w')

    def grouped(selected: str, source: str, names: str = aliases) -> str:
        return f'FROM (SELECT {selected} FROM {source} {grouping} HAVING count(*) > 0) t({names})'

    terms = tuple(replace(term, query=grouped(summary, f'({term.query})')) for term in rows.terms)
    partials = replace(rows, terms=terms, labels=('',) * len(by + stored), keys=())
    types = builder.expression_types(partials, by + stored)[len(by) :]

    def by_panes(term: Term) -> str | None:
        """For sliding windows, aggregates the rows before they are copied to each window (`panes.py`)."""
        panes = panes_of(builder.syntax, term, groups) if split.append_only else None
        if panes is None or not all(map(_EXACT.fullmatch, builder.types_of(panes.rows)[:groups])):
            return None
        names = [f'pane{n}' for n in range(len(by + stored))]
        totals = [f'{total}::{kind}' for total, kind in zip(split.combined(names[len(by) :]), types)]
        source = grouped(summary, f'({panes.rows})', commas(names, 'w'))
        selected = commas(panes.groups, names[groups : len(by)], totals, 'sum(w)::BIGINT')
        return grouped(selected, f'({source}){panes.joined}')

    terms = tuple(replace(term, query=by_panes(row) or term.query) for term, row in zip(terms, rows.terms))
    operator = _combining(builder, partials, groups, split, finals, labels)
    return _Totals(operator, replace(partials, terms=terms))


def _combining(
    builder: Builder, partials: Relation, groups: int, split: Partials, finals: Sequence[str], labels: list[str]
) -> Recomputation:
    """The operator that computes results from `partials`, whose columns are the groups and then those of `split`."""
    key = columns(groups)
    by = columns(groups + len(split.values))
    stored = columns(len(split.partials), len(by))
    all_types = builder.expression_types(partials, by + stored)
    by_types = [] if split.append_only else all_types[: len(by)]
    totals = zip(split.combined(stored), all_types[len(by) :], stored)
    combined = [f'{total}::{kind} AS {name}' for total, kind, name in totals]
    # An update leaves the count alone and changes a sum, so a row is dropped only if all of it is zero.
    tested = ['w'] if split.append_only else ['w', *stored]
    remains = ' OR '.join(f'sum(t.{name}) <> 0' for name in tested)

    def merge(stored_rows: str) -> str:
        selected = commas('h', by, combined, 'sum(w)::BIGINT AS w')
        keys = commas('h', by, variants_of(by, by_types))
        return f'SELECT {selected} FROM ({stored_rows}) t GROUP BY {keys} HAVING {remains}'

    def body(merged: str) -> str:
        names = commas('h', key, split.names, 'w')
        return f'SELECT {commas(as_columns([*key, *finals]))} FROM ({merged}) t({names}) GROUP BY {commas(key) or "()"}'

    counts_values = any('DISTINCT' in final for final in finals)
    rule = 'keeps a count for each value' if counts_values else 'keeps partial results'
    operator = Recomputation('aggregate', body, labels, range(groups), merge, rule, is_small=not counts_values)
    grows = 'the distinct values of its key' if split.is_unlimited else ''
    operator = replace(operator, is_orderless=True, needs_merge=not split.append_only, grows=grows)
    # A pick stores its output whatever its types are, so that its state can be converted when they widen.
    if not (split.values or split.picks) and all(map(_EXACT.fullmatch, all_types)):
        operator = replace(operator, difference=lambda rows: _difference(rows, key, len(stored), finals))
    return operator


def _difference(rows: str, key: list[str], partials: int, finals: Sequence[str]) -> str:
    """Computes the old and the new result of each changed group from its partial results, so no output is stored.

        new(out) = net(final(all(P)[new(P)]) - final(old(P)[new(P)]))

    `SELECT k, count(*) FROM t GROUP BY k` generates:

        result += SELECT k, CASE WHEN w < 0 THEN old0 ELSE new0 END, w FROM (SELECT *, unnest([-1, 1]) AS w FROM (
                    SELECT k, sum(CASE WHEN is_old THEN p0 END) AS old0, sum(p0) AS new0 FROM all(P)[new(P)] GROUP BY k
                  ) WHERE old0 IS DISTINCT FROM new0)

    A further pair, `old1` and `new1`, says whether the group has rows. A side without rows is left out.
    """
    names = commas('h', key, [f'p{n}' for n in range(partials)], 'w')
    news = [*finals, 'sum(w) > 0']
    olds = [re.sub(_STORED_ARGUMENT, r'(CASE WHEN is_old THEN \1 END)', final) for final in news]
    sides = [f'{final} AS old{n}' for n, final in enumerate(olds)]
    sides += [f'{final} AS new{n}' for n, final in enumerate(news)]
    groups = f'SELECT {commas(key, sides)} FROM ({rows}) t({names}) GROUP BY {commas(key)}'
    differs = ' OR '.join(f'old{n} IS DISTINCT FROM new{n}' for n in range(len(news)))
    *values, exists = (f'CASE WHEN w < 0 THEN old{n} ELSE new{n} END' for n in range(len(news)))
    both = f'SELECT *, unnest([-1, 1]::BIGINT[]) AS w FROM ({groups}) WHERE {differs}'
    return f'SELECT {commas(as_columns([*key, *values]), "w")} FROM ({both}) WHERE {exists}'
