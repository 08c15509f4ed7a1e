"""Warns when `1.234` first appears far down in a column of whole numbers of a semicolon-separated file.

A list of towns sorted by size has `900` in the rows from which the format is detected, and `1.234`
after them. `float()` reads that as a fraction and raises nothing.
"""

from __future__ import annotations

import re

from .._decimals import ambiguous, is_point, kind_of
from .._warnings import warn

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

# Format detection has seen at least this much of the file, and has reported what it found.
SAMPLE_ROWS, SAMPLE_CHARACTERS = 2000, 60_000
GROUP = re.compile(r'\.\d{3}(?![\d.,])')


def warn_of_thousands(integers: tuple[int, ...] | None, names: Sequence[str], rows: Sequence[Sequence[str]],
                      text: str, converted: Sequence[int]) -> tuple[int, ...] | None:
    """Checks the columns at `integers` in the `rows` of `text`, and returns those to keep checking.

    None stands for a file that has had no rows yet. The `converted` columns are read with a decimal comma.
    """
    if integers is None:
        sample = rows[:min(SAMPLE_ROWS, 1 + len(rows) * SAMPLE_CHARACTERS // max(1, len(text)))]
        if not any(sample):
            return None
        columns = [values_at(sample, place) for place in range(len(names))]
        if any(is_point(value) for column in columns for value in column):
            return ()
        integers = tuple(place for place, column in enumerate(columns) if ''.join(column).replace('-', '').isdigit())
    if not integers or not GROUP.search(text):
        return integers
    dotted = {place: values for place in integers if '.' in ''.join(values := values_at(rows, place))}
    for place, values in dotted.items():
        if place not in converted and kind_of(values) in ('thousands', 'millions'):
            warn(f'thousands in {names[place]}', ambiguous([names[place]]))
    return tuple(place for place in integers if place not in dotted)


def values_at(rows: Sequence[Sequence[str]], place: int) -> list[str]:
    return [row[place] for row in rows if len(row) > place and row[place]]
