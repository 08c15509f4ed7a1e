"""Python's own SQLite as an independent client. Each line of input has a path and SQL, and gets a new connection."""

from __future__ import annotations

import json
import sqlite3
import sys
from contextlib import closing


def run(path: str, sql: str) -> list[str]:
    with closing(sqlite3.connect(path, timeout=60)) as database:
        if not sql.startswith(('SELECT', 'PRAGMA')):
            database.executescript(sql)
            return []
        lines = []
        for row in database.execute(sql):
            text = '|'.join('NULL' if value is None else str(value) for value in row)
            lines.extend(text.split('\n'))
        return lines


for line in sys.stdin.buffer:
    try:
        answer = json.dumps({'result': run(*json.loads(line))})
    except sqlite3.Error as error:
        answer = json.dumps({'error': f'{type(error).__name__}: {error}'})
    print(answer, flush=True)
