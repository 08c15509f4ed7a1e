"""Follows arriving rows through a join, so that `guards.py` can try their own values on the expressions after it.

A row must not be rejected for an expression that it may never reach. A left row of a left join always passes. Any other
row counts only if the other side's store already has a match. For `SELECT t.v::INT * u.v FROM t JOIN u USING (k)`:

    quick      SELECT max(hash(v::INT)) FROM batch(t)
    exact      SELECT max(hash(v::INT)) FROM batch(t) SEMI JOIN all(U) USING (k)

If the first match comes later, the bad row is in the state by then, and the flush fails.
"""

from __future__ import annotations

from ..._dataclass import replace
from ..duckdb.syntax import columns_in, conjuncts
from ..duckdb.text import commas, hashed
from ..plan import Guard
from .guards import add_guard, check_of, may_fail, partial_traces, with_foreign_columns, with_traces
from .join_base import JoinBase
from .own_values import own_parts
from .relation import Relation, Step, Trace

_KEEP_LEFT_ROWS = ('LEFT', 'MARK', 'SINGLE')
_NEED_A_MATCH = ('INNER', 'SEMI')


def traced_join(rule: JoinBase, output: Relation) -> Relation:
    spec = rule.spec
    traces = []
    for trace in partial_traces(rule.builder, spec.left):
        matched = _matched(rule, trace, is_left=True)
        if spec.kind in _KEEP_LEFT_ROWS:
            traces.append(with_foreign_columns(trace, 0, spec.left.width, output.width))
        elif matched and spec.kind in _NEED_A_MATCH:
            traces.append(with_foreign_columns(matched, 0, spec.left.width, output.width))
    for trace in partial_traces(rule.builder, spec.right):
        matched = _matched(rule, trace, is_left=False)
        if matched and spec.kind in ('INNER', 'LEFT'):
            traces.append(with_foreign_columns(matched, spec.left.width, spec.right.width, output.width))
    return with_traces(output, traces)


def _matched(rule: JoinBase, trace: Trace, is_left: bool) -> Trace | None:
    """Keeps the rows that have a stored match, and guards the condition. None if the matches cannot be found."""
    spec = rule.spec
    side, key, start = (spec.left, rule.left_key, 0) if is_left else (spec.right, rule.right_key, spec.left.width)
    joined = rule.with_stored_match('FROM joining', is_left)
    reads_foreign = any(n - start in trace.foreign for n in columns_in(spec.condition))
    if joined is None or reads_foreign:
        return None
    arriving = f'SELECT {commas(f"{hashed(key)} AS h", side.columns, "w")} FROM ({trace.exact})'
    exact = f'FROM (WITH joining AS MATERIALIZED ({arriving}) {joined}) AS matched({commas(side.columns, "w")})'
    matched = replace(trace, exact=exact, has_join=True)
    _guard_condition(rule, matched, start, side.width)
    return matched


def _guard_condition(rule: JoinBase, matched: Trace, start: int, width: int) -> None:
    """Guards `t.v::INT < u.v`. The key needs no guard, because it is computed when a row is stored."""
    spec = rule.spec
    conditions = conjuncts(spec.condition)
    if len(conditions) == len(rule.equalities):
        return
    pairs = with_foreign_columns(matched, start, width, spec.left.width + spec.right.width)
    parts = []
    for condition in conditions:
        parts += own_parts(condition, pairs.foreign)
    if may_fail(parts):
        quick = check_of(pairs.quick, [Step(tuple(map(rule.builder.syntax.text, parts)))])
        add_guard(rule.builder, matched, Guard(quick, check_of(matched.exact, []), [], matched.has_lookup, store=''))
