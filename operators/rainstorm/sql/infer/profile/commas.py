"""Probes for the decimal commas of a CSV file, and for numbers such as 1.200 that have two meanings beside them."""

from __future__ import annotations

from collections.abc import Mapping

from ...read.decimal_commas import COMMAS_IN_TEXT, comma_kind, is_any_number
from ...read.empty_columns import MARKERS
from ...read.rejections import TWO_MEANINGS, Rejection
from ...read.wider_types import is_number
from ..profiles import AMBIGUOUS, CAST_COMMA, COMMA, COMMA_IN_TEXT, WORD, Profile, Profiles, Reading, Value, seen
from ..thresholds import BATCH_VALUES_MAX
from .raw_batch import RawBatch


def may_be_about_commas(rejection: Rejection) -> bool:
    return rejection.reason == TWO_MEANINGS or ',' in rejection.value


def commas_among(batch: RawBatch, misfits: Mapping[str, Mapping[int, Rejection]]) -> Profiles:
    """`misfits` are the values that do not fit, by column and row."""
    found = {}
    for name, rejections in misfits.items():
        first = rejections[min(rejections)]
        if first.reason == TWO_MEANINGS and name in batch.spec.spelling.get('commas', ()):
            return {name: _ambiguous(batch, first)}
        if any(map(may_be_about_commas, rejections.values())) and (kind := first_comma_kind(batch, name)):
            found[name] = _with_commas(COMMA, kind)
    return found


def ambiguous_casts(batch: RawBatch) -> Profiles:
    for rejection in batch.staged.rejections.values():
        if rejection.reason == TWO_MEANINGS and rejection.column in batch.spec.spelling.get('cast', ()):
            return {rejection.column: _ambiguous(batch, rejection)}
    return {}


def cast_commas(batch: RawBatch) -> Profiles:
    names = [watch.column for watch in batch.staged.triggered if watch.is_comma]
    return {name: _with_commas(CAST_COMMA, COMMAS_IN_TEXT) for name in names}


def commas_in_text(batch: RawBatch) -> Profiles:
    """After a sample of integers, `1,500` makes a column text. A later `2,5` shows that it had decimal commas."""
    table = batch.table
    types = table.types
    if not (types.dialect.detects_commas and table.abilities.can_add_fields):
        return {}
    found = {}
    had_commas = {name for name, _, commas in types.earlier if commas}
    for name in sorted({*types.empty, *types.changed}.intersection(table.guessed) - had_commas):
        if batch.spec.columns.get(name) != 'string' or name in table.empty or table.has(name, WORD):
            continue
        values = _values_with_marks(batch, name)
        if not all(map(is_any_number, values)):
            found[name] = seen(WORD)
        elif kind := comma_kind(values, types.dialect.are_commas_usual):
            found[name] = _with_commas(COMMA_IN_TEXT, kind)
    return found


def first_comma_kind(batch: RawBatch, name: str) -> str:
    """One of `COMMA_KINDS` if a numeric or empty column has its first decimal commas in this batch, or else ''."""
    dialect = batch.table.types.dialect
    kind = batch.table.type_of(name)
    is_empty = name in batch.table.empty
    already_has_commas = name in batch.spec.spelling.get('commas', ())
    if not dialect.detects_commas or already_has_commas or not (is_empty or is_number(kind)):
        return ''
    values = _values_with_marks(batch, name)
    if not is_empty:  # one value stands for all the values of the earlier batches
        values.insert(0, '0' if 'int' in kind[0] else '0.5')
    return comma_kind(values, dialect.are_commas_usual) or ''


def _values_with_marks(batch: RawBatch, name: str) -> list[str]:
    """Some values of a column, beginning with those that have a comma or a point."""
    rows = f'FROM {batch.column(name, ("string",))} WHERE value NOT IN ({MARKERS})'
    commas_first = "contains(value, ',') DESC, contains(value, '.') DESC"
    query = f'SELECT value {rows} ORDER BY {commas_first} LIMIT {BATCH_VALUES_MAX}'
    return [value for (value,) in batch.database.texts(query)]


def _with_commas(cause: str, kind: str) -> Profile:
    return seen(cause, readings=[Reading(0, cause, commas=kind)])


def _ambiguous(batch: RawBatch, rejection: Rejection) -> Profile:
    return seen(AMBIGUOUS, [Value(AMBIGUOUS, text=rejection.value, problem=rejection.message(batch.spec))])
