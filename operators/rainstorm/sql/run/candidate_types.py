"""Lists the types to try for a column whose values do not fit its guessed type, the most preferred first.

For an int64 column that gets 2.5, they are a larger integer, a double, two decimals, and finally text. `misfits.py`
reads the batch with each in turn.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ...formats.data_types import format_type, parse_type
from ..duckdb.types import DataType
from ..read.conversion import converted, is_nested
from ..read.given_types import NOT_GIVEN, given_member, given_replacement
from ..read.input_formats import JsonLines, has_bare_values
from ..read.mixed_values import UsableTypes
from ..read.problems import is_misfit, misfit_value
from ..read.wider_types import common_type, replacements
from .raw_batch import RawBatch

_TEXT: DataType = ('string',)
_JSON: DataType = ('json',)
_NANOSECOND_TIME: DataType = ('time_ns',)


class CandidateTypes:
    def __init__(self, batch: RawBatch) -> None:
        self._batch = batch
        self._spec = batch.spec
        self._guesses = batch.guesses
        # The candidates of a nested column are cached, because finding them reads the batch again.
        self._nested: dict[str, list[DataType]] = {}

    def for_column(self, name: str, problems: Iterable[str]) -> list[DataType]:
        """Returns a new list of candidates. `problems` has the messages about the values that do not fit."""
        kind = parse_type(self._spec.columns[name])
        if not is_nested(kind):
            values = [misfit_value(problem, name) for problem in problems if is_misfit(problem, name)]
            return self._for_scalar(name, kind, values)
        if name not in self._nested:
            self._nested[name] = self._for_nested(name, kind)
        return list(self._nested[name])

    def _for_scalar(self, name: str, kind: DataType, values: Sequence[str]) -> list[DataType]:
        is_sampled = self._guesses.is_sampled and name in self._spec.inferred
        candidates = replacements(kind, values, is_sampled)
        if self._is_event_time(name):
            candidates.remove(_TEXT)
        # Rows from Python may have held a Decimal, which should not become a double.
        if is_sampled and (exact := given_replacement(kind, given_member(self._guesses.given, name))):
            candidates.insert(0, exact)
        if name in self._guesses.plain and _TEXT in candidates:
            candidates = self._as_in_sample(name, candidates, values)
        tried = self._guesses.tried.get(name, ())
        return [candidate for candidate in candidates if format_type(candidate) not in tried]

    def _as_in_sample(self, name: str, candidates: list[DataType], values: Sequence[str]) -> list[DataType]:
        """Prefers the type that these values would have given the column if they had been in the sample.

        That type is JSON for scalars mixed with objects or arrays, and text for a time of day with nanoseconds.
        """
        may_be_nested = has_bare_values(self._batch.format) and any(value.startswith(('{', '[')) for value in values)
        sample_may_differ = may_be_nested or _NANOSECOND_TIME in candidates
        if not (sample_may_differ and self._guesses.accepts(name, 'string')):
            return candidates
        if may_be_nested and self._guesses.accepts(name, 'json') and self._has_nested_value(name):
            return [_JSON, _TEXT]
        return [candidate for candidate in candidates if candidate != _NANOSECOND_TIME]

    def _for_nested(self, name: str, kind: DataType) -> list[DataType]:
        batch = self._batch
        does_not_fit = f'{converted("value", kind, name in self._spec.inferred)} IS NULL'
        known = batch.known_type(name)
        has_python_values = given_member(self._guesses.given, name) != NOT_GIVEN
        if self._guesses.rejects_unusable and isinstance(batch.format, JsonLines) and not has_python_values:
            values = batch.json_values(batch.values_query(name, does_not_fit))
            usable = self.usable_types(name, known).for_values(values)
            return [] if usable == known else [usable]
        inferred, _ = batch.infer_type(name, does_not_fit)
        return [common_type(known, inferred), _JSON, _TEXT]

    def usable_types(self, name: str, known: DataType) -> UsableTypes:
        """A search among the types that the query accepts for a column, and that the column has not had before."""
        def accepts(data_type: DataType) -> bool:
            kind = format_type(data_type)
            if kind in self._guesses.tried.get(name, ()) or (kind == 'string' and self._is_event_time(name)):
                return False
            return self._guesses.accepts(name, kind)

        return UsableTypes(self._batch.database, known, accepts)

    def _has_nested_value(self, name: str) -> bool:
        nested = self._batch.values_query(name, "json_type(value) IN ('OBJECT', 'ARRAY')")
        return bool(self._batch.database.rows(f'{nested} LIMIT 1'))

    def _is_event_time(self, name: str) -> bool:
        """Naming a column as the event time declares that it holds times, so it never becomes text."""
        time = self._spec.computed_time.column if self._spec.computed_time else self._spec.time
        return list(self._spec.columns).index(name) == time
