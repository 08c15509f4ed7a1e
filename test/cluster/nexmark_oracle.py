"""nexmark_oracle.py ORACLE: runs that script for each JSON list of arguments on stdin, so that DuckDB loads once."""

import io
import json
import runpy
import sys
from contextlib import redirect_stderr, redirect_stdout

main = runpy.run_path(sys.argv[1])['main']
for line in sys.stdin:
    with redirect_stdout(io.StringIO()) as report, redirect_stderr(report):
        main(json.loads(line))
    print(json.dumps(report.getvalue()), flush=True)
