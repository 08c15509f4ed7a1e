"""The wording of the messages about values that do not fit their column, and functions that parse those messages.

SQL computes one text for each rejected row, its *problem* (`value_checks.py`). Two kinds count as *misfits*:

    column price: "abc" does not fit the type int64
    column price: 1.200 could have thousands or decimals; ...
"""

from __future__ import annotations

import json
import re
from collections.abc import Container

MISFIT = ' does not fit the type '
GUESSED = ', which was guessed from the first rows'
AMBIGUITY = 'could have thousands or decimals'


def misfit_of_guess(column: str, value: object, kind: str) -> str:
    return f'column {column}: {json.dumps(value, ensure_ascii=False)[:80]}{MISFIT}{kind}{GUESSED}'


def is_misfit(problem: str, column: str) -> bool:
    """Whether the problem of a row is that its value does not fit the type of this column."""
    return problem.startswith(f'column {column}: ') and (MISFIT in problem or AMBIGUITY in problem)


def misfit_column(problem: str, names: Container[str]) -> str | None:
    """The column that a misfit is about. None for another problem, or for a column that is not in `names`."""
    for colon in re.finditer(': ', problem):  # a name may have one too
        name = problem[len('column ') : colon.start()]
        if name in names and is_misfit(problem, name):
            return name
    return None


def is_ambiguity(problem: str, column: str) -> bool:
    return is_misfit(problem, column) and MISFIT not in problem


def misfit_value(problem: str, column: str) -> str:
    """The beginning of the value that such a problem shows, without quotes."""
    return problem.removeprefix(f'column {column}: ').partition(MISFIT)[0].strip('"')
