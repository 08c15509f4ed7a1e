"""Stages a batch in a temporary table: its typed columns `c0, c1, ...`, the number `n` of each row, and `is_put`."""

from __future__ import annotations

import os
from contextlib import nullcontext

from ..formats.data_types import parse_type
from .conversion import MISSING, converted
from .database import Database
from .errors import DuckError, MalformedError, SqlError
from .input_formats import PART_BYTES, Changes, Format, Parquet, Raw
from .new_fields import warn_of_new_fields
from .optimizers import keeping_order
from .plan import Input
from .text import columns, commas, identifier, literal
from .types import INTEGERS, to_duck

# Below this size, planning the statement that stages a batch takes longer than running it.
SMALL_BYTES = 64 << 10
# Staging keeps the order of the rows, so it uses several cores even if the query has a single thread.
THREADS_MAX = 4

_PUTS = "('c', 'u', 'r', 'insert', 'update', 'snapshot')"
_DELETES = "('d', 'delete')"
_TRUNCATIONS = "('t', 'truncate')"


class Batch:
    """A staged batch, without the rows that do not fit."""

    def __init__(self, database: Database, spec: Input, data: bytes, input_format: Format, repairs: bool) -> None:
        self._database, self._spec, self._data, self._format = database, spec, data, input_format
        self._types = {name: parse_type(kind) for name, kind in spec.columns.items()}
        self._problems: dict[int, str] = {}
        self._malformed: list[tuple[int, str]] = []
        # The position in `data` of each staged row, if that has been worked out.
        self._positions: list[int] | None = None
        self._last_truncation: int | None = None
        self.is_truncating = False
        # A short statement, which accepts only values in their usual spelling and explains nothing, is tried first.
        self._is_brief = len(data) < SMALL_BYTES
        try:
            self.count = self._stage(data)
        except DuckError as error:
            if isinstance(input_format, Parquet):
                raise SqlError(f'cannot read the Parquet data of {spec.name}: {error.summary}') from None
            if not error.is_about_data:
                raise
            if not repairs:
                raise MalformedError from None
            self.count = self._stage(self._repaired())
        warn_of_new_fields(database, spec, input_format)
        self._reject_problems()
        if isinstance(input_format, Changes):
            self._split_changes()
        self._table, self._number = ('changes', 'n') if isinstance(input_format, Changes) else ('staged', 'rowid')
        self.rows = (
            'changes' if isinstance(input_format, Changes) else '(SELECT rowid AS n, *, true AS is_put FROM staged)'
        )

    def _repaired(self) -> bytes:
        assert not isinstance(self._format, Parquet)
        rows = list(enumerate(self._format.repair(self._data)))
        self._malformed = [(n, str(row)) for n, row in rows if isinstance(row, ValueError)]
        self._positions = [n for n, row in rows if isinstance(row, bytes)]
        return b''.join(row + b'\n' for _, row in rows if isinstance(row, bytes))

    def _typed(self, name: str, raw: str) -> str:
        duck = to_duck(self._types[name])
        if self._is_brief and (duck in INTEGERS or self._types[name][0] == 'decimal'):
            return f'CASE WHEN TRY_CAST({raw} AS {duck})::VARCHAR = {raw} THEN TRY_CAST({raw} AS {duck}) END'
        return converted(raw, self._types[name], name in self._spec.inferred)

    def _misfit(self, name: str, raw: str, value: str) -> str:
        """A WHEN clause for the problem of a value that does not fit."""
        if self._is_brief:
            return f"WHEN {value} IS NULL AND {raw} IS NOT NULL THEN ''"
        message = f'{literal(f"column {name}: ")} || to_json(left({raw}::VARCHAR, 80)) || '
        data_type = self._types[name]
        shown = to_duck(data_type).lower() if data_type[0] == 'decimal' else self._spec.columns[name]
        remedy = ', which was inferred from the first rows; declare a wider one' if name in self._spec.inferred else ''
        message += literal(f' does not fit the type {shown}{remedy}')
        return f'WHEN {value} IS NULL AND {raw}::VARCHAR NOT IN ({commas(map(literal, MISSING))}) THEN {message}'

    def _stage(self, data: bytes) -> int:
        threads = min(_cores(), THREADS_MAX, len(data) // PART_BYTES + 1)
        order = nullcontext() if self._is_brief else keeping_order(self._database)
        with order, self._database.at_least(threads):
            count = self._database.run(self._staging(data))
        truncation = f'problem IS NULL AND op IN {_TRUNCATIONS}' if isinstance(self._format, Changes) else 'false'
        found = self._database.rows(f'SELECT rowid, problem FROM staged WHERE problem IS NOT NULL OR {truncation}')
        self._problems = {n: problem.decode() for n, problem in found if problem is not None}
        self._last_truncation = max((n for n, problem in found if problem is None), default=None)
        if self._problems and self._is_brief:
            self._is_brief = False
            return self._stage(data)
        return count

    def _staging(self, data: bytes) -> str:
        spec, names = self._spec, list(self._types)
        raw = self._format.read(self._database, data, self._types)
        raws = [f'{one} AS r{n}' for n, one in enumerate(raw.values)]
        values = [
            f'{f"r{n}" if n in raw.typed else self._typed(name, f"r{n}")} AS c{n}' for n, name in enumerate(names)
        ]
        problems = [self._misfit(name, f'r{n}', f'c{n}') for n, name in enumerate(names) if self._can_misfit(raw, n)]
        for n in spec.key if spec.changing else ():
            problems.append(f'WHEN c{n} IS NULL THEN {literal(f"the key column {names[n]} has no value")}')
        if spec.time is not None:
            missing = f'{literal(f"the event time {names[spec.time]} has no finite value")}'
            problems.append(f'WHEN NOT coalesce(isfinite(c{spec.time}), false) THEN {missing}')
        kept = columns(len(names))
        if isinstance(self._format, Changes):
            self._add_change_fields(raws, values, problems, kept)
        problem = f'CASE {" ".join(problems)} END' if problems else 'NULL::VARCHAR'
        rows = f'SELECT {commas("*", values)} FROM (SELECT {commas(raws, "true")} FROM {raw.table})'
        return f'CREATE OR REPLACE TEMP TABLE staged AS SELECT {commas(kept, f"{problem} AS problem")} FROM ({rows})'

    def _can_misfit(self, raw: Raw, index: int) -> bool:
        return index not in raw.typed and to_duck(list(self._types.values())[index]) != 'VARCHAR'

    def _add_change_fields(self, raws: list[str], values: list[str], problems: list[str], kept: list[str]) -> None:
        """Adds the operation, the old key `k0, k1, ...`, and the positions of the unchanged columns."""
        assert isinstance(self._format, Changes)
        names, key = list(self._types), self._spec.key
        positions = (
            f'list_transform(raw.unchanged, lambda one: list_position([{commas(map(literal, names))}], one) - 1)'
        )
        raws += [
            'lower(raw.op) AS op',
            f'coalesce(list_filter({positions}, lambda one: one IS NOT NULL), []) AS unchanged',
        ]
        first = [f'WHEN op IN {_TRUNCATIONS} THEN NULL']
        for n in key:
            raws.append(
                f"""{self._format.value(f'raw."before".{identifier(names[n])}', self._types[names[n]])} AS old{n}"""
            )
            values.append(f'{self._typed(names[n], f"old{n}")} AS k{n}')
            first.append(self._misfit(names[n], f'old{n}', f'k{n}'))
        lacks_key = ' OR '.join(f'coalesce(k{n}, c{n}) IS NULL' for n in key)
        first.append(f"WHEN op IN {_DELETES} THEN CASE WHEN {lacks_key} THEN 'the delete has no key' END")
        first.append(f"WHEN op IS NULL OR op NOT IN {_PUTS} THEN 'the change has no known op, such as c, u, r or d'")
        problems[:0] = first
        kept += ['op', 'unchanged', *(f'coalesce(k{n}, c{n}) AS k{n}' for n in key)]

    def _split_changes(self) -> None:
        """Makes a delete of the old key and a put of each change. What precedes a truncation is dropped."""
        database, key = self._database, self._spec.key
        last = self._last_truncation
        self.is_truncating = last is not None
        rows = f'FROM staged WHERE rowid > {-1 if last is None else last}'
        is_delete = f'coalesce(op IN {_DELETES}, false)'
        is_moved = ' OR '.join(f'k{n} <> c{n}' for n in key)
        old_key = commas(f'k{n}' for n in key)
        deleted = commas(f'k{n}' if n in key else 'NULL' for n in range(len(self._types)))
        database.run(
            f'CREATE OR REPLACE TEMP TABLE changes AS SELECT rowid AS n, {commas(columns(len(self._types)))}, '
            f'true AS is_put, unchanged, {old_key} {rows} AND NOT {is_delete} UNION ALL '
            f'SELECT rowid, {deleted}, false, [], {old_key} {rows} AND ({is_delete} OR {is_moved})'
        )

    def _reject_problems(self) -> None:
        if self._problems:
            self._database.run('DELETE FROM staged WHERE problem IS NOT NULL')

    def remove(self, numbers: str) -> None:
        """Removes the rows whose numbers a query selects."""
        self._database.run(f'DELETE FROM {self._table} WHERE {self._number} IN ({numbers})')

    def reject(self, problems: dict[int, str]) -> None:
        if problems:
            self._problems.update(problems)
            self.remove(f'SELECT unnest([{commas(map(str, problems))}])')

    @property
    def total(self) -> int:
        """The number of rows, including the rejected ones."""
        return self.count + len(self._malformed)

    def rejected(self) -> list[tuple[int, str]]:
        """The position in the data and the problem of each rejected row. Blank lines have a position too."""
        if self._problems and self._positions is None and not isinstance(self._format, Parquet):
            if self._data.count(b'\n') + (not self._data.endswith(b'\n')) != self.count:
                self._positions = [n for n, row in enumerate(self._format.repair(self._data)) if row is not None]
        found = [(n if self._positions is None else self._positions[n], text) for n, text in self._problems.items()]
        return sorted(found + self._malformed)


def _cores() -> int:
    return len(os.sched_getaffinity(0)) if hasattr(os, 'sched_getaffinity') else os.cpu_count() or 1
