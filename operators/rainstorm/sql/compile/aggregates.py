"""The rules for GROUP BY. Where the functions allow it, the store holds partial results instead of rows."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace

from ..duckdb.syntax import Tree, arguments, column, columns_in, function_name, substituted
from ..duckdb.text import as_columns, columns, commas, literal
from ..duckdb.types import INTEGERS, variants_of
from .builder import Builder, Recomputation
from .panes import panes_of
from .picks import Pick, pick_of
from .relation import Relation, Step, Term, smallest_keys
from .rules import distinct

# Applying these to their own results gives the result for all rows, and a repeated value changes nothing.
_IDEMPOTENT = ('min', 'max', 'bool_and', 'bool_or', 'bit_and', 'bit_or')
_SUMS = ('sum', 'avg', 'mean')
_FLOATS = ('DOUBLE', 'FLOAT')
# Sums of these types do not depend on the order, and equal values look the same, unlike 0.0 and -0.0.
_EXACT = re.compile(r'U?(TINY|SMALL|BIG|HUGE)?INT(EGER)?|DECIMAL\(.*\)|BOOLEAN|VARCHAR|UUID|DATE|TIMESTAMP[A-Z_ ]*')


def aggregate(
    builder: Builder, relation: Relation, groups: list[Tree], sets: list[list[int]], calls: list[Tree]
) -> Relation:
    """The output has the groups, then the calls. `sets` are the grouping sets, as positions in `groups`."""
    everything = list(range(len(groups)))
    is_plain = len(sets) <= 1 and sorted(sets[0] if sets else everything) == everything
    grouped = builder.project(relation, groups)
    if is_plain and groups and not calls:
        return distinct(builder, grouped)
    labels = [*grouped.labels, *(builder.label(relation, one) for one in calls)]
    output = _from_partials(builder, relation, groups, calls, labels) if is_plain else None
    if output is None:
        output = _from_rows(builder, relation, groups, sets or [everything], calls, labels)
    if is_plain:
        return replace(output, keys=smallest_keys([frozenset(everything), *grouped.keys]), not_null=grouped.not_null)
    return replace(output, keys=_grouping_set_keys(builder, groups, sets, calls, grouped))


def _grouping_set_keys(
    builder: Builder, groups: list[Tree], sets: list[list[int]], calls: list[Tree], grouped: Relation
) -> tuple[frozenset[int], ...]:
    """The groups are a key together with GROUPING() of each column whose null may come from the data or the set."""
    if len({frozenset(one) for one in sets}) < len(sets):
        return ()
    flags = {len(groups) + n: one for n, one in enumerate(calls) if one['type'] == 'GROUPING_FUNCTION'}
    flagged = {builder.syntax.text(child) for one in flags.values() for child in one['children']}
    for n, group in enumerate(groups):
        if (
            n not in grouped.not_null
            and builder.syntax.text(group) not in flagged
            and any(n not in one for one in sets)
        ):
            return ()
    return (frozenset([*range(len(groups)), *flags]),)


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
    text, used = builder.syntax.text, columns_in(calls)
    group_texts = [text(one) for one in groups]

    def moved(call: Tree) -> Tree:
        if call['type'] == 'GROUPING_FUNCTION':
            return {**call, 'children': [column(group_texts.index(text(one))) for one in call['children']]}
        found: Tree = substituted(call, lambda n: column(len(groups) + used.index(n)))
        return found

    selected = commas(columns(len(groups)), [text(moved(one)) for one in calls])
    grouping = commas(f'({commas(f"c{n}" for n in one)})' for one in sets)

    def body(rows: str) -> str:
        query = f'SELECT {selected} FROM ({rows}) GROUP BY GROUPING SETS ({grouping})'
        return f'SELECT * FROM ({query}) AS t({commas(columns(len(labels)))})'

    key = [n for n in range(len(groups)) if all(n in one for one in sets)]
    stored = builder.project(relation, [*groups, *map(column, used)])
    return builder.recompute(Recomputation('aggregate', body, labels, key), stored)


class _Partials:
    """Splits aggregates in two: partial results for each batch, and final results from these.

    A stored row has the groups, further grouping `values`, and the `partials`. The final expressions call these
    `v0, v1, ...` and `p0, p1, ...`.

        Call            Stored without deletes      Stored with deletes               Final
        count(x)        p0 = count(x)               p0 = sum(w) where x is not null   sum(p0)
        sum(x)          p0 = sum(x), p1 = count     p0 = sum(x * w), p1 = count       sum(p0) if sum(p1) > 0
        avg(x)          as for sum                  as for sum                        sum(p0) / sum(p1); see `average`
        max(x)          p0 = max(x)                 v0 = x, with its weight           max(p0) or max(v0)
        f(DISTINCT x)   v0 = x, with its weight     the same                          f(DISTINCT v0)
        arg_max(x, y)   the winning row             no partial results                see `picks.py`

    With deletes, a sum of floats is stored as an integer sum for each range of exponents; see `_total`.
    """

    def __init__(self, append_only: bool) -> None:
        self.append_only = append_only
        self.values: list[str] = []
        # The aggregate of a batch, and the function that combines such aggregates.
        self.partials: list[tuple[str, str]] = []
        # For a partial result that a pick combines, that pick and the numbers of its count and sort keys.
        self.picks: dict[int, tuple[Pick, list[int]]] = {}

    def picked(self, pick: Pick, operands: Sequence[str]) -> str:
        """The final expression for a pick, whose operands are in these columns."""
        test, value, *keys = operands
        winning = [(pick.of(one, f'{test} IS NOT NULL', keys), '') for one in (*keys, value)]
        needed = [(f'count({test})', 'sum'), *winning]
        self.partials += [one for one in dict.fromkeys(needed) if one not in self.partials]
        indexes = [self.partials.index(one) for one in needed]
        self.picks.update(dict.fromkeys(indexes[1:], (pick, indexes[:-1])))
        return self.combined([f'p{n}' for n in range(len(self.partials))])[indexes[-1]]

    def combined(self, names: Sequence[str]) -> list[str]:
        """For each partial result, the aggregate that combines it. `names` are their columns."""
        found = [f'{how}({name})' for name, (_, how) in zip(names, self.partials)]
        for n, (pick, (count, *keys)) in self.picks.items():
            found[n] = pick.of(names[n], f'{names[count]} > 0', [names[one] for one in keys])
        return found

    def final(self, call: Tree, value: str, kind: str) -> str | None:
        """The final expression for a call with the argument `value` of the type `kind`, if it can be split."""
        name = function_name(call)
        if name in _IDEMPOTENT and self.append_only:
            return self._partial(f'{name}({value})', name)
        if name in _IDEMPOTENT or call['distinct']:
            return f'{name}(DISTINCT {self._value(value)})' if name in (*_IDEMPOTENT, *_SUMS, 'count') else None
        if name in ('count', 'count_star'):
            return f'coalesce({self._count(value)}, 0)'
        total = self._total(value, kind) if name in _SUMS else None
        if total is None:
            return None
        count = self._count(value)
        return f'CASE WHEN {count} > 0 THEN {total if name == "sum" else average(total, count, kind)} END'

    def _count(self, value: str) -> str:
        if self.append_only:
            return self._partial(f'count({value})')
        return self._partial(f'sum(CASE WHEN {value} IS NULL THEN 0 ELSE w END)::BIGINT')

    def _total(self, value: str, kind: str) -> str | None:
        if not (kind in INTEGERS or kind in _FLOATS or kind.startswith('DECIMAL')):
            return None
        if self.append_only:
            return self._partial(f'sum({value})')
        if kind not in _FLOATS:
            wide = 'HUGEINT' if kind in INTEGERS else f'DECIMAL(38,{kind.partition(",")[2]}'
            return self._partial(f'sum({value}::{wide} * w)')
        # A float cannot be subtracted again: 1e17 + 1.25 - 1e17 is 0. So each range of 32 exponents has an exact
        # integer sum, in units of a power of two. An infinity or NaN is its own unit.
        exponent = f'greatest(floor((log2(abs({value}::DOUBLE)) - 54) / 32) * 32, -1074)'
        unit = f'CASE WHEN {value} = 0 THEN 1 WHEN isfinite({value}) THEN pow(2, {exponent}) ELSE {value} END::DOUBLE'
        units = f'CASE WHEN isfinite({value}) THEN ({value}::DOUBLE / {unit})::HUGEINT ELSE 1 END'
        self._partial(f'sum({units} * w)')
        index = self.partials.index((f'sum({units} * w)', 'sum'))
        return f'sum(p{index}::DOUBLE * {self._value(unit)})'

    def _value(self, expression: str) -> str:
        if expression not in self.values:
            self.values.append(expression)
        return f'v{self.values.index(expression)}'

    def _partial(self, first: str, combine: str = 'sum') -> str:
        if (first, combine) not in self.partials:
            self.partials.append((first, combine))
        return f'{combine}(p{self.partials.index((first, combine))})'


def average(total: str, count: str, kind: str) -> str:
    """DuckDB's own last step of avg(), which divides an exact sum before it rounds.

    As doubles, 0.30 / 3 would be less than 0.1, and three prices of 0.10 would all be above their average.
    """
    if kind in _FLOATS:
        return f'{total}::DOUBLE / {count}'
    if kind in INTEGERS:
        kind = 'HUGEINT'
    else:
        total, kind = f"replace({total}::VARCHAR, '.', '')", f'DECIMAL(38,{kind.partition(",")[2]}'
    state = f'struct_pack(count := {count}::UBIGINT, value := {total}::HUGEINT)'
    return f"finalize(to_aggregate_state({state}, 'avg', [{literal(kind)}]))"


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
    may_pick = builder.allows_final_rows and relation.append_only and not relation.is_static
    picks = [pick_of(builder.syntax, one) if may_pick else None for one in calls]
    operands = [pick.operands if pick else _operand(builder, one) for one, pick in zip(calls, picks)]
    if not all(operands):
        return None
    expressions = list(dict.fromkeys(one for own in operands for one in own))
    grouped = builder.project(relation, groups)
    step = Step((*map(builder.syntax.text, groups), *expressions))
    rows = replace(relation.then(step), floors=grouped.floors)
    types, split = builder.expression_types(rows, rows.columns), _Partials(relation.append_only)
    finals = []
    kinds = builder.expression_types(relation, [*map(builder.syntax.text, calls)])
    for call, pick, own, kind in zip(calls, picks, operands, kinds):
        indexes = [len(groups) + expressions.index(one) for one in own]
        names = [f'c{n}' for n in indexes]
        final = split.picked(pick, names) if pick else split.final(call, names[0], types[indexes[0]])
        if final is None:
            return None
        finals.append(f'({final})::{kind}')
    return _combine(builder, builder.stamps.on_time(rows, range(len(groups))), len(groups), split, finals, labels)


def _operand(builder: Builder, call: Tree) -> tuple[str, ...]:
    """The only argument of a call, or null for the rows that its FILTER excludes. Empty if it has several."""
    given = arguments(call)
    if call['class'] != 'FUNCTION' or len(given) > 1 or call['order_bys']['orders'] or call['export_state']:
        return ()
    value = builder.syntax.text(given[0]) if given else '1'
    return (f'CASE WHEN {builder.syntax.text(call["filter"])} THEN {value} END' if call['filter'] else value,)


def _combine(
    builder: Builder, rows: Relation, groups: int, split: _Partials, finals: Sequence[str], labels: list[str]
) -> Relation:
    key, by = columns(groups), columns(groups + len(split.values))
    stored = columns(len(split.partials), len(by))
    weight = 'count(*)' if split.append_only else 'sum(w)::BIGINT'
    firsts = commas(key, split.values, [first for first, _ in split.partials], weight)
    # With deletes, values that compare equal are counted apart, so that no result shows one that was deleted.
    by_types = [] if split.append_only else builder.expression_types(rows, [*key, *split.values])
    positions = [str(n + 1) for n in range(len(by))]
    grouping = f'GROUP BY {commas(positions, variants_of([*key, *split.values], by_types)) or "()"}'
    aliases = commas(by, stored, 'w')

    def grouped(selected: str, source: str, names: str = aliases) -> str:
        return f'FROM (SELECT {selected} FROM {source} {grouping} HAVING count(*) > 0) t({names})'

    terms = tuple(replace(term, query=grouped(firsts, f'({term.query})')) for term in rows.terms)
    partials = replace(rows, terms=terms, labels=('',) * len(by + stored), keys=())
    all_types = builder.expression_types(partials, by + stored)
    types = all_types[len(by) :]
    combined = [f'{one}::{kind} AS {name}' for one, kind, name in zip(split.combined(stored), types, stored)]

    def by_panes(term: Term) -> str | None:
        panes = panes_of(builder.syntax, term, groups) if split.append_only else None
        if panes is None or not all(map(_EXACT.fullmatch, builder.types_of(panes.rows)[:groups])):
            return None
        names = [f'pane{n}' for n in range(len(by + stored))]
        totals = [f'{one}::{kind}' for one, kind in zip(split.combined(names[len(by) :]), types)]
        source = grouped(firsts, f'({panes.rows})', commas(names, 'w'))
        selected = commas(panes.groups, names[groups : len(by)], totals, 'sum(w)::BIGINT')
        return grouped(selected, f'({source}){panes.joined}')

    terms = tuple(replace(term, query=by_panes(row) or term.query) for term, row in zip(terms, rows.terms))
    # An update leaves the count alone and changes a sum, so a row is dropped only if all of it is zero.
    remains = ' OR '.join(f'sum(t.{name}) <> 0' for name in ['w', *([] if split.append_only else stored)])

    def merge(stored_rows: str) -> str:
        selected = commas('h', by, combined, 'sum(w)::BIGINT AS w')
        keys = commas('h', by, variants_of(by, by_types))
        return f'SELECT {selected} FROM ({stored_rows}) t GROUP BY {keys} HAVING {remains}'

    def body(merged: str) -> str:
        names = commas(
            'h', key, [f'v{n}' for n in range(len(split.values))], [f'p{n}' for n in range(len(stored))], 'w'
        )
        return f'SELECT {commas(as_columns([*key, *finals]))} FROM ({merged}) t({names}) GROUP BY {commas(key) or "()"}'

    counts_values = any('DISTINCT' in one for one in finals)
    rule = 'keeps a count for each value' if counts_values else 'keeps partial results'
    operator = Recomputation('aggregate', body, labels, range(groups), merge, rule, is_small=not counts_values)
    operator = replace(operator, is_orderless=True, needs_merge=not split.append_only)
    # A pick stores its output whatever its types are, so that its state can be converted when they widen.
    if not (split.values or split.picks) and all(map(_EXACT.fullmatch, all_types)):
        operator = replace(operator, difference=lambda rows: _difference(rows, key, len(stored), finals))
    return builder.recompute(operator, replace(partials, terms=terms))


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
    olds = [re.sub(r'\((p\d+|w)\)', r'(CASE WHEN is_old THEN \1 END)', one) for one in news]
    sides = [f'{one} AS {side}{n}' for side, ones in (('old', olds), ('new', news)) for n, one in enumerate(ones)]
    groups = f'SELECT {commas(key, sides)} FROM ({rows}) t({names}) GROUP BY {commas(key)}'
    differs = ' OR '.join(f'old{n} IS DISTINCT FROM new{n}' for n in range(len(news)))
    *values, exists = (f'CASE WHEN w < 0 THEN old{n} ELSE new{n} END' for n in range(len(news)))
    both = f'SELECT *, unnest([-1, 1]::BIGINT[]) AS w FROM ({groups}) WHERE {differs}'
    return f'SELECT {commas(as_columns([*key, *values]), "w")} FROM ({both}) WHERE {exists}'
