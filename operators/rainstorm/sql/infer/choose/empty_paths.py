"""The rule for a path that has had no value, such as a `discount` that is null in all first rows.

1. It is text, or else the first of a few types with which the query is valid.
2. It takes the type of its first values.
3. It keeps its type if the query does not accept that one, as in `coalesce(code, 'none')`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import partial

from ...._dataclass import replace
from ....formats.data_types import format_type, parse_type
from ...duckdb.errors import BindError, SqlError, is_about_text
from ...plan import Table
from ...read.empty_columns import NULL, filled, member_type, null_paths
from ...read.members import column_of_path, with_members
from ..column_types import Candidate
from ..profiles import FILLED, FIRST_VALUE, MARKER, NEEDED_AS_TEXT, Profile, having, marked, path_of, seen
from ..question import StandIn
from ..running import Choice, RunningTable
from .commas import comma_candidate, is_last_resort
from .fields import shown_type
from .misreadings import misreading_of_text
from .shapes import preferring_text

_STAND_INS = ('double', 'timestamptz', 'int64', 'boolean', 'list<string>', 'list<double>')


def what_the_query_needs(inputs: Mapping[str, Table], error: SqlError) -> Iterator[StandIn]:
    """Rule 1."""
    if not isinstance(error, BindError):
        return
    for name, key in error.suspects:
        if inputs[name].doubts[key]:
            continue  # it has values
        for kind in ('timestamptz',) if error.is_about_event_time else _STAND_INS:
            yield StandIn({**inputs, name: _with_type(inputs[name], key, kind)}, partial(_is_past, error))


def _is_past(error: BindError, other: SqlError) -> bool:
    """Whether the compiler has got past an error. A wrong stand-in only changes its wording."""
    if error.is_about_event_time or not isinstance(other, BindError):
        return True
    if error.points_at_suspects:
        return other.offset != error.offset
    return other.cause != error.cause and is_about_text(other.cause)


def _with_type(table: Table, key: str, kind: str) -> Table:
    """The table with another type for one path, which is then no longer in doubt."""
    column = column_of_path(key)
    doubts = {other: example for other, example in table.doubts.items() if other != key}
    if (table.columns[column], kind) == ('string', 'list<string>'):
        doubts[key] = ''  # its items may need another type
    whole = with_members(parse_type(table.columns[column]), {path_of(key): parse_type(kind)}, (column,))
    return replace(table, columns={**table.columns, column: format_type(whole)}, doubts=doubts)


def type_of_first_values(table: RunningTable) -> Choice:
    """Rules 2 and 3."""
    choice = Choice()
    for name, profile in having(table.profiles, FIRST_VALUE):
        _add_column(choice, table, name, profile)
    changes = choice.changes
    if not changes:
        return choice
    choice.problem = f'the column {changes[0].column} has no value in the first rows'
    texts = [key for key, _ in having(choice.learned, FILLED)]
    if not table.query.needs_text(changes, texts):
        return choice
    for change in filter(is_last_resort, changes):
        choice.refusal = choice.refusal or table.query.verdict([change]).error
    # If only their combination is refused, the last column stays, and the next attempt has one fewer.
    refused = [change.column for change in changes if table.query.needs_text([change], texts)] or [changes[-1].column]
    kept = [key for key in choice.paths if column_of_path(key) in refused]
    choice.learned |= marked(kept, FILLED, NEEDED_AS_TEXT)
    return replace(choice, changes=[])


def _add_column(choice: Choice, table: RunningTable, name: str, profile: Profile) -> None:
    (reading,) = profile.readings_of(FIRST_VALUE)
    if reading.shown is None:
        choice.changes.append(comma_candidate(name, reading))
        choice.paths.append(name)
        return
    known = table.known_type(name)
    completed = filled(known, shown_type(table, name, reading.shown))
    members = {key: member_type(completed, known, key) for key in null_paths(known, name)}
    if texts := [key for key in members if members[key] == ('string',)]:  # the next attempt finds the other members
        choice.learned |= marked(texts, FILLED)
        for key, example in reading.shown.doubts:
            if example and key in texts and choice.refusal is None:
                kind = table.spec.columns[name]
                choice.refusal = misreading_of_text(table.query.table, name, kind, path_of(key), example)
    elif completed != known:
        choice.changes.append(preferring_text(table, Candidate(name, format_type(completed))))
        choice.paths += [key for key in members if members[key] != NULL]
    elif table.type_of(name) == ('string',) and not table.empty[name]:  # the values show no type, as with NA
        choice.learned[name] = seen(MARKER)
    else:
        choice.learned |= marked((value.text for value in profile.values_of(FIRST_VALUE)), FILLED)


def orders_text(table: RunningTable, key: str) -> bool:
    """Whether the query sorts or compares a path as text."""
    column = column_of_path(key)
    order = table.uses.order_of(table.type_of(column), path_of(key))
    return 'string' in table.spec.columns[column] and order.is_ordered
