"""The rules for joins that ask whether a match exists: IN, EXISTS, their negations, and outer joins.

They keep the number of matches for each key in a store N. A key *flips* when that number leaves zero or returns to it,
and only then are its left rows read. So one more order of a customer reads neither her other orders, nor her own row.

    flips = sign(all(N)[new(N)]) - sign(old(N)[new(N)])

A SEMI join keeps the left rows that have a match, and an ANTI join the others. A MARK join keeps all, and adds a
boolean column, the *mark*. To *judge* a left row is to look up which of these outcomes it has.

L is the store of the left rows, F that of the flips, and * a join. ../README.md defines the rest of the notation.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from ..duckdb.syntax import columns_in, conjuncts
from ..duckdb.text import columns, commas, consolidated, hashed, union_all, with_keys_of
from ..duckdb.types import parse_duck
from ..plan import LEVEL_COST
from .builder import FLUSHED, Builder, Store
from .join_keys import Comparison, cross_comparisons, is_never_null
from .join_rule import EXISTENCE, MARKER, Join, JoinRule
from .relation import Relation, Step, Term

_OPERATORS = {'=': '=', 'is': 'IS NOT DISTINCT FROM'}
_NESTED_TYPES = ('LIST', 'ARRAY', 'MAP', 'STRUCT', 'TUPLE', 'UNION', 'VARIANT')
_OLD_WEIGHT = f'CASE WHEN step <= {FLUSHED} THEN w ELSE 0 END'


def counting_rule(rule: JoinRule) -> CountingRule | None:
    """A counting rule for the join of `rule`, or None if none applies or `rule` reads no more rows."""
    builder = rule.builder
    spec = rule.spec
    if builder.edition < LEVEL_COST or spec.is_asof or spec.kind not in (*EXISTENCE, 'LEFT'):
        return None
    if spec.kind == 'MARK' and len(rule.equalities) != len(conjuncts(spec.condition)):
        return _in_rule(rule)
    # With at most one right row for each key, there is nothing to count.
    if not rule.equalities or rule.is_right_unique or (spec.kind == 'LEFT' and spec.right.is_static):
        return None
    counting = CountingRule(builder, spec, rule.equalities)
    if counting.counts_pairs and (spec.right.is_static or not rule.is_left_unique):
        return None
    return counting


def _in_rule(rule: JoinRule) -> CountingRule | None:
    """The rule for `x IN (SELECT y ...)` as a value.

    DuckDB compares x and y with `=`, and the columns of a correlation with IS NOT DISTINCT FROM.
    """
    builder = rule.builder
    spec = rule.spec
    values = [comparison for comparison in rule.comparisons if comparison.operator == '=']
    matched = [*rule.equalities, *values]
    has_other_conditions = len(matched) != len(conjuncts(spec.condition))
    if has_other_conditions:
        return None
    left_types = builder.expression_types(spec.left, [builder.syntax.text(value.left) for value in values])
    right_types = builder.expression_types(spec.right, [builder.syntax.text(value.right) for value in values])
    if left_types != right_types or any(parse_duck(kind)[0] in _NESTED_TYPES for kind in left_types):
        return None  # a null inside a nested value has rules of its own

    def has_no_nulls(value: Comparison) -> bool:
        return is_never_null(builder, spec.left, value.left) and is_never_null(builder, spec.right, value.right)

    if all(map(has_no_nulls, values)):
        return CountingRule(builder, spec, matched)
    return _NullAwareRule(builder, spec, matched) if len(values) == 1 else None


class CountingRule(JoinRule):
    """A join that counts its matches. Rows are looked up by the equalities `matched`, and N has a column for each."""

    def __init__(self, builder: Builder, spec: Join, matched: Sequence[Comparison]) -> None:
        super().__init__(builder, spec)
        self.matched = matched
        self.left_values = [builder.syntax.text(equality.left) for equality in matched]
        self.key = columns(len(matched))
        self.count_columns = self.key
        self._left_conditions = []
        # Whether the condition asks more of a right row than its key. N then counts the pairs that meet it.
        self.counts_pairs = False
        for condition in conjuncts(spec.condition):
            if all(n < spec.left.width for n in columns_in(condition)):
                self._left_conditions.append(builder.syntax.text(condition))
            elif not any(found in matched for found in cross_comparisons(condition, spec.left.width)):
                self.counts_pairs = True

    def changes(self) -> Relation:
        """Judges the new left rows by the present counts, and corrects the old ones whose key has flipped.

            semi:  new(out) = net(new(L) semi join all(N) + old(L) * flips)
            anti:  new(out) = net(new(L) anti join all(N) - old(L) * flips)
            left:  new(out) = the changes of the inner join + those of the anti join, with nulls

        `SELECT v FROM t WHERE EXISTS (FROM c WHERE c.v = t.k)` generates:

            N += net(SELECT v, w FROM new(C))
            F += SELECT v, sign(sum(w)) - sign(sum(old weights)) AS w FROM all(N)[new(N)] GROUP BY v
            result += net(SELECT t.v, t.w FROM new(T) SEMI JOIN net(all(N)[new(T)]) ON t.k = n.v
                          UNION ALL
                          SELECT t.v, t.w * f.w FROM old(T) JOIN new(F) ON t.h = f.h AND t.k = f.v)

        The last statement runs only if T has changed or a key has flipped.
        """
        spec = self.spec
        self._describe('counts the matches of each key', 'unbounded', grows=self._growth())
        if spec.kind == 'LEFT' or self.counts_pairs:
            return self._beside_pairs()
        left = self._store_left(spec.left)
        counts = self._store_right()
        flips = self._store_flips(counts)
        append_only = spec.kind == 'SEMI' and spec.left.append_only and spec.right.append_only
        rows = self._judged_changes(left, counts, flips.new)
        return self._relation(rows if append_only else self._net(rows), [left.name, flips.name], append_only, {})

    def _growth(self) -> str:
        return super()._growth() if self.counts_pairs else ''

    def _beside_pairs(self) -> Relation:
        """`changes` for a join that also needs the matching pairs: to emit them, or to test the rest of its condition.

        With `counts_pairs`, a key has only one left row, so the count of a key is that of its row.
        """
        builder = self.builder
        spec = self.spec
        left, right = self._stores()
        builder.notes.stores[left.name].title = 'left rows'
        builder.notes.stores[right.name].title = 'right rows'
        pairs = JoinRule(builder, replace(spec, kind='INNER')).inner_changes(left, right)
        causes = [left.name, right.name]
        if self.counts_pairs:
            append_only = spec.left.append_only and spec.right.append_only
            matches = Relation((Term(pairs, frozenset(causes)),), spec.left.labels + spec.right.labels, append_only)
            counts = self._store_counts(matches, self.left_values)
        else:
            matches = Relation(right.changes(), spec.right.labels, spec.right.append_only)
            counts = self._store_counts(matches, self.right_key)
        rows = self._judged_changes(left, counts, self._flips(counts))
        causes.append(counts.name)
        if spec.kind == 'SEMI' and matches.append_only:
            return self._relation(rows, causes, append_only=True, floors={})
        if spec.kind != 'LEFT':
            return self._relation(self._net(rows), causes, append_only=False, floors={})
        unmatched = consolidated(rows, spec.left.columns, builder.variants(spec.left))
        nulls = [f'NULL::{kind}' for kind in builder.expression_types(spec.right, spec.right.columns)]
        padded = f'SELECT {commas(spec.left.columns, nulls, "w")} FROM ({unmatched})'
        return self._relation(union_all([pairs, padded]), causes, append_only=False, floors={})

    def _store_left(self, rows: Relation, dead: str | None = None) -> Store:
        return self.builder.store(rows, self.left_values, dead=dead, shared_key=self.left_key)

    def _store_right(self) -> Store:
        values = [self.builder.syntax.text(equality.right) for equality in self.matched]
        return self._store_counts(self.spec.right, values)

    def _store_counts(self, matches: Relation, values: Sequence[str]) -> Store:
        """Adds the store N, whose weights are the counts. Equal values, such as 0.0 and -0.0, share a count."""
        labels = [self.builder.label(self.spec.right, equality.right) for equality in self.matched]
        labels += [''] * (len(values) - len(labels))
        keys = matches.then(Step(tuple(values)), labels)
        terms = tuple(replace(term, query=self._counted(term.query)) for term in keys.terms)
        counts = self.builder.store(
            replace(keys, terms=terms),
            self.key,
            merge=lambda rows: consolidated(rows, ['h', *self.count_columns]),
            shared_key=columns(len(self.equalities)),
        )
        self.builder.notes.stores[counts.name].title = 'matches by key'
        return counts

    def _counted(self, rows: str) -> str:
        return consolidated(rows, self.key)

    def _flips(self, counts: Store) -> str:
        """Rows like those of N, with the weight 1 for a key that has appeared, and -1 for one that has gone."""
        names = commas('h', self.count_columns)
        changed = with_keys_of(f'FROM {counts.name}', counts.new)
        weight = f'(sign(sum(w)) - sign(sum({_OLD_WEIGHT})))::BIGINT'
        conditions = ['w <> 0']
        for name, equality in zip(self.key, self.matched):
            if equality.operator == '=' and equality in self.equalities:  # a null key matches nothing
                conditions.append(f'{name} IS NOT NULL')
        flips = f'SELECT {names}, {weight} AS w FROM ({changed}) GROUP BY {names}'
        return f'FROM ({flips}) WHERE {" AND ".join(conditions)}'

    def _store_flips(self, counts: Store) -> Store:
        term = Term(self._flips(counts), frozenset({counts.name}))
        changes = Relation((term,), ('',) * len(self.count_columns), append_only=False)
        flips = self.builder.store(changes, self.key, dead='true', shared_key=columns(len(self.equalities)))
        self.builder.scratch.append(flips.name)
        return flips

    def _with_counts(self, left_rows: str, join_words: str, counts: str, selected: Sequence[str]) -> str:
        """Joins left rows with rows of N on the key, and on what the condition asks of the left row alone."""
        names = columns(len(self.key), self.spec.left.width)
        conditions = ['left_h = right_h'] if join_words == 'JOIN' else []
        for value, equality, name in zip(self.left_values, self.matched, names):
            conditions.append(f'({value}) {_OPERATORS[equality.operator]} {name}')
        return (
            f'SELECT {commas(self.spec.left.columns, selected)} FROM ({left_rows}) AS l({self.left_names}) '
            f'{join_words} ({counts}) AS r({commas("right_h", names, "right_w")}) '
            f'ON {" AND ".join(conditions + self._left_conditions)}'
        )

    def _looked_up(self, rows: str, left: Store, right: Store) -> str:
        """Judges new left rows by the present counts, which are in `right`."""
        present = right.merge(with_keys_of(right.all, left.new))
        if self.spec.kind == 'MARK':
            marker = f'{MARKER} AS c{self.spec.left.width}'
            return self._with_counts(rows, 'JOIN BY (TYPE MARK)', present, [marker, 'w'])
        return self._with_counts(rows, 'SEMI JOIN' if self.spec.kind == 'SEMI' else 'ANTI JOIN', present, ['w'])

    def _judged_changes(self, left: Store, counts: Store, flips: str) -> str:
        """The changes of the output, or for a left join those of its unmatched rows. They are not yet netted."""
        if self.spec.kind == 'MARK':  # A flip retracts the row with one mark, and inserts it with the other.
            corrections = ['unnest([true, false])', 'w * right_w * unnest([1, -1])']
        else:
            corrections = ['w * right_w' if self.spec.kind == 'SEMI' else '-w * right_w']
        corrected = self._with_counts(left.old, 'JOIN', flips, corrections)
        return union_all([self._looked_up(left.new, left, counts), corrected])


class _NullAwareRule(CountingRule):
    """`x IN (SELECT y ...)` as a value, and so NOT IN, where x or y may be null. The value is the last part of the key.

    The rest of the key is the correlation, and its right rows are a *group*. The result is, in this order:

        true   if x has a match
        null   if the group has a null, or if x is null and the group has any row
        false  otherwise

    N counts the nulls of a group like any other value. If x may be null, N also has the *total* of each group. A
    further column then tells the two apart: it is null in a total, and 1 otherwise. Both have a null as their value,
    and so the same hash as the left rows whose x is null.
    """

    def __init__(self, builder: Builder, spec: Join, matched: Sequence[Comparison]) -> None:
        super().__init__(builder, spec, matched)
        self._has_totals = not is_never_null(builder, spec.left, matched[-1].left)
        self._group = self.key[:-1]
        self._value = self.key[-1]
        self._is_total = 'false'
        if self._has_totals:
            self.count_columns = columns(len(self.key) + 1)
            self._is_total = f'{self.count_columns[-1]} IS NULL'

    def changes(self) -> Relation:
        """Judges the new left rows, and judges again the old ones that a flip can affect.

            affected = old(L)[flips] + the old rows of each group whose null has flipped
            new(out) = net((new(L) + affected) with their marks by all(N) - affected with their marks by old(N))

        `SELECT k FROM t WHERE v NOT IN (SELECT v FROM c)` generates N and F as for EXISTS, and:

            result += SELECT k, w FROM net(WITH judged AS (new(T) UNION ALL affected), counts AS (all(N)[judged]) ...)
                      WHERE NOT mark
        """
        builder = self.builder
        spec = self.spec
        self._describe('counts the matches of each key, and the nulls', 'unbounded')
        left = self._store_left(spec.left)
        counts = self._store_right()
        flips = self._store_flips(counts)
        names = commas('h', spec.left.columns, 'w')
        judged = [
            f'SELECT {names}, false AS is_old FROM ({left.new})',
            f'SELECT {names}, true FROM ({with_keys_of(left.old, flips.new)})',
        ]
        if not is_never_null(builder, spec.right, self.matched[-1].right):
            others = with_keys_of(self._rows_beside_nulls(left, flips), flips.new, 'ANTI')
            judged.append(f'SELECT {names}, true FROM ({others})')
        # Each row is inserted with its present mark, and an old one is also retracted with its previous mark.
        marks = f'unnest([{self._mark("has")}, {self._mark("had")}]) AS c{spec.left.width}'
        weights = 'unnest([w, CASE WHEN is_old THEN -w ELSE 0 END]) AS w'
        rows = self._marked(union_all(judged), counts, [marks, weights])
        changes = self._net(f'FROM ({rows}) WHERE w <> 0')
        return self._relation(changes, [left.name, flips.name], append_only=False, floors={})

    def _rows_beside_nulls(self, left: Store, flips: Store) -> str:
        """The old left rows of the groups that have got their first null, or lost their last one."""
        builder = self.builder
        side = self.spec.left
        null_flips = f'{flips.new} AND {self._value} IS NULL AND NOT ({self._is_total})'
        if not self._group:
            return f'FROM ({left.old}) SEMI JOIN (SELECT true AS flipped FROM ({null_flips})) ON flipped'
        # The hash of a left row includes its value, so a second store finds those of a group.
        by_group = builder.store(Relation(left.changes(), side.labels, side.append_only), self.left_key)
        builder.notes.stores[left.name].title = 'left rows'
        builder.notes.stores[by_group.name].title = 'left rows by group'
        rows = with_keys_of(by_group.old, f'SELECT {hashed(self._group)} AS h FROM ({null_flips})')
        return f'SELECT * REPLACE ({hashed(self.left_values)} AS h) FROM ({rows})'

    def _store_counts(self, matches: Relation, values: Sequence[str]) -> Store:
        return super()._store_counts(matches, [*values, '1'] if self._has_totals else values)

    def _counted(self, rows: str) -> str:
        if not self._has_totals:
            return super()._counted(rows)
        names = commas(self.count_columns)
        grouping = f'GROUP BY GROUPING SETS (({names}), ({commas(self._group)}))'
        return f'SELECT {names}, sum(w)::BIGINT AS w FROM ({rows}) {grouping} HAVING sum(w) <> 0'

    def _looked_up(self, rows: str, left: Store, right: Store) -> str:
        return self._marked(rows, right, [f'{self._mark("has")} AS c{self.spec.left.width}', 'w'])

    def _mark(self, tense: str) -> str:
        """The result for a row of `_marked`: the present one for 'has', and that of the previous flush for 'had'."""
        is_unknown = f'whole.{tense}_value'  # The value of the row `whole` is null.
        if self._has_totals:
            is_unknown += f' OR (({self.left_values[-1]}) IS NULL AND whole.{tense}_rows)'
        return f'CASE WHEN own.{tense}_value THEN true WHEN {is_unknown} THEN NULL ELSE false END'

    def _marked(self, left_rows: str, counts: Store, selected: Sequence[str]) -> str:
        """Joins left rows with the counts of their `own` value, and those of their `whole` group."""
        keys = [f'key{n}' for n in range(len(self.key))]
        facts = []
        for tense, weight in (('has', 'w'), ('had', _OLD_WEIGHT)):
            facts.append(f'sum({weight}) FILTER (NOT ({self._is_total})) > 0 AS {tense}_value')
            if self._has_totals:
                facts.append(f'sum({weight}) FILTER ({self._is_total}) > 0 AS {tense}_rows')
        wanted = f'SELECT unnest([h, {hashed([*self.left_key, "NULL"])}]) AS h FROM judged'
        found = with_keys_of(f'FROM {counts.name}', wanted)
        named = [f'{name} AS {key}' for name, key in zip(self.key, keys)]
        grouped = f'SELECT {commas(named, facts)} FROM ({found}) GROUP BY {commas(self.key)}'

        def same_group(alias: str) -> list[str]:
            return [f'({value}) IS NOT DISTINCT FROM {alias}.{key}' for value, key in zip(self.left_key, keys)]

        is_own = ' AND '.join([*same_group('own'), f'({self.left_values[-1]}) = own.{keys[-1]}'])
        is_whole = ' AND '.join(same_group('whole')) or 'true'
        return (
            f'WITH judged AS MATERIALIZED ({left_rows}), counts AS MATERIALIZED ({grouped}) '
            f'SELECT {commas(self.spec.left.columns, selected)} FROM judged LEFT JOIN counts AS own ON {is_own} '
            f'LEFT JOIN (FROM counts WHERE {keys[-1]} IS NULL) AS whole ON {is_whole}'
        )
