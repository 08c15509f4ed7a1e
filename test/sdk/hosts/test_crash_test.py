"""Finding the steps that read the clock or random numbers. test/cli/crash-test.job.ts runs the whole command."""

import io
import json
import logging
import random
import sys
import tempfile
import unittest
import uuid
from datetime import date, datetime
from pathlib import Path
from time import time as now

import rainstorm
from harness import graph_of
from rainstorm.hosts.crash_test import CallFinder


def calls_of(*functions):
    stream = rainstorm.lines()
    for fn in functions:
        stream.transform(fn)
    with tempfile.TemporaryDirectory() as folder:
        CallFinder(graph_of(stream), folder)
        try:
            stream.test('a', 'b')
        finally:
            sys.setprofile(None)
        notes = map(json.loads, Path(folder, 'calls.jsonl').read_text().splitlines())
        return [(note['step'], note['kind'], note['name']) for note in notes]


class Calls(unittest.TestCase):
    def test_each_call_is_found_once_in_its_step_whatever_it_was_imported_as(self):
        def helper():
            return datetime.now()

        logger = logging.Logger('test')
        logger.addHandler(logging.StreamHandler(io.StringIO()))
        found = calls_of(
            lambda line: logger.warning(line) or line,
            lambda line: now(),
            lambda line: helper(),
            lambda line: date.today(),
            lambda line: random.choice('ab'),  # unseeded: the call that is to be reported
            lambda line: uuid.uuid4(),
        )
        clocks = [(1, 'clock', 'time.time'), (2, 'clock', 'datetime.now'), (3, 'clock', 'date.today')]
        self.assertEqual(found, [*clocks, (4, 'randomness', 'random.choice'), (5, 'randomness', 'uuid.uuid4')])


if __name__ == '__main__':
    unittest.main()
