"""Builds the query that reads a batch as the typed columns `c0, c1, ...`, with the `problem` of each row."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Container, Iterable
from dataclasses import dataclass, field, replace
from itertools import takewhile

from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.optimizers import keeping_order
from ..duckdb.text import columns, commas, literal
from ..duckdb.types import INTEGERS, DataType, to_duck
from ..plan import COMMIT, Input
from .conversion import MISSING, checked_cast, converted, is_nested, scalars_of
from .input_formats import Blocks, Changes, CommittedChanges, Csv, Format, JsonLines, Raw, has_bare_values
from .long_numbers import may_be_rounded_text, shown_value, written_json
from .members import any_member, paths_to
from .plain_values import SKIPPED, is_bare, is_plain, is_usual, matches_pattern, pattern_of
from .postgres_values import misfit_of, typed_value
from .spellings import as_digits, is_ambiguous, is_calendar, is_number, respelled, without_comma

DELETES = "('d', 'delete')"
TRUNCATIONS = "('t', 'truncate')"
INSERTS = "('c', 'r', 'insert', 'snapshot')"
SNAPSHOT_ROWS = "('r', 'snapshot')"
_PUTS = "('c', 'u', 'r', 'insert', 'update', 'snapshot')"
_UPDATES = "('u', 'update')"
_MICROSECONDS = {'timestamp_ns': 'TIMESTAMP', 'timestamptz_ns': 'TIMESTAMPTZ'}
# So much of a batch stays in the processor's cache from one search to the next.
_CACHED_BYTES = 256 << 10
_MISFIT = ' does not fit the type '
_GUESSED = ', which was guessed from the first rows'
_AMBIGUITY = 'could have thousands or decimals'
# An IN list would become a join, and list_contains() slows down even a batch without such values.
_MISSING_PATTERN = literal('|'.join(map(re.escape, MISSING)))


def misfit_of_guess(column: str, value: object, kind: str) -> str:
    return f'column {column}: {json.dumps(value, ensure_ascii=False)[:80]}{_MISFIT}{kind}{_GUESSED}'


def is_misfit(problem: str, column: str) -> bool:
    """Whether the problem of a row is that its value does not fit the type of this column."""
    return problem.startswith(f'column {column}: ') and (_MISFIT in problem or _AMBIGUITY in problem)


def misfit_column(problem: str, names: Container[str]) -> str | None:
    """The one of `names` for which the problem `is_misfit`."""
    for colon in re.finditer(': ', problem):  # a name may have one too
        name = problem[len('column ') : colon.start()]
        if name in names and is_misfit(problem, name):
            return name
    return None


def is_ambiguity(problem: str, column: str) -> bool:
    return is_misfit(problem, column) and _MISFIT not in problem


def misfit_value(problem: str, column: str) -> str:
    """The beginning of the value that such a problem shows, without quotes."""
    return problem.removeprefix(f'column {column}: ').partition(_MISFIT)[0].strip('"')


def _skipped_in(blocks: Blocks, layout: Csv) -> str:
    """Those of `SKIPPED` that a field may contain. Searching the whole batch is quicker than checking each value."""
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

    raws: list[str] = field(default_factory=list)
    usual: list[str] = field(default_factory=list)
    values: list[str] = field(default_factory=list)
    kept: list[str] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)


class TypedRows:
    """A strict query fails at the first row that has a problem, or a value in an unusual spelling.

    It is quicker to plan and to run than the other, which accepts all spellings and explains each problem.

    The columns in `plain` should have only the spellings of `plain_values.py`. The lenient query repeats any other
    value, as JSON, in one of its `odd_columns`. For a nested column that doubles the time for planning, so such a value
    is a problem instead, unless the query `has_odd_members`.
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
        self._skipped = SKIPPED
        self.odd_columns: dict[str, str] = {}  # by the name of a column, once the query has been built
        self.types = {name: parse_type(kind) for name, kind in spec.columns.items()}

    def read(self, database: Database, blocks: Blocks, unusual: Iterable[str] = ()) -> str:
        """Puts the batch into the database's input file, and returns the query.

        A strict query also fails at a typed row that meets one of the conditions in `unusual`. The other has the
        positions of those that a row meets in the column `unusual`, each followed by a space.
        """
        if self._is_strict and isinstance(self._format, JsonLines):
            raw = self._format.read(database, blocks, self.types, is_strict=True)
        else:
            raw = self._format.read(database, blocks, self.types)
        if isinstance(self._format, Csv) and ('double',) in self.types.values() and self._plain:
            self._skipped = _skipped_in(blocks, self._format)
        return self.query(raw, unusual)

    def inline(self, blocks: Blocks) -> tuple[int, Raw] | None:
        """As `JsonLines.inline`."""
        assert isinstance(self._format, JsonLines)
        return self._format.inline(blocks, self.types)

    def query(self, raw: Raw, unusual: Iterable[str]) -> str:
        kept, problems, rows = self._parts(raw, unusual)
        return f'SELECT {commas(kept, f"{self._first_of(problems)} AS problem")} FROM ({rows})'

    def all_problems(self, database: Database, blocks: Blocks) -> list[list[str]]:
        """For each row that has a problem, that one and those which it hides. The query must not be strict."""
        _, clauses, rows = self._parts(self._format.read(database, blocks, self.types), ())
        # A clause that gives null exempts its row from the later ones, as for a delete.
        outcomes = commas(f"CASE {clause} ELSE '' END" for clause in clauses if clause)
        met = f"list_filter([{outcomes}]::VARCHAR[], lambda problem: problem IS DISTINCT FROM '')"
        query = f'SELECT to_json(met)::VARCHAR FROM (SELECT {met} AS met FROM ({rows})) WHERE met[1] IS NOT NULL'
        with keeping_order(database):  # a join for each column's IN list would also take ten times as long to plan
            found = database.rows(query)
        return [list(takewhile(bool, json.loads(text))) for (text,) in found]

    def _parts(self, raw: Raw, unusual: Iterable[str]) -> tuple[list[str], list[str], str]:
        """The columns to select, the WHEN clauses of the problems, and the query that both read."""
        parts = _Parts(kept=columns(len(self.types)))
        for n, name in enumerate(self.types):
            self._add_column(parts, raw, n, name)
        parts.problems += self._missing_values()
        if self._is_strict:
            parts.problems += [f"WHEN {condition} THEN ''" for condition in unusual]
        else:
            self._add_odd_values(parts, raw)
            marks = [f"CASE WHEN {condition} THEN '{n} ' END" for n, condition in enumerate(unusual)]
            if marks:
                parts.kept.append(f'concat({commas(marks)}) AS unusual')
        if isinstance(self._format, Changes):
            self._add_change_fields(parts, raw.is_marked)
        elif self._is_strict and isinstance(self._format, JsonLines) and self.types:
            has_only_nulls = ' AND '.join(f'r{n} IS NULL' for n in range(len(self.types)))
            parts.problems.append(f"WHEN {has_only_nulls} THEN ''")
        if raw.problem is not None:
            parts.raws.append(f'{raw.problem} AS unreadable')
            parts.problems.insert(0, 'WHEN unreadable IS NOT NULL THEN unreadable')
        raw_rows = f'SELECT {commas(parts.raws, "true")} FROM {raw.table}'
        if parts.usual:
            raw_rows = f'SELECT *, {commas(parts.usual)} FROM ({raw_rows})'
        return parts.kept, parts.problems, f'SELECT {commas("*", parts.values)} FROM ({raw_rows})'

    def _add_column(self, parts: _Parts, raw: Raw, n: int, name: str) -> None:
        data_type = self.types[name]
        spelling = self._spec.spelling
        text = raw.values[n]
        written = f'r{n}'
        if n not in raw.typed and name in spelling.get('commas', ()):
            written = f'written{n}'
            parts.raws.append(f'{text} AS {written}')
            text = without_comma(text)
        if name in spelling.get('digits', ()):
            text = as_digits(text, spelling)
        if n not in raw.typed:
            text = respelled(text, data_type, spelling)
        parts.raws.append(f'{text} AS r{n}')
        if n in raw.structs:
            parts.values.append(f'TRY_CAST(r{n} AS {to_duck(data_type)}) AS c{n}')
            for path, kind in (scalars_of(data_type) or {}).items():
                parts.problems.append(self._unusual(name, kind, f'r{n}{path}', f'c{n}{path}'))
        elif n in raw.typed:
            parts.values.append(f'r{n} AS c{n}')
        else:
            value = self._typed(name, f'r{n}')
            if not self._is_strict and self._has_pattern(name):
                # A usual value is both exact and plain, so only the others need those two checks.
                parts.raws.append(f'TRY_CAST({text} AS {to_duck(data_type)}) AS cast{n}')
                condition = is_usual(f'r{n}', f'cast{n}', data_type, self._skipped)
                parts.usual.append(f'CASE WHEN {condition} THEN cast{n} END AS usual{n}')
                value = f'coalesce(usual{n}, {value})'
            parts.values.append(f'{value} AS c{n}')
            parts.problems.append(self._ambiguity(name, written))
            parts.problems.append(self._misfit(name, f'r{n}', f'c{n}'))
            parts.problems.append(self._beyond_meaning(name, f'r{n}', f'c{n}'))

    def _has_pattern(self, name: str) -> bool:
        return name in self._plain and pattern_of(self.types[name]) is not None

    def _checks_old_key(self, n: int, name: str) -> bool:
        """Whether an old key must be plain too. Otherwise the delete of +49 would remove the row 49."""
        has_old_keys = isinstance(self._format, Changes) and not self._spec.other_changes
        return has_old_keys and n in self._spec.key and self._has_pattern(name)

    def _missing_values(self) -> list[str]:
        """The WHEN clauses for a row without its key or event time."""
        spec = self._spec
        names = list(self.types)
        problems = []
        if spec.changing and not spec.has_null_keys:
            for n in spec.key:
                problems.append(f'WHEN c{n} IS NULL THEN {literal(f"the key column {names[n]} has no value")}')
        if spec.time is not None:
            time = f'c{spec.time}'
            if self.types[names[spec.time]][0] == 'timestamptz_ns':  # few functions accept it
                time += '::TIMESTAMP_NS'
            message = literal(f'the event time {names[spec.time]} has no finite value')
            problems.append(f'WHEN NOT coalesce(isfinite({time}), false) THEN {message}')
        return problems

    def _add_odd_values(self, parts: _Parts, raw: Raw) -> None:
        for n, (name, data_type) in enumerate(self.types.items()):
            is_checked = self._has_odd_members if is_nested(data_type) else pattern_of(data_type) is not None
            if name not in self._plain or n in raw.typed or not is_checked:
                continue
            is_odd = f'CASE WHEN usual{n} IS NULL THEN NOT {matches_pattern(f"r{n}", data_type)} END'
            written = f'to_json(r{n})::VARCHAR'
            if is_nested(data_type):
                is_odd = f'{converted(f"r{n}", data_type, is_inferred=True, only_plain=True)} IS NULL'
                written = written_json(f'r{n}')
            elif self._has_bare_values and is_bare(data_type):
                parts.raws.append(f'{raw.fields[n]} AS field{n}')
                is_odd = f"""(prefix(field{n}, '"') OR {is_odd})"""
                written = written_json(f'field{n}')
            self.odd_columns[name] = f'odd{n}'
            clauses = f'WHEN c{n} IS NOT NULL AND {is_odd} THEN {written}'
            if self._checks_old_key(n, name):
                clauses += f' WHEN {_has_odd_key(n, data_type)} THEN {written_json(f"to_json(old_field{n})")}'
            parts.kept.append(f'CASE {clauses} END AS odd{n}')

    def _first_of(self, problems: list[str]) -> str:
        if not any(problems):
            return 'NULL::VARCHAR'
        problem = f'CASE {" ".join(problems)} END'
        return f"CASE WHEN {problem} IS NOT NULL THEN error('unusual row') END::VARCHAR" if self._is_strict else problem

    def _typed(self, name: str, raw: str) -> str:
        data_type = self.types[name]
        is_inferred = name in self._spec.inferred
        if name in self._spec.meanings and (value := typed_value(raw, data_type, self._spec.meanings[name])):
            return value
        cast = checked_cast(raw, '', data_type, is_inferred) if self._is_strict else None
        only_plain = name in self._plain and is_nested(data_type) and not self._has_odd_members
        return cast[0] if cast else converted(raw, data_type, is_inferred, only_plain=only_plain)

    def _unusual(self, name: str, data_type: DataType, raw: str, value: str) -> str:
        """The strict query's WHEN clause for a value in the column `name`, or nothing if all values are usual."""
        is_json = isinstance(self._format, JsonLines)
        if to_duck(data_type) == 'VARCHAR':
            return f"WHEN {may_be_rounded_text(raw)} THEN ''" if is_json else ''
        is_money = name in self._spec.meanings and self._spec.meanings[name].kind == 'money'
        cast = None if is_money else checked_cast(raw, value, data_type, name in self._spec.inferred)
        is_exact = cast[1] if cast else 'true'
        # The check of an integer allows only one spelling, and JSON has no odd one for a fraction.
        is_plain_anyway = to_duck(data_type) in INTEGERS or (self._has_bare_values and is_number(data_type))
        if name in self._plain and not is_plain_anyway:
            is_exact = is_plain(raw, value, data_type, is_exact, self._skipped)
        if isinstance(self._format, Csv) and self._has_pattern(name):  # one NA would double the time of its batch
            is_missing = f'regexp_full_match({raw}, {_MISSING_PATTERN})'
            is_unusual = f'CASE WHEN {value} IS NULL THEN NOT {is_missing} WHEN {is_exact} THEN false ELSE true END'
            return f"WHEN {is_unusual} THEN ''"
        fits = f'{value} IS NOT NULL AND {is_exact}'
        texts = [any_member(value, data_type, path, may_be_rounded_text) for path in paths_to(data_type, 'string')]
        unusual = [f'{raw} IS NOT NULL AND ({fits}) IS NOT TRUE', *(texts if is_json else ())]
        return ' '.join(f"WHEN {condition} THEN ''" for condition in unusual)

    def _beyond_meaning(self, name: str, raw: str, value: str) -> str:
        """A WHEN clause for a value that the query can hold, but cannot sort or compute with."""
        found = name in self._spec.meanings and misfit_of(value, self._spec.meanings[name])
        if not found:
            return ''
        shown = f'{literal(f"column {name}: ")} || {shown_value(raw)}'
        return f'WHEN {found[0]} THEN {shown} || {literal(_MISFIT + found[1])}'

    def _ambiguity(self, name: str, raw: str) -> str:
        """A WHEN clause for a number with two meanings, or nothing if the column has none."""
        spelling = self._spec.spelling
        has_commas = name in spelling.get('commas', ())
        is_open = is_number(self.types[name]) and (has_commas or name in spelling.get('ambiguous', ()))
        if not (is_open or (has_commas and name in spelling.get('cast', ()))):
            return ''
        remedy = f"{_AMBIGUITY}; read the file with csv(..., decimal := ',') or decimal := '.'"
        condition = is_ambiguous(raw, with_comma=name in spelling.get('unsure', ()))
        return f'WHEN {condition} THEN {literal(f"column {name}: ")} || {raw} || {literal(f" {remedy}")}'

    def _misfit(self, name: str, raw: str, value: str) -> str:
        """A WHEN clause for the problem of a value that does not fit, or nothing if all values do."""
        data_type = self.types[name]
        if self._is_strict:
            return self._unusual(name, data_type, raw, value)
        if to_duck(data_type) == 'VARCHAR':
            return ''
        message = f'{literal(f"column {name}: ")} || {shown_value(raw)} || '
        shown = to_duck(data_type).lower() if data_type[0] == 'decimal' else self._spec.columns[name]
        remedy = _GUESSED if name in self._spec.inferred else ''
        if data_type[0] in _MICROSECONDS and not remedy:
            remedy = f', which holds the years 1678 to 2261; declare {name}={_MICROSECONDS[data_type[0]]} for others'
        message += literal(f'{_MISFIT}{shown}{remedy}')
        if is_calendar(data_type):
            hint = literal("; for a CSV file, give its format, as in csv(..., dateformat := '%d/%m/%y')")
            message += f" || if(regexp_matches({raw}::VARCHAR, '^\\d\\d?\\D'), {hint}, '')"
        return f'WHEN {value} IS NULL AND {raw}::VARCHAR NOT IN ({commas(map(literal, MISSING))}) THEN {message}'

    def _add_change_fields(self, parts: _Parts, is_marked: bool) -> None:
        """Adds the operation, the old key `k0, k1, ...`, and the names of the unchanged columns.

        For a table without a key, `k0, k1, ...` are the whole old row, and `had_row` says whether the table took it.
        """
        assert isinstance(self._format, Changes)
        names = list(self.types)
        is_keyless = self._spec.is_keyless
        key = range(len(names)) if is_keyless else self._spec.key
        parts.raws += ['lower(raw.op) AS op', 'raw.unchanged']
        misfits = []
        for n in key:
            old = self._format.old_value(names[n], self.types[names[n]], is_marked)
            parts.raws.append(f'{old} AS old{n}')
            parts.values.append(f'{self._typed(names[n], f"old{n}")} AS k{n}')
            misfits.append(self._misfit(names[n], f'old{n}', f'k{n}'))
            if self._checks_old_key(n, names[n]):
                key_type = self.types[names[n]]
                if not self._is_strict:
                    parts.raws.append(f'{self._format.old_field(names[n])} AS old_field{n}')
                elif to_duck(key_type) not in INTEGERS:  # their check allows only one spelling
                    misfits.append(f"WHEN {_has_odd_key(n, key_type)} THEN ''")
        if isinstance(self._format, CommittedChanges):
            parts.raws.append(f'coalesce(raw."commit", 0) AS {COMMIT}')
            parts.kept.append(COMMIT)
        if self._spec.other_changes:
            old_problems = [f'WHEN op IN {DELETES} OR op IN {_UPDATES} THEN NULL']
        elif is_keyless:
            old_problems = [f'WHEN op IN {DELETES} THEN NULL']
            had_row = f'op IN {DELETES} OR op IN {_UPDATES}'
            parts.kept += [f'({had_row}) AND {self._first_of(misfits)} IS NULL AS had_row', *(f'k{n}' for n in key)]
        else:
            nulls = ' OR '.join(f'coalesce(k{n}, c{n}) IS NULL' for n in key)
            lacks_key = 'false' if self._spec.has_null_keys else nulls
            delete = f"WHEN op IN {DELETES} THEN CASE WHEN {lacks_key} THEN 'the delete has no key' END"
            old_problems = [*misfits, delete]
            parts.kept += [f'coalesce(k{n}, c{n}) AS k{n}' for n in key]
        unknown = f"WHEN op IS NULL OR op NOT IN {_PUTS} THEN 'the change has no known op, such as c, u, r or d'"
        parts.problems[:0] = [f'WHEN op IN {TRUNCATIONS} THEN NULL', *old_problems, unknown]
        parts.kept += ['op', 'unchanged']
