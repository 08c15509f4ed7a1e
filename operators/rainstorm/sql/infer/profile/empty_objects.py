"""Gives an object the members that the query names, if the sample has only `{}` or null in its place.

Suppose that `user` is always `{}` in the first rows, and the query has `WHERE user.age > 9`. Read as JSON, ages would
be compared as text. So `user` becomes a struct with the empty member `age`. That member later takes the type of its
first values (`choose/empty_paths.py`), and their spelling of its name too, because SQL ignores case.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import chain, product
from typing import Any

from ...._json_lines import record
from ....formats.data_types import parse_type
from ...duckdb.syntax import Tree, arguments, function_name, member_name, walk
from ...duckdb.types import DataType
from ...read.conversion import Path
from ...read.empty_columns import NULL
from ...read.members import PATH_SEPARATOR, paths_to
from ...uses.query_index import index_of
from ..thresholds import NESTING_MAX
from .maps import values_of


def named_objects(
    rows: Callable[[], list[Any]], columns: Mapping[str, str], empty: Sequence[str], sql: str
) -> dict[Path, DataType]:
    """The struct type for each path that is empty in the sample, and whose members the query `sql` names.

    `columns` were inferred from the sampled `rows`. `empty` has the paths at which all of those are null.
    """
    paths = [tuple(joined.split(PATH_SEPARATOR)) for joined in empty]
    for name, kind in columns.items():
        paths.extend(paths_to(parse_type(kind), 'json', (name,)))
    paths = [path for path in paths if index_of(sql).mentions(path[-1])]
    if not paths:
        return {}
    names = _Names(index_of(sql).queries[0], columns)
    paths = [path for path in paths if path[-1].lower() in names.members]
    found = {}
    for path in paths:
        values, is_listed = _values_at(rows(), ('struct', {path[0]: parse_type(columns[path[0]])}), path)
        if values is not None and all(value == {} for value in values):
            found[path] = names.type_of(path[-1].lower(), may_be_list=not (values or is_listed))
    return found


def values_at(values: list[Any], column_type: DataType, path: Path, with_maps: bool = False) -> list[Any]:
    """The members at a path below a column's parsed values, without nulls. Those in maps count only `with_maps`."""
    members, _ = _values_at(values, column_type, path, with_maps)
    return members or []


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


def parsed_lines(lines: Iterable[str]) -> list[Any]:
    values = []
    for line in lines:
        try:
            if line.strip():
                values.append(record(line))
        except (ValueError, RecursionError):
            continue  # the line fails again when the job reads it
    return values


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
