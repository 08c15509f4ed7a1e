"""Builds SQL that converts an input value to its column's type, exactly or not at all.

A *raw* value is text for a scalar type, and JSON for a struct, list or map. `scalar_conversion.py` converts scalars,
and this module takes JSON apart. A nested value becomes null as a whole if any member does not fit: as a list of
integers, `[1, null]` is `[1, NULL]`, but `[1, 2.5]` is NULL.

A type is a tuple such as `('int64',)`, `('list', item)`, `('map', key, item)` or `('struct', {name: member})`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from ..duckdb.text import commas, distinct_names, identifier, json_pointer, literal
from ..duckdb.types import DataType, to_duck
from ..plan import TypeOrigin
from .long_numbers import has_exact_numbers, marked_json, unmarked, unmarked_json
from .plain_values import is_bare
from .scalar_conversion import converted_scalar

Path = tuple[str, ...]
# How R, spreadsheets and database exports write a missing value. They are null in any column but text.
MISSING = ('NA', 'N/A', 'n/a', '#N/A', 'NULL', 'null', 'None', '\\N', '-')


def is_nested(data_type: DataType) -> bool:
    """Whether the raw value is JSON. Other raw values are plain text."""
    return data_type[0] in ('list', 'map', 'struct', 'json')


def is_read_by_cast(data_type: DataType) -> bool:
    """Whether a raw value of this type needs DuckDB's cast, and no other conversion."""
    return not (is_nested(data_type) or data_type[0] == 'binary' or to_duck(data_type) in ('VARCHAR', 'INTERVAL'))


def scalars_of(data_type: DataType) -> dict[str, DataType] | None:
    """The type of each scalar in a struct, by a path such as `."a"."b"`. None if one cast cannot read them all."""
    if data_type[0] != 'struct':
        is_cast = not (is_nested(data_type) or data_type[0] == 'binary' or to_duck(data_type) == 'INTERVAL')
        return {'': data_type} if is_cast else None
    members = {name: scalars_of(member) for name, member in data_type[1].items()}
    if not members or not all(members.values()) or distinct_names(members) != list(members):
        return None
    scalars = {}
    for name, inner in members.items():
        for path, kind in (inner or {}).items():
            scalars[f'.{identifier(name)}{path}'] = kind
    return scalars


def converted(
    raw: str, data_type: DataType, origin: TypeOrigin = 'declared', depth: int = 0, only_plain: bool = False
) -> str:
    """An expression for a raw value as its type, which is null if the value does not fit.

    Args:
        origin: Where the type comes from. A code such as 01234 fits only a 'declared' number.
        depth: The level of nesting, which keeps the names of lambda parameters apart.
        only_plain: Whether a value fits only in a spelling of `plain_values.py`.
    """
    if not is_nested(data_type):
        return converted_scalar(raw, data_type, origin, only_plain)
    if to_duck(data_type) == 'JSON':
        return f'TRY_CAST({unmarked_json(raw)} AS JSON)'
    if depth == 0 and has_exact_numbers(data_type):
        raw = marked_json(raw)  # DuckDB's JSON parser would round long numbers
    if data_type[0] == 'struct':
        value = _StructConversion(data_type, origin, depth, only_plain).convert(raw)
    else:
        value = _collection(raw, data_type, origin, depth, only_plain)
    return f'try({value}::{to_duck(data_type)})'


def naming(value: str, name: str, body: str) -> str:
    """SQL for `let name = value in body`. DuckDB would otherwise evaluate `value`, and parse its JSON, at each use."""
    return f'list_transform([{value}], lambda {name}: {body})[1]'


def _opened(json: str, bracket: str, body: str) -> str:
    """Evaluates `body` with the name `whole` for the JSON. Gives null unless the JSON begins with `bracket`."""
    return naming(json, 'whole', rf"CASE WHEN regexp_matches(whole, '^\s*[{bracket}]') THEN {body} END")


def _texts(paths: str) -> str:
    """The members of `whole` at these paths, as text without quotes."""
    return f'list_transform(json_extract_string(whole, {paths}), lambda text: {unmarked("text")})'


def _parts(paths: str) -> str:
    """The members of `whole` at these paths, as JSON."""
    return f"list_transform(json_extract(whole, {paths}), lambda part: nullif(part, 'null'))"


def _bare_texts(paths: str) -> str:
    """Like `_texts`, but a string keeps its quotes, so that no cast reads "1" as a number."""
    return f"list_transform(json_extract(whole, {paths}), lambda part: nullif({unmarked('part::VARCHAR')}, 'null'))"


# Each reader takes SQL for JSON paths, and gives SQL for a list of what `whole` has at those paths.
_READERS: dict[str, Callable[[str], str]] = {
    'keys': lambda paths: f'json_keys(whole, {paths})',
    'shapes': lambda paths: f'json_type(whole, {paths})',
    'texts': _texts,
    'parts': _parts,
    'bare': _bare_texts,
}


def _reader_of(member: DataType, only_plain: bool) -> str:
    if is_nested(member):
        return 'parts'
    return 'bare' if only_plain and is_bare(member) else 'texts'


def is_struct(data_type: DataType) -> bool:
    return data_type[0] == 'struct' and bool(data_type[1])


def tree_of(data_type: DataType, path: Path = ()) -> Iterator[tuple[Path, DataType]]:
    """A value and, if it is a struct, all its members, also those of nested structs."""
    yield path, data_type
    if is_struct(data_type):
        for name, member in data_type[1].items():
            yield from tree_of(member, (*path, name))


def pointers(paths: Iterable[Path]) -> str:
    """An SQL list of the JSON pointers for these paths."""
    return f'[{commas(json_pointer(*path) if path else literal("$") for path in paths)}]'


class _StructConversion:
    """Converts a JSON object to a struct, or to null if a field does not fit or is there twice.

    DuckDB's planning time doubles with each lambda around an expression. So nested structs are not converted one
    inside the other. Each reader runs once, for the members at all levels:

        let found = {keys: [...], shapes: [...], texts: [...]} in
        let value = {a: <found.texts[1] converted>, b: {c: <found.texts[2] converted>}} in
        CASE WHEN <every member fits> THEN value END
    """

    def __init__(self, data_type: DataType, origin: TypeOrigin, depth: int, only_plain: bool) -> None:
        self._origin = origin
        self._depth = depth
        self._only_plain = only_plain
        self._types = dict(tree_of(data_type))
        self._found = f'found{depth}'
        self._conditions = [f'{self._found} IS NOT NULL']
        self._paths: dict[str, list[Path]] = {reader: [] for reader in _READERS}

    def convert(self, json: str) -> str:
        value = f'value{self._depth}'
        packed = self._pack((), value)
        checked = naming(packed, value, f'CASE WHEN {" AND ".join(self._conditions)} THEN {value} END')
        lists = [f'{reader} := {_READERS[reader](pointers(paths))}' for reader, paths in self._paths.items() if paths]
        return naming(_opened(json, '{', f'struct_pack({commas(lists)})'), self._found, checked)

    def _read(self, reader: str, path: Path) -> str:
        """Adds a path to a reader's list, and returns an expression for what the reader finds there."""
        self._paths[reader].append(path)
        return f"struct_extract({self._found}, '{reader}')[{len(self._paths[reader])}]"

    def _pack(self, path: Path, result: str) -> str:
        """An expression for the struct at a path. The conditions refer to that struct as `result`."""
        _, fields = self._types[path]
        is_field = f'list_contains([{commas(map(literal, fields))}], key)'
        keys = f'list_filter({self._read("keys", path)}, lambda key: {is_field})'
        are_keys_unique = naming(keys, 'keys', 'len(keys) = list_unique(keys)')
        self._conditions.append(f'({are_keys_unique}) IS NOT FALSE')
        members = []
        for name in fields:
            member = self._member((*path, name), f'struct_extract({result}, {literal(name)})')
            members.append(f'{identifier(name)} := {member}')
        return f'struct_pack({commas(members)})'

    def _member(self, path: Path, result: str) -> str:
        data_type = self._types[path]
        if is_struct(data_type):
            shape = self._read('shapes', path)
            packed = self._pack(path, result)
            self._conditions.append(f"coalesce({shape}, 'NULL') IN ('OBJECT', 'NULL')")
            return f"CASE WHEN {shape} = 'OBJECT' THEN {packed} END"
        raw = self._read(_reader_of(data_type, self._only_plain), path)
        self._conditions.append(f'({raw} IS NULL OR {result} IS NOT NULL)')
        return converted(raw, data_type, self._origin, self._depth + 1, self._only_plain)


def _collection(json: str, data_type: DataType, origin: TypeOrigin, depth: int, only_plain: bool) -> str:
    """The elements of a list or the entries of a map, or null if one does not fit."""
    item = f'item{depth}'
    read = _READERS[_reader_of(data_type[-1], only_plain)]
    values = 'list_transform(entries, lambda entry: entry.value)'
    if data_type[0] == 'map':
        items = _opened(json, '{', f"list_zip(json_keys(whole), {read(literal('$.*'))})")
        raw = f'{item}[2]'
        key = f', key := {converted(f"{item}[1]", data_type[1], origin)}'
        result = f'map(list_transform(entries, lambda entry: entry.key), {values})'
    else:
        items = _opened(json, '[', read(literal('$[*]')))
        raw = item
        key = ''
        result = values
    value = converted(raw, data_type[-1], origin, depth + 1, only_plain)
    entry = f'struct_pack(is_given := {raw} IS NOT NULL, value := {value}{key})'
    entries = f'list_transform({items}, lambda {item}: {entry})'
    misfits = 'list_filter(entries, lambda entry: entry.is_given AND entry.value IS NULL)'
    return naming(entries, 'entries', f'CASE WHEN len({misfits}) = 0 THEN {result} END')
