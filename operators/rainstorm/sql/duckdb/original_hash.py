"""Writes DuckDB 2.0.0's `hash()` as plain SQL, for the slots of a library that hashes differently.

All arithmetic is modulo 2^64:

    fold(x)         x xor (x >> 32)
    mix(x)          fold(x) * FACTOR
    hash(word)      fold(mix(mix(word)))
    hash(a, b)      mix(hash(a)) xor hash(b); the fields of a struct and the items of a list count as arguments
    hash(bytes)     hash(s), where s starts from the length, and becomes (s xor word) * FACTOR for each 8 bytes
"""

from __future__ import annotations

from .errors import SqlError
from .types import DuckType, from_duck

_FACTOR = 0xD6E8FEB86659FD93
_LENGTH_FACTOR = 0xC6A4A7935BD1E995
_SEED = 0xE17A1465
_OF_NULL = f'{0xBF58476D1CE4E5B9}::UBIGINT'
_LOW_DIGITS = f'{0x0F0F0F0F0F0F0F0F}::UBIGINT'
_DAY = 86_400_000_000
_MONTH = 30 * _DAY

# For each type that DuckDB holds as an integer: the bits that it hashes, and that integer for the value `x`.
_INTEGERS = {
    **dict.fromkeys(('BOOLEAN', 'TINYINT', 'SMALLINT', 'INTEGER', 'UTINYINT', 'USMALLINT', 'UINTEGER'), (32, 'x')),
    **dict.fromkeys(('BIGINT', 'UBIGINT'), (64, 'x')),
    **dict.fromkeys(('HUGEINT', 'UHUGEINT'), (128, 'x')),
    'UUID': (128, f'xor(x::UHUGEINT, {1 << 127}::UHUGEINT)'),
    'FLOAT': (32, "(CASE WHEN isnan(x) THEN 'nan' WHEN x = 0 THEN '0' ELSE x END)::BIT::UINTEGER"),
    'DOUBLE': (64, "(CASE WHEN isnan(x) THEN 'nan' WHEN x = 0 THEN '0' ELSE x END)::BIT::UBIGINT"),
    'TIME': (64, 'epoch_us(x)'),
    'TIME_NS': (64, 'epoch_ns(x)'),
}
# The same for the types whose infinities are the highest integer and its negation.
_TIMES = {
    'DATE': (32, "x - DATE '1970-01-01'"),
    'TIMESTAMP_S': (64, 'epoch_us(x) // 1000000'),
    'TIMESTAMP_MS': (64, 'epoch_us(x) // 1000'),
    'TIMESTAMP': (64, 'epoch_us(x)'),
    'TIMESTAMP WITH TIME ZONE': (64, 'epoch_us(x)'),
    'TIMESTAMP_NS': (64, 'epoch_ns(x)'),
    'TIMESTAMPTZ_NS': (64, 'epoch_ns(x)'),
}


def original_hash(value: str, kind: DuckType) -> str:
    """An expression for the hash of a value. Raises SqlError for a type that has no formula here, such as BIGNUM."""
    hashes = _let(value, _argument_hashes('x', kind, is_first=True))
    return f'list_reduce({hashes}, lambda a, b: xor({_mixed("a")}, b))'


def _argument_hashes(value: str, kind: DuckType, is_first: bool) -> str:
    """A list with the hash of each argument for which the value stands."""
    if kind[0] in ('STRUCT', 'TUPLE') and kind[1]:
        fields = kind[1].values() if kind[0] == 'STRUCT' else kind[1]
        lists = []
        for position, field in enumerate(fields, start=1):
            lists.append(_argument_hashes(f'struct_extract_at({value}, {position})', field, is_first and position == 1))
        return ' || '.join(lists)
    if kind[0] == 'MAP':
        return _argument_hashes(f'map_entries({value})', ('LIST', ('TUPLE', kind[1:])), is_first)
    if kind[0] == 'LIST':
        items = f'list_transform({value}, lambda item: {original_hash("item", kind[1])})'
        return f'CASE WHEN len({value}) > 0 THEN {items} ELSE [{_OF_NULL if is_first else ""}] END'
    return f'list_transform([{value}], lambda x: CASE WHEN x IS NULL THEN {_OF_NULL} ELSE {_of_scalar(kind[0])} END)'


def _of_scalar(kind: str) -> str:
    """The hash of the value `x`, which is not null."""
    if kind in _INTEGERS:
        return _of_integer(*_INTEGERS[kind])
    if kind in _TIMES:
        bits, finite = _TIMES[kind]
        highest = (1 << (bits - 1)) - 1
        integer = f"CASE x WHEN 'infinity' THEN {highest} WHEN '-infinity' THEN -{highest} ELSE {finite} END"
        return _of_integer(bits, integer)
    if kind in ('VARCHAR', 'JSON', 'BLOB'):
        return _of_bytes('x' if kind == 'BLOB' else 'encode(x::VARCHAR)')
    if kind.startswith('DECIMAL'):
        _, digits, _ = from_duck((kind,))
        bits = 32 if digits <= 9 else 64 if digits <= 18 else 128
        return _of_integer(bits, "replace(x::VARCHAR, '.', '')::HUGEINT")
    if kind.startswith('ENUM'):
        return _of_integer(32, 'enum_code(x)')
    if kind == 'INTERVAL':
        return _of_interval()
    raise SqlError(f'its key has the type {kind}')


def _of_integer(bits: int, integer: str) -> str:
    if bits <= 64:
        return _of_word(f'(({integer})::HUGEINT & {(1 << bits) - 1})::UBIGINT')
    halves = _of_word(_low_word('x')), _of_word('(x >> 64)::UBIGINT')
    return _let(f'({integer})::BIT::UHUGEINT', f'xor({halves[0]}, {halves[1]})')


def _of_bytes(data: str) -> str:
    seed = f'xor({_SEED}::UBIGINT, {_times("(strlen(x) // 2)", _LENGTH_FACTOR)})'
    # Words are little-endian, so their bytes are reversed: first all hexadecimal digits, and then the two of each byte.
    words = "list_transform(range(0, strlen(x), 16), lambda n: ('0x' || reverse(x[n + 1 : n + 16]))::UBIGINT)"
    word = f'((b & {_LOW_DIGITS}) * 16) | ((b >> 4) & {_LOW_DIGITS})'
    step = _times(f'xor(a, {word})', _FACTOR)
    return _of_word(_let(f'hex({data})', f'list_reduce([{seed}] || {words}, lambda a, b: {step})'))


def _of_interval() -> str:
    """Equal intervals have the same whole months, remaining days and remaining microseconds."""
    minutes = '(((year(x)::HUGEINT * 12 + month(x)) * 30 + day(x)) * 24 + hour(x)) * 60 + minute(x)'
    rest = f'((x % {_MONTH} + {_MONTH}) % {_MONTH})'
    months = _of_integer(64, f'(x - {rest}) // {_MONTH}')
    days = _of_integer(64, f'{rest} // {_DAY}')
    microseconds = _of_integer(64, f'{rest} % {_DAY}')
    return _let(f'({minutes}) * 60000000 + microsecond(x)', f'xor(xor({months}, {days}), {microseconds})')


def _of_word(word: str) -> str:
    return _let(_let(_let(word, _mixed('x')), _mixed('x')), _folded('x'))


def _folded(name: str) -> str:
    return f'xor({name}, {name} >> 32)'


def _mixed(name: str) -> str:
    return _times(_folded(name), _FACTOR)


def _times(word: str, factor: int) -> str:
    return _low_word(f'({word}::UHUGEINT * {factor}::UHUGEINT)')


def _low_word(wide: str) -> str:
    return f'({wide} & {(1 << 64) - 1}::UHUGEINT)::UBIGINT'


def _let(value: str, body: str) -> str:
    """Evaluates `body`, in which `x` stands for the value."""
    return f'list_transform([{value}], lambda x: {body})[1]'
