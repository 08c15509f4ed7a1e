"""Remembers DuckDB's answers to the compiler, which tests ask again for each variant and restart of a query.

The package's own code always runs, so mocks take effect. Statements that read or write rows are never cached.
"""

from weakref import WeakKeyDictionary

from rainstorm.sql.duckdb.database import Database

from .database_pool import is_pooled

# The answer depends only on the statement.
PARSING = ('SELECT json_serialize_sql(', 'SELECT json_deserialize_sql(')
# It also depends on the tables and settings, and so on the connection's earlier statements other than queries.
BINDING = ('SELECT column_name, column_type FROM (DESCRIBE ', 'EXPLAIN (SQL) ', 'SELECT (typeof(')
ANSWERS_MAX = 20_000

_run = Database._rows
_answers = {}
_histories = WeakKeyDictionary()  # by connection, a hash of its statements, or None once it has used a file


def install():
    Database._rows = _cached_rows


def _cached_rows(database, sql):
    if not is_pooled(database):
        return _run(database, sql)
    if sql.startswith(PARSING):
        return _answer(database, sql, history=None)
    connection = database._statements
    history = _histories.get(connection, 0)
    if history is None or database._callbacks or '/proc/self/fd/' in sql:
        _histories[connection] = None
    elif sql.startswith(BINDING):
        return _answer(database, sql, history)
    elif not sql.startswith('SELECT '):
        _histories[connection] = hash((history, sql))
    return _run(database, sql)


def _answer(database, sql, history):
    if len(_answers) >= ANSWERS_MAX:
        _answers.clear()
    if (history, sql) not in _answers:
        _answers[history, sql] = _run(database, sql)
    return list(_answers[history, sql])
