"""A running process takes new memory limits from the engine."""

import json
import random
import unittest
from contextlib import closing

from fake_engine import FakeEngine
from rainstorm.sql.duckdb.database import Database
from rainstorm.sql.duckdb.errors import DuckError

SCRIPT = """
import rainstorm
rainstorm.jsonl('in').unique('k').to('out')
"""
MIB = 1 << 20
# One value of 64 MB, which DuckDB cannot spill.
LARGE = 'SELECT length(list(n))::BIGINT FROM range(8000000) t(n)'


class MemoryLimits(unittest.TestCase):
    def test_keys_spill_once_the_limit_falls(self):
        engine = FakeEngine(SCRIPT, {'in': ''}, 1, random.Random(0), [1 << 40])
        engine.fault_rate = 0
        [[task]] = engine.parts.values()

        def has_spilled_after(keys):
            lines = ''.join(f'{json.dumps({"k": key})}\n' for key in keys)
            task.process.ask({'kind': 'batch', 'records': len(keys)}, lines.encode())
            return task.process.worker.store.has_spilled()

        self.assertFalse(has_spilled_after(range(500)))
        task.process.ask({'kind': 'memory', 'memory': 1000})
        self.assertTrue(has_spilled_after(range(500, 510)))

    def test_a_statement_may_exceed_the_limit_up_to_the_ceiling(self):
        with closing(Database(memory_limit=1024 * MIB)) as database:
            database.limit_memory(32 * MIB, 1024 * MIB, 'unused')
            self.assertEqual(database.value(LARGE), 8_000_000)
            database.limit_memory(32 * MIB, 48 * MIB, 'Use a larger node.')
            with self.assertRaises(DuckError) as raised:
                database.value(LARGE)
            self.assertEqual(raised.exception.remedy, 'Use a larger node.')
