"""SQL for PostgreSQL values that no DuckDB type holds, such as enums, money and `numeric` of unlimited precision.

A column's `Meaning` says which of these it has. A 'numeric' is kept as text in one canonical spelling: it has at least
`size` decimal places, and no trailing zeros beyond them. With a size of 2, 1.5 is '1.50' and 1.2340 is '1.234'. Two
values are thus equal exactly if their texts are, so grouping and joining work on the text.

To compute with a numeric, the query casts it to a decimal type, its `arithmetic`. If a value does not fit that type,
the job makes a *request* for a decimal with fewer or more places, and plans the query again. A `numeric` without a
declared scale goes through these steps, and the job fails if a value has no step left:

    step           whole digits   places   a value with more digits   a value with more places
    at first       15             20       requests FEWER_PLACES      is rounded
    FEWER_PLACES   29             9        fails                      requests ALL_PLACES
    ALL_PLACES     18             20       fails                      is rounded

`Meaning.is_widened` is true after the first request.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from ...formats.data_types import parse_type
from ..duckdb.text import commas, literal
from ..duckdb.types import DECIMAL_DIGITS_MAX, DEFAULT_SCALE, DataType, to_duck
from ..meaning import LABELS_REQUEST, REQUEST, SCALE_MAX, Meaning
from .conversion import converted
from .long_numbers import verbatim_json

# A column that starts with the most decimal places reserves this many digits before the point for sums.
_SPARE_DIGITS = 3
FEWER_PLACES = f'{REQUEST}decimal({DECIMAL_DIGITS_MAX},{DEFAULT_SCALE})'
ALL_PLACES = f'{REQUEST}decimal({DECIMAL_DIGITS_MAX},{SCALE_MAX})'


def _is_not_finite(text: str) -> str:
    """Recognizes NaN, Infinity and -Infinity by their last letter."""
    return f"(suffix({text}, 'N') OR suffix({text}, 'y'))"


def _fraction(text: str) -> str:
    return f"rtrim(split_part({text}, '.', 2), '0')"


def as_numeric(text: str, size: int) -> str:
    """A number without an exponent, in the spelling of a 'numeric'."""
    whole = f"split_part({text}, '.', 1)"
    fraction = _fraction(text)
    if size == 0:
        return f"rtrim({whole} || '.' || {fraction}, '.')"
    padded = f"{whole} || '.' || {fraction} || repeat('0', {size} - strlen({fraction}))"
    return f'CASE WHEN {_is_not_finite(text)} THEN {text} ELSE {padded} END'


def sort_key(text: str) -> str:
    """Text that sorts as the number does: its sign, the count of its digits before the point, and all its digits."""
    whole = f"ltrim(split_part({text}, '.', 1), '-0')"
    digits = f"lpad(strlen({whole})::VARCHAR, 6, '0') || {whole} || {_fraction(text)}"
    # Negative numbers sort in reverse, so their digits are inverted. The '~' puts -1.2 after -1.23.
    negative = f"'1' || translate({digits}, '0123456789', '9876543210') || '~'"
    special = f"CASE {text} WHEN '-Infinity' THEN '0' WHEN 'Infinity' THEN '3' ELSE '4' END"
    return (
        f'CASE WHEN {_is_not_finite(text)} THEN {special} '
        f"WHEN prefix({text}, '-') THEN {negative} ELSE '2' || {digits} END"
    )


def number_json(value: str, size: int) -> str:
    """The JSON text of a 'numeric' or of a decimal. JSON has no NaN or infinity, so those are strings."""
    text = f'{value}::VARCHAR'
    return f"""CASE WHEN {_is_not_finite(text)} THEN '"' || {text} || '"' ELSE {as_numeric(text, size)} END"""


def _money_amount(text: str, places: int) -> str:
    """Parses money in any locale, such as ($1,234.50) or -1.234,50 €, by reading only its digits and its sign."""
    cents = f"TRY_CAST(regexp_replace({text}, '\\D', '', 'g') AS DECIMAL({DECIMAL_DIGITS_MAX},0))"
    sign = f"CASE WHEN regexp_matches({text}, '[-(\N{MINUS SIGN}]') THEN -1 ELSE 1 END"
    # DuckDB would divide in floating point, so this multiplies by a decimal literal such as 0.01.
    cent = format(10**-places, f'.{places}f')
    return f'{cents} * {sign} * {cent}'


def typed_value(raw: str, data_type: DataType, meaning: Meaning) -> str | None:
    """An expression for a raw value. None if the usual conversion applies."""
    if meaning.kind == 'money':
        return f'({_money_amount(raw, meaning.size)})::{to_duck(data_type)}'
    if meaning.is_json and data_type[0] == 'json':
        return verbatim_json(raw, converted(raw, data_type))
    if meaning.kind != 'numeric':
        return None

    def each(value: str, depth: int) -> str:
        item = f'number{depth}'
        if depth == 0:
            return as_numeric(value, meaning.size)
        return f'list_transform({value}, lambda {item}: {each(item, depth - 1)})'

    return each(converted(raw, data_type), meaning.depth)


class MisfitCheck(NamedTuple):
    condition: str  # SQL that is true for a value that does not fit
    type_name: str  # for the message


def misfit_of(value: str, meaning: Meaning) -> MisfitCheck | None:
    """The check for a value that the query cannot sort or compute with. None if all values are usable."""
    is_array = meaning.depth > 0
    item = 'item' if is_array else value
    if meaning.kind == 'enum' and meaning.labels:
        condition = f'NOT list_contains([{commas(map(literal, meaning.labels))}]::VARCHAR[], {item})'
        type_name = f'{meaning.type}, as it was when the job began'
    elif meaning.kind == 'numeric' and meaning.arithmetic:
        condition = _exceeds_arithmetic(item, meaning)
        type_name = meaning.arithmetic
    else:
        return None
    if is_array:
        items = value
        for _ in range(meaning.depth - 1):
            items = f'flatten({items})'
        condition = f'len(list_filter({items}, lambda item: {condition})) > 0'
    return MisfitCheck(condition, type_name)


def _exceeds_arithmetic(text: str, meaning: Meaning) -> str:
    whole_digits = f"strlen(ltrim(split_part({text}, '.', 1), '-'))"
    conditions = [_is_not_finite(text), f'{whole_digits} > {_whole_digits_max(meaning)}']
    # Rounding to SCALE_MAX places is documented, but a request must not cause more rounding than that.
    # Before any request, a smaller scale is the column's declared one, which no value exceeds.
    if _has_given_up_places(meaning):
        conditions.append(f'strlen({_fraction(text)}) > {_scale(meaning)}')
    return ' OR '.join(conditions)


def _whole_digits_max(meaning: Meaning) -> int:
    digits = DECIMAL_DIGITS_MAX - _scale(meaning)
    reserves_digits = not meaning.is_widened and _scale(meaning) == SCALE_MAX
    return digits - _SPARE_DIGITS if reserves_digits else digits


def _can_give_up_places(meaning: Meaning) -> bool:
    return not meaning.is_widened and _scale(meaning) > DEFAULT_SCALE


def _has_given_up_places(meaning: Meaning) -> bool:
    return meaning.is_widened and _scale(meaning) < SCALE_MAX


def _can_take_back_places(meaning: Meaning) -> bool:
    return meaning.is_widened and _scale(meaning) == DEFAULT_SCALE


def _scale(meaning: Meaning) -> int:
    scale: int = parse_type(meaning.arithmetic)[2]
    return scale


def request_for(meaning: Meaning, misfit: str) -> str | None:
    """What to ask for so that this value may fit (`Meaning.widened`). None if no type holds it without rounding."""
    if meaning.kind == 'enum':
        return f'{LABELS_REQUEST}{len(meaning.labels) + 1}'  # it must differ from the previous request
    if meaning.kind == 'decimal':  # NaN, which only text can hold
        return f'{REQUEST}decimal({DECIMAL_DIGITS_MAX},{min(meaning.size, SCALE_MAX)})'
    if 'NaN' in misfit or 'Infinity' in misfit:
        return None
    if _can_give_up_places(meaning):
        return FEWER_PLACES
    if _can_take_back_places(meaning) and _may_need_all_places(meaning, misfit):
        return ALL_PLACES
    return None


def _may_need_all_places(meaning: Meaning, misfit: str) -> bool:
    if meaning.depth > 0:
        return True  # the misfit is a whole array, and any of its elements may need them
    _, _, fraction = misfit.partition('.')
    return len(fraction.rstrip('0')) > DEFAULT_SCALE


def with_spare_places(meanings: Mapping[str, Meaning]) -> list[str]:
    """The columns that can give up some decimal places, to make room before the point."""
    computed = {name: meaning for name, meaning in meanings.items() if meaning.kind == 'numeric' and meaning.arithmetic}
    return [name for name, meaning in computed.items() if _can_give_up_places(meaning)]
