"""Probes for the values that do not fit their type, and finds the rows that each wider type would still reject.

For 2.5 among integers, the readings are the present type, a larger integer, a double and text. The first reading of a
place is always its present type.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from ...._dataclass import replace
from ...._patterns import lazy_pattern
from ....formats.data_types import format_type, parse_type
from ...duckdb.types import DataType
from ...read.conversion import converted, is_nested
from ...read.given_types import NOT_GIVEN, given_member, given_replacement
from ...read.input_formats import JsonLines, has_bare_values
from ...read.rejections import Rejection
from ...read.typed_rows import TypedRows
from ...read.wider_types import common_type, is_number, replacements, with_text_for_null
from ..profiles import BEYOND_MEANING, MISFIT, Profiles, Reading, Value, seen
from ..running import RunningTable
from .commas import commas_among, may_be_about_commas
from .places import SHAPES, Values, misfits_in, places, rows_of, table_of, type_at, with_type_at
from .raw_batch import RawBatch

# By column and row.
Misfits = dict[str, dict[int, Rejection]]
# The start of a number.
_LIKE_NUMBER = lazy_pattern(r'(?i)\s*[+-]?([\d.]|nan|inf)')
# Digits around a separator, as in 2026-03 or 9:30.
_LIKE_TIME = lazy_pattern(r'\d[-/: ]\d')


def postgres_misfits(batch: RawBatch) -> Profiles:
    for name, meaning in batch.spec.meanings.items():
        for row, rejection in batch.staged.rejections.items() if meaning.kind in ('enum', 'decimal', 'numeric') else ():
            if rejection.is_misfit and rejection.column == name:
                value = Value(BEYOND_MEANING, row, rejection.value, rejection.message(batch.spec))
                return {name: seen(BEYOND_MEANING, [value])}
    return {}


def misfits(batch: RawBatch) -> Profiles:
    if not batch.staged.rejections:
        return {}
    first = _by_column(batch, {row: [rejection] for row, rejection in batch.staged.rejections.items()})
    if not any(_may_widen(batch, name, first[name].values()) for name in first):
        return {}
    unfit = _read_as(batch, {})
    if with_commas := commas_among(batch, unfit):
        return with_commas
    readings = _whole_readings(batch, {name: unfit[name] for name in unfit if not _widens_by_member(batch, name)})
    found = {}
    for name, rejections in unfit.items():
        values = [Value(MISFIT, row, misfit.value, reason=misfit.reason) for row, misfit in rejections.items()]
        found[name] = seen(MISFIT, values, readings.get(name) or _member_readings(batch, name))
    return found


def _may_widen(batch: RawBatch, name: str, rejections: Collection[Rejection]) -> bool:
    """Without this quick test, a stream with a bad value in every batch would read each batch several times."""
    table = batch.table
    if not table.rejects_unusable or (table.types.dialect.is_csv and any(map(may_be_about_commas, rejections))):
        return True
    known = table.known_type(name)
    if _widens_by_member(batch, name):
        readings = [found for found in _member_readings(batch, name) if has_possible_shape(table, name, found)]
        wider = (with_type_at(known, found.place, parse_type(found.kind)) for found in readings)
        return any(kind != known and table.accepts(name, format_type(kind)) for kind in wider)
    if is_nested(table.type_of(name)):
        return True
    texts = {rejection.value for rejection in rejections}
    kinds = _wider_scalars(batch, name, texts)
    return any(_may_hold(kind, texts) and table.accepts(name, format_type(kind), texts) for kind in kinds)


def has_possible_shape(table: RunningTable, name: str, reading: Reading) -> bool:
    """Only a rebuild can give a place another shape."""
    if not (table.rejects_unusable and table.abilities.never_rebuilds and table.abilities.can_forget_rows):
        return True
    present = type_at(table.known_type(name), reading.place)
    if present is None or reading.kind == format_type(present) or reading.kind not in ('json', 'string'):
        return True
    return not (is_nested(present) or reading.has_objects)


def _may_hold(data_type: DataType, texts: Collection[str]) -> bool:
    """False if all texts are so unlike a value of this type that DuckDB need not try them."""
    if is_number(data_type):
        return any(map(_LIKE_NUMBER.match, texts))
    return not data_type[0].startswith('time') or any(map(_LIKE_TIME.search, texts))


def _read_as(batch: RawBatch, kinds: Mapping[str, str]) -> Misfits:
    """Reads the whole batch again, with other types for some columns."""
    columns = {name: format_type(with_text_for_null(parse_type(kind))) for name, kind in kinds.items()}
    typed = TypedRows(replace(batch.spec, columns=batch.spec.columns | columns), batch.format, is_strict=False)
    return _by_column(batch, typed.all_rejections(batch.database, batch.blocks))


def _by_column(batch: RawBatch, rows: Mapping[int, Sequence[Rejection]]) -> Misfits:
    """Any other problem rejects its row whatever the guessed columns become, so its later misfits are left out."""
    found: Misfits = {name: {} for name in batch.spec.columns if name in batch.table.guessed}
    for row, rejections in rows.items():
        for rejection in rejections:
            if not (rejection.is_misfit and rejection.column in found):
                break
            found[rejection.column].setdefault(row, rejection)
    return {name: rejections for name, rejections in found.items() if rejections}


def _whole_readings(batch: RawBatch, unfit: Misfits) -> dict[str, list[Reading]]:
    table = batch.table
    readings = {name: [Reading(0, MISFIT, table.spec.columns[name], (), frozenset(unfit[name]))] for name in unfit}
    untried = {name: _wider_readings(batch, name, unfit[name].values()) for name in unfit}
    # Each trial reads the whole batch, so all columns try their next type together. Text holds any value.
    while trials := {name: left.pop(0) for name, left in untried.items() if left}:
        kinds = {name: reading.kind for name, reading in trials.items() if reading.kind != 'string'}
        still_unfit = _read_as(batch, kinds) if kinds else {}
        if table.rejects_unusable:
            fitting = [name for name in trials if name not in kinds or name not in still_unfit]
            table.try_together((name, trials[name].kind) for name in fitting)
        for name, reading in trials.items():
            rejected = frozenset(still_unfit.get(name, ()) if name in kinds else ())
            readings[name].append(reading._replace(rejected=rejected))
            if not rejected and (not table.rejects_unusable or table.accepts(name, reading.kind)):
                untried[name] = [other for other in untried[name] if other.kind == 'string']
    return readings


def _wider_readings(batch: RawBatch, name: str, rejections: Collection[Rejection]) -> list[Reading]:
    table = batch.table
    if is_nested(table.type_of(name)):
        shown = batch.shown(name, _does_not_fit(batch, name))
        common = format_type(common_type(table.known_type(name), parse_type(shown.kind)))
        return [Reading(1, MISFIT, common, shown=shown), Reading(2, MISFIT, 'json'), Reading(3, MISFIT, 'string')]
    texts = {rejection.value for rejection in rejections}
    kinds = _wider_scalars(batch, name, texts)
    may_be_nested = has_bare_values(batch.format) and any(text.startswith(('{', '[')) for text in texts)
    has_objects = may_be_nested and bool(batch.texts(name, "json_type(value) IN ('OBJECT', 'ARRAY')", limit=1))
    return [Reading(rank, MISFIT, format_type(kind), has_objects=has_objects) for rank, kind in enumerate(kinds, 1)]


def _wider_scalars(batch: RawBatch, name: str, texts: Collection[str]) -> list[DataType]:
    table = batch.table
    is_sampled = table.types.is_sampled and name in table.spec.inferred
    kinds = replacements(table.type_of(name), texts, is_sampled)
    # Rows from Python may have held a Decimal, which should not become a double.
    if is_sampled and (exact := given_replacement(table.type_of(name), given_member(table.given, name))):
        kinds.insert(0, exact)
    return [kind for kind in kinds if not table.is_ruled_out(name, format_type(kind))]


def _widens_by_member(batch: RawBatch, name: str) -> bool:
    """A query that rejects rows may accept a wider type for one member and not for another."""
    table = batch.table
    is_json = isinstance(batch.format, JsonLines) and given_member(table.given, name) == NOT_GIVEN
    return table.rejects_unusable and is_json and is_nested(table.type_of(name))


def _member_readings(batch: RawBatch, name: str) -> list[Reading]:
    readings: list[Reading] = []
    for place, kind, values in places(batch.table.known_type(name), batch.values(name, _does_not_fit(batch, name))):
        has_objects = any(isinstance(value, (dict, list)) for _, value in values)
        for wider, left in _member_types(batch, kind, values):
            rank = len(readings)
            readings.append(Reading(rank, MISFIT, format_type(wider), place, rows_of(left), has_objects=has_objects))
    return readings


def _member_types(batch: RawBatch, present: DataType, values: Values) -> Iterator[tuple[DataType, Values]]:
    """If some values do not fit a member, its present type and the wider ones, each with the values that it rejects."""
    if present[0] in ('string', 'json', 'null'):
        return
    if present[0] in SHAPES:
        if others := [(row, value) for row, value in values if not isinstance(value, SHAPES[present[0]])]:
            yield present, others
            yield ('json',), ()
        return
    table = table_of(batch.database, values)
    unfit = misfits_in(batch.database, table, present, {})
    if not unfit:
        return
    yield present, unfit
    texts = {text for _, text in unfit}
    for kind in replacements(present, texts, is_inferred=True):
        if _may_hold(kind, texts):
            yield kind, () if kind == ('string',) else misfits_in(batch.database, table, kind, {})


def _does_not_fit(batch: RawBatch, name: str) -> str:
    return f'{converted("value", batch.table.type_of(name), batch.spec.type_origin(name))} IS NULL'
