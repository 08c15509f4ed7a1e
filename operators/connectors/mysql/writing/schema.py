"""Creates a table for results, and alters it as `MYSQL_TYPES` decides. The user's own tables are never altered.

The table and each column that RainStorm creates have `MARK` as their comment. If a batch replaces the columns, those
with the mark take exactly its types, or are dropped. A transaction cannot alter a table, so the old rows remain.
If they do not fit, the table gets an interim shape (`interim.py`).

InnoDB reserves 41 bytes of a row for each unsized string, and so refuses about 200 of them. Such a table gets *narrow*
columns for its short strings. Each becomes unsized when a longer value arrives.
"""

from __future__ import annotations

from collections.abc import Sequence
from decimal import Decimal
from functools import partial
from typing import Any, NamedTuple

from rainstorm.connectors import Batch, ConnectorError

from ..address import quote
from ..catalog import Column, Table
from ..errors import ROW_TOO_LARGE, code_of
from ..session import Session, literal
from .column_types import MYSQL_TYPES, declaration_of, type_of
from .interim import ExactType, is_recoverable, try_alter
from .literals import plain_text
from .own_key import INTERIM, UNIQUE, UNSIZED, definition_of, long_key_columns, long_key_parts, own_key, sizes_of
from .row_id import row_id_columns
from .target import key_index

MARK = 'Created by RainStorm'
_COMMENT = f'COMMENT {literal(MARK)}'
# The server spells these as text in another way than the sink does, so an upsert would not find its row.
_RESPELLED = ('timestamp', 'time')
# The most characters for which InnoDB reserves less than for an unsized string.
_NARROW_MAX = 9
_NARROW = {'string': 'VARCHAR', 'binary': 'VARBINARY'}


class _Wanted(NamedTuple):
    """A column as the batch needs it."""

    type: str
    declaration: str
    old: Column | None
    is_changed: bool


def is_own(table: Table) -> bool:
    return table.comment == MARK


class Migration:
    """What a batch needs of a table of RainStorm's, which is None if it does not exist yet.

    `follows_parts`: earlier parts of the batch have been prepared, whose values are not in the table yet.

    Attributes:
        exact_types: For each column that `run` has left with an interim type.
    """

    def __init__(
        self, session: Session, table: Table | None, batch: Batch, key: Sequence[str], follows_parts: bool
    ) -> None:
        self._session, self._table, self._batch, self._key = session, table, batch, key
        self._name = session.address.name
        self._follows_parts = follows_parts
        self._stored = {column.name.lower(): column for column in table.columns} if table else {}
        self._marked = [c for c in table.columns if _COMMENT in definition_of(table, c.name)] if table else []
        self._columns: dict[str, _Wanted] = {}
        self._clauses: list[str] = []
        self._has_interim_key = table is not None and follows_parts and key_index(table, key) == INTERIM
        self.exact_types: dict[str, ExactType] = {}
        is_rekeyed = table is not None and bool(key) and key_index(table, key) is None
        if batch.rows or batch.replaces_columns or is_rekeyed:
            self._columns = self._wanted_columns()
            self._clauses = self._plan()

    @property
    def is_needed(self) -> bool:
        return bool(self._clauses)

    def run(self) -> None:
        sizes = None
        for width in range(_NARROW_MAX, -1, -1):
            try:
                return self._run()
            except Exception as error:
                if code_of(error) != ROW_TOO_LARGE or width == 0:
                    raise
            sizes = sizes or self._string_sizes()
            for name in (name for name, size in sizes.items() if size <= width):
                column = self._columns[name]
                self._columns[name] = column._replace(declaration=f'{_NARROW[column.type]}({width})', is_changed=True)
            self._clauses = self._plan()

    def _string_sizes(self) -> dict[str, int]:
        """For each column that may become narrow, the size of its longest value."""
        strings = {name: c for name, c in self._columns.items() if c.type in _NARROW and name not in self._key}
        sizes = {name: self._longest_new(name, c.type) for name, c in strings.items() if c.old is None}
        stored = {name: c.old for name, c in strings.items() if c.old and c.old in self._marked}
        if stored and not self._follows_parts:
            lengths = ', '.join(f'MAX(CHAR_LENGTH({quote(old.name)}))' for old in stored.values())
            [found] = self._session.run(f'SELECT {lengths} FROM {self._name}')
            for name, size in zip(stored, found):
                sizes[name] = max(int(size or 0), self._longest_new(name, strings[name].type))
        return sizes

    def _run(self) -> None:
        if self._table is None:
            # Keys that differ in case, accents or trailing spaces are different keys.
            collation = 'utf8mb4_nopad_bin' if self._session.is_mariadb else 'utf8mb4_0900_bin'
            options = f'ENGINE = InnoDB CHARSET = utf8mb4 COLLATE = {collation} {_COMMENT}'
            parts = ', '.join(clause.removeprefix('ADD ') for clause in self._clauses)
            self._session.run(f'CREATE TABLE IF NOT EXISTS {self._name} ({parts}) {options}')
            return
        if self._batch.truncates:
            return self._alter_for_copy()
        self._keep_digits()
        self._alter()

    def _alter(self) -> None:
        self._session.run(f'ALTER TABLE {self._name} {", ".join(self._clauses)}')

    def _keep_digits(self) -> None:
        """The text of a FLOAT has only six digits."""
        columns = self._columns.values()
        floats = [c.old for c in columns if c.is_changed and c.old and c.old.kind == 'float' and c.type in UNSIZED]
        if floats:
            clauses = [self._modify(column, 'DOUBLE', column.is_nullable) for column in floats]
            self._session.run(f'ALTER TABLE {self._name} {", ".join(clauses)}')

    def _alter_for_copy(self) -> None:
        """Readers see the old rows until the commit, so old values are removed only if no interim shape holds them."""
        self._keep_digits()
        if try_alter(self._session, self._clauses):
            return
        self._plan_interim()
        self._keep_digits()
        if not self._clauses or try_alter(self._session, self._clauses):
            return
        changed = [c.old for name, c in self._columns.items() if c.is_changed and name not in self.exact_types]
        if emptied := [f'{quote(old.name)} = NULL' for old in changed if old and old.is_nullable]:
            self._session.run(f'UPDATE {self._name} SET {", ".join(emptied)}')
            if try_alter(self._session, self._clauses):
                return
        self._refuse_orphans()
        self._session.run('SET SESSION foreign_key_checks = 0')  # nothing may cascade into a table that is hidden
        self._session.run(f'DELETE FROM {self._name}')
        self._session.run('SET SESSION foreign_key_checks = 1')
        self._alter()

    def _plan_interim(self) -> None:
        self._has_interim_key = True
        self._columns = self._wanted_columns()
        for name, (text, declaration, old, is_changed) in self._columns.items():
            given = self._batch.columns.get(name, 'null')
            if old and is_changed and is_recoverable(text, given) and type_of(old, given) not in _RESPELLED:
                definition = f'{declaration} {_COMMENT}' if old in self._marked else declaration
                self.exact_types[name] = ExactType(text, definition)
                self._columns[name] = self._wanted(name, given, holds_old_values=True)
        self._clauses = self._plan()

    def _refuse_orphans(self) -> None:
        database, table = literal(self._session.address.database), literal(self._session.address.table)
        children = self._session.run(
            'SELECT table_name FROM information_schema.referential_constraints '
            f'WHERE unique_constraint_schema = {database} AND referenced_table_name = {table}'
        )
        if children:
            problem = f'{self._name} must be emptied for its new key, but {quote(children[0][0])} refers to it'
            raise ConnectorError(f'{problem}; drop that foreign key, or delete the rows yourself')

    def _wanted_columns(self) -> dict[str, _Wanted]:
        types = {**self._batch.columns, **{name: self._batch.columns.get(name, 'null') for name in self._key}}
        # A new column without a type waits for its first value, unless the table would have no other.
        waits = self._table is not None or set(types.values()) != {'null'}
        return {
            name: self._wanted(name, given)
            for name, given in types.items()
            if given != 'null' or not waits or name in self._key or name.lower() in self._stored
        }

    def _wanted(self, name: str, given: str, holds_old_values: bool = False) -> _Wanted:
        old = self._stored.get(name.lower())
        before = None if old is None else type_of(old, given)
        is_renewed = self._batch.replaces_columns and old in self._marked and not holds_old_values
        values = [row.get(name) for row in self._batch.rows]
        if float in map(type, values):
            values = [value for value in values if value == value]  # NaN is written as null
        decision = MYSQL_TYPES.decide(
            None if is_renewed else before,
            given,
            values,
            is_own=not (name in self._key and before in _RESPELLED and not is_renewed),
            is_key=name in self._key,
            stored=None if old is None or self._follows_parts else partial(self._stored_values, old, before),
        )
        # The server converts no other type to JSON, and cannot index it.
        is_text = decision.type == 'json' and (decision.action == 'rewrite' or name in self._key)
        text = 'string' if is_text else decision.type
        if old is not None and text == before and not self._is_outgrown(name, old, text):
            return _Wanted(text, 'JSON' if old.kind == 'json' else old.declaration, old, is_changed=False)
        return _Wanted(text, declaration_of(text, given), old, is_changed=True)

    def _is_outgrown(self, name: str, old: Column, text: str) -> bool:
        if old.kind.upper() != _NARROW.get(text) or name in self._key or old not in self._marked:
            return False
        return self._longest_new(name, text) > int(old.declaration.partition('(')[2].partition(')')[0])

    def _longest_new(self, name: str, text: str) -> int:
        values = (row.get(name) for row in self._batch.rows)
        return max((_size(value, text == 'binary') for value in values if value is not None), default=0)

    def _stored_values(self, column: Column, text: str | None) -> list[Any]:
        """The extremes of numbers. Of strings, one shows that the column is in use, as the user's own always is."""
        name = quote(column.name)
        if text == 'string' and column not in self._marked:
            return ['']
        with self._session.patiently():
            if text == 'string':
                return ['' for _ in self._session.run(f'SELECT 1 FROM {self._name} WHERE {name} IS NOT NULL LIMIT 1')]
            [found] = self._session.run(f'SELECT MIN({name}), MAX({name}) FROM {self._name}')
        return [Decimal(value) for value in found if value is not None]

    def _plan(self) -> list[str]:
        """The clauses of ALTER TABLE."""
        old_key, drops = own_key(self._table) if self._table else ((), [])
        names = {name.lower() for name in self._columns}
        dropped = [c for c in self._marked if self._batch.replaces_columns and c.name.lower() not in names]
        key_parts = self._new_key(drops)
        if key_parts is None and not any(column.name in old_key for column in dropped):
            old_key, drops = (), []
        elif not self._key and 'DROP PRIMARY KEY' in drops:
            key_parts = row_id_columns(self._session)
        # Those that leave the key may be null again, and get their full size.
        freed = {name.lower() for name in old_key} - {name.lower() for name in self._key}
        clauses = [*drops, *(f'DROP COLUMN {quote(column.name)}' for column in dropped)]
        place = 'FIRST'
        for name, (text, declaration, old, is_changed) in self._columns.items():
            is_rekeyed = name.lower() in freed or (key_parts is not None and name in self._key)
            if name.lower() in freed and text in UNSIZED:
                declaration = declaration_of(text, text)
            is_respelled = self._batch.replaces_columns and old in self._marked and old is not None and old.name != name
            if old is None:
                where = f' {place}' if self._table and self._batch.replaces_columns else ''
                clauses.append(f'ADD {quote(name)} {declaration} {_COMMENT}{where}')
            elif is_changed or is_rekeyed or is_respelled:
                is_required = 'PRIMARY KEY (' in ''.join(key_parts or ()) and name in self._key
                is_nullable = (old.is_nullable or is_rekeyed) and not is_required
                clauses.append(self._modify(old, declaration, is_nullable, name if is_respelled else None))
            place = f'AFTER {quote(name)}'
        absent = [self._stored[name] for name in freed - names if self._stored[name] not in dropped]
        clauses += [self._modify(column, column.declaration, is_nullable=True) for column in absent]
        return clauses + [f'ADD {part}' for part in key_parts or ()]

    def _new_key(self, drops: list[str]) -> list[str] | None:
        """The definitions of the key, or None if the table keeps its own. This sizes the strings of the key."""
        table, key = self._table, self._key
        if not key:
            return None if table else row_id_columns(self._session)
        types = {name: self._columns[name].type for name in key}
        sizes = sizes_of(types)
        is_keyed = table is not None and key_index(table, key) is not None
        was_long = table is not None and is_keyed and bool(long_key_columns(table))
        has_null = any(row.get(name) is None for name in key for row in self._batch.rows)
        is_long = any(self._longest(name, is_keyed) > size for name, size in sizes.items())
        stored = [self._columns[name].old for name in key]
        needs_null = has_null and not all(old is None or old.is_nullable for old in stored)
        is_retyped = any(self._columns[name].is_changed for name in key)
        if is_keyed and not is_retyped and not needs_null and (was_long or not is_long):
            return None
        for name, size in sizes.items():
            sized = f'VARBINARY({size})' if types[name] == 'binary' else f'VARCHAR({size})'
            unsized = declaration_of(types[name], types[name])
            self._columns[name] = self._columns[name]._replace(declaration=unsized if is_long or was_long else sized)
        has_other = table is not None and 'PRIMARY' in table.unique and 'DROP PRIMARY KEY' not in drops
        row_id = [] if has_other else row_id_columns(self._session)
        listed = ', '.join(map(quote, key))
        if sizes and (is_long or was_long):
            return [*row_id, *long_key_parts(types)]
        if self._has_interim_key:
            return [*row_id, f'INDEX {INTERIM} ({listed})']
        may_be_null = has_null or (is_keyed and 'DROP PRIMARY KEY' not in drops)
        return [*row_id, f'UNIQUE {UNIQUE} ({listed})'] if may_be_null or has_other else [f'PRIMARY KEY ({listed})']

    def _longest(self, name: str, is_keyed: bool) -> int:
        """The size of the longest value of a key column, with those that are stored if another one changes its type."""
        is_binary = self._columns[name].type == 'binary'
        longest = self._longest_new(name, self._columns[name].type)
        old = self._columns[name].old
        if old is None or not is_keyed or not any(self._columns[other].is_changed for other in self._key):
            return longest
        length = 'LENGTH' if is_binary else 'CHAR_LENGTH'
        with self._session.patiently():
            stored = self._session.value(f'SELECT MAX({length}({quote(old.name)})) FROM {self._name}')
        return max(longest, int(stored or 0))

    def _modify(self, column: Column, declaration: str, is_nullable: bool, new_name: str | None = None) -> str:
        comment = f' {_COMMENT}' if column in self._marked else ''
        names = f'{quote(column.name)} {quote(new_name or column.name)}'
        return f'CHANGE {names} {declaration} {"NULL" if is_nullable else "NOT NULL"}{comment}'


def _size(value: Any, is_binary: bool) -> int:
    if isinstance(value, bytes):
        return len(value)
    text = value if type(value) is str else plain_text(value)
    return len(text.encode(errors='replace') if is_binary else text)
