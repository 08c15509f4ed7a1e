"""Generates the queries that find the rows of a batch on which an expression fails, before they can fail a flush."""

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
    width = len(source.columns)
    # A step may read the row's number (`sources.numbered`). A join with constants may have a column of the same name.
    number = [] if source.changing else [f'n AS c{width}']
    selected = commas(columns(width), number, 'n AS w')  # Steps pass the weight on, so it can carry the number too.
    batch = f'SELECT {selected} FROM {parameter(f"batch{term.table}")}'
    if source.changing:
        batch += ' WHERE is_put'
    if source.changing or term.causes:  # otherwise the insertion itself runs them
        rows = batch
        for step in steps:
            rows = step.applied_to(rows)
        check = f'SELECT max({hashed(columns(len(steps[-1].expressions)))})::VARCHAR FROM ({rows})'
        if check in source.checks:  # the same rows fill another store
            return
        source.checks.append(check)
    for step in steps:
        passes = f'({step.condition}) IS TRUE' if step.condition else 'true'
        outcome = f'try(CASE WHEN {passes} THEN {hashed(step.expressions)} ELSE 0 END)'
        suspects = f'SELECT w FROM ({batch}){step.joined} WHERE {outcome} IS NULL'
        if step.can_fail:
            try:
                types_of(suspects)
            except DuckError:  # try() cannot contain unnest() or error(). Halving the batch finds those rows.
                return
            source.suspects.append(suspects)
        guarded = Step(tuple(f'try({expression})' for expression in step.expressions), f'try({passes})', step.joined)
        batch = guarded.applied_to(batch)
