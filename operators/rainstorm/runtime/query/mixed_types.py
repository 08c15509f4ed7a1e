"""Refuses to fall back to JSON or text where that would silently change what a query means.

One odd row can cost a column its type. Many queries stay valid then, but give other results for all ordinary rows:
text puts 10 before 9, a member of JSON keeps its quotes, and JSON counts items from 0. Such a type counts as one that
the query does not accept. A followed query therefore rejects the odd row, and a bounded one fails.
"""

from __future__ import annotations

import json
from itertools import compress

from ..._dataclass import replace
from ..._patterns import lazy_pattern
from ...formats.data_types import parse_type
from ...graph.query import OPTIONS
from ...sql.api import (
    FEW_NUMBERS,
    LATER_VALUE,
    NUMBER_KINDS,
    PATH_SEPARATOR,
    UNSORTED_TIMES,
    SqlError,
    Table,
    collections_around,
    is_date_code,
    is_version,
    is_word,
    misfit_value,
    paths_to,
    remedy_for,
    sampled_values,
    type_at_path,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from ...formats.data_types import DataType
    from ...sql.api import Plan, TableUses
    from .schema import Schema

# 1,200.50 and $5 are no words, so it would be wrong to count them as larger than any number.
_FORMATTED_NUMBER = lazy_pattern(r'\d,\d|[$€£]\d')


class TextOrderError(SqlError):
    """A query would order numbers or times as text. If it `may_need_words`, it must not start by rejecting them."""

    def __init__(self, message: str, may_need_words: bool = False) -> None:
        super().__init__(message)
        self.may_need_words = may_need_words


def check_wider_types(
    uses: TableUses, schema: Schema, wider: Mapping[str, str], can_rebuild: bool, problem: str = ''
) -> None:
    """Raises SqlError if the query would misread columns with these types. `problem` quotes a value that needs them."""
    # A corrected query needs new state. A followed job that cannot rebuild it rejects the odd row, and keeps running.
    value = problem.partition(' does not fit ')[0]  # what follows may be a type such as decimal(38,9)
    may_correct = (can_rebuild or not schema.followed) and not _FORMATTED_NUMBER.search(value)
    for name, kind in wider.items():
        if name not in schema.mixable or not ('json' in kind or 'string' in kind):
            continue
        before = parse_type((schema.columns or {})[name])
        after = parse_type(kind)
        _check_members(uses, name, after)
        misfit = misfit_value(problem, name)
        if not is_version(misfit):
            check_order(
                uses, replace(schema, ordered=schema.ordered_after(name, after)), name, after, may_correct, misfit
            )
        for path in (*paths_to(after, 'json', (name,)), *paths_to(after, 'string', (name,))):
            if _list_depth(before, path) > _list_depth(after, path) and uses.of(after, path).as_list:
                raise _lost_list(path)
        for path in paths_to(after, 'json', (name,)):
            was_json = type_at_path(before, path[1:]) in (('json',), None)
            if schema.followed and not was_json and uses.of(after, path).trips_over_quotes:
                raise SqlError(f'the query uses {".".join(path)} both as text and as JSON')


def check_sampled_type(uses: TableUses, name: str, sampled: str, chosen: str, sample: str) -> None:
    """Raises SqlError if the query would misread a column. It had the type `sampled` in the JSON Lines of `sample`."""
    if 'json' not in sampled:
        return
    before = parse_type(sampled)
    after = parse_type(chosen)
    _check_members(uses, name, after)
    for path in paths_to(before, 'json', (name,)):
        has_become_list = _list_depth(after, path) > _list_depth(before, path)
        if has_become_list or not uses.of(before, path).as_list:
            continue
        are_arrays = [isinstance(value, list) for value in sampled_values(sample, before, path)]
        if _are_half_true(are_arrays):
            raise _lost_list(path)


def check_order(
    uses: TableUses, schema: Schema, name: str, column_type: DataType, may_correct: bool = True, misfit: str = ''
) -> None:
    """Raises SqlError if the query would compare the numbers or times in a column of this type as text."""
    for path in (*paths_to(column_type, 'string', (name,)), *paths_to(column_type, 'json', (name,))):
        key = PATH_SEPARATOR.join(path)
        kind = schema.ordered.get(key)
        if not kind or kind == FEW_NUMBERS:
            continue
        order = uses.order_of(column_type, path)
        is_sorted = len(path) == 1 and uses.sorts_by_position(list(schema.columns or ()).index(name) + 1)
        example = schema.doubts.get(key, '')
        was_mixed = type_at_path(parse_type((schema.columns or {})[name]), path[1:]) in (('string',), ('json',))
        is_corrected = (
            kind in order.corrected_kinds and (may_correct or was_mixed) and not _FORMATTED_NUMBER.search(example)
        )
        if kind in order.tolerated_kinds and type_at_path(column_type, path[1:]) == ('string',):
            other = misfit or example
            is_admitted = other == LATER_VALUE or is_word(other)
            is_corrected |= is_date_code(other) or (is_admitted and not schema.followed)
        if kind not in NUMBER_KINDS and type_at_path(column_type, path[1:]) == ('json',):
            is_corrected = False  # the times would have quotes
        if not ((order.misread(kind) and not is_corrected) or (is_sorted and kind in (*NUMBER_KINDS, UNSORTED_TIMES))):
            continue
        values = 'numbers' if kind in NUMBER_KINDS else 'times'
        has_example = example not in ('', LATER_VALUE)
        others = f'values such as {json.dumps(example, ensure_ascii=False)}' if has_example else 'other values'
        remedy = remedy_for(Table({}, doubts={key: example}, spelling=schema.spelling({})), key)
        raise TextOrderError(
            f'{".".join(path)} has {values} beside {others}, so the query would compare them alphabetically.\n'
            f'{remedy} To compare text, declare it as VARCHAR with {OPTIONS["types"]}.',
            may_need_words=order.pivots,
        )


def check_edited_types(uses: TableUses, schema: Schema, columns: Mapping[str, str]) -> None:
    """Raises SqlError if an edited query needs text where the job has stored strings as JSON, with their quotes."""
    for name, kind in columns.items():
        column_type = parse_type(kind)
        for path in paths_to(column_type, 'json', (name,)):
            has_strings = bool(schema.word_counts.get(PATH_SEPARATOR.join(path)))
            if has_strings and uses.of(column_type, path).only_as_text:
                shown = '.'.join(path)
                raise SqlError(f"the job reads {shown} as JSON, so the query needs {shown}->>'$' to use it as text.")


def prefers_text(uses: TableUses, column_type: DataType, path: tuple[str, ...], sample: str) -> bool:
    """Whether sampled JSON should be text. JSON's functions parse text, but find no members in a JSON string."""
    found = uses.of(column_type, path)
    if not found.as_json:
        return found.as_text
    values = sampled_values(sample, column_type, path)
    are_strings = [isinstance(value, str) for value in values]
    hold_objects = all(text.startswith('{') for text in compress(values, are_strings))
    return _are_half_true(are_strings) and hold_objects and not found.expects_json


def is_united_with_text(uses: TableUses, column_type: DataType, path: tuple[str, ...], plan: Plan) -> bool:
    """Whether a set operation combines sampled JSON with another table's text, which DuckDB would try to parse."""
    found = uses.of(column_type, path)
    if not found.is_united or found.as_json:
        return False
    namesakes = [parse_type(table.columns[path[0]]) for table in plan.inputs if path[0] in table.columns]
    return any(type_at_path(kind, path[1:]) == ('string',) for kind in namesakes)


def _are_half_true(outcomes: list[bool]) -> bool:
    return any(outcomes) and 2 * sum(outcomes) >= len(outcomes)


def _check_members(uses: TableUses, name: str, column_type: DataType) -> None:
    for path in paths_to(column_type, 'json', (name,)):
        if uses.of(column_type, path).members_as_text:
            shown = '.'.join(path)
            raise SqlError(
                f'{shown} is JSON, because no struct holds all its values, so the query would compare or print its '
                f"members with their quotes; read them with {shown}->>'name', or declare {name} with {OPTIONS['types']}"
            )


def _list_depth(column_type: DataType, path: tuple[str, ...]) -> int:
    if type_at_path(column_type, path[1:]) is None:
        return 0
    return collections_around(column_type, path[1:]).count('list')


def _lost_list(path: tuple[str, ...]) -> SqlError:
    return SqlError(
        f'the query uses {".".join(path)} as a list, but some of its values are not arrays; declare {path[0]} with '
        f'{OPTIONS["types"]}, where a list such as VARCHAR[] sends those rows to the dead-letter queue'
    )
