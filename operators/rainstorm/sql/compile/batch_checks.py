"""Generates the queries that find the rows of a batch on which an expression fails, such as `'x'::INT`.

Such a row must be rejected when it arrives. Once it is stored, it would fail the whole query. A *step* is a filter and
projection on the way from the batch to the state, and two kinds of query are generated from the steps:

    check      runs all steps over the batch, and fails if any row does
    suspects   runs one step inside try(), and returns the numbers of the rows that fail it

Both hash the results, which forces DuckDB to evaluate every expression.
"""

from __future__ import annotations

from collections.abc import Callable

from ..duckdb.errors import DuckError
from ..duckdb.text import columns, commas, hashed, parameter
from ..plan import Input
from .relation import Step, Term


def add_checks(source: Input, term: Term, steps: list[Step], types_of: Callable[[str], list[str]]) -> None:
    """Adds to `source` a check that fails if any row fails the steps, and queries for the numbers of those rows."""
    if not any(step.can_fail for step in steps):
        return
    # A later filter stays even if it cannot fail, because DuckDB may apply it first.
    while steps[-1].only_copies:
        steps.pop()
    batch = _numbered_batch(source, term)
    if source.changing or term.causes:  # otherwise storing the batch runs the steps, and serves as the check
        check = _check_query(batch, steps)
        if check in source.checks:  # the same rows fill another store
            return
        source.checks.append(check)
    _add_suspects(source, batch, steps, types_of)


def _numbered_batch(source: Input, term: Term) -> str:
    """A query for the rows that a batch adds, with the number `n` of each in place of its weight `w`."""
    width = len(source.columns)
    # A step may read the row's number (`sources.numbered`). A join with constants may have a column of the same name.
    number = [] if source.changing else [f'n AS c{width}']
    selected = commas(columns(width), number, 'n AS w')  # Steps pass the weight on, so it can carry the number too.
    batch = f'SELECT {selected} FROM {parameter(f"batch{term.table}")}'
    if source.changing:
        batch += ' WHERE is_put'
    return batch


def _check_query(batch: str, steps: list[Step]) -> str:
    rows = batch
    for step in steps:
        rows = step.applied_to(rows)
    results = columns(len(steps[-1].expressions))
    return f'SELECT max({hashed(results)})::VARCHAR FROM ({rows})'


def _add_suspects(source: Input, batch: str, steps: list[Step], types_of: Callable[[str], list[str]]) -> None:
    """Adds a query for each step that can fail."""
    for step in steps:
        suspects = step.failing_rows(batch)
        if step.can_fail:
            try:
                types_of(suspects)
            except DuckError:  # try() cannot contain unnest() or error(). Halving the batch finds those rows.
                return
            source.suspects.append(suspects)
        # The query for the next step must not fail in this one.
        guarded = tuple(f'try({expression})' for expression in step.expressions)
        batch = Step(guarded, f'try({step.passes})', step.joined).applied_to(batch)
