"""Generates the queries that try an arriving row on the expressions after a deduplication or a lookup.

Those expressions run in a flush, when the row is in the state and may have reached other outputs. To be rejected, it
must be found before it is stored. Both operators pass rows on whole, so a `Trace` can follow a batch through them, with
the number `n` of each row in place of its weight. For `SELECT v::INT FROM t QUALIFY row_number() OVER (...) = 1`:

    quick      SELECT max(hash(v::INT)) FROM batch(t)
    exact      the same, for the rows whose key is new, and that come first among those of their key
    suspects   SELECT n FROM (those rows) WHERE try(hash(v::INT)) IS NULL

The quick query runs for each batch, and the others only if it fails. A bad duplicate is thus dropped like any other.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from ..._dataclass import replace
from ..duckdb.errors import DuckError
from ..duckdb.syntax import Syntax, Tree, columns_in, function_name, walk
from ..duckdb.text import columns, commas, hashed, parameter, union_all, with_keys_of
from ..plan import GUARDED_ROWS, Guard
from .relation import Relation, Step, Term, Trace

if TYPE_CHECKING:
    from .builder import Builder

# Each trace costs a statement for each batch, and nested unions multiply them.
TRACES_MAX = 32
# DuckDB's plan spells out every cast, so these nodes cannot fail by themselves.
_SAFE_CLASSES = ('COLUMN_REF', 'CONSTANT', 'COMPARISON', 'CONJUNCTION', 'CASE', 'BETWEEN')
_SAFE_OPERATORS = ('OPERATOR_IS_NULL', 'OPERATOR_IS_NOT_NULL', 'OPERATOR_NOT', 'OPERATOR_COALESCE', 'COMPARE_IN')
_SAFE_FUNCTIONS = ('lower', 'upper', 'concat', '||', 'contains', 'prefix', 'suffix', 'struct_extract')


def traces_of(builder: Builder, relation: Relation) -> list[Trace]:
    """The ways in which arriving rows reach a relation. The rows of a changing table are checked as it stores them."""
    if builder.edition < GUARDED_ROWS or relation.is_static or not relation.append_only:
        return []
    traces = []
    for term in relation.terms:
        for trace in _before_steps(builder, term):
            for step in term.steps:
                trace = trace.then(step.applied_to)
            traces.append(replace(trace, may_fail=False))  # storing the relation has added a guard
    return traces[:TRACES_MAX]


def _before_steps(builder: Builder, term: Term) -> Sequence[Trace]:
    if term.table is None or term.causes:
        return term.traces
    width = len(builder.inputs[term.table].columns)
    arrived = parameter('arrived')
    number = [f'({arrived} + n)::BIGINT AS c{width}'] if arrived in term.query else []  # as in `sources.numbered`
    rows = f'SELECT {commas(columns(width), number, "n AS w")} FROM {parameter(f"batch{term.table}")}'
    return [Trace(term.table, rows, rows)]


def first_rows(trace: Trace, names: Sequence[str], stored: str, is_first: str) -> Trace:
    """Keeps the rows that meet the window condition `is_first`, when they compete with the `stored` rows."""
    rows = union_all([trace.exact, f'SELECT {commas(names, "-1 AS w")} FROM ({stored})'])
    return replace(trace, exact=f'FROM ({rows}) QUALIFY {is_first} AND w >= 0')


def with_new_keys(trace: Trace, key: Sequence[str], seen: str) -> Trace:
    """Drops the rows whose key is among the stored keys `seen`."""
    near = with_keys_of(seen, f'SELECT {hashed(key)} AS h FROM ({trace.exact})')
    same_key = ' AND '.join(f'arriving.{name} IS NOT DISTINCT FROM seen.c{n}' for n, name in enumerate(key))
    return replace(trace, exact=f'FROM ({trace.exact}) AS arriving ANTI JOIN ({near}) AS seen ON {same_key}')


def with_rank(trace: Trace, names: Sequence[str]) -> Trace:
    """Appends the result of the ranking function, which is 1 for each row that is left."""
    return trace.then(Step((*names, '1::BIGINT')).applied_to)


def leading_traces(builder: Builder, rows: Relation, key: Sequence[int], store: str, is_first: str) -> list[Trace]:
    """For a deduplication in which a later row may replace the first one. `store` has its input by `key`."""
    key_hash = hashed([f'c{n}' for n in key])
    traces = []
    for trace in traces_of(builder, rows):
        near = with_keys_of(f'FROM {store}', f'SELECT {key_hash} AS h FROM ({trace.exact})')
        traces.append(first_rows(trace, rows.columns, near, is_first))
    return traces


def with_traces(output: Relation, traces: Sequence[Trace]) -> Relation:
    """`output` must come straight from its operator."""
    if not traces:
        return output
    (term,) = output.terms
    assert not term.steps
    return replace(output, terms=(replace(term, traces=tuple(traces)),))


def add_guards(builder: Builder, store: str, term: Term, key: Sequence[str]) -> None:
    """Guards the steps of a term that is stored by `key`."""
    steps = [*term.steps, Step(tuple(key))]
    risky = [_is_risky(builder.syntax, step) for step in steps]
    for trace in term.traces:
        if not (trace.may_fail or any(risky)):
            continue
        suspects = []
        rows = trace.exact
        for step, is_risky in zip(steps, risky):
            if is_risky:
                suspects += _suspects(rows, step, builder.check_binding)
            rows = step.applied_to(rows)
        guard = Guard(_check(trace.quick, term, key), _check(trace.exact, term, key), suspects, trace.has_lookup, store)
        guards = builder.inputs[trace.table].guards
        if guard not in guards:  # the same rows may fill several stores
            builder.check_binding(guard.exact)
            guards.append(guard)


def _check(rows: str, term: Term, key: Sequence[str]) -> str:
    """Hashing the results forces DuckDB to evaluate every expression."""
    for step in term.steps:
        rows = step.applied_to(rows)
    width = len(term.steps[-1].expressions) if term.steps else 0
    computed_key = [] if Step(tuple(key)).only_copies else key
    return f'SELECT max({hashed([*columns(width), *computed_key, "w"])})::VARCHAR FROM ({rows})'


def _suspects(rows: str, step: Step, check_binding: Callable[[str], None]) -> list[str]:
    query = step.failing_rows(rows)
    try:
        check_binding(query)
    except DuckError:  # try() cannot contain unnest() or error(). Halving the batch finds those rows.
        return []
    return [query]


def _is_risky(syntax: Syntax, step: Step) -> bool:
    if step.joined or not step.can_fail:
        return step.can_fail
    query = f'SELECT {commas(step.expressions, step.condition or "true")}'
    has_parameter = '\0' in query  # such as the clock, with which the query cannot be parsed
    return has_parameter or may_fail(syntax.parse(query)['select_list'])


def may_fail(expressions: Tree | list[Tree] | None) -> bool:
    """False only if the expressions have a result for all values."""
    nodes = [node for node in walk(expressions) if 'class' in node]
    tried = {id(node) for node in walk([node for node in nodes if node['type'] == 'OPERATOR_TRY'])}
    return not all(id(node) in tried or _is_safe(node) for node in nodes)


def _is_safe(node: Tree) -> bool:
    if node['class'] == 'CAST':
        return bool(node['try_cast']) or not columns_in(node)
    is_safe_call = node['type'] in _SAFE_OPERATORS or function_name(node) in _SAFE_FUNCTIONS
    return is_safe_call or node['class'] in (*_SAFE_CLASSES, 'TYPE')
