"""Every aggregation in every kind of window equals DuckDB. `npm run soak -- aggregations` adds tasks and kills."""

import tempfile
import unittest
from pathlib import Path

import rainstorm
from against_duckdb import FIELDS, WINDOWS, compare, data, load


class Aggregations(unittest.TestCase):
    def test_each_window_has_the_results_of_duckdb(self):
        header, *lines = data(seed=1).splitlines()
        sample = [header, *lines[::12]]  # it still spans a year
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, 'in.csv')
            path.write_text('\n'.join(sample))
            load(path)
        for window, (options, _) in WINDOWS.items():
            with self.subTest(window):
                names = {'rows': rainstorm.csv().timed('t', late='1d'), 'agg': rainstorm.agg}
                stream = eval(f"rows.aggregate({FIELDS}, key='k', {options})", names)
                compare(window, stream.test(*sample))


if __name__ == '__main__':
    unittest.main()
