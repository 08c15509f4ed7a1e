"""Tables with the single column `json`, whose rows are scalars, arrays, or objects whose keys are data."""

from __future__ import annotations

import json

from ...duckdb.scratch import scratch_database
from ...duckdb.syntax import Syntax, walk
from ...script.script import read_script
from .maps import is_large_map, keys_of


def as_column(lines: bytes) -> bytes:
    """Rows for some lines, each of which is one JSON value."""
    return b''.join(b'{"json":%b}\n' % line for line in lines.split(b'\n') if line)


def are_maps(sample: bytes, sql: str) -> bool:
    """Whether the lines have too many keys for columns. Those that the query names as columns are columns anyway."""
    try:
        objects = json.loads(b'[%b]' % sample.strip().replace(b'\n', b','))
    except (ValueError, RecursionError):
        return False  # the lines fail when the job reads them
    if not all(isinstance(value, dict) for value in objects) or not is_large_map(objects):
        return False
    with scratch_database() as database:
        nodes = list(walk(read_script(Syntax(database), sql).node))
    named: set[str] = set()
    for node in nodes:
        named.update(map(str.lower, node.get('column_names', ())))
        named.update(map(str.lower, node.get('using_columns', ())))
    named.discard('json')  # the column of a table of maps
    return named.isdisjoint(key.lower() for key in keys_of(objects))
