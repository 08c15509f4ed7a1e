"""The rule for a column with two possible types, such as an object that is a struct or a map.

1. It has the first, unless the query is valid only with its alternative.
2. If the query is valid with both, and its results would show the difference, a warning names the alternative.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from ...._warnings import WarningText, wrong_result
from ...duckdb.text import default_alias
from ...read.type_names import sql_type
from ..column_types import Candidate
from ..question import Picks, Question, Verdict
from ..thresholds import MIXTURES_MAX

# A longer type is abbreviated in a warning.
_TYPE_CHARS_MAX = 400
_ABBREVIATION_CHARS = 60


def other_types(question: Question, verdict: Verdict) -> Iterator[Picks]:
    """Rule 1. Taking all alternatives is always tried, even beyond the limit."""
    picks = () if verdict.plan else _undecided(question, verdict)
    yield from ((pick,) for pick in picks[:MIXTURES_MAX])
    if len(picks) > 1:
        yield picks


def alternative_warnings(
    question: Question, verdict: Verdict, compiled: Callable[[Picks], Verdict]
) -> list[WarningText]:
    """Rule 2."""
    plan = verdict.accepted_plan()
    warnings = []
    for side, candidate in _undecided(question, verdict):
        name = candidate.column
        table = question.tables[side].name
        column = verdict.types[side].columns[name]
        assert column.alternative is not None
        kind, _, shows = column.alternative
        if shows == 'never' or name not in plan.used[table]:
            continue
        other = compiled(((side, candidate),)).plan
        if other and (shows == 'always' or other.columns != plan.columns):
            problem = (
                f'{name} of {default_alias(table)} is read as {_shown(column.kind)}, but could be {_shown(kind)}; '
                f'choose by declaring one of these types for {name} with {question.option}'
            )
            warnings.append(wrong_result(problem))
    return warnings


def _undecided(question: Question, verdict: Verdict) -> Picks:
    picks = []
    for side, (table, types) in enumerate(zip(question.tables, verdict.types)):
        for name, column in types.columns.items():
            if column.alternative and name not in table.declared:
                picks.append((side, Candidate(name, is_alternative=True)))
    return tuple(picks)


def _shown(kind: str) -> str:
    text = sql_type(kind)
    if len(text) <= _TYPE_CHARS_MAX:
        return text
    last_comma = text.rfind(',', 0, _ABBREVIATION_CHARS)
    return f'{text[: last_comma + 1]} ...)'
