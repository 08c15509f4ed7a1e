"""Gives an object the members that the query names, if the sample has only `{}` or null in its place.

Suppose that `user` is always `{}` in the first rows, and the query has `WHERE user.age > 9`. Read as JSON, ages would
be compared as text. So `user` becomes a struct with the empty member `age`. That member later takes the type of its
first values (`empty_columns.py`), and their spelling of its name too, because SQL ignores case.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from itertools import chain, product
from typing import Any

from ...formats.data_types import parse_type
from ..duckdb.scratch import scratch_database
from ..duckdb.syntax import Syntax, Tree, arguments, function_name, member_name, walk
from ..duckdb.types import DataType
from ..script.script import read_script
from .conversion import Path
from .empty_columns import NULL
from .json_types import NESTING_MAX
from .maps import values_of
from .members import PATH_SEPARATOR, paths_to, with_members


def named_objects(sample: bytes, columns: Mapping[str, str], empty: Sequence[str], sql: str) -> dict[Path, DataType]:
    """The struct type for each path that is empty in the sample, and whose members the query `sql` names.

    `columns` were inferred from the JSON Lines in `sample`. `empty` has the paths at which all of those are null.
    """
    paths = [tuple(joined.split(PATH_SEPARATOR)) for joined in empty]
    for name, kind in columns.items():
        paths.extend(paths_to(parse_type(kind), 'json', (name,)))
    # Most queries mention none of them, and need not be parsed.
    lowered = sql.lower()
    paths = [path for path in paths if path[-1].lower() in lowered]
    if not paths:
        return {}
    with scratch_database() as database:
        names = _Names(read_script(Syntax(database), sql).node, columns)
    paths = [path for path in paths if path[-1].lower() in names.members]
    rows = _rows(sample) if paths else []
    found = {}
    for path in paths:
        values, is_listed = _values_at(rows, ('struct', {path[0]: parse_type(columns[path[0]])}), path)
        if values is not None and all(value == {} for value in values):
            found[path] = names.type_of(path[-1].lower(), may_be_list=not (values or is_listed))
    return found


def with_open_objects(column_type: DataType, paths: Sequence[Path], texts: Sequence[str]) -> DataType:
    """The type of some JSON texts, with a struct without members at those of `paths` where they have only `{}`.

    Such a struct is read as JSON, but gains the fields of later batches, as it would if they were in this one.
    """
    rows = _rows('\n'.join(texts).encode()) if paths else []
    for path in paths:
        values, _ = _values_at(rows, column_type, path[1:])
        if values and all(value == {} for value in values):
            column_type = with_members(column_type, {path: ('struct', {})}, path[:1])
    return column_type


def sampled_values(sample: str, column_type: DataType, path: Path, with_maps: bool = False) -> list[Any]:
    """The values at a path in the JSON Lines of `sample`, without nulls. Those in maps count only `with_maps`."""
    values, _ = _values_at(_cached_rows(sample), ('struct', {path[0]: column_type}), path, with_maps)
    return values or []


def respelled_members(known: DataType, found: DataType) -> DataType:
    """`known`, in which a member without a type has the spelling under which `found` has values."""
    if known[0] == found[0] == 'list':
        return 'list', respelled_members(known[1], found[1])
    if not known[0] == found[0] == 'struct':
        return known
    spellings = {name.lower(): name for name, kind in found[1].items() if not _is_untyped(kind)}
    members = {}
    for name, kind in known[1].items():
        spelled = spellings.get(name.lower(), name) if _is_untyped(kind) else name
        members[spelled] = respelled_members(kind, found[1].get(spelled, NULL))
    return 'struct', members


def _is_untyped(data_type: DataType) -> bool:
    if data_type[0] == 'struct':
        return all(map(_is_untyped, data_type[1].values()))
    return _is_untyped(data_type[1]) if data_type[0] == 'list' else data_type == NULL


def _rows(sample: bytes) -> list[Any]:
    rows = []
    for line in sample.split(b'\n'):
        with suppress(ValueError, RecursionError):  # the line fails again when the job reads it
            rows.append(json.loads(line))
    return rows


@lru_cache(maxsize=1)
def _cached_rows(sample: str) -> list[Any]:
    """Callers ask for many paths of one sample in turn."""
    return _rows(sample.encode())


def _values_at(values: list[Any], kind: DataType, path: Path, with_maps: bool = False) -> tuple[list[Any] | None, bool]:
    """Returns the values at a path without nulls, and whether they are list items. A skipped map gives None."""
    is_listed = False
    while kind[0] in ('struct', 'list') or (with_maps and kind[0] == 'map'):
        is_listed = kind[0] == 'list'
        if is_listed:
            lists = [value for value in values if isinstance(value, list)]
            values = list(chain.from_iterable(lists))
            kind = kind[1]
        elif kind[0] == 'map':
            values = values_of([value for value in values if isinstance(value, dict)])
            kind = kind[2]
        else:
            values = [value.get(path[0]) for value in values if isinstance(value, dict)]
            kind = kind[1][path[0]]
            path = path[1:]
    if kind[0] == 'map':
        return None, is_listed
    return [value for value in values if value is not None], is_listed


class _Names:
    """What a query says about objects. They are recognized by name or alias in lower case, in any scope."""

    def __init__(self, query: Tree, columns: Mapping[str, str]) -> None:
        nodes = list(walk(query))
        tables = {node['alias'].lower() for node in nodes if node.get('alias') and 'class' not in node}
        # `t.x` looks like a member of `t`, but is a column if `t` is a table.
        qualified_columns = set(product(tables, map(str.lower, columns)))
        accesses = []
        aliases: set[tuple[str, str]] = set()
        for node in nodes:
            for owner, member in _accesses(node):
                if (owner, member.lower()) not in qualified_columns:
                    accesses.append((owner, member))
            aliases.update(_aliases(node))
        # An alias may stand for another alias.
        while implied := _implied_accesses(accesses, aliases):
            accesses += implied
        # For each object, maps the lower-case name of a member to its first spelling in the query.
        self.members: dict[str, dict[str, str]] = {}
        for owner, member in accesses:
            self.members.setdefault(owner, {}).setdefault(member.lower(), member)
        self._lists = {member_name(node) for node in nodes if _takes_items(node)}

    def type_of(self, name: str, may_be_list: bool = True, owners: tuple[str, ...] = ()) -> DataType:
        """A struct with the members that the query names, or a list of such structs if it indexes the object."""
        if name not in self.members or name in owners or len(owners) >= NESTING_MAX:
            return NULL
        members = self.members[name].items()
        struct = 'struct', {spelled: self.type_of(member, owners=(*owners, name)) for member, spelled in members}
        return ('list', struct) if may_be_list and name in self._lists else struct


def _implied_accesses(accesses: list[tuple[str, str]], aliases: set[tuple[str, str]]) -> list[tuple[str, str]]:
    """The further accesses that aliases imply: with `o AS p`, the access `p.x` implies `o.x`."""
    implied = set()
    for alias, name in aliases:
        for owner, member in accesses:
            if owner == alias:
                implied.add((name, member))
    return sorted(implied.difference(accesses))


def _accesses(node: Tree) -> Iterator[tuple[str, str]]:
    """The object and the member in `o.x`, `o[1].x` or `o['x']`."""
    names = node.get('column_names', ())
    yield from zip(map(str.lower, names), names[1:])
    if node.get('type') in ('ARRAY_EXTRACT', 'STRUCT_EXTRACT'):
        operands = node['children']
    elif function_name(node) == 'struct_extract':
        operands = arguments(node)
    else:
        return
    key = operands[1].get('literal', {}) if len(operands) == 2 else {}
    if key.get('kind') == 'STRING' and key['text']:
        yield member_name(operands[0]), key['text']


def _takes_items(node: Tree) -> bool:
    is_index = node.get('type') == 'ARRAY_EXTRACT' and not any(_accesses(node))
    return is_index or function_name(node) == 'unnest'


def _aliases(node: Tree) -> Iterator[tuple[str, str]]:
    """The alias and the name in `o AS p`, `unnest(o) AS p` or `FROM unnest(o) u(p)`."""
    if node.get('type') == 'TABLE_FUNCTION':
        for alias in node.get('column_name_alias', ()):
            yield alias.lower(), member_name(node['function'])
    elif node.get('alias') and (name := member_name(node)):
        yield node['alias'].lower(), name
