"""Extends a table's types with fields that first appear after the sample from which the types were guessed.

There are two cases. Each raises `NarrowTypes`, after which the job plans its query again:

- The results would show the new field, as with `SELECT *`.
- The query names a member that the sample lacked, such as `user.userid`, and the data spells it `userId`.
"""

from __future__ import annotations

import json
from collections.abc import Sequence

from ...formats.data_types import format_type, parse_type
from ..duckdb.text import literal
from ..read.empty_columns import filled, null_paths, with_nulls
from ..read.empty_objects import respelled_members
from ..read.maps import MANY_KEYS
from ..read.members import PATH_SEPARATOR
from ..read.new_fields import new_fields, warn_of_new_fields
from ..read.wider_types import common_type
from .guesses import NarrowTypes
from .raw_batch import RawBatch

# A table that grows beyond this many columns and fields has data in their names. Further fields only get a warning.
FIELDS_MAX = 1000


def check_fields(batch: RawBatch) -> None:
    """Raises NarrowTypes in either case. The batch must be in the database's input files."""
    _check_new_fields(batch)
    for name in batch.guesses.named:
        if name in batch.spec.columns:
            _check_letter_case(batch, name)


def _check_new_fields(batch: RawBatch) -> None:
    # Commas separate the members of a nested type.
    field_count = sum(1 + kind.count(',') for kind in batch.spec.known_fields.values())
    if batch.guesses.is_open and field_count < FIELDS_MAX:
        paths = new_fields(batch.database, batch.spec, batch.format, FIELDS_MAX - field_count)
        if not paths:
            return
        if wider := _types_with_fields(batch, paths):
            raise NarrowTypes(wider, f'the field {".".join(paths[0])} is not in the first rows')
        batch.format.read(batch.database, batch.blocks, {})  # reading single columns has rewritten the input files
    warn_of_new_fields(batch.database, batch.spec, batch.format)


def _types_with_fields(batch: RawBatch, paths: Sequence[Sequence[str]]) -> dict[str, str]:
    """The types of the columns that these fields add or change. Each path begins with the name of its column."""
    known = batch.spec.known_fields
    wider = {}
    for name in dict.fromkeys(path[0] for path in paths):
        new_keys = [_json_key(path[-1]) for path in paths if path[0] == name and len(path) > 1]
        has_new_key = ' OR '.join(f'contains(value, {literal(key)})' for key in new_keys) or 'true'
        # The query may rely on an existing struct, so that does not readily become a map.
        prefers_struct = name in known and 'map<' not in known[name]
        inferred, _ = batch.infer_type(name, has_new_key, struct_keys=MANY_KEYS if prefers_struct else 0)
        before = with_nulls(parse_type(known.get(name, 'null')), name, batch.guesses.empty)
        after = common_type(before, inferred)
        if after != before or name not in known:
            wider[name] = format_type(after)
    return wider


def _check_letter_case(batch: RawBatch, name: str) -> None:
    """SQL ignores case and JSON does not, so a member that kept the query's spelling would always be null."""
    known = batch.known_type(name)
    empty_members: set[str] = set()
    for path in null_paths(known, name):
        empty_members.update(path.split(PATH_SEPARATOR)[1:])
    for key in sorted(map(_json_key, empty_members)):
        if not any(_has_other_case(block, key.encode()) for block in batch.blocks):
            continue
        inferred, _ = batch.infer_type(name, f'contains(lower(value), lower({literal(key)}))')
        respelled = respelled_members(known, inferred)
        if respelled != known:
            problem = f'the field {key} of {name} is not in the first rows, and has another case in later ones'
            raise NarrowTypes({name: format_type(filled(respelled, inferred))}, problem)


def _json_key(name: str) -> str:
    return json.dumps(name, ensure_ascii=False)


def _has_other_case(block: bytes, key: bytes) -> bool:
    return block.lower().count(key.lower()) != block.count(key)
