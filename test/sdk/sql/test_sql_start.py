"""How a query starts quickly: instances opened ahead, the extracted library, and inference in few statements."""

from __future__ import annotations

import json
import os
import sys
import tempfile
import unittest
from contextlib import closing
from unittest import mock

from rainstorm.sql.api import CSV_OBJECTS, JSON_LINES, LIBRARY_VERSION, LibraryError, infer_columns
from rainstorm.sql.duckdb import instances
from rainstorm.sql.duckdb.database import Database
from rainstorm.sql.duckdb.locate import find_library
from runner.database_pool import fresh_instances


@fresh_instances()
class Start(unittest.TestCase):
    def test_each_instance_is_used_once_and_takes_its_own_settings(self) -> None:
        instances.open_ahead()
        for threads in range(1, 6):
            with closing(Database(threads)) as database:
                database.run('CREATE TABLE only_once (n INT)')
                self.assertEqual(database.value("SELECT current_setting('threads')::BIGINT"), threads)

    def test_a_library_that_cannot_be_loaded_fails_its_first_user(self) -> None:
        with mock.patch.object(instances, 'load_library', side_effect=LibraryError('no library')):
            instances.open_ahead()
            with self.assertRaisesRegex(LibraryError, 'no library'):
                Database()

    def test_the_program_is_started_only_if_the_library_is_not_complete(self) -> None:
        command = [sys.executable, '-S', '-c', 'print("extracted again")']
        with tempfile.NamedTemporaryFile() as file:
            os.write(file.fileno(), b'four')
            os.chmod(file.name, 0o700)
            for path, size, expected in [
                (file.name, 4, file.name),
                (file.name, 5, 'extracted again'),
                (f'{file.name}.missing', 4, 'extracted again'),
            ]:
                engine = {'RAINSTORM_EXTRACT_DUCKDB': json.dumps({'command': command, 'extracted': [path, size]})}
                with mock.patch.dict(os.environ, engine, RAINSTORM_DUCKDB=''):
                    self.assertEqual(find_library(LIBRARY_VERSION), expected)

    def test_columns_that_are_inferred_together_keep_their_own_types_and_doubts(self) -> None:
        row = {'day': '2026-03-01', 'no_day': '2026-13-45', 'blank': '', 'city': 'Tromsø', 'at': '2026-03-01 10:00:00'}
        for written in ('1 Mar 2026', '1 März 2026'):
            types, doubts = infer_columns(json.dumps({**row, 'written': written}).encode() + b'\n', JSON_LINES)
            self.assertEqual(list(types.values()), ['date', 'string', 'string', 'string', 'timestamp', 'string'])
            self.assertEqual(doubts, {'no_day': '2026-13-45', 'blank': '', 'written': written})

    def test_every_row_of_a_sample_counts_for_its_types_unless_it_is_malformed(self) -> None:
        first = b'{"code": "1", "size": "2", "day": "", "count": "3"}\n' * 300
        last = b'{"code": "x", "size": "2.5", "day": "2026-03-01", "count": "NA"}\n'
        expected = {'code': 'string', 'size': 'double', 'day': 'date', 'count': 'int64'}
        malformed = (b'{"count": "x"', b'null', b'[1]', b'{}, {"count": "x"}', b'{"count": "x", "count": "y"}')
        for line in (b'', *malformed, b'{"count": "\xff"}', b'{"count": "\\ud800"}'):
            self.assertEqual(infer_columns(first + line + b'\n' + last, CSV_OBJECTS)[0], expected, line)


if __name__ == '__main__':
    unittest.main()
