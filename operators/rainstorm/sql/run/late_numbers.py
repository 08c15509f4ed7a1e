"""Notices JSON numbers in a column that had mostly words in the sample, if the query orders that column.

A sensor's first message may be "ERR", which makes `temp` text, and then `max(temp)` would prefer 9 to 100. The first
of these rules that applies decides:

1. The job is rebuilt with the plan that a number in the sample would have given it (`compile/mixed_rewrites.py`).
2. The job only warns if the nulls in the sample have decided the result, as in `max(coalesce(v, 'none'))`.
3. The job fails if a filter would misjudge a number, as `v > '90'` does with 300.
4. If the order only arranges rows or breaks ties, a column with many different words, like the titles of films beside
   1917, is sorted as text. So is one that was empty, if the query itself has made it text. The job warns.
5. The job warns, and fails once text may missort the numbers, because they are negative or differ in length.
"""

from __future__ import annotations

import re

from ..._patterns import lazy_pattern
from ..._warnings import warn
from ...formats.data_types import parse_type
from ..duckdb.errors import SqlError
from ..duckdb.types import DataType
from ..read.conversion import Path, converted, naming
from ..read.empty_objects import sampled_values
from ..read.input_formats import has_bare_values
from ..read.members import PATH_SEPARATOR, any_member, paths_to, with_members
from ..read.ordered_values import CODES, FEW_NUMBERS
from ..uses.orders import OrderUses
from .guesses import Guesses, NarrowTypes
from .mixed_columns import is_searchable
from .raw_batch import RawBatch

_FEW_WORDS_MAX = 20
_NUMBER = lazy_pattern(r'[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?')


def check_late_numbers(batch: RawBatch) -> None:
    """Warns, or raises NarrowTypes or SqlError."""
    guesses = batch.guesses
    if not (guesses.word_counts and has_bare_values(batch.format)):
        return
    learned = guesses.mixed
    if learned.ordered_texts is None:
        learned.ordered_texts = _ordered_texts(batch)
    for path in list(learned.ordered_texts):
        if path[0] not in batch.spec.columns:  # an earlier revision of the query may not read it
            continue
        column_type = parse_type(batch.spec.columns[path[0]])
        numbers = _numbers(batch, column_type, path)
        if not numbers:
            continue

        name = '.'.join(path)
        key = PATH_SEPARATOR.join(path)
        if guesses.can_rebuild and key not in guesses.ordered:  # (1)
            # The final separator keeps this request apart from one for the column's type.
            raise NarrowTypes({key + PATH_SEPARATOR: FEW_NUMBERS}, f'the column {name} has numbers beside its words')
        message = (
            f'{batch.spec.name}: {name} is text because of its first values, so the query compares its numbers '
            'alphabetically; declare a numeric type or use try_cast(), or declare VARCHAR to compare text'
        )
        order = guesses.order(column_type, path)
        if key in guesses.needing_text and order.null_wins and not batch.spec.changing:  # (2)
            learned.ordered_texts.remove(path)
        elif _are_misread(numbers, order, guesses, key):
            raise SqlError(message)
        warn(f'{batch.spec.name} {name} numbers', message)


def _are_misread(numbers: list[float], order: OrderUses, guesses: Guesses, key: str) -> bool:
    for bound in filter(_NUMBER.fullmatch, order.bounds):  # (3)
        for number in numbers:
            as_text = str(number) < bound, str(number) > bound
            by_value = number < float(bound), number > float(bound)
            if as_text != by_value:
                return True
    is_text = guesses.word_counts[key] > _FEW_WORDS_MAX or key in guesses.needing_text
    if (is_text and not order.picks) or not order.sorts:  # (4)
        return False
    lengths = {len(str(number).partition('.')[0]) for number in numbers}
    return min(numbers) < 0 or lengths != {guesses.first_length(key, min(lengths))}  # (5)


def _ordered_texts(batch: RawBatch) -> list[Path]:
    """The text columns and members in which the query would compare numbers alphabetically."""
    guesses = batch.guesses
    found = []
    for name in filter(guesses.columns.__contains__, batch.spec.columns):
        column_type = parse_type(batch.spec.columns[name])
        for path in paths_to(column_type, 'string', (name,)):
            key = PATH_SEPARATOR.join(path)
            if key not in guesses.word_counts or guesses.ordered.get(key) == CODES:
                continue
            order = guesses.order(column_type, path)
            if order.misread(FEW_NUMBERS) and guesses.ordered.get(key) not in order.corrected_kinds:
                found.append(path)
    return found


def _numbers(batch: RawBatch, column_type: DataType, path: Path) -> list[float]:
    """The unquoted numbers at a path. Searching the bytes first is much faster than reading the batch again."""
    pattern = re.compile(rf'"{re.escape(path[-1])}"\s*:\s*[-\d]'.encode())
    if is_searchable(column_type, path) and not any(map(pattern.search, batch.blocks)):
        return []
    with_json = with_members(column_type, {path: ('json',)}, path[:1])
    has_number = naming(converted('value', with_json), 'typed', any_member('typed', with_json, path[1:], _is_number))
    raw = batch.format.read(batch.database, batch.blocks, {path[0]: with_json})
    values = f'SELECT {raw.values[0]} AS value FROM {raw.table}'
    if not batch.database.rows(f'SELECT 1::BIGINT FROM ({values}) WHERE {has_number} LIMIT 1'):
        return []
    rows = batch.database.texts(f'SELECT DISTINCT * FROM ({batch.values_query(path[0], "true")})')
    lines = '\n'.join(f'{{"v":{value}}}' for (value,) in rows)
    members = sampled_values(lines, column_type, ('v', *path[1:]), with_maps=True)
    return [member for member in members if type(member) in (int, float)]


def _is_number(json_value: str) -> str:
    return f'(unicode({json_value}) BETWEEN {ord("-")} AND {ord("9")})'
