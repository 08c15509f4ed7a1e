"""Profiles the first rows of a table. Most queries need few of these facts, so each is found when it is asked for."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any

from ...._dataclass import dataclass, field
from ...duckdb.scratch import scratch_database
from ...duckdb.types import DataType
from ...plan import Spelling
from ...read.conversion import MISSING, Path
from ...read.decimal_commas import with_points
from ...read.given_types import NOT_GIVEN
from ...read.input_formats import CSV_OBJECTS, JSON_LINES
from ...read.ordered_values import FEW_NUMBERS
from ...read.spellings import ambiguous_columns
from ..column_types import Dialect
from ..profiles import MOSTLY_ARRAYS, MOSTLY_DOCUMENTS, ONLY_WORDS, Profile, Reading
from ..thresholds import FIELDS_MAX, MOSTLY
from .empty_objects import parsed_lines, values_at
from .orders import ordered_values
from .texts import infer_columns


@dataclass(frozen=True, eq=False)
class Sample:
    """Rows as JSON Lines. A stored sample has none, but may have its `narrower` readings.

    Attributes:
        commas: The `comma_kind` of each column whose decimal commas have been replaced in `lines`.
        is_whole: Whether the table has no further rows.
    """

    lines: bytes = b''
    dialect: Dialect = field(default_factory=Dialect)
    spelling: Spelling = field(default_factory=Spelling)
    commas: Mapping[str, str] = field(default_factory=dict)
    given: DataType = NOT_GIVEN
    is_whole: bool = False
    narrower: dict[str, list[Reading]] = field(default_factory=dict)

    @cached_property
    def narrowest(self) -> tuple[dict[str, str], dict[str, str]]:
        """The type of each column that holds all its values, and the doubts."""
        return self._inferred(struct_keys=0) if self.lines else ({}, {})

    @cached_property
    def as_structs(self) -> tuple[dict[str, str], dict[str, str]]:
        """The same, with structs in place of maps wherever that is possible."""
        return self._inferred(FIELDS_MAX)

    def _inferred(self, struct_keys: int) -> tuple[dict[str, str], dict[str, str]]:
        layout = CSV_OBJECTS if self.dialect.is_csv else JSON_LINES
        return infer_columns(self.lines, layout, self.spelling, self.given, struct_keys)

    @cached_property
    def rows(self) -> list[dict[str, Any]]:
        return [row for row in parsed_lines(self.lines.decode(errors='replace').split('\n')) if isinstance(row, dict)]

    def values(self, column_type: DataType, path: Path, with_maps: bool = False) -> list[Any]:
        return values_at([row.get(path[0]) for row in self.rows], column_type, path[1:], with_maps)

    def narrower_readings(self, name: str, column_type: DataType) -> Sequence[Reading]:
        if self.lines and name not in self.narrower:
            from .narrower import NarrowerReadings

            values = [(n, row[name]) for n, row in enumerate(self.rows) if row.get(name) not in (None, '', *MISSING)]
            with scratch_database() as database:
                readings = NarrowerReadings(database, name, self.dialect.is_csv, self.spelling)
                self.narrower[name] = readings.of(column_type, values)
        return self.narrower.get(name, ())

    def shapes(self, column_type: DataType, path: Path) -> Profile:
        """Which of ONLY_WORDS, MOSTLY_ARRAYS and MOSTLY_DOCUMENTS apply to a path that is text or JSON."""
        values = self.values(column_type, path)
        if not values:
            return Profile()
        strings = [value for value in values if isinstance(value, str)]
        most = MOSTLY * len(values)
        applies = {
            ONLY_WORDS: not any(map(_holds_document, strings)),
            MOSTLY_ARRAYS: sum(isinstance(value, list) for value in values) >= most,
            MOSTLY_DOCUMENTS: len(strings) >= most and all(text.startswith('{') for text in strings),
        }
        return Profile(frozenset(kind for kind in applies if applies[kind]))

    def order(self, column_type: DataType, path: Path, looks_ordered: bool) -> tuple[str | None, int | None]:
        """The kind of the numbers or times at a path, and the count of its different words if those prevail.

        To save time, strings are examined only if the path `looks_ordered`.
        """
        is_csv = self.dialect.is_csv
        if not self.lines or (is_csv and not looks_ordered):
            return None, None
        values = self.values(column_type, path, with_maps=True)
        is_ordinary = not looks_ordered and set(map(type, values)) <= {str}
        if not is_ordinary and (found := ordered_values(values, is_csv)):
            return found.kind, None
        if is_csv:
            return None, None
        has_numbers = any(type(value) in (int, float) for value in values)
        return FEW_NUMBERS if has_numbers else None, len({value for value in values if isinstance(value, str)})


def profile_sample(lines: bytes, dialect: Dialect, spelling: Spelling, given: DataType, is_whole: bool) -> Sample:
    commas: dict[str, str] = {}
    if dialect.detects_commas:
        lines, commas = with_points(lines, dialect.are_commas_usual)
    if dialect.decimals is not None:
        dialect = dialect._replace(ambiguous=tuple(ambiguous_columns(lines, [*dialect.decimals, *commas])))
    return Sample(lines, dialect, dialect.spelling(spelling), commas, given, is_whole)


def _holds_document(text: str) -> bool:
    if not text.lstrip().startswith(('{', '[', '"')):
        return False
    try:
        json.loads(text)
    except (ValueError, RecursionError):
        return False
    return True
