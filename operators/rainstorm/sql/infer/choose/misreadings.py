"""Finds the types with which a query compiles, but means something else. The query does not accept those either.

One odd row can cost a column its type. Many queries stay valid then, but give other results for all ordinary rows:
text puts 10 before 9, a member of JSON keeps its quotes, and JSON counts items from 0.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence

from ...._patterns import lazy_pattern
from ....formats.data_types import parse_type
from ...compile.doubts import LATER_VALUE, explain_doubt, has_two_readings, is_local_format, remedy_for
from ...duckdb.errors import SqlError
from ...duckdb.types import DataType
from ...plan import Plan, Table
from ...read.conversion import Path
from ...read.members import collections_around, paths_to, type_at_path
from ...read.ordered_values import (
    CODES,
    FEW_NUMBERS,
    NUMBER_KINDS,
    NUMBERS,
    SQLITE_NUMBERS,
    UNSORTED_TIMES,
    is_date_code,
    is_word,
)
from ...read.plain_values import is_plain_text
from ...read.wider_types import is_number
from ..column_types import Candidate, TableTypes
from ..profiles import MOSTLY_ARRAYS, key_of
from ..question import QueryTable, Question, planned_types
from .columns import loose_paths

# 1,200.50 and $5 are no words, so it would be wrong to count them as larger than any number.
_FORMATTED_NUMBER = lazy_pattern(r'\d,\d|[$€£]\d')
_UNSORTED_KINDS = (*NUMBER_KINDS, UNSORTED_TIMES)


class TextOrderError(SqlError):
    """A query would order numbers or times as text. If it `may_need_words`, it must not start by rejecting them."""

    def __init__(self, message: str, may_need_words: bool) -> None:
        super().__init__(message)
        self.may_need_words = may_need_words


def misreading_of_sample(question: Question, plan: Plan) -> SqlError | None:
    for table in question.tables:
        mixable = table.guessed & table.types.mixable
        for name, kind in planned_types(plan, table.name).items():
            if name in mixable and (error := next(_Column(table, name, kind, question.option).in_sample(), None)):
                return error
    return None


def misreading_of_changes(
    table: QueryTable, after: TableTypes, changes: Sequence[Candidate], can_rebuild: bool, option: str
) -> SqlError | None:
    for change in changes:
        if change.column in table.types.mixable and change.kind and not change.commas:
            column = _Column(table, change.column, change.kind, option)
            if error := next(column.after_change(after, change.example, can_rebuild), None):
                return error
    return None


def misreading_of_text(table: QueryTable, name: str, kind: str, path: Path, example: str) -> SqlError | None:
    """For a path that is text because of values such as `example`, although most are amounts or dates."""
    uses = table.uses.of(parse_type(kind), path)
    key = key_of(path)
    doubted = Table({}, doubts={key: example}, spelling=table.types.dialect.spelling({}))
    cause = explain_doubt(table.name, key, example)
    if has_two_readings(doubted, key) and uses.is_cast:
        return SqlError(f'{cause}, which a cast may misread.\n{remedy_for(doubted, key)}')
    is_positional = len(path) == 1 and table.uses.sorts_by_position(list(table.types.columns).index(name) + 1)
    if is_local_format(example):
        is_missorted = is_positional or uses.order.is_ordered
    else:  # the numbers and times that have an order of their own are judged by `_Column`
        has_order = key in table.types.orders or example == LATER_VALUE  # such a value was judged when it came
        is_missorted = is_word(example) and not has_order and (is_positional or uses.order.misread(NUMBERS))
    if not is_missorted:
        return None
    remedy = f'{remedy_for(doubted, key)} To compare text, declare it as VARCHAR.'
    return TextOrderError(f'{cause}, so the query would compare it alphabetically.\n{remedy}', uses.order.pivots)


def misreading_of_edit(question: Question, plan: Plan) -> SqlError | None:
    """An edited query may need text where the job has stored strings as JSON, with their quotes."""
    for table in question.tables:
        planned = planned_types(plan, table.name)
        for name in filter(table.guessed.__contains__, planned):
            column_type = parse_type(planned[name])
            for path in paths_to(column_type, 'json', (name,)):
                if table.types.has_strings(path) and table.uses.of(column_type, path).only_as_text:
                    shown = '.'.join(path)
                    problem = f'the job reads {shown} as JSON'
                    return SqlError(f"{problem}, so the query needs {shown}->>'$' to use it as text.")
    return None


class _Column:
    """A column that would get the type `kind` in place of the one in its table."""

    def __init__(self, table: QueryTable, name: str, kind: str, option: str) -> None:
        self._table = table
        self._uses = table.uses
        self._name = name
        self._before = table.types.type_of(name)
        self._kind = kind
        self._after = parse_type(kind)
        self._option = option

    def in_sample(self) -> Iterator[SqlError]:
        mixed = list(paths_to(self._before, 'json', (self._name,)))
        if mixed:
            yield from self._quoted_members()
        for path in mixed:
            is_indexed = self._gained_lists(path) <= 0 and self._uses.of(self._before, path).as_list
            if is_indexed and MOSTLY_ARRAYS in self._table.shapes(self._before, path).kinds:
                yield self._lost_list(path)
        yield from self._text_orders(self._table.types, misfit='', may_correct=True)
        for path in paths_to(self._after, 'string', (self._name,)):
            yield from self._misread_text(path, self._table.types.doubts.get(key_of(path), ''))

    def _misread_text(self, path: Path, example: str) -> Iterator[SqlError]:
        if example and (error := misreading_of_text(self._table, self._name, self._kind, path, example)):
            yield error

    def after_change(self, types: TableTypes, misfit: str, can_rebuild: bool) -> Iterator[SqlError]:
        is_followed = self._table.is_followed
        yield from self._quoted_members()
        # A corrected query needs new state. A followed job that cannot rebuild it rejects the row, and keeps running.
        may_correct = (can_rebuild or not is_followed) and not _FORMATTED_NUMBER.search(misfit)
        yield from self._text_orders(types, misfit, may_correct)
        if is_number(self._before) and self._after == ('string',) and self._name not in types.orders:
            yield from self._misread_text((self._name,), misfit)
        for path in loose_paths(self._after, self._name):
            if self._gained_lists(path) < 0 and self._uses.of(self._after, path).as_list:
                yield self._lost_list(path)
        for path in paths_to(self._after, 'json', (self._name,)):
            was_json = type_at_path(self._before, path[1:]) in (('json',), None)
            if is_followed and not was_json and self._uses.of(self._after, path).trips_over_quotes:
                yield SqlError(f'the query uses {".".join(path)} both as text and as JSON')

    def _text_orders(self, types: TableTypes, misfit: str, may_correct: bool) -> Iterator[SqlError]:
        for path in loose_paths(self._after, self._name):
            kind = types.orders.get(key_of(path))
            if not kind or kind == FEW_NUMBERS:
                continue
            is_sorted = len(path) == 1 and self._uses.sorts_by_position(list(types.columns).index(self._name) + 1)
            is_indirect = is_sorted or self._uses.order_of(self._after, path).is_indirect
            prefers_type = is_indirect and kind in _UNSORTED_KINDS and not self._needs_text(path, kind, misfit)
            if prefers_type or self._is_misordered(path, kind, misfit, may_correct):
                yield self._order_error(path, kind)

    def _needs_text(self, path: Path, kind: str, misfit: str) -> bool:
        """Whether numbers have a word beside them that the job can neither cast nor reject."""
        other = misfit or self._table.types.doubts.get(key_of(path), '')
        is_numeric = is_plain_text(other.removeprefix('+'), ('double',)) or _FORMATTED_NUMBER.search(other)
        return kind in NUMBER_KINDS and bool(other) and not (is_numeric or self._table.is_followed)

    def _is_misordered(self, path: Path, kind: str, misfit: str, may_correct: bool) -> bool:
        order = self._uses.order_of(self._after, path)
        example = self._table.types.doubts.get(key_of(path), '')
        is_text = type_at_path(self._after, path[1:]) == ('string',)
        was_mixed = type_at_path(self._before, path[1:]) in (('string',), ('json',))
        can_correct = kind in order.corrected_kinds and (is_text or kind in NUMBER_KINDS)  # JSON's times have quotes
        is_corrected = can_correct and (may_correct or was_mixed) and not _FORMATTED_NUMBER.search(example)
        other = misfit or example
        is_admitted = is_date_code(other) or ((other == LATER_VALUE or is_word(other)) and not self._table.is_followed)
        is_tolerated = is_text and kind in order.tolerated_kinds and is_admitted
        is_displaced = order.words_win and kind not in (CODES, SQLITE_NUMBERS) and _sorts_last(other)
        return is_displaced or (order.misread(kind) and not (is_corrected or is_tolerated))

    def _order_error(self, path: Path, kind: str) -> SqlError:
        types = self._table.types
        key = key_of(path)
        example = types.doubts.get(key, '')
        values = 'numbers' if kind in NUMBER_KINDS else 'times'
        has_example = example not in ('', LATER_VALUE)
        others = f'values such as {json.dumps(example, ensure_ascii=False)}' if has_example else 'other values'
        remedy = remedy_for(Table({}, doubts={key: example}, spelling=types.dialect.spelling({})), key)
        return TextOrderError(
            f'{".".join(path)} has {values} beside {others}, so the query would compare them alphabetically.\n'
            f'{remedy} To compare text, declare it as VARCHAR with {self._option}.',
            may_need_words=self._uses.order_of(self._after, path).pivots,
        )

    def _quoted_members(self) -> Iterator[SqlError]:
        for path in paths_to(self._after, 'json', (self._name,)):
            if self._uses.of(self._after, path).members_as_text:
                shown = '.'.join(path)
                yield SqlError(
                    f'{shown} is JSON, because no struct holds all its values, so the query would compare or print its '
                    f"members with their quotes; read them with {shown}->>'name', or declare {self._name} with "
                    f'{self._option}'
                )

    def _gained_lists(self, path: Path) -> int:
        return _list_depth(self._after, path) - _list_depth(self._before, path)

    def _lost_list(self, path: Path) -> SqlError:
        return SqlError(
            f'the query uses {".".join(path)} as a list, but some of its values are not arrays; declare {self._name} '
            f'with {self._option}, where a list such as VARCHAR[] sends those rows to the dead-letter queue'
        )


def _sorts_last(other: str) -> bool:
    """Whether this value, which is beside numbers or times, may be a word. A later one was judged when it came."""
    return other != LATER_VALUE and not other.lstrip('+-')[:1].isdigit()


def _list_depth(column_type: DataType, path: Path) -> int:
    if type_at_path(column_type, path[1:]) is None:
        return 0
    return collections_around(column_type, path[1:]).count('list')
