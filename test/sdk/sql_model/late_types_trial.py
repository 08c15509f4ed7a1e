"""Runs a query in several tasks over whole numbers, among which a fraction or a huge number comes after the sample."""

import json
import random
from contextlib import closing

from rainstorm._errors import NarrowTypesError
from rainstorm.sql.duckdb.database import Database
from sql_model.job import MARKER
from sql_model.shared_query import SharedQuery

# With exchanges, with a common key, and without any key.
QUERIES = (
    'SELECT b.v AS region, {f} FROM {a} a JOIN {b} b USING (k) GROUP BY 1',
    'SELECT n, {f} FROM (SELECT k, count(*) AS n, max(v) AS v FROM {a} GROUP BY k) a GROUP BY n',
    'SELECT k, {f} FROM {a} a GROUP BY k',
    'SELECT {f} FROM {a} a',
)
CALLS = ('sum(a.v) AS s', 'max(a.v) AS s')
LATE_VALUES = (10.25, 19.75, 2.0**70)
KEYS = 6


class LateTypesTrial:
    def __init__(self, seed: int) -> None:
        self.seed = seed
        self.rng = rng = random.Random(seed)
        self.sql = QUERIES[seed % len(QUERIES)].replace('{f}', rng.choice(CALLS))
        early = [{'k': rng.randrange(KEYS), 'v': rng.randrange(9)} for _ in range(12)]
        late = [{'k': rng.randrange(KEYS), 'v': rng.choice(LATE_VALUES)}]
        self.batches = [('b', [{'k': k, 'v': k % 2} for k in range(KEYS)])] if '{b}' in self.sql else []
        self.batches += [('a', early[:6]), ('a', late), ('a', early[6:])]
        self.readers = 0 if seed % 5 == 4 else rng.choice([1, 2, 3])

    def results(self) -> list[tuple[float, ...]]:
        """As the engine does, it starts over if a task asks for wider types."""
        try:
            return self._run(dict(reversed(self.batches[:-2])))
        except NarrowTypesError:
            return self._run(self._tables())

    def _run(self, samples: dict[str, list[dict[str, float]]]) -> list[tuple[float, ...]]:
        sql = '/*+ EXCHANGE */ ' + self.sql.format(a="source('a')", b="source('b')")
        with SharedQuery(sql, self.rng.choice([2, 3]), self.readers, self.seed, samples) as query:
            for table, rows in self.batches:
                query.send(table, *rows)
            for table in samples:
                query.job.send(table, {**MARKER, 'ended': True})
            return sorted(tuple(map(float, row)) for row in query.rows())

    def _tables(self) -> dict[str, list[dict[str, float]]]:
        tables: dict[str, list[dict[str, float]]] = {}
        for table, rows in self.batches:
            tables.setdefault(table, []).extend(rows)
        return tables

    def batch_answer(self) -> list[tuple[float, ...]]:
        with closing(Database(threads=1)) as database:
            for table, rows in self._tables().items():
                listed = f"""from_json('{json.dumps(rows)}', '[{{"k": "BIGINT", "v": "DOUBLE"}}]')"""
                database.run(f'CREATE TABLE {table} AS SELECT unnest({listed}, recursive := true)')
            rows = database.rows(f'SELECT COLUMNS(*)::VARCHAR FROM ({self.sql.format(a="a", b="b")})')
            return sorted(tuple(map(float, row)) for row in rows)
