"""The one-step job behind `rainstorm sql` and NAME.sql: `rainstorm_sql.py (--file PATH | --text) [OPTIONS] [QUERY]`.

OPTIONS is a JSON object with keyword arguments of `rainstorm.sql`. Its `params` are spelled as for --param.
"""

from __future__ import annotations

import json
import os
import sys

from rainstorm import Stream, run, sql  # noqa: F401 (first, because `sql` imports the compiler as one bundle)
from rainstorm._bytecode import kept_bytecode
from rainstorm._exit import skip_teardown
from rainstorm.graph.nodes import GraphError
from rainstorm.graph.query import OPTIONS
from rainstorm.sql.declaring import LibraryError, Place, SqlError, outline_of

with kept_bytecode():
    from rainstorm.api.script import declare_script
    from rainstorm.graph.query_files import QueryFile

# The engine shows the message of these exit codes as it is (src/operator/command/query.ts).
INVALID = 65
UNAVAILABLE = 69
# Lists the variables whose values are stored with the job. Any other may hold a secret.
DECLARED_VARIABLES = 'RAINSTORM_SQL_VARIABLES'
# Has the arguments under --spark, where the command line is that of the driver.
SPARK_QUERY = 'RAINSTORM_SPARK_QUERY'


def _read(path: str) -> str:
    try:
        with open(path, encoding='utf-8-sig') as file:
            return file.read()
    except FileNotFoundError:
        raise SqlError(f'the file {path} is missing; restore it and run the same command again') from None
    except UnicodeDecodeError as error:
        before = error.object[: error.start].decode()
        position = QueryFile(path).position_of(Place(before, len(before)))
        raise SqlError(f'byte {error.start} is not valid UTF-8; save the file as UTF-8 ({position})') from None


def _stream(words: list[str]) -> Stream | None:
    query, rest = (_read(words[1]), words[2:]) if words[0] == '--file' else (words[-1], words[1:-1])
    try:
        options = dict(json.loads(rest[0])) if rest else {}
    except (ValueError, TypeError):
        raise SqlError('the argument of a query must be a JSON object, such as {"follow": true}') from None
    names = os.environ.get(DECLARED_VARIABLES, '').split()
    variables = {name: os.environ[name] for name in names if name in os.environ}
    file = QueryFile(words[1]) if words[0] == '--file' else None
    if arguments := options.pop('params', None):
        from rainstorm.api.query_parameters import bound_to_arguments

        binding = bound_to_arguments(query, arguments, file)
        query = binding.text
        file = QueryFile(file.path, binding=binding) if file else None
    folder = os.path.dirname(os.path.abspath(file.path)) if file else None
    stream = declare_script(query, variables, options, folder, file)
    if not outline_of(query).loads:
        skip_teardown()
    return stream


if __name__ == '__main__':
    OPTIONS.update(
        follow='--follow', types='--types', keys='--key', changes='--changes', emit='--emit', time_zone='--time-zone'
    )
    OPTIONS['refresh'] = '--refresh'
    try:
        stream = _stream(json.loads(os.environ[SPARK_QUERY]) if SPARK_QUERY in os.environ else sys.argv[1:])
    except (SqlError, GraphError) as error:
        if SPARK_QUERY in os.environ:
            from rainstorm.spark.error_view import print_error

            print_error(f'cannot run the query on Spark: {error}')
        else:
            print(error, file=sys.stderr)
        sys.exit(UNAVAILABLE if isinstance(error.__context__ or error, LibraryError) else INVALID)
    start = run if stream is None else stream.run
    start()  # nothing may follow, or the engine keeps the process for the code after run()
