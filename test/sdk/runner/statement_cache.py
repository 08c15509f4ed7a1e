"""Remembers DuckDB's answers to the compiler, which tests ask again for each variant and restart of a query.

The package's own code always runs, so mocks take effect. Only `scratch_database` is cached, never a running query.

1. An answer depends on the statement, the settings, the tables and files that it names, and all other earlier writes.
2. A setting or an empty table that DuckDB has accepted before is deferred until a statement needs it.
3. Errors are never cached. Nothing is once a connection has rows or functions that no statement shows.
"""

import re

from rainstorm.sql.duckdb import scratch
from rainstorm.sql.duckdb.database import Database
from rainstorm.sql.duckdb.errors import DuckError

from .database_pool import is_pooled

# The answer depends only on the statement.
PARSING = ('SELECT json_serialize_sql(', 'SELECT json_deserialize_sql(')
BINDING = ('SELECT column_name, column_type FROM (DESCRIBE ', 'EXPLAIN (SQL) ', 'SELECT (typeof(')
VOLATILE = re.compile(r'now\(|today\(|current_|localtime|random|uuid\w*\(|nextval|duckdb_')
EMPTY_TABLE = re.compile(r'CREATE OR REPLACE TABLE "?(\w+)"? \(')
SETTING = re.compile(r'SET (\w+) = ')
ANSWERS_MAX = 20_000

_answers = {}


def install():
    scratch.Database = CachingDatabase


def _remembered(key, ask):
    if len(_answers) >= ANSWERS_MAX:
        _answers.clear()
    if key not in _answers:
        _answers[key] = ask()
    return list(_answers[key])


class Session:
    """What one borrower has done."""

    def __init__(self):
        self.settings, self.tables = {}, {}  # statements by name
        self.deferred = {}  # those of them that DuckDB has yet to run
        self.writes = 0  # a hash of all other statements that are not queries
        self.is_cached = True
        self.needs_clearing = False


class CachingDatabase(Database):
    session = None

    def connect(self, time_zone=None):
        self.session = Session() if is_pooled(self) else None
        return super().connect(time_zone)

    def clear(self):
        session, self.session = self.session, None
        if session is None or session.needs_clearing or self._callbacks:
            return super().clear()
        for file in self._files:
            file.write()
        return True

    def load_columns(self, *arguments):
        if self.session:
            self.session.is_cached = False
        super().load_columns(*arguments)

    def _rows(self, sql):
        session = self.session
        if session is None:
            return super()._rows(sql)
        if sql.startswith(PARSING):
            return _remembered(sql, lambda: self._ask(sql, session.settings))
        if self._callbacks or not session.is_cached:
            return self._write(sql)
        if setting := SETTING.match(sql):
            return self._define(session.settings, setting[0], sql)
        # After another write, a view or a macro may depend on a table that a query does not name.
        if not session.writes and (table := EMPTY_TABLE.match(sql)):
            return self._define(session.tables, table[1].lower(), sql)
        text = sql.lower()
        if not sql.startswith(BINDING) and VOLATILE.search(text):
            session.is_cached = False
        if not (session.is_cached and sql.startswith(('SELECT ', *BINDING))):
            return self._write(sql)
        named = [name for name in session.tables if name in text]
        return _remembered(self._key(sql, named), lambda: self._ask(sql, [*session.settings, *named]))

    def _key(self, sql, tables):
        session = self.session
        files = [hash(file.read()) for file in self._files if f"'{file.path}'" in sql] if "'/" in sql else ()
        return sql, session.writes, *session.settings.values(), *map(session.tables.get, tables), *files

    def _define(self, definitions, name, sql):
        is_known = sql in _answers
        rows = _remembered(sql, lambda: self._apply(sql))
        definitions[name] = sql
        self.session.deferred.pop(name, None)
        if is_known:
            self.session.deferred[name] = sql
        return rows

    def _write(self, sql):
        session = self.session
        session.writes = hash(self._key(sql, session.tables))
        self._catch_up(list(session.deferred))
        return self._apply(sql)

    def _ask(self, sql, needed):
        self._catch_up(needed)
        try:
            return super()._rows(sql)
        except DuckError:
            if not self.session.deferred:
                raise
        return self._ask(sql, list(self.session.deferred))  # a message may suggest any table

    def _catch_up(self, names):
        for name in names:
            if sql := self.session.deferred.pop(name, None):
                self._apply(sql)

    def _apply(self, sql):
        self.session.needs_clearing |= sql != self._calendar
        return super()._rows(sql)
