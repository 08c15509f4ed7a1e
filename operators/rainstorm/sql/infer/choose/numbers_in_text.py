"""The rule for later JSON numbers in a path that had mostly words in the sample, if the query orders it.

A sensor's first message may be "ERR", which makes `temp` text, and then `max(temp)` would prefer 9 to 100. The first
of these that applies decides:

1. The path gets the mixed order, as a number in the sample would have given it, if the job can be rebuilt.
2. The job continues if the nulls in the sample have decided the result, as in `max(coalesce(v, 'none'))`.
3. The job fails if a filter would misjudge a number, as `v > '90'` does with 300.
4. If the order only arranges rows or breaks ties, a column with many different words, like the titles of films beside
   1917, is sorted as text. So is one that was empty, if the query itself has made it text.
5. The job fails once text may missort the numbers, because they are negative or differ in length.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import product

from ...._patterns import lazy_pattern
from ....formats.data_types import parse_type
from ...duckdb.errors import SqlError
from ...read.conversion import Path
from ...read.members import paths_to
from ...read.ordered_values import CODES, FEW_NUMBERS
from ..column_types import Candidate
from ..profiles import NEEDED_AS_TEXT, NUMBER, OUTRANKED, SIGNED, UNKNOWN, Profile, having, key_of, path_of, seen
from ..question import QueryTable
from ..running import Choice, RunningTable
from ..thresholds import FEW_WORDS_MAX

_NUMBER = lazy_pattern(r'[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?')


def ordered_texts(table: QueryTable, columns: Mapping[str, str]) -> list[Path]:
    """The text paths in which the query would compare numbers alphabetically."""
    found = []
    for name in filter(table.guessed.__contains__, columns):
        column_type = parse_type(columns[name])
        for path in paths_to(column_type, 'string', (name,)):
            kind = table.types.orders.get(key_of(path))
            if table.types.profiles.get(key_of(path), UNKNOWN).words is None or kind == CODES:
                continue
            order = table.uses.order_of(column_type, path)
            if order.misread(FEW_NUMBERS) and kind not in order.corrected_kinds:
                found.append(path)
    return found


def mixed_order(table: RunningTable) -> Choice:
    choice = Choice()
    for key, profile in having(table.profiles, NUMBER):
        path = path_of(key)
        name = '.'.join(path)
        if table.abilities.can_rebuild and key not in table.types.orders:  # (1)
            change = Candidate(path[0], path=key, order=FEW_NUMBERS)
            return Choice([change], problem=f'the column {name} has numbers beside its words')
        message = _alphabetical(table.spec.name, name)
        numbers = [value.text for value in profile.values_of(NUMBER)]
        order = table.uses.order_of(table.type_of(path[0]), path)
        is_text = (profile.words or 0) > FEW_WORDS_MAX or NEEDED_AS_TEXT in profile.kinds
        if NEEDED_AS_TEXT in profile.kinds and order.null_wins and not table.spec.changing:  # (2)
            choice.learned[key] = seen(OUTRANKED)
        elif any(_is_misjudged(*pair) for pair in product(numbers, filter(_NUMBER.fullmatch, order.bounds))):  # (3)
            return Choice(refusal=SqlError(message))
        elif order.sorts and (order.picks or not is_text):  # (4)
            if len(profile.digits) > 1 or min(map(float, numbers)) < 0:  # (5)
                return Choice(refusal=SqlError(message))
            choice.learned[key] = Profile(digits=profile.digits)
    return choice


def check_number_lengths(table: str, known: Mapping[str, int], found: Mapping[str, int]) -> dict[str, Profile]:
    """Applies (5) to the lengths that another task has found, and returns what to remember. Raises SqlError."""
    for key, length in found.items():
        if known.get(key, length) != length:
            raise SqlError(_alphabetical(table, '.'.join(path_of(key))))
    return {key: Profile(digits=frozenset([length])) for key, length in found.items()}


def _alphabetical(table: str, name: str) -> str:
    return (
        f'{table}: {name} is text because of its first values, so the query compares its numbers '
        'alphabetically; declare a numeric type or use try_cast(), or declare VARCHAR to compare text'
    )


def _is_misjudged(number: str, bound: str) -> bool:
    value = int(number) if number.lstrip('-').isdigit() else float(number)
    return (number < bound, number > bound) != (value < float(bound), value > float(bound))


def without_signed_strings(table: RunningTable) -> Choice:
    """Rejects a JSON string such as "+49" among numbers that the query only sorts. A bounded query fails.

    Text would misorder the numbers, and a cast would take the sign off a phone number.
    """
    rejected = {}
    for key, profile in having(table.profiles, SIGNED):
        path = path_of(key)
        if table.uses.order_of(table.type_of(path[0]), path).only_orders:
            problem = (
                f'column {".".join(path)}: the query sorts its numbers, but a string with a plus sign may be no '
                'number; declare the column as BIGINT or as VARCHAR'
            )
            rejected.update({value.row: problem for value in profile.values_of(SIGNED)})
    # A rejected change deletes its key, which the cast may have turned into that of another row.
    if rejected and (table.spec.changing or not table.rejects_unusable):
        return Choice(refusal=SqlError(f'{table.spec.name}: {rejected[min(rejected)]}'))
    return Choice(rejected=rejected)
