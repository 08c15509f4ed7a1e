"""A valid enum or number from PostgreSQL is never rejected: either the plan makes room for it, or the job fails."""

from __future__ import annotations

from ...duckdb.errors import SqlError
from ...read.postgres_values import FEWER_PLACES, request_for
from ..column_types import Candidate
from ..profiles import BEYOND_MEANING, OVERFLOW, having
from ..running import Choice, RunningTable


def wider_meaning(table: RunningTable) -> Choice:
    name, profile = next(having(table.profiles, BEYOND_MEANING))
    (value,) = profile.values_of(BEYOND_MEANING)
    if request := request_for(table.spec.meanings[name], value.text):
        return Choice([Candidate(name, request=request)], problem=value.problem)
    problem = f'{value.problem}, and no other type computes with all its values without rounding them'
    remedy = f'cast the column in the query, as in {name}::DOUBLE, and start over with --restart'
    return Choice(refusal=SqlError(f'{table.spec.name}: {problem}; {remedy}'))


def fewer_places(table: RunningTable) -> Choice:
    """Makes room before the point."""
    profiles = dict(having(table.profiles, OVERFLOW))
    (value,) = next(iter(profiles.values())).values_of(OVERFLOW)
    return Choice([Candidate(name, request=FEWER_PLACES) for name in profiles], BEYOND_MEANING, problem=value.problem)
