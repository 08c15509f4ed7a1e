"""Without the engine, refuses JSON files that have renamed a key, by the rule of `connectors/text/renamed-keys.ts`."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ..._files import Format, pieces_of
from ...sql.api import named_members
from ..context import UnsupportedError

# The names, in lower case, of a key and of the objects around it.
Path = tuple[str, ...]
# The JSON type of each key of a row.
Row = dict[Path, type]

_FILES_MAX = 1000


def check_renamed_keys(
    form: Format, files: Sequence[str], sql: str, columns: Mapping[str, str], optional: Sequence[str]
) -> None:
    """`columns` are those that the query `sql` reads, with their types. Raises UnsupportedError."""
    if '*' in optional:
        return
    paths = [*((name,) for name in columns), *named_members(sql, columns)]
    read = {tuple(map(str.lower, path)): '.'.join(path) for path in paths}
    exempt = tuple(f'{name.lower()}.' for name in optional)
    firsts = {file: first for file in files[:_FILES_MAX] if (first := next(_rows_of(form, file), None)) is not None}
    for key, name in read.items():
        having = [file for file, first in firsts.items() if key in first]
        lacking = [file for file, first in firsts.items() if key not in first]
        if f'{name.lower()}.'.startswith(exempt) or not having or not lacking:
            continue
        own_kind = firsts[having[0]][key]
        for other, kind in firsts[lacking[0]].items():
            is_alike = kind is own_kind or type(None) in (kind, own_kind)
            if other in read or other[:-1] != key[:-1] or not is_alike:
                continue
            if _always_have(form, lacking, other, key) and _always_have(form, having, key, other):
                new_name = '.'.join(other)
                raise UnsupportedError(
                    f'every row of {lacking[0]} has the key {new_name} where other files of its source have {name}; '
                    f'correct the file, read both with coalesce({name}, {new_name}), or read null there with '
                    f"source(..., optional := ['{name}'])"
                )


def _always_have(form: Format, files: Sequence[str], present: Path, absent: Path) -> bool:
    """Whether all rows of the files have the one key and not the other, and one file has several rows."""
    has_several = False
    for file in files:
        for number, row in enumerate(_rows_of(form, file)):
            if present not in row or absent in row:
                return False
            has_several |= number > 0
    return has_several


def _rows_of(form: Format, path: str) -> Iterator[Row]:
    with open(path, 'rb', buffering=0) as file:
        for piece in pieces_of(file, path, form.afresh()):
            for line in piece.records:
                try:
                    record = json.loads(line, parse_int=float)
                    row = dict(_keys_in(record, ()))
                except (ValueError, RecursionError):
                    continue  # the query rejects it
                if isinstance(record, dict):
                    yield row


def _keys_in(value: Any, path: Path) -> Iterator[tuple[Path, type]]:
    if isinstance(value, list):
        for item in value:
            yield from _keys_in(item, path)
    elif isinstance(value, dict):
        for name, member in value.items():
            yield (*path, name.lower()), type(member)
            yield from _keys_in(member, (*path, name.lower()))
