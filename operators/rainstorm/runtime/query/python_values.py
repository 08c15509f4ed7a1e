"""Keeps the Python values of a table exact on their way to DuckDB through JSON Lines.

JSON hides three types: a `Decimal` looks like a float, a `timedelta` like a number of seconds, and `bytes` like text.
`given_type` finds them in the records, as a struct with only those members. This *given* type travels beside the lines,
and corrects the inferred types (`sql/read/given_types.py`). Once a column's type is known, `spelled_lines` rewrites its
values as that type expects them, such as bytes in Base64.
"""

from __future__ import annotations

import json
from base64 import b64encode
from datetime import timedelta
from decimal import Decimal
from functools import lru_cache
from itertools import chain

from ..._patterns import lazy_pattern
from ..._results import lines_of
from ...formats.connect import decode_exactly
from ...formats.json_text import FLAT
from ...formats.record import Record
from ...formats.values import Digits, JsonWriter, simplified
from ...sql.api import BYTES, DECIMAL_DIGITS_MAX, DOUBLE, NESTING_MAX, NOT_GIVEN, SECONDS, TEXT_BYTES

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import Any

    from ...formats.data_types import DataType

# Control characters, and bytes that are not UTF-8.
BINARY = lazy_pattern('[\x00-\x08\udc80-\udcff]')
# A Decimal with more places, such as a quotient, becomes a double, because it would leave no digits for arithmetic.
# PostgreSQL's numeric has the same limit.
PLACES_MAX = 20
# A float with more places than this is no decimal that was merely written as a float.
_FLOAT_PLACES_MAX = 9
_UNIT_PLACES = {'ms': 3, 'us': 6, 'ns': 9}
_SIDES = ('before', 'after')


def given_type(objects: Sequence[Any], are_changes: bool) -> DataType:
    """The given type of these rows, or of the rows in these changes. All must have a form in JSON."""
    rows = [change.get(side) for change in objects for side in _SIDES] if are_changes else objects
    given = _type_of(rows, 0)
    return given if given[0] == 'struct' else NOT_GIVEN


def _type_of(values: Sequence[Any], depth: int) -> DataType:
    kinds: set[type] = set(map(type, values))
    if all(map(_is_plain, kinds)) or depth > NESTING_MAX:
        return NOT_GIVEN
    unknown_kinds = {kind for kind in kinds if not (_is_plain(kind) or _is_known(kind))}
    if unknown_kinds:
        simpler = [simplified(value) if type(value) in unknown_kinds else value for value in values]
        return _type_of(simpler, depth)
    if kinds & {dict, Record}:
        return _type_of_objects([value for value in values if isinstance(value, dict)], depth)
    if list in kinds:
        lists = [value for value in values if type(value) is list]
        item_type = _type_of(list(chain.from_iterable(lists)), depth + 1)
        return NOT_GIVEN if item_type == NOT_GIVEN else ('list', item_type)
    byte_strings = [value for value in values if isinstance(value, (bytes, bytearray))]
    if byte_strings:
        is_binary = any(BINARY.search(data.decode('utf-8', 'surrogateescape')) for data in byte_strings)
        return BYTES if is_binary else TEXT_BYTES
    if any(issubclass(kind, Decimal) for kind in kinds):
        return type_of_numbers(values)
    return SECONDS  # of the known kinds, only timedelta is left


@lru_cache(maxsize=1024)
def _is_plain(kind: type) -> bool:
    """Whether the JSON of such a value shows its type, as for numbers, strings and dates."""
    return kind in FLAT or kind is Digits or hasattr(kind, 'isoformat')


def _is_known(kind: type) -> bool:
    return kind in (dict, Record, list) or issubclass(kind, (Decimal, bytes, bytearray, timedelta))


def _type_of_objects(objects: Sequence[dict[Any, Any]], depth: int) -> DataType:
    # Objects with only plain values need no more than this test, which has no loop in Python.
    all_values = chain.from_iterable(map(dict.values, objects))
    kinds = set(map(type, all_values))
    if all(map(_is_plain, kinds)):
        return NOT_GIVEN
    members: dict[Any, list[Any]] = {}
    for name, value in chain.from_iterable(map(dict.items, objects)):
        members.setdefault(name, []).append(value)
    types = {JsonWriter().name(name): _type_of(values, depth + 1) for name, values in members.items()}
    given = {name: kind for name, kind in types.items() if kind != NOT_GIVEN}
    return ('struct', given) if given else NOT_GIVEN


def type_of_numbers(values: Sequence[Any]) -> DataType:
    exact = [Decimal(value) for value in values if isinstance(value, Decimal) or type(value) is int]
    floats = [Decimal(repr(value)) for value in values if type(value) is float]
    exact_places = _places(exact)
    float_places = _places(floats)
    if exact_places > PLACES_MAX or float_places > _FLOAT_PLACES_MAX:
        return DOUBLE
    scale = max(exact_places, float_places)
    whole_digits = max((number.adjusted() + 1 for number in chain(exact, floats)), default=0)
    return ('decimal', DECIMAL_DIGITS_MAX, scale) if whole_digits + scale <= DECIMAL_DIGITS_MAX else DOUBLE


def _places(numbers: Sequence[Decimal]) -> int:
    places = 0
    for exponent in {number.as_tuple().exponent for number in numbers}:
        if isinstance(exponent, int):  # that of NaN and infinity is a letter
            places = max(places, -exponent)
    return places


def first_rounded(data: bytes, name: str, are_changes: bool) -> Decimal | None:
    """The first fraction in this column of the lines whose digits a double cannot give back."""
    for line in data.decode('utf-8', 'surrogateescape').split('\n')[:-1]:
        record = json.loads(line, parse_float=Decimal)
        rows = [record.get(side) or {} for side in _SIDES] if are_changes else [record]
        for number in _fractions([row.get(name) for row in rows]):
            if Decimal(repr(float(number))) != number:
                return number
    return None


def _fractions(value: Any) -> Iterator[Decimal]:
    if isinstance(value, Decimal):
        yield value
    elif isinstance(value, (dict, list)):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _fractions(item)


def spelled_lines(data: bytes, given: DataType, row: DataType, are_changes: bool) -> bytes:
    """The lines with their bytes and durations as the type `row` spells them. What has no type yet is 'null'."""
    speller = _speller(given, row)
    if speller is None:
        return data
    spell = _object_speller(dict.fromkeys(_SIDES, speller)) if are_changes else speller

    def fail(error: Exception, _: Any) -> None:
        raise error

    lines = data.decode().split('\n')[:-1]
    _, spelled = lines_of([spell(decode_exactly(line)) for line in lines], True, fail)
    return spelled


def _speller(given: DataType, kind: DataType) -> Callable[[Any], Any] | None:
    """A function that rewrites a parsed JSON value of the `given` type for a column of type `kind`, if any must."""
    if given[0] == 'struct' and kind[0] in ('struct', 'map', 'null'):
        spellers = {}
        for name, member in given[1].items():
            if speller := _speller(member, _member_type(kind, name)):
                spellers[name] = speller
        return _object_speller(spellers) if spellers else None
    if given[0] == 'list' and kind[0] in ('list', 'null'):
        spell_item = _speller(given[1], kind if kind[0] == 'null' else kind[1])
        if spell_item is None:
            return None
        return lambda value: list(map(spell_item, value)) if type(value) is list else value
    if given[0] == 'binary':
        target = given if kind[0] == 'null' else kind
        if target == BYTES:
            return _spell_base64
        return _spell_hex if target == ('binary', 'hex') else None
    if given == SECONDS and kind[0] == 'duration' and kind[1] in _UNIT_PLACES:
        return lambda value: _in_unit(value, _UNIT_PLACES[kind[1]])
    return None


def _member_type(whole: DataType, name: str) -> DataType:
    """For a struct, a map, or a value that has no type yet."""
    if whole[0] == 'null':
        return whole
    member: DataType = whole[1].get(name, NOT_GIVEN) if whole[0] == 'struct' else whole[-1]
    return member


def _object_speller(spellers: dict[str, Callable[[Any], Any]]) -> Callable[[Any], Any]:
    def spell(value: Any) -> Any:
        if type(value) is dict:
            for name in spellers.keys() & value.keys():
                value[name] = spellers[name](value[name])
        return value

    return spell


def _spell_base64(value: Any) -> Any:
    return b64encode(value.encode('utf-8', 'surrogateescape')).decode() if type(value) is str else value


def _spell_hex(value: Any) -> Any:
    return '\\x' + value.encode('utf-8', 'surrogateescape').hex() if type(value) is str else value


def _in_unit(seconds: Any, places: int) -> Any:
    return Digits(format(Decimal(seconds.text).scaleb(places), 'f')) if type(seconds) is Digits else seconds
