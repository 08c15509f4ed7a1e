"""Builds the query that reads a batch as the typed columns `c0, c1, ...`, with the `problem` of each bad row.

For one integer column, the query has this shape:

    SELECT c0, CASE WHEN <r0 does not fit> THEN <a Rejection> END AS problem
    FROM (SELECT *, <r0 as an integer> AS c0 FROM (SELECT <the field's text> AS r0 FROM <the batch>))

It has two forms. The *strict* query fails at the first row with a problem or an unusual spelling, and is quick to plan
and to run. The *lenient* query accepts all spellings and explains each problem.

A value is *plain* if a sample would infer its column's type from it (`plain_values.py`). It is *odd* if it fits but is
not plain, like +49 in a column of integers. An odd value may show that a guessed type is wrong.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable
from itertools import starmap, takewhile

from ..._dataclass import dataclass, field, replace
from ..duckdb.database import Database
from ..duckdb.optimizers import keeping_order
from ..duckdb.text import columns, commas
from ..duckdb.types import INTEGERS, DataType, to_duck
from ..plan import COMMIT, Input
from .conversion import converted, is_nested, scalars_of
from .input_formats import Blocks, Changes, CommittedChanges, Csv, Format, JsonLines, Raw, has_bare_values
from .long_numbers import written_json
from .plain_values import SKIPPED, is_bare, is_plain, is_usual, matches_pattern, pattern_of
from .rejections import NO_DELETED_KEY, NO_KEY, NO_OP, NO_TIME, UNREADABLE, Rejection, rejection
from .sorted_maps import with_sorted_maps
from .spellings import as_digits, respelled, with_leading_zero, without_comma
from .value_checks import ValueChecks, fails_when

# SQL lists of the values that the field `op` of a change may have.
DELETES = "('d', 'delete')"
TRUNCATIONS = "('t', 'truncate')"
INSERTS = "('c', 'r', 'insert', 'snapshot')"
SNAPSHOT_ROWS = "('r', 'snapshot')"
_PUTS = "('c', 'u', 'r', 'insert', 'update', 'snapshot')"
_UPDATES = "('u', 'update')"
# So much of a batch stays in the processor's cache from one search to the next.
_CACHED_BYTES = 256 << 10


def _skipped_in(blocks: Blocks, layout: Csv) -> str:
    """The characters of `SKIPPED` that a field may contain. One search of the batch saves a check of each value."""
    characters = SKIPPED if layout.has_line_breaks else SKIPPED.replace('\n', '')
    absent = list(characters.encode())
    for block in blocks:
        for start in range(0, len(block), _CACHED_BYTES):
            absent = [byte for byte in absent if block.find(byte, start, start + _CACHED_BYTES) < 0]
    return ''.join(character for character in characters if ord(character) not in absent)


def _has_odd_key(n: int, data_type: DataType) -> str:
    return f'k{n} IS NOT NULL AND NOT {is_plain(f"old{n}", f"k{n}", data_type)}'


@dataclass
class _Parts:
    """The select lists of a query, from the inside out, and the WHEN clauses of its problems."""

    raws: list[str] = field(default_factory=list)  # the fields as they were written
    usual: list[str] = field(default_factory=list)  # the casts that have passed a quick check
    values: list[str] = field(default_factory=list)  # the typed values
    kept: list[str] = field(default_factory=list)  # the columns of the result
    problems: list[str] = field(default_factory=list)


class TypedRows:
    """The query for one table and format.

    Args:
        plain: The columns that should have only plain values. The lenient query repeats each odd value of theirs, as
            JSON, in one of its `odd_columns`.
        has_odd_members: Whether it does so for nested columns too, which doubles the time for planning. Otherwise an
            odd member is a problem.
    """

    def __init__(
        self,
        spec: Input,
        input_format: Format,
        is_strict: bool,
        plain: Collection[str] = (),
        has_odd_members: bool = False,
    ) -> None:
        self._spec = spec
        self._is_strict = is_strict
        self._plain = frozenset(plain)
        self._has_odd_members = has_odd_members
        self._has_bare_values = has_bare_values(input_format)
        self._format = input_format
        if self._has_bare_values and isinstance(input_format, JsonLines):
            self._format = replace(input_format, plain=self._plain)
        self._checks = ValueChecks(spec, input_format, is_strict, self._plain, has_odd_members)
        self.odd_columns: dict[str, str] = {}  # by the name of a column, once the query has been built
        self.types = self._checks.types

    def read(self, database: Database, blocks: Blocks, unusual: Iterable[str] = ()) -> str:
        """Puts the batch into the database's input file, and returns the query.

        `unusual` has further conditions on a typed row. A strict query fails if one holds. A lenient query lists the
        positions of the conditions that hold in its column `unusual`, as in '0 2 '.
        """
        if self._is_strict and isinstance(self._format, JsonLines):
            raw = self._format.read(database, blocks, self.types, is_strict=True)
        else:
            raw = self._format.read(database, blocks, self.types)
        if isinstance(self._format, Csv) and ('double',) in self.types.values() and self._plain:
            self._checks.skipped = _skipped_in(blocks, self._format)
        return self.query(raw, unusual)

    def inline(self, blocks: Blocks) -> tuple[int, Raw] | None:
        """Reads a small batch from a variable, and returns its number of rows too. None if it needs the file."""
        assert isinstance(self._format, JsonLines)
        return self._format.inline(blocks, self.types)

    def query(self, raw: Raw, unusual: Iterable[str]) -> str:
        kept, problems, rows = self._parts(raw, unusual)
        return f'SELECT {commas(kept, f"{self._first_of(problems)} AS problem")} FROM ({rows})'

    def all_rejections(self, database: Database, blocks: Blocks) -> dict[int, list[Rejection]]:
        """Lists every problem of each bad row, not just the first. The query must be lenient."""
        _, clauses, rows = self._parts(self._format.read(database, blocks, self.types), ())
        # A clause that gives null exempts its row from the later ones, as for a delete.
        outcomes = commas(f"CASE {clause} ELSE '' END" for clause in clauses if clause)
        met = f"list_filter([{outcomes}]::VARCHAR[], lambda problem: problem IS DISTINCT FROM '')"
        numbered = f'SELECT row_number() OVER () - 1 AS n, {met} AS met FROM ({rows})'
        query = f'SELECT n, to_json(met::JSON[])::VARCHAR FROM ({numbered}) WHERE met[1] IS NOT NULL'
        with keeping_order(database):  # a join for each column's IN list would also take ten times as long to plan
            found = database.rows(query)
        return {n: list(starmap(Rejection, takewhile(bool, json.loads(text)))) for n, text in found}

    def _parts(self, raw: Raw, unusual: Iterable[str]) -> tuple[list[str], list[str], str]:
        """The columns to select, the WHEN clauses of the problems, and the query that both read."""
        parts = _Parts(kept=columns(len(self.types)))
        for n, name in enumerate(self.types):
            self._add_column(parts, raw, n, name)
        parts.problems += self._missing_values()
        if self._is_strict:
            parts.problems += map(fails_when, unusual)
        else:
            self._add_odd_values(parts, raw)
            marks = [f"CASE WHEN {condition} THEN '{n} ' END" for n, condition in enumerate(unusual)]
            if marks:
                parts.kept.append(f'concat({commas(marks)}) AS unusual')
        if isinstance(self._format, Changes):
            self._add_change_fields(parts, raw.is_marked)
        elif self._is_strict and isinstance(self._format, JsonLines) and self.types:
            # DuckDB reads the malformed line `null` as a row of nulls.
            has_only_nulls = ' AND '.join(f'r{n} IS NULL' for n in range(len(self.types)))
            parts.problems.append(fails_when(has_only_nulls))
        if raw.problem is not None:
            parts.raws.append(f'{raw.problem} AS unreadable')
            problem = rejection(UNREADABLE, json_value='to_json(unreadable)')
            parts.problems.insert(0, f'WHEN unreadable IS NOT NULL THEN {problem}')
        raw_rows = f'SELECT {commas(parts.raws, "true")} FROM {raw.table}'
        if parts.usual:
            raw_rows = f'SELECT *, {commas(parts.usual)} FROM ({raw_rows})'
        return parts.kept, parts.problems, f'SELECT {commas("*", parts.values)} FROM ({raw_rows})'

    def _add_column(self, parts: _Parts, raw: Raw, n: int, name: str) -> None:
        """Adds the text `r{n}`, with its separators and date format normalized, the value `c{n}`, and its checks."""
        data_type = self.types[name]
        spelling = self._spec.spelling
        text = raw.values[n]
        written = f'r{n}'
        if n not in raw.typed and name in spelling.get('commas', ()):
            written = f'written{n}'
            parts.raws.append(f'{text} AS {written}')
            text = without_comma(text)
        if n not in raw.typed and not self._is_strict and name in spelling.get('declared_commas', ()):
            text = with_leading_zero(text)
        if name in spelling.get('digits', ()):
            text = as_digits(text, spelling)
        if n not in raw.typed:
            text = respelled(text, data_type, spelling)
        parts.raws.append(f'{text} AS r{n}')
        if n in raw.structs:
            parts.values.append(f'TRY_CAST(r{n} AS {to_duck(data_type)}) AS c{n}')
            for path, kind in (scalars_of(data_type) or {}).items():
                parts.problems.append(self._checks.unusual(name, kind, f'r{n}{path}', f'c{n}{path}'))
        elif n in raw.typed:
            parts.values.append(f'r{n} AS c{n}')
        else:
            value = self._checks.typed(name, f'r{n}')
            if not self._is_strict and self._checks.has_pattern(name):
                self._add_usual_value(parts, n, text, data_type)
                value = f'coalesce(usual{n}, {value})'
            if name in spelling.get('sorted_maps', ()):
                value = with_sorted_maps(value, data_type)
            parts.values.append(f'{value} AS c{n}')
            parts.problems.append(self._checks.ambiguity(name, written))
            parts.problems.append(self._checks.misfit(name, f'r{n}', f'c{n}'))
            parts.problems.append(self._checks.beyond_meaning(name, f'r{n}', f'c{n}'))

    def _add_usual_value(self, parts: _Parts, n: int, text: str, data_type: DataType) -> None:
        """Adds `usual{n}`: the value if a quick test shows it to be exact and plain, which saves the slow tests."""
        parts.raws.append(f'TRY_CAST({text} AS {to_duck(data_type)}) AS cast{n}')
        condition = is_usual(f'r{n}', f'cast{n}', data_type, self._checks.skipped)
        parts.usual.append(f'CASE WHEN {condition} THEN cast{n} END AS usual{n}')

    def _checks_old_key(self, n: int, name: str) -> bool:
        """Whether an old key must be plain too. Otherwise the delete of +49 would remove the row 49."""
        has_old_keys = isinstance(self._format, Changes) and not self._spec.other_changes
        return has_old_keys and n in self._spec.key and self._checks.has_pattern(name)

    def _missing_values(self) -> list[str]:
        """The WHEN clauses for a row without its key or event time."""
        spec = self._spec
        names = list(self.types)
        problems = []
        if spec.changing and not spec.has_null_keys:
            for n in spec.key:
                problems.append(f'WHEN c{n} IS NULL THEN {rejection(NO_KEY, names[n])}')
        if spec.time is not None:
            time = f'c{spec.time}'
            if self.types[names[spec.time]][0] == 'timestamptz_ns':  # few functions accept it
                time += '::TIMESTAMP_NS'
            problems.append(f'WHEN NOT coalesce(isfinite({time}), false) THEN {rejection(NO_TIME, names[spec.time])}')
        return problems

    def _add_odd_values(self, parts: _Parts, raw: Raw) -> None:
        """Adds `odd{n}` for each column that should be plain.

        It has the JSON of an odd value, and is otherwise null.
        """
        for n, (name, data_type) in enumerate(self.types.items()):
            is_checked = self._has_odd_members if is_nested(data_type) else pattern_of(data_type) is not None
            if name not in self._plain or n in raw.typed or not is_checked:
                continue
            is_odd = f'CASE WHEN usual{n} IS NULL THEN NOT {matches_pattern(f"r{n}", data_type)} END'
            written = f'to_json(r{n})::VARCHAR'
            if is_nested(data_type):
                is_odd = f'{converted(f"r{n}", data_type, "inferred", only_plain=True)} IS NULL'
                written = written_json(f'r{n}')
            elif self._has_bare_values and is_bare(data_type):
                # In JSON, a number or boolean in quotes is odd too.
                parts.raws.append(f'{raw.fields[n]} AS field{n}')
                is_odd = f"""(prefix(field{n}, '"') OR {is_odd})"""
                written = written_json(f'field{n}')
            self.odd_columns[name] = f'odd{n}'
            clauses = f'WHEN c{n} IS NOT NULL AND {is_odd} THEN {written}'
            if self._checks_old_key(n, name):
                clauses += f' WHEN {_has_odd_key(n, data_type)} THEN {written_json(f"to_json(old_field{n})")}'
            parts.kept.append(f'CASE {clauses} END AS odd{n}')

    def _first_of(self, problems: list[str]) -> str:
        """An expression for the first problem of a row. In a strict query it raises an error instead."""
        if not any(problems):
            return 'NULL::VARCHAR'
        problem = f'CASE {" ".join(problems)} END'
        return f"CASE WHEN {problem} IS NOT NULL THEN error('unusual row') END::VARCHAR" if self._is_strict else problem

    def _add_change_fields(self, parts: _Parts, is_marked: bool) -> None:
        """Adds the operation, the old key `k0, k1, ...`, and the names of the unchanged columns.

        For a table without a key, `k0, k1, ...` are the whole old row, and `had_row` says whether the table took it.
        """
        is_keyless = self._spec.is_keyless
        key = range(len(self.types)) if is_keyless else self._spec.key
        names = list(self.types)
        parts.raws += ['lower(raw.op) AS op', 'raw.unchanged']
        misfits = []
        for n in key:
            misfits += self._add_old_value(parts, n, names[n], is_marked)
        if isinstance(self._format, CommittedChanges):
            parts.raws.append(f'coalesce(raw."commit", 0) AS {COMMIT}')
            parts.kept.append(COMMIT)

        # THEN NULL exempts a change from the checks of its new row, which it lacks or which nothing reads.
        if self._spec.other_changes:  # the table takes only inserts
            old_problems = [f'WHEN op IN {DELETES} OR op IN {_UPDATES} THEN NULL']
        elif is_keyless:
            old_problems = [f'WHEN op IN {DELETES} THEN NULL']
            had_row = f'op IN {DELETES} OR op IN {_UPDATES}'
            parts.kept += [f'({had_row}) AND {self._first_of(misfits)} IS NULL AS had_row', *(f'k{n}' for n in key)]
        else:
            nulls = ' OR '.join(f'coalesce(k{n}, c{n}) IS NULL' for n in key)
            lacks_key = 'false' if self._spec.has_null_keys else nulls
            delete = f'WHEN op IN {DELETES} THEN CASE WHEN {lacks_key} THEN {rejection(NO_DELETED_KEY)} END'
            old_problems = [*misfits, delete]
            parts.kept += [f'coalesce(k{n}, c{n}) AS k{n}' for n in key]
        unknown = f'WHEN op IS NULL OR op NOT IN {_PUTS} THEN {rejection(NO_OP)}'
        parts.problems = [f'WHEN op IN {TRUNCATIONS} THEN NULL', *old_problems, unknown, *parts.problems]
        parts.kept += ['op', 'unchanged']

    def _add_old_value(self, parts: _Parts, n: int, name: str, is_marked: bool) -> list[str]:
        """Adds the text `old{n}` and the value `k{n}` from before a change. Returns the clauses for their problems."""
        assert isinstance(self._format, Changes)
        data_type = self.types[name]
        parts.raws.append(f'{self._format.old_value(name, data_type, is_marked)} AS old{n}')
        parts.values.append(f'{self._checks.typed(name, f"old{n}")} AS k{n}')
        problems = [self._checks.misfit(name, f'old{n}', f'k{n}')]
        if self._checks_old_key(n, name):
            if not self._is_strict:
                parts.raws.append(f'{self._format.old_field(name)} AS old_field{n}')
            elif to_duck(data_type) not in INTEGERS:  # their check allows only one spelling
                problems.append(fails_when(_has_odd_key(n, data_type)))
        return problems
