"""A process reads exactly the records of a range, or fails, and combines as many ranges as its memory allows."""

from __future__ import annotations

import os
import tempfile
import unittest
import zlib
from base64 import b64encode
from pathlib import Path

from rainstorm._errors import SourceChangedError
from rainstorm.hosts.combining import Combination
from rainstorm.hosts.local_ranges import LocalRanges
from rainstorm.runtime.query.plain_csv import plain_csv

HEADER = b'id,name\n'
LINES = b'1,a\n\n2,b\n3,c\n'


class Reading(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.path = Path(folder.name, 'in.csv')
        self.path.write_bytes(HEADER + LINES + b'4,d\n')
        os.utime(self.path, (1000.25, 1000.25))
        found = self.path.stat()
        self.place = {
            'path': str(self.path),
            'spans': [[len(HEADER), len(LINES)]],
            'count': 4,
            'crc': zlib.crc32(LINES),
            'identity': {'size': found.st_size, 'modifiedMs': 1_000_250, 'inode': found.st_ino},
        }

    def read(self) -> bytes:
        return LocalRanges().read(self.place, 4)

    def test_the_parts_of_a_range_add_up_to_it(self) -> None:
        ranges = LocalRanges()
        parts = [ranges.read({**self.place, 'skip': skip}, count) for skip, count in ((0, 1), (1, 1), (2, 2))]
        self.assertEqual(parts, [b'1,a\n', b'\n', b'2,b\n3,c\n'])
        self.assertEqual(self.read(), LINES)

    def test_a_row_group_is_made_of_its_chunks_and_names_the_wanted_rows(self) -> None:
        group = {'header': {'skip': 0, 'until': 4, 'rows': 4}, 'footer': b64encode(b'footer').decode()}
        place = {**self.place, **group, 'spans': [[8, 3], [0, 2]], 'crc': zlib.crc32(b'1,aid'), 'skip': 1}
        header = b'{"skip": 1, "until": 3, "rows": 4}'
        os.utime(self.path)  # so that the checksum decides
        expected = bytes([len(header), 0, 0, 0]) + header + b'PAR11,aidfooterPAR1'
        self.assertEqual(LocalRanges().read(place, 2), expected)
        self.path.write_bytes(HEADER.upper() + LINES)
        with self.assertRaisesRegex(SourceChangedError, 'it was modified'):
            LocalRanges().read(place, 2)

    def test_a_file_may_grow_or_be_replaced_by_a_copy(self) -> None:
        self.path.write_bytes(HEADER + LINES + b'4,d\n5,e\n')
        self.assertEqual(self.read(), LINES)
        copy = self.path.with_name('copy')
        copy.write_bytes(HEADER + LINES)
        copy.replace(self.path)
        self.assertEqual(self.read(), LINES)

    def test_a_rotated_file_is_found(self) -> None:
        self.path.rename(self.path.with_name('in.csv.1'))
        self.path.write_bytes(HEADER + LINES.upper())
        self.assertEqual(self.read(), LINES)

    def test_other_bytes_are_refused(self) -> None:
        for content in (HEADER + LINES.upper() + b'4,d\n', HEADER + LINES[:-1]):
            self.path.write_bytes(content)
            with self.assertRaisesRegex(SourceChangedError, 'it was modified'):
                self.read()
        self.path.unlink()
        with self.assertRaisesRegex(SourceChangedError, 'it was deleted'):
            self.read()


class Using(unittest.TestCase):
    def test_an_answer_has_as_many_ranges_as_the_memory_allows(self) -> None:
        def mebibytes(memory: int, is_range: bool) -> int:
            combination = Combination(is_allowed=True, memory=memory << 20)
            combination.add(1 << 20)
            combination.answered(1, result_bytes=0)
            return next(size for size in range(1, 1000) if not combination.add(1 << 20, is_range))

        self.assertEqual([mebibytes(memory, True) for memory in (1, 256, 4096)], [8, 32, 64])
        self.assertEqual(mebibytes(4096, False), 28)

    def test_the_initials_of_its_lines_find_the_same_rows_as_a_search(self) -> None:
        layout = {'delimiter': ';', 'names': ['a', 'b'], 'repeated': ['id', 'name']}
        odd_lines = (b'', b' ;', b';', b';x', b'id;name', b'"id";"name"', b'it;x', b'\xef\xbb\xbf1;x', b'2;x')
        for line in odd_lines:
            data = b'1;x\n%b\n3;x\n' % line
            initials = bytes({each[0] for each in data.splitlines(keepends=True)})
            self.assertEqual(plain_csv(data, layout, initials), plain_csv(data, layout), line)


if __name__ == '__main__':
    unittest.main()
