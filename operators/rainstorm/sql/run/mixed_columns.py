"""Notices when a column or member gets both scalars and objects, and gives it the type that a sample would have.

That type is text if the query computes with the values as text, and otherwise JSON (`uses/column_uses.py`). Whether
text can still become JSON also depends on the job, so the caller decides that (`runtime/query/late_objects.py`).
A query that needs JSON, but would trip over the quotes of a string, is refused.

A string such as "[1]" looks like an array once it has been read as text. The conditions here therefore only find
suspects, for which the batch is read again.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from functools import partial
from itertools import compress

from ..._patterns import lazy_pattern
from ..._warnings import warn
from ...formats.data_types import format_type, parse_type
from ..duckdb.database import Database
from ..duckdb.errors import SqlError
from ..duckdb.optimizers import keeping_order
from ..duckdb.text import commas
from ..duckdb.types import DataType
from ..plan import Input
from ..read.conversion import Path, converted, is_nested, naming
from ..read.empty_columns import with_nulls
from ..read.input_formats import Blocks, Format, has_bare_values
from ..read.members import any_member, collections_around, paths_to, type_at_path, with_members
from ..uses.column_uses import Uses
from .guesses import Guesses, NarrowTypes, ObjectsInText

# No writer escapes a character in such a key, so it can be found in the bytes of a batch.
_SIMPLE_KEY = lazy_pattern(r'[\w @.-]+', re.ASCII)


class MixedColumns:
    def __init__(self, spec: Input, input_format: Format, guesses: Guesses) -> None:
        self._spec = spec
        self._format = input_format
        self._guesses = guesses

    def conditions(self) -> dict[Path, str]:
        """For each path to watch, a condition that a typed row may have a value of the other kind there."""
        guesses = self._guesses
        conditions: dict[Path, str] = {}
        if not has_bare_values(self._format):
            return conditions
        for position, (name, kind) in enumerate(self._spec.columns.items()):
            if name not in guesses.plain:
                continue
            column_type = parse_type(kind)
            for path in paths_to(column_type, 'string', (name,)):
                if path not in guesses.mixed.documents:
                    # Each mention of a wide struct slows down planning, so its members get the rougher test.
                    is_member = len(path) > 1 and is_searchable(column_type, path)
                    test = _is_nested if is_member else _spells_nested_value
                    conditions[path] = any_member(f'c{position}', column_type, path[1:], test)
            for path in paths_to(column_type, 'json', (name,)):
                uses = guesses.uses(column_type, path)
                if uses.may_need_text or uses.as_json:
                    conditions[path] = any_member(f'c{position}', column_type, path[1:], partial(_is_misread, uses))
        return {path: condition for path, condition in conditions.items() if path not in guesses.mixed.settled}

    def check_staged(self, database: Database, blocks: Blocks) -> dict[int, str]:
        """Returns the problems of the rows in `staged` that must be rejected. Raises NarrowTypes or ObjectsInText."""
        conditions = self.conditions()
        if not conditions:
            return {}
        counts = commas(f'count(*) FILTER ({condition})' for condition in conditions.values())
        (found,) = database.rows(f'SELECT {counts} FROM staged')
        suspects = list(compress(conditions, found))
        refused = self._guesses.mixed.refused
        self._check(database, blocks, [path for path in suspects if path not in refused])
        problems: dict[int, str] = {}
        for path in sorted(refused.intersection(suspects)):
            problem = (
                f'column {".".join(path)}: an object or array does not fit the text that the job has stored; '
                'to read such rows, declare the column as VARCHAR or JSON, and start over with --restart'
            )
            problems.update(dict.fromkeys(self._rows_with_nested_value(database, blocks, path), problem))
        return problems

    def check_documents(self, database: Database, blocks: Blocks) -> None:
        """Checks the text columns whose strings are known to hold JSON. Raises ObjectsInText.

        Each such string would be a suspect, so this searches the batch's bytes for an unquoted object or array instead.
        """
        mixed = self._guesses.mixed
        self._check(database, blocks, sorted(mixed.documents - mixed.settled))

    def _check(self, database: Database, blocks: Blocks, suspects: list[Path]) -> None:
        """Reports text that has objects, and asks for text in place of JSON that the query uses as text."""
        guesses = self._guesses
        texts = []
        changed: dict[str, str] = {}
        problem = ''
        for path in self._confirmed(database, blocks, suspects):
            name = path[0]
            known = parse_type(changed.get(name, self._spec.columns[name]))
            if type_at_path(known, path[1:]) == ('string',):
                texts.append(path)
                continue
            as_text = format_type(with_members(with_nulls(known, name, guesses.empty), {path: ('string',)}, (name,)))
            uses = guesses.uses(known, path)
            if uses.only_as_text and guesses.accepts(name, as_text):
                changed[name] = as_text
                problem = problem or f'the column {".".join(path)} has objects or arrays beside other values'
            else:
                self._keep_json(path, uses)
        if changed:
            raise NarrowTypes(changed, problem)
        if texts:
            raise ObjectsInText(texts)

    def _confirmed(self, database: Database, blocks: Blocks, suspects: list[Path]) -> Iterator[Path]:
        """The suspects that really have a value of the other kind. The rest have strings that hold JSON."""
        for path in suspects:
            column_type = parse_type(self._spec.columns[path[0]])
            if type_at_path(column_type, path[1:]) == ('json',):
                yield path
                continue
            if is_searchable(column_type, path):
                self._guesses.mixed.documents.add(path)
                if not _has_nested_key(blocks, path[-1]):
                    continue
            if self._rows_with_nested_value(database, blocks, path):
                yield path

    def _rows_with_nested_value(self, database: Database, blocks: Blocks, path: Path) -> list[int]:
        name = path[0]
        with_json = with_members(parse_type(self._spec.columns[name]), {path: ('json',)}, (name,))
        raw = self._format.read(database, blocks, {name: with_json})
        is_found = naming(converted('value', with_json), 'typed', any_member('typed', with_json, path[1:], _is_nested))
        values = f'SELECT row_number() OVER () - 1 AS n, {raw.values[0]} AS value FROM {raw.table}'
        with keeping_order(database):
            return [n for (n,) in database.rows(f'SELECT n FROM ({values}) WHERE {is_found}')]

    def _keep_json(self, path: Path, uses: Uses) -> None:
        """Warns. Raises SqlError if the results would be wrong."""
        name = '.'.join(path)
        if uses.may_need_text:
            problem = f'the column {name} is JSON, so its strings keep their quotes, and its numbers sort as text'
            remedy = f"remove the quotes with {name}->>'$', or declare the column as JSON to keep them"
        else:
            problem = f'the column {name} is JSON, so the query finds no members in its strings that hold JSON'
            remedy = 'declare the column as VARCHAR to parse them, or as JSON to confirm that'
        message = f'{self._spec.name}: {problem}; {remedy}'
        if uses.trips_over_quotes:
            raise SqlError(message)
        self._guesses.mixed.settled.add(path)
        warn(f'{self._spec.name} {name} nested', message)


def preferring_text(wider: Mapping[str, str], present: Mapping[str, str], guesses: Guesses) -> dict[str, str]:
    """The `wider` types, in which a scalar becomes text instead of JSON if the query computes with it as text.

    The next attempt at the batch would find that too, but state can often be converted to text, and never from JSON.
    """
    columns = dict(wider)
    for name, kind in wider.items():
        if 'json' not in kind or name not in present or name not in guesses.plain:
            continue
        column_type = parse_type(kind)
        for path in paths_to(column_type, 'json', (name,)):
            before = type_at_path(parse_type(present[name]), path[1:])
            if before is None or is_nested(before) or not guesses.uses(column_type, path).only_as_text:
                continue
            as_text = format_type(with_members(parse_type(columns[name]), {path: ('string',)}, (name,)))
            if guesses.accepts(name, as_text):
                columns[name] = as_text
    return columns


def is_searchable(column_type: DataType, path: Path) -> bool:
    """Whether a key precedes each value at the path. The items of a list have none."""
    return _SIMPLE_KEY.fullmatch(path[-1]) is not None and not collections_around(column_type, path[1:])


def _has_nested_key(blocks: Blocks, key: str) -> bool:
    """Whether an object or array follows this key anywhere in the batch."""
    pattern = re.compile(rf'"{re.escape(key)}"\s*:\s*[{{\[]'.encode())
    return any(map(pattern.search, blocks))


def _is_nested(value: str) -> str:
    """The codes of `[` and `{` differ only in the bit 32."""
    return f'((unicode({value}) | 32) = {ord("{")})'


def _is_misread(uses: Uses, value: str) -> str:
    """A condition for a JSON value that the query would read differently as text."""
    if uses.only_as_text:
        return f'NOT {_is_nested(value)}'
    if uses.may_need_text:
        return f"""prefix({value}, '"')"""
    return f"""CASE WHEN prefix({value}, '"{{') OR prefix({value}, '"[') THEN json_valid({value}->>'$') END"""


def _spells_nested_value(text: str) -> str:
    return f'CASE WHEN {_is_nested(text)} THEN json_valid({text}) END'
