"""Runs scripts one after another in this process, so that their libraries are imported once.

Each line of input is a JSON list of a script's path and its arguments. The answer has what the script printed.
"""

import contextlib
import io
import json
import os
import runpy
import sys
import traceback


class NoPandas:
    """Hides pandas. PyArrow imports it if it can, which takes longer than most of the scripts."""

    def find_spec(self, name, *_):
        if name == 'pandas':
            raise ModuleNotFoundError(name, name=name)


def output_of(arguments):
    folder, search_path = os.getcwd(), sys.path[:]
    sys.argv = arguments
    sys.path[0] = os.path.dirname(arguments[0])
    try:
        with contextlib.redirect_stdout(io.StringIO()) as output:
            runpy.run_path(arguments[0], run_name='__main__')
        return output.getvalue()
    finally:
        os.chdir(folder)
        sys.path[:] = search_path
        # The next script must find neither the settings nor the cached files of this one.
        if duckdb := sys.modules.get('duckdb'):
            duckdb.default_connection().close()


def main():
    sys.meta_path.insert(0, NoPandas())
    # DuckDB prints a progress bar during a slow query, which must not get among the answers.
    answers = os.fdopen(os.dup(1), 'w')
    os.dup2(2, 1)
    for line in sys.stdin:
        try:
            answer = {'result': output_of(json.loads(line))}
        except (Exception, SystemExit):
            answer = {'error': traceback.format_exc()}
        print(json.dumps(answer), file=answers, flush=True)


main()
