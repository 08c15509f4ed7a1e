"""The rule for a column with two possible types, such as an object that is a struct or a map.

It has the first, unless the query is valid only with its alternative.
"""

from __future__ import annotations

from collections.abc import Iterator

from ..column_types import Candidate
from ..question import Picks, Question, Verdict
from ..thresholds import MIXTURES_MAX


def other_types(question: Question, verdict: Verdict) -> Iterator[Picks]:
    """Taking all alternatives is always tried, even beyond the limit."""
    picks = () if verdict.plan else _undecided(question, verdict)
    yield from ((pick,) for pick in picks[:MIXTURES_MAX])
    if len(picks) > 1:
        yield picks


def _undecided(question: Question, verdict: Verdict) -> Picks:
    picks = []
    for side, (table, types) in enumerate(zip(question.tables, verdict.types)):
        for name, column in types.columns.items():
            if column.alternative and name not in table.declared:
                picks.append((side, Candidate(name, is_alternative=True)))
    return tuple(picks)
