"""The rules for fields that the sample lacked."""

from __future__ import annotations

from ....formats.data_types import format_type, parse_type
from ...duckdb.types import DataType
from ...read.conversion import Path
from ...read.empty_columns import NULL, filled, with_nulls
from ...read.members import type_at_path, with_members
from ...read.wider_types import common_type
from ..column_types import NEW_FIELDS, Candidate
from ..profile.empty_objects import respelled_members
from ..profiles import NEW_FIELD, OTHER_CASE, Shown, having, path_of
from ..running import Choice, RunningTable
from .shapes import preferring_text


def with_new_fields(table: RunningTable) -> Choice:
    """A field that the results would show becomes a column or a member. If no type gains it, its row fails."""
    known = table.spec.known_fields
    changes = []
    paths = []
    for name, profile in having(table.profiles, NEW_FIELD):
        (reading,) = profile.readings_of(NEW_FIELD)
        before = with_nulls(parse_type(known.get(name, 'null')), name, table.empty)
        after = common_type(before, shown_type(table, name, reading.shown))
        paths += [path_of(value.text) for value in profile.values_of(NEW_FIELD)]
        if after != before or name not in known:
            changes.append(preferring_text(table, Candidate(name, format_type(after), NEW_FIELDS)))
    if changes:
        return Choice(changes, problem=f'the field {".".join(paths[0])} is not in the first rows')
    return Choice(unread_fields=paths)


def spelling_of_data(table: RunningTable) -> Choice:
    """SQL ignores case and JSON does not, so a member that kept the query's spelling would always be null."""
    for name, profile in having(table.profiles, OTHER_CASE):
        known = table.known_type(name)
        for reading in profile.readings_of(OTHER_CASE):
            shown = shown_type(table, name, reading.shown)
            respelled = respelled_members(known, shown)
            if respelled != known:
                change = preferring_text(table, Candidate(name, format_type(filled(respelled, shown))))
                problem = f'the field {reading.example} of {name} is not in the first rows'
                return Choice([change], problem=f'{problem}, and has another case in later ones')
    return Choice()


def shown_type(table: RunningTable, name: str, shown: Shown | None) -> DataType:
    """The type for the first values of a column, or of some of its members.

    `{}` gives a struct without members, which is read as JSON, but gains the fields of later batches. A path that the
    query orders gets the type of its numbers or times, despite other values.
    """
    assert shown is not None
    found = parse_type(shown.kind)
    members: dict[Path, DataType] = {}
    for path in shown.open_objects if table.abilities.can_add_fields and table.plain else ():
        if _may_become_struct(table, found, path):
            members[path] = 'struct', {}
    for path, order, kind in shown.ordered if name in table.plain and name in table.spec.columns else ():
        is_first = type_at_path(table.known_type(name), path[1:]) in (NULL, None)
        if is_first and table.uses.order_of(found, path).misread(order):
            members[path] = parse_type(kind)
    return with_members(found, members, (name,))


def _may_become_struct(table: RunningTable, column_type: DataType, path: Path) -> bool:
    uses = table.uses.of(column_type, path)
    if not uses.may_need_text:
        return True
    with_struct = with_members(column_type, {path: ('struct', {'member': ('string',)})}, path[:1])
    return not uses.as_text and table.accepts(path[0], format_type(with_struct))
