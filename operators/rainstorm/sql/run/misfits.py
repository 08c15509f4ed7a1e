"""Finds the types that a batch needs, if its values do not fit those that were guessed.

If `price` was sampled as an integer and a batch has 2.5, it raises `NarrowTypes` with a double for `price`.
This runs only for a batch in which a row has a problem or a field is new, or a column has its first values.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import compress
from typing import Any

from ...formats.data_types import format_type, parse_type
from ..duckdb.database import Database
from ..duckdb.errors import SqlError
from ..duckdb.text import commas, literal
from ..duckdb.types import DataType
from ..plan import Input
from ..read.conversion import converted, is_nested, naming
from ..read.decimal_commas import COMMAS_IN_TEXT, comma_kind
from ..read.empty_columns import (
    MARKERS,
    NULL,
    filled,
    first_value_conditions,
    has_value,
    member_type,
    null_paths,
    with_nulls,
)
from ..read.empty_objects import respelled_members, with_open_objects
from ..read.given_types import NOT_GIVEN, given_member, given_replacement
from ..read.inference import infer_columns
from ..read.input_formats import CSV_OBJECTS, JSON_LINES, Blocks, Csv, Format, JsonLines, has_bare_values
from ..read.long_numbers import written_json
from ..read.maps import MANY_KEYS
from ..read.members import PATH_SEPARATOR, column_of_path, paths_to
from ..read.mixed_values import UsableTypes, may_fit
from ..read.new_fields import new_fields, warn_of_new_fields
from ..read.postgres_values import request_for
from ..read.typed_rows import TypedRows, is_ambiguity, is_misfit, misfit_column, misfit_of_guess, misfit_value
from ..read.watched_values import Watch
from ..read.wider_types import common_type, is_number, replacements, with_text_for_null
from .guesses import FirstValues, Guesses, NarrowTypes

# So many values of a column decide the type that is tried next.
SAMPLED_VALUES = 1000
# A table that grows beyond so many columns and fields has data in their names. Further ones get a warning.
FIELDS_MAX = 1000


class Misfits:
    """`blocks` have no malformed rows."""

    def __init__(self, database: Database, spec: Input, blocks: Blocks, input_format: Format, guesses: Guesses) -> None:
        self._database = database
        self._spec = spec
        self._blocks = blocks
        self._format = input_format
        self._guesses = guesses
        self._nested_types: dict[str, list[DataType]] = {}

    def check_values(self, problems: Iterable[str]) -> None:
        """Raises NarrowTypes if one of the problems of the rows is due to a guess."""
        found = list(problems)
        self._check_meanings(found)
        for text in self._spec.spelling.get('cast', ()):
            if ambiguity := next((problem for problem in found if is_ambiguity(problem, text)), None):
                raise SqlError(f'{self._spec.name}: {ambiguity}')
        names = [name for name in self._spec.columns if name in self._guesses.columns]
        first_misfits = _by_column([[problem] for problem in found], names)
        if all(self._are_unusable(name, misfits) for name, misfits in first_misfits.items()):
            return
        types = dict(self._spec.columns)
        first = ''
        while misfits := self._misfits(types, names):
            self._check_commas(misfits)
            wider, left = self._widened(types, names, misfits)
            # A row that no type of a column accepts is rejected, so its other values must not widen their columns.
            unfit = next((name for name in names if name in left), None)
            for name in misfits if unfit is None else [unfit]:
                if wider[name] != types[name]:
                    types[name] = wider[name]
                    first = first or misfits[name][0]
            if unfit is None:
                break
            names.remove(unfit)
        if first:
            raise NarrowTypes({name: kind for name, kind in types.items() if kind != self._spec.columns[name]}, first)

    def check_odd_values(self, odd_columns: Mapping[str, str]) -> None:
        """Raises NarrowTypes for values that fit, but would have had another type in the sample (`TypedRows`)."""
        if not odd_columns:
            return
        rows = 'FROM staged WHERE problem IS NULL'
        (counts,) = self._database.rows(f'SELECT {commas(f"count({odd})" for odd in odd_columns.values())} {rows}')
        columns = {}
        problem = ''
        for name, odd in compress(odd_columns.items(), counts):
            values = self._parsed(f'SELECT {odd} {rows} AND {odd} IS NOT NULL GROUP BY 1 ORDER BY min(rowid)')
            kind = self._spec.columns[name]
            known = with_nulls(parse_type(kind), name, self._guesses.empty)
            wider = self._usable_types(name, known).for_odd_values(values, has_bare_values(self._format))
            if wider != known:
                columns[name] = format_type(wider)
                problem = problem or misfit_of_guess(name, values[0], kind)
        if columns:
            raise NarrowTypes(columns, problem)

    def _is_event_time(self, name: str) -> bool:
        time = self._spec.computed_time.column if self._spec.computed_time else self._spec.time
        return list(self._spec.columns).index(name) == time

    def _are_unusable(self, name: str, problems: Sequence[str]) -> bool:
        """A quick test, so that a stream with a poison value in every batch does not read each one again and again."""
        if not self._guesses.rejects_unusable:
            return False
        values = {misfit_value(problem, name) for problem in problems}
        if self._guesses.is_csv and any(',' in value for value in values):
            return False  # see `_check_commas`
        for kind in self._candidates(name, problems):
            if any(may_fit(value, kind) for value in values) and self._may_become(name, format_type(kind)):
                return False
        return True

    def _may_become(self, name: str, kind: str) -> bool:
        return not self._guesses.rejects_unusable or self._guesses.accepts(name, kind)

    def _check_commas(self, misfits: Mapping[str, list[str]]) -> None:
        kinds = {}
        for name, problems in misfits.items():
            if is_ambiguity(problems[0], name) and name in self._spec.spelling.get('commas', ()):
                raise SqlError(f'{self._spec.name}: {problems[0]}')
            has_comma = any(',' in misfit_value(problem, name) for problem in problems)
            if has_comma and (kind := self._comma_kind(name)):
                kinds[name] = kind
        if kinds:
            raise NarrowTypes(kinds, f'the column {next(iter(kinds))} has no decimal comma in the first rows')

    def _widened(
        self, types: Mapping[str, str], names: Sequence[str], misfits: Mapping[str, list[str]]
    ) -> tuple[dict[str, str], dict[str, list[str]]]:
        """The narrowest types that leave the fewest misfits, and those. All columns try their next type at once."""
        wider = dict(types)
        left = dict(misfits)
        candidates = {name: self._candidates(name, problems) for name, problems in misfits.items()}
        while tried := {name: format_type(candidates[name].pop(0)) for name in left if candidates[name]}:
            found = self._misfits({**wider, **tried}, names)
            for name, kind in tried.items():
                is_better = len(found.get(name, ())) < len(left[name])
                if not (is_better and self._may_become(name, kind)):
                    continue
                wider[name] = kind
                if name in found:
                    left[name] = found[name]
                else:
                    del left[name]
        return wider, left

    def check_watches(self, watched: Sequence[Watch]) -> list[str]:
        """The columns that leave `Guesses.as_written`. Raises NarrowTypes. Call it after the lenient query."""
        marks = self._database.texts('SELECT DISTINCT unusual FROM staged') if watched else []
        numbers: set[int] = set()
        for (mark,) in marks:
            numbers.update(map(int, mark.split()))
        met = [watched[n] for n in sorted(numbers)]
        if names := [watch.column for watch in met if watch.is_comma]:
            problem = f'the text column {names[0]}, which the query casts to a number, has decimal commas'
            raise NarrowTypes(dict.fromkeys(names, COMMAS_IN_TEXT), problem)
        return [watch.column for watch in met]

    def _comma_kind(self, name: str) -> str | None:
        """That of a column of numbers, or without values, whose first decimal commas are in this batch."""
        kind = parse_type(self._spec.columns[name])
        are_usual = self._guesses.are_commas_usual
        is_empty = name in self._guesses.empty
        if are_usual is None or name in self._spec.spelling.get('commas', ()) or not (is_empty or is_number(kind)):
            return None
        raw = self._format.read(self._database, self._blocks, {name: ('string',)})
        values = f'FROM (SELECT {raw.values[0]} AS value FROM {raw.table}) WHERE value NOT IN ({MARKERS})'
        order = "contains(value, ',') DESC, contains(value, '.') DESC"
        first = f'SELECT value {values} ORDER BY {order} LIMIT {SAMPLED_VALUES}'
        earlier = []
        if not is_empty:  # one value stands for those of the earlier batches
            earlier.append('0' if 'int' in kind[0] else '0.5')
        return comma_kind([*earlier, *(value for (value,) in self._database.texts(first))], are_usual)

    def _check_meanings(self, problems: Sequence[str]) -> None:
        """A value that PostgreSQL holds is not rejected for the way in which the query computes with its column."""
        for name, meaning in self._spec.meanings.items():
            problem = next((problem for problem in problems if is_misfit(problem, name)), None)
            if problem is None or meaning.kind not in ('enum', 'decimal', 'numeric'):
                continue
            if request := request_for(meaning, misfit_value(problem, name)):
                raise NarrowTypes({name: request}, problem)
            raise SqlError(
                f'{self._spec.name}: {problem}, and no other type computes with all its values without rounding them; '
                f'cast the column in the query, as in {name}::DOUBLE, and start over with --restart'
            )

    def _candidates(self, name: str, problems: Iterable[str]) -> list[DataType]:
        """Naming a column as the event time declares that it holds times."""
        kind = parse_type(self._spec.columns[name])
        if not is_nested(kind):
            values = [misfit_value(problem, name) for problem in problems if is_misfit(problem, name)]
            is_sampled = self._guesses.is_sampled and name in self._spec.inferred
            kinds = replacements(kind, values, is_sampled)
            if self._is_event_time(name):
                kinds = kinds[:-1]  # without text
            if is_sampled and (exact := given_replacement(kind, given_member(self._guesses.given, name))):
                kinds.insert(0, exact)
            if name in self._guesses.plain and ('string',) in kinds:
                kinds = self._as_in_sample(name, kinds, values)
            tried = self._guesses.tried.get(name, ())
            return [candidate for candidate in kinds if format_type(candidate) not in tried]
        if name not in self._nested_types:
            self._nested_types[name] = self._nested_candidates(name, kind)
        return list(self._nested_types[name])

    def _as_in_sample(self, name: str, kinds: list[DataType], values: Sequence[str]) -> list[DataType]:
        """A sample makes JSON of scalars beside an object, and text of a time of day with nanoseconds."""
        may_be_nested = has_bare_values(self._format) and any(value.startswith(('{', '[')) for value in values)
        if not (may_be_nested or ('time_ns',) in kinds) or not self._guesses.accepts(name, 'string'):
            return kinds
        if may_be_nested and self._guesses.accepts(name, 'json') and self._has_nested_value(name):
            return [('json',), ('string',)]
        return [kind for kind in kinds if kind != ('time_ns',)]

    def _has_nested_value(self, name: str) -> bool:
        nested = self._values(name, "json_type(value) IN ('OBJECT', 'ARRAY')")
        return bool(self._database.rows(f'{nested} LIMIT 1'))

    def _nested_candidates(self, name: str, kind: DataType) -> list[DataType]:
        is_unfit = f'{converted("value", kind, name in self._spec.inferred)} IS NULL'
        known = with_nulls(kind, name, self._guesses.empty)
        has_python_values = given_member(self._guesses.given, name) != NOT_GIVEN
        if self._guesses.rejects_unusable and isinstance(self._format, JsonLines) and not has_python_values:
            usable = self._usable_types(name, known).for_values(self._parsed(self._values(name, is_unfit)))
            return [] if usable == known else [usable]
        found, _ = self._inferred(name, is_unfit)
        return [common_type(known, found), ('json',), ('string',)]

    def _usable_types(self, name: str, known: DataType) -> UsableTypes:
        def accepts(data_type: DataType) -> bool:
            kind = format_type(data_type)
            if kind in self._guesses.tried.get(name, ()) or (kind == 'string' and self._is_event_time(name)):
                return False
            return self._guesses.accepts(name, kind)

        return UsableTypes(self._database, known, accepts)

    def _parsed(self, query: str) -> list[Any]:
        """The JSON values that a query selects."""
        values = []
        for (text,) in self._database.texts(query):
            with suppress(ValueError, RecursionError):  # a sample ignores such a value too
                values.append(json.loads(text))
        return values

    def _values(self, name: str, condition: str) -> str:
        """A query for the values of a column that meet a condition, as text for CSV and otherwise as JSON."""
        kind: DataType = ('string',) if isinstance(self._format, Csv) else ('json',)
        raw = self._format.read(self._database, self._blocks, {name: kind})
        values = f'SELECT {raw.values[0]} AS value FROM {raw.table}'
        return f'SELECT {written_json("value")} FROM ({values}) WHERE value IS NOT NULL AND ({condition})'

    def _misfits(self, types: Mapping[str, str], names: Sequence[str]) -> dict[str, list[str]]:
        """Reads the batch with these types, and gives the problems of those of `names` that have any."""
        columns = {name: format_type(with_text_for_null(parse_type(kind))) for name, kind in types.items()}
        typed = TypedRows(replace(self._spec, columns=columns), self._format, False)
        return _by_column(typed.all_problems(self._database, self._blocks), names)

    def check_empty(self, problems: Collection[str]) -> None:
        """Raises FirstValues. The batch must be in the table `staged`, and have these problems."""
        conditions = first_value_conditions(self._spec, self._guesses.empty)
        if not conditions or not isinstance(self._format, (Csv, JsonLines)):
            return
        counts = commas(f'count(*) FILTER ({condition})' for condition in conditions.values())
        seen = list(compress(conditions, self._database.rows(f'SELECT {counts} FROM staged')[0]))
        found = FirstValues()
        for name in dict.fromkeys(map(column_of_path, conditions)):
            paths = [path for path in seen if column_of_path(path) == name]
            if paths or _count(name, problems):
                self._add_first_values(name, paths, found)
        if found != FirstValues():
            raise found

    def _add_first_values(self, name: str, seen: list[str], found: FirstValues) -> None:
        """`seen` are the paths at which the column's present type has read a value."""
        if with_commas := self._comma_kind(name):
            found.columns[name] = with_commas
            found.paths[name] = [name]
            return
        kind = parse_type(self._spec.columns[name])
        known = with_nulls(kind, name, self._guesses.empty)
        empty = null_paths(known, name)
        condition = f"""trim(value::VARCHAR, '"') NOT IN ({MARKERS})"""
        if is_nested(kind):
            value = converted('value', kind, name in self._spec.inferred)
            condition = naming(value, 'typed', f'typed IS NULL OR {has_value("typed", kind, empty)}')
        inferred, doubts = self._inferred(name, condition)
        typed = filled(known, inferred)
        if typed == known and kind == ('string',) and not self._guesses.empty[name]:
            found.markers.append(name)
        elif typed == known:
            found.texts.update(dict.fromkeys(seen, ''))
        else:
            members = {path: member_type(typed, known, path) for path in empty}
            texts = [path for path in empty if members[path] == ('string',)]
            found.texts.update((path, doubts.get(path, '')) for path in texts)
            if not texts:  # otherwise the next attempt finds the other members
                found.columns[name] = format_type(typed)
                found.paths[name] = [path for path in empty if members[path] != NULL]

    def check_fields(self) -> None:
        """Raises NarrowTypes for fields that the results would show. The batch must be in the database's files."""
        known = self._spec.known_fields
        size = sum(1 + kind.count(',') for kind in known.values())
        if self._guesses.is_open and size < FIELDS_MAX:
            paths = new_fields(self._database, self._spec, self._format, FIELDS_MAX - size)
            if wider := self._with_fields(paths):
                raise NarrowTypes(wider, f'the field {".".join(paths[0])} is not in the first rows')
            if not paths:
                return
            self._format.read(self._database, self._blocks, {})
        warn_of_new_fields(self._database, self._spec, self._format)

    def check_spellings(self) -> None:
        """Raises NarrowTypes if the batch spells a member in another case than the query, which has named it."""
        for name in self._guesses.named:
            if name not in self._spec.columns:
                continue
            known = with_nulls(parse_type(self._spec.columns[name]), name, self._guesses.empty)
            members: set[str] = set()
            for path in null_paths(known, name):
                members.update(path.split(PATH_SEPARATOR)[1:])
            for key in sorted(json.dumps(member, ensure_ascii=False) for member in members):
                if not any(_has_other_case(block, key.encode()) for block in self._blocks):
                    continue
                found, _ = self._inferred(name, f'contains(lower(value), lower({literal(key)}))')
                if (spelled := respelled_members(known, found)) != known:
                    problem = f'the field {key} of {name} is not in the first rows, and has another case in later ones'
                    raise NarrowTypes({name: format_type(filled(spelled, found))}, problem)

    def _with_fields(self, paths: Sequence[Sequence[str]]) -> dict[str, str]:
        known = self._spec.known_fields
        wider = {}
        for name in dict.fromkeys(path[0] for path in paths):
            keys = [json.dumps(path[-1], ensure_ascii=False) for path in paths if path[0] == name and path[1:]]
            has_keys = ' OR '.join(f'contains(value, {literal(key)})' for key in keys) or 'true'
            before = with_nulls(parse_type(known.get(name, 'null')), name, self._guesses.empty)
            struct_keys = MANY_KEYS if name in known and 'map<' not in known[name] else 0  # the query may need a struct
            kind = common_type(before, self._inferred(name, has_keys, struct_keys)[0])
            if kind != before or name not in known:
                wider[name] = format_type(kind)
        return wider

    def _inferred(self, name: str, condition: str, struct_keys: int = 0) -> tuple[DataType, dict[str, str]]:
        """The type and doubts of the column's values that meet a condition. It is 'null' where they have only nulls."""
        is_text = isinstance(self._format, Csv)
        sample = f'{self._values(name, condition)} LIMIT {SAMPLED_VALUES}'
        texts = [text for (text,) in self._database.texts(sample)]
        lines = ''.join(f'{{"v":{json.dumps(text) if is_text else text}}}\n' for text in texts) or '{"v":null}\n'
        layout = CSV_OBJECTS if self._guesses.is_csv else JSON_LINES
        given = 'struct', {'v': given_member(self._guesses.given, name)}
        types, doubts = infer_columns(lines.encode(), layout, self._spec.spelling, given, struct_keys)
        doubts = {name + path[1:]: example for path, example in doubts.items()}
        empty = [path for path, example in doubts.items() if not example]
        found = with_nulls(parse_type(types.get('v', 'json')), name, empty)
        if self._guesses.is_open and self._guesses.plain and not is_text:
            paths = [path for path in paths_to(found, 'json', (name,)) if not self._guesses.uses(found, path).as_text]
            found = with_open_objects(found, paths, texts)
        return found, doubts


def _by_column(rows: Iterable[Sequence[str]], names: Sequence[str]) -> dict[str, list[str]]:
    """The misfits of these columns, in their order. A row's problems count until one that is none of them."""
    found: dict[str, list[str]] = {name: [] for name in names}
    for problems in rows:
        for problem in problems:
            name = misfit_column(problem, found)
            if name is None:
                break
            found[name].append(problem)
    return {name: problems for name, problems in found.items() if problems}


def _has_other_case(block: bytes, key: bytes) -> bool:
    return block.lower().count(key.lower()) != block.count(key)


def _count(name: str, problems: Iterable[str]) -> int:
    return sum(is_misfit(problem, name) for problem in problems)
