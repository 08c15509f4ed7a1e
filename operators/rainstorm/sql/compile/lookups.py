"""The rule for `JOIN lookup(source)`, and what it requires of its two sides.

`orders JOIN lookup(prices)` enriches each order once, with the price at that moment. Unlike in an ordinary join, a
later price changes no result, so the orders need not be kept.

1. The left side, the *stream*, must be append-only: a retraction would need the table as it was for the first row.
2. A database table that is the stream stands for its inserts. Any other change fails the job, unless the user has
   declared with `inserts := true` that it does not count.
3. If the stream and the table come from one database, `commits.py` has the rule instead.
4. Only this rule gives a lookup its meaning, so a query that it does not cover is refused, not recomputed whole.
"""

from __future__ import annotations

from dataclasses import replace

from ..duckdb.syntax import Tree
from ..duckdb.text import commas, default_alias, expanded, with_keys_of
from ..plan import FAIL, Plan, Table
from ..script.lookups import count_lookups, lookup_error
from .builder import Builder
from .commits import Commits, visible_versions
from .join_keys import joined_keys
from .join_rule import Join, JoinRule
from .joins import join
from .references import Query
from .relation import Relation, Term


class ChangingStream(Exception):
    """Asks to compile the query again with `tables`, in which the stream's tables stand for their inserts (2)."""

    def __init__(self, tables: dict[str, Table]) -> None:
        self.tables = tables


def refuse_recomputing(query: Query, is_followed: bool, reason: str | None) -> None:
    """Raises if a query that would be recomputed whole has a lookup, which would lose its meaning (4)."""
    if is_followed and query.looked_up:
        raise lookup_error(f'lookup() cannot be used in a query that is recomputed whole: no rule covers {reason}')


class Lookups:
    """Applies the lookups of one plan. Over bounded input they are ordinary joins."""

    def __init__(self, builder: Builder, query: Query, tables: dict[str, Table]) -> None:
        self._builder = builder
        self._query = query
        self._tables = tables
        self._is_used = bool(query.looked_up) and any(table.followed for table in tables.values())
        self._commits = Commits(builder, tables, query.read_directly)
        self._applied = 0

    def join(self, spec: Join) -> Relation:
        if not self._is_used:
            return join(self._builder, spec)
        if spec.kind not in ('INNER', 'LEFT', 'SEMI', 'ANTI'):
            raise lookup_error('lookup() cannot be used at this place in the query. Join it in a view of its own.')
        self._require_append_only(spec.left)
        self._applied += 1
        return _LookupRule(self._builder, spec).enrich(self._commits)

    def _require_append_only(self, stream: Relation) -> None:
        """Raises if the stream can retract rows (1), or asks to compile again with only its inserts (2)."""
        if stream.append_only:
            return
        names = list(self._tables)
        direct = [names[term.table] for term in stream.terms if term.table is not None]
        changing = [name for name in direct if self._tables[name].changing]
        if not changing:
            raise lookup_error(
                'lookup() enriches each row once, but the rows before it can be retracted. '
                'Put the lookup before the other joins and aggregates, or use an ordinary JOIN.'
            )
        for name in changing:
            if not self._tables[name].has_commits or name in self._query.looked_up:
                raise lookup_error(
                    f'lookup() enriches each row once, but the rows of {name} can be replaced. Remove its key, take '
                    'only the inserts among its changes with source(..., inserts := true), or use an ordinary JOIN.'
                )
        inserts = {name: self._tables[name].as_inserts(FAIL) for name in changing}
        raise ChangingStream({**self._tables, **inserts})

    def completed(self, plan: Plan, optimized: Tree) -> Plan:
        """Adds the waits and warnings that lookups need. `optimized` is the query that was read."""
        if not self._is_used:
            return plan
        if self._applied != count_lookups(optimized):  # one was read as an ordinary table (4)
            raise lookup_error('lookup() cannot be used at this place in the query. Join it in a view of its own.')
        bounded = [name for name in self._query.looked_up if not self._tables[name].followed]
        warnings = [
            f'lookup() takes the inserts of {default_alias(spec.name)}, so an update or delete there will fail the '
            'job; to ignore those, read the table with source(..., inserts := true)'
            for spec in plan.inputs
            if spec.other_changes == FAIL
        ]
        return replace(
            plan,
            waits_for=[name for name in self._tables if name in plan.waits_for or name in bounded],
            warnings=plan.warnings + warnings,
            partitioning=None,
            obstacle='it has a lookup join',
        )


class _LookupRule(JoinRule):
    def enrich(self, commits: Commits) -> Relation:
        """Joins each new left row with the table as it is in that flush. A change of the table causes nothing.

            new(out) = new(L) * all(R)[new(L)]

        `SELECT t.k, c.v FROM t JOIN lookup(c) USING (k)` generates:

            result += SELECT t.k, c.v, t.w
                      FROM new(T)
                      INNER JOIN net(all(C)[new(T)]) ON t.k = c.k

        A row of L dies in its flush, so the floors of L hold for the output.
        """
        builder = self.builder
        spec = self.spec
        database = commits.database_of(spec.left)
        is_by_commit = commits.are_shared(spec.left, spec.right)
        when = 'at its commit' if is_by_commit else 'then'
        key = [builder.label(spec.left, equality.left) for equality in self.equalities]
        rule = f'joins each new row once, with the table as it is {when}'
        builder.describe('lookup join', rule, key, 'bounded', '' if self.is_right_unique else self._growth())

        stream = spec.left if database is None else commits.appended(spec.left)
        left = builder.store(stream, self.left_key, dead='true')
        right = builder.store(spec.right, self.right_key)

        # The commit of a row passes through the join in the place of its weight.
        weight = 'w' if database is None else f'c{spec.left.width} AS w'
        rows = f'SELECT {commas("h", spec.left.columns, weight)} FROM ({left.new})'
        if is_by_commit:
            rows, matches = visible_versions(rows, commits.versions(spec.right, self.right_key, right, left))
            self.on = f'left_h = right_h AND {self.on}'
        else:
            matches = right.merge(with_keys_of(right.all, left.new))
        query = self._joined(rows, matches if spec.right.append_only else expanded(matches))
        term = Term(query, frozenset({left.name}), is_costly=True, complete=spec.left.complete)
        output = Relation((term,), spec.labels, append_only=True)

        # Two rows may have met different versions of a table row, so the table's keys are no keys of the output. That
        # is also true of a left join.
        kind = 'LEFT' if spec.kind == 'INNER' else spec.kind
        keys = joined_keys(builder, spec.left, spec.right, kind, is_asof=False, compared=self.comparisons)
        if database is not None:
            output = commits.stored(output, database)
        return replace(output, keys=keys, not_null=spec.left.not_null, floors=spec.left.floors)
