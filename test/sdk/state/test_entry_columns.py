"""Waiting records load from the changelog as they were, although it stores them by column."""

import pickletools
import unittest
from decimal import Decimal
from typing import Any

from rainstorm._rows import row_of, surplus_row
from rainstorm.state.codec import Codec

RECORDS: dict[str, Any] = {
    'text': str,
    'lines': lambda n: f'{n}\n{n}',
    'constant': lambda n: '',
    'rows': lambda n: row_of(('a', 'b', 'c'), (str(n), 'same', n)),
    'short rows': lambda n: surplus_row(('a', 'b'), (str(n), None), -1),
    'dictionaries': lambda n: {f'f{place}': [n, place] for place in range(2)},
    'tuples': lambda n: (str(n), Decimal(n)),
    'mixed': lambda n: (str(n), n, None, (), 1.0)[n % 5],
}


def logged(entries: dict[Any, Any]) -> tuple[bytes, dict[Any, Any]]:
    data = Codec().encode_logged({'join': ('signature', {'waiting': (dict(entries), ['gone'])})})
    values, gone = Codec().decode(data)['join'][1]['waiting']
    assert gone == ['gone']
    return data, values


class EntryColumns(unittest.TestCase):
    def test_entries_keep_their_values_types_and_order(self) -> None:
        for name, make in RECORDS.items():
            for kind in tuple, list:
                with self.subTest(name, kind=kind):
                    entries = {(n, 0, str(n)): kind((n, 0, str(n), f'k{n}', make(n))) for n in range(100, 0, -1)}
                    self.assertEqual(repr(logged(entries)[1]), repr(entries))

    def test_entries_of_other_shapes_stay_as_they_are(self) -> None:
        by_number = {n: (n, 0, 0, 'key') for n in range(100)}
        uneven = {(n, 0, 0): (n, 0, 0, *range(n % 2)) for n in range(100)}
        for entries in by_number, uneven:
            self.assertEqual(logged(entries)[1], entries)

    def test_the_pickle_has_columns_and_needs_only_row_of_from_the_package(self) -> None:
        data, _ = logged({(n, 0, 0): (n, 0, 0, None, RECORDS['rows'](n)) for n in range(100)})
        [stored] = [value for _, value, _ in pickletools.genops(data) if isinstance(value, bytes)]
        texts = [value for _, value, _ in pickletools.genops(stored) if isinstance(value, str)]
        self.assertIn('\n'.join(map(str, range(100))), texts)
        self.assertEqual([text for text in texts if text.startswith('rainstorm')], ['rainstorm._rows'])


if __name__ == '__main__':
    unittest.main()
