"""Notices JSON numbers in a column that had mostly words in the sample, if the query orders that column.

A sensor's first message may be "ERR", which makes `temp` text, and then `max(temp)` would prefer 9 to 100. The job
fails once it has seen more different numbers than different words. A column with many different words is text in any
case, like the titles of films beside 1917, so it only gets a warning.
"""

from __future__ import annotations

import re

from ..._warnings import warn
from ...formats.data_types import parse_type
from ..duckdb.errors import SqlError
from ..duckdb.types import DataType
from ..read.conversion import Path
from ..read.empty_objects import sampled_values
from ..read.input_formats import has_bare_values
from ..read.members import PATH_SEPARATOR, paths_to
from ..read.ordered_values import FEW_NUMBERS
from .mixed_columns import is_searchable
from .raw_batch import RawBatch

_FEW_WORDS_MAX = 20


def check_late_numbers(batch: RawBatch) -> None:
    """Warns, or raises SqlError."""
    if not (batch.guesses.word_counts and has_bare_values(batch.format)):
        return
    learned = batch.guesses.mixed
    if learned.ordered_texts is None:
        learned.ordered_texts = {path: set() for path in _ordered_texts(batch)}
    for path, seen in list(learned.ordered_texts.items()):
        if path[0] not in batch.spec.columns:  # an earlier revision of the query may not read it
            continue
        column_type = parse_type(batch.spec.columns[path[0]])
        if not _may_have_number(batch, column_type, path):
            continue
        values = _values(batch, column_type, path)
        numbers = {value for value in values if type(value) in (int, float)}
        if not numbers:
            continue
        seen.update(numbers)

        name = '.'.join(path)
        message = (
            f'{batch.spec.name}: {name} is text because of its first values, so the query compares its numbers '
            'alphabetically; declare a numeric type or use try_cast(), or declare VARCHAR to compare text'
        )
        sampled_count = batch.guesses.word_counts.get(PATH_SEPARATOR.join(path), 0)
        word_count = max(sampled_count, len({value for value in values if isinstance(value, str)}))
        if not sampled_count or word_count > _FEW_WORDS_MAX:
            del learned.ordered_texts[path]
        elif len(seen) > word_count:
            raise SqlError(message)
        warn(f'{batch.spec.name} {name} numbers', message)


def _ordered_texts(batch: RawBatch) -> list[Path]:
    """The text columns and members in which the query would compare numbers alphabetically."""
    guesses = batch.guesses
    found = []
    for name in filter(guesses.columns.__contains__, batch.spec.columns):
        column_type = parse_type(batch.spec.columns[name])
        for path in paths_to(column_type, 'string', (name,)):
            key = PATH_SEPARATOR.join(path)
            if key not in guesses.word_counts:
                continue
            order = guesses.order(column_type, path)
            if order.misread(FEW_NUMBERS) and guesses.ordered.get(key) not in order.corrected_kinds:
                found.append(path)
    return found


def _may_have_number(batch: RawBatch, column_type: DataType, path: Path) -> bool:
    """Searches the bytes, which is much faster than reading the batch again."""
    if not is_searchable(column_type, path):
        return True
    pattern = re.compile(rf'"{re.escape(path[-1])}"\s*:\s*[-\d]'.encode())
    return any(map(pattern.search, batch.blocks))


def _values(batch: RawBatch, column_type: DataType, path: Path) -> list[object]:
    """The parsed JSON values at a path."""
    name = path[0]
    rows = batch.database.texts(f'SELECT DISTINCT * FROM ({batch.values_query(name, "true")})')
    lines = '\n'.join(f'{{"v":{value}}}' for (value,) in rows)
    return sampled_values(lines, column_type, ('v', *path[1:]), with_maps=True)
