"""Refuses JSON files that have renamed a key. The engine's rule is in `job-manager/accept/renamed-keys.ts`."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence

from ..._files import Format, pieces_of
from ..context import UnsupportedError

# The JSON type of each key of a row, by the key in lower case.
Row = dict[str, type]

_FILES_MAX = 1000


def check_renamed_keys(form: Format, files: Sequence[str], read: Sequence[str], optional: Sequence[str]) -> None:
    """`read` are the keys that the query reads. Raises UnsupportedError."""
    if '*' in optional:
        return
    firsts = {file: first for file in files[:_FILES_MAX] if (first := next(_rows_of(form, file), None)) is not None}
    for name in read:
        key = name.lower()
        having = [file for file, first in firsts.items() if key in first]
        lacking = [file for file, first in firsts.items() if key not in first]
        if key in map(str.lower, optional) or not having or not lacking:
            continue
        own_kind = firsts[having[0]][key]
        for other, kind in firsts[lacking[0]].items():
            is_alike = kind is own_kind or type(None) in (kind, own_kind)
            if other in map(str.lower, read) or not is_alike:
                continue
            if _always_have(form, lacking, other, key) and _always_have(form, having, key, other):
                raise UnsupportedError(
                    f'every row of {lacking[0]} has the key {other} where other files of its source have {name}; '
                    f'correct the file, read both with coalesce({name}, {other}), or read null there with '
                    f"source(..., optional := ['{name}'])"
                )


def _always_have(form: Format, files: Sequence[str], present: str, absent: str) -> bool:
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
                except (ValueError, RecursionError):
                    continue  # the query rejects it
                if isinstance(record, dict):
                    yield {key.lower(): type(value) for key, value in record.items()}
