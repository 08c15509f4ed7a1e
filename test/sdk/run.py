"""Runs one test module as `npm test` does. Further arguments are those of unittest.

    python3 test/sdk/run.py test/sdk/sql/test_sql_joins.py -k outer

With `--worker` instead, it serves the requests of python-workers.ts.
"""

import sys
import warnings
from pathlib import Path


def main(arguments):
    if not arguments:
        sys.exit(__doc__)
    warnings.simplefilter('error')
    sys.dont_write_bytecode = False
    sys.path.insert(0, str(Path(__file__).resolve().parents[2] / 'operators'))
    from runner import modules, worker

    modules.prepare()
    if arguments == ['--worker']:
        worker.serve()
    else:
        modules.run_and_exit(arguments[0], arguments[1:])


if __name__ == '__main__':
    main(sys.argv[1:])
