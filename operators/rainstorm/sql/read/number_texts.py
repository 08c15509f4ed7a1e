"""SQL that spells numbers as the rest of RainStorm does, so that a value does not depend on which code has read it."""

from __future__ import annotations

from ..duckdb.text import literal

_USUAL_NUMBER = r'-?(?:\d{1,12}|[1-9]\d{0,2}(?:\.\d{3}){1,3})(?:,\d{1,9})?'


def is_comma_number(text: str) -> str:
    """A condition that the text can be read with a decimal comma, as 7, 1.234 and 1.234,56 can."""
    from ..._decimals import COMMA_NUMBER, NUMBER_LENGTH

    pattern = literal(COMMA_NUMBER.pattern.replace(r'\u00a0\u202f', '\u00a0\u202f'))
    return f'length({text}) <= {NUMBER_LENGTH} AND regexp_full_match({text}, {pattern})'


def with_decimal_point(text: str) -> str:
    """An expression that spells 1.234,56 as 1234.56, like `_decimals.with_point`. Any other text stays as it is."""
    from ..._decimals import NUMBER_LENGTH, PADDED_THOUSANDS

    is_padded = f'length({text}) <= {NUMBER_LENGTH} AND regexp_full_match({text}, {literal(PADDED_THOUSANDS.pattern)})'
    is_number = f'({is_comma_number(text)}) OR ({is_padded})'
    rewritten = f"replace(regexp_replace({text}, '[^-+,0-9]', '', 'g'), ',', '.')"
    # The usual numbers avoid regexp_replace(), which is slow. None of them exceeds the limit on the length.
    is_usual = f'regexp_full_match({text}, {literal(_USUAL_NUMBER)})'
    usual = f"replace(replace({text}, '.', ''), ',', '.')"
    return f'CASE WHEN {is_usual} THEN {usual} WHEN {is_number} THEN {rewritten} ELSE {text} END'


def float_text(value: str) -> str:
    """An expression that spells a float as the engine does in JSON Lines (`formatFloat`), unlike a cast to text."""
    return rf"regexp_replace(to_json({value}::DOUBLE)::VARCHAR, 'e(\d)', 'e+\1')"


def float_json(value: str) -> str:
    """The same for a JSON column, in which only a long number keeps its spelling (`unmarked_json`)."""
    text = f'to_json({value}::DOUBLE)::VARCHAR'
    return rf"(CASE WHEN regexp_matches({text}, '[\d.]{{16}}') THEN {float_text(value)} ELSE {text} END)"
