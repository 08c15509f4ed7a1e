"""Turns records into the columns of frames.

A library gives a column one type, so one odd cell would convert all others. Records are therefore cut into runs in
which the values of each column are of one kind. Whole numbers may join floats, as long as a float holds them exactly.
"""

from __future__ import annotations

from itertools import chain, compress

from .._rows import Row
from .._warnings import note
from . import cells
from .numerals import Numeral

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from typing import Any

EXACT_IN_FLOAT = 2**53
# A few floats among whole numbers are kept apart, so that one bad id does not turn 15 into 15.0.
STRAY_FLOATS_MAX = 8


class Long:
    """The kind of a 64-bit integer that a float would round."""


class Huge:
    """The kind of an integer beyond 64 bits."""


_COMPATIBLE = {int, float}, {int, Long}


class Table:
    """The values of some records by column. `errors` has the indexes of those that cannot be part of a frame."""

    def __init__(self, size: int) -> None:
        self.size = size
        self.columns: dict[Any, list[Any]] = {}
        self.errors: dict[int, Exception] = {}
        self.cuts: set[int] = set()
        self.is_text = False  # the records are CSV rows

    def runs(self) -> list[tuple[int, int]]:
        cuts = sorted({0, self.size, *self.cuts, *self.errors, *(index + 1 for index in self.errors)})
        return [(start, end) for start, end in zip(cuts, cuts[1:]) if start not in self.errors]

    def between(self, start: int, end: int) -> dict[Any, list[Any]]:
        return {name: values[start:end] for name, values in self.columns.items()}


class Schema:
    """The declared types of one step, and what earlier batches have shown about its other columns."""

    def __init__(self, step: str, types: Mapping[str, type], checks_nested: bool) -> None:
        self.step = step
        self.types = dict(types)
        self.codes: set[str] = set()  # columns in which a value such as 01234 has been seen, or mostly text
        self.has_typed_rows = False  # rows come from Parquet or JSON, so a string in them is a string
        self._checks_nested = checks_nested

    def add_code(self, name: str, reason: str = 'has codes such as 01234 or +15550100') -> None:
        self.codes.add(name)
        self._note(name, f'{reason}, so it is read as text from here on')

    def _note(self, name: str, problem: str) -> None:
        remedy = '' if name in self.types else f'; declare its type, as in types={{{name!r}: str}}'
        note(f'column {name} of {self.step}', f'{self.step}: the column {name!r} {problem}{remedy}')

    def table_of(self, records: Sequence[Any]) -> Table:
        table, kinds = Table(len(records)), set(map(type, records))
        if len(kinds) == 1 and isinstance(records[0], Row):
            raw = dict(zip(records[0].keys(), map(list, zip(*records))))
        else:
            raw = self._gather(table, records)
        return self._filled(table, raw, self._from_csv(records, kinds, raw))

    def table_of_columns(self, columns: dict[Any, list[Any]], size: int) -> Table:
        return self._filled(Table(size), columns, [])

    def _filled(self, table: Table, raw: dict[Any, list[Any]], from_csv: list[bool]) -> Table:
        table.is_text = any(from_csv)
        for name in {**raw, **self.types}:
            values = raw.get(name) or [None] * table.size
            if self.types.get(name) is str:
                values = [value.text if isinstance(value, Numeral) else value for value in values]
            values = cells.all_plain(values)
            if name in self.types:
                table.columns[name] = self._declared(name, values, table.errors)
            else:
                table.columns[name] = self._inferred(name, values, from_csv) if table.is_text else values
            table.cuts.update(self._cuts(name, table.columns[name], table.errors))
        return table

    def _gather(self, table: Table, records: Sequence[Any]) -> dict[Any, list[Any]]:
        fields = list(records)
        for index, record in enumerate(records):
            if not isinstance(record, dict):
                try:
                    fields[index] = {name: record[name] for name in record.keys()}
                except (AttributeError, TypeError):
                    reason = f'a frame needs records with fields, such as dictionaries, not {record!r}'
                    fields[index], table.errors[index] = {}, TypeError(reason)
        return {name: [one.get(name) for one in fields] for name in dict.fromkeys(chain.from_iterable(fields))}

    def _from_csv(self, records: Sequence[Any], kinds: set[type], raw: dict[Any, list[Any]]) -> list[bool]:
        """For each record, whether it is a row of text, whose fields have no types yet."""
        are_rows, text = [issubclass(kind, Row) for kind in kinds], {str, type(None)}
        if self.has_typed_rows or not any(are_rows):
            return []
        if all(are_rows) and text.issuperset(map(type, chain.from_iterable(raw.values()))):
            return [True] * len(records)
        return [isinstance(record, Row) and text.issuperset(map(type, record)) for record in records]

    def _inferred(self, name: str, values: list[Any], from_csv: list[bool]) -> list[Any]:
        texts = list(set(compress(values, from_csv)).difference(('', None)))
        is_text = name in self.codes or cells.are_text(texts)
        if not is_text and cells.has_zero_padding(texts):
            self.add_code(name)
            is_text = True
        elif not is_text and cells.are_codes(texts):
            self.add_code(name, 'has mostly text')
            is_text = True
        known = dict(zip(texts, texts if is_text else map(cells.inferred, texts)))
        if all(from_csv):
            return list(map(known.get, values))
        return [known.get(value) if is_csv else value for value, is_csv in zip(values, from_csv)]

    def _declared(self, name: str, values: list[Any], errors: dict[int, Exception]) -> list[Any]:
        kind, found = self.types[name], kinds_of(values)
        if found <= {kind}:
            return [value or None for value in values] if kind is str else values
        results: list[Any] = []
        known: dict[str, Any] = {}
        for index, value in enumerate(values):
            try:
                if type(value) is not str:
                    results.append(cells.parsed(name, kind, value))
                    continue
                if value not in known:
                    known[value] = cells.parsed(name, kind, value)
                results.append(known[value])
            except (TypeError, ValueError) as error:
                errors.setdefault(index, error)
                results.append(None)
        return results

    def _cuts(self, name: str, values: list[Any], errors: dict[int, Exception]) -> Iterator[int]:
        kinds = kinds_of(values)
        if int in kinds and float in kinds:
            floats = [index for index, value in enumerate(values) if type(value) is float]
            if are_strays(len(floats), sum(type(value) is int for value in values)):
                yield from chain(floats, (index + 1 for index in floats))
        if self._is_uniform(values, kinds):
            return
        self._note(name, 'has values of several types, which go into separate frames')
        start = 0
        while start < len(values):
            is_uniform = self._is_uniform(values[start : start + 1], kinds_of(values[start : start + 1]))
            if not is_uniform:
                reason = f"the column {name!r} has a list of mixed types, which only frame='pandas' can hold"
                errors.setdefault(start, TypeError(reason))
            start = self._end_of_run(values, start) if is_uniform else start + 1
            yield start

    def _end_of_run(self, values: list[Any], start: int) -> int:
        """Steps grow and then shrink, so a run costs time in proportion to its own length."""
        end, step, is_growing = start + 1, 1, True
        while step:
            run = values[start : end + step]
            if end + step <= len(values) and self._is_uniform(run, kinds_of(run)):
                end += step
            else:
                is_growing = False
            step = step * 2 if is_growing else step // 2
        return end

    def _is_uniform(self, values: list[Any], kinds: set[type]) -> bool:
        if len(kinds) > 1:
            return kinds in _COMPATIBLE
        if not (self._checks_nested and kinds & {dict, list}):
            return True
        present = [value for value in values if value is not None]
        if list in kinds:
            inner = [list(chain.from_iterable(present))]
        else:
            inner = [[value.get(key) for value in present] for key in set(chain.from_iterable(present))]
        return all(self._is_uniform(column, kinds_of(column)) for column in inner)


def are_strays(floats: int, integers: int) -> bool:
    return 0 < floats <= STRAY_FLOATS_MAX and floats < integers


def kinds_of(values: Sequence[Any]) -> set[type]:
    """The types of the values that are not missing, with large integers told apart from small ones."""
    types = set(map(type, values)) - {type(None)}
    kinds = {dict if issubclass(one, dict) else list if issubclass(one, (list, tuple)) else one for one in types}
    if int in kinds:
        integers = [value for value in values if type(value) is int]
        if max(max(integers), -min(integers)) > EXACT_IN_FLOAT:
            kinds = kinds - {int} | set(map(_kind_of_integer, integers))
    return kinds


def _kind_of_integer(value: int) -> type:
    return int if abs(value) <= EXACT_IN_FLOAT else Long if -(2**63) <= value < 2**63 else Huge
