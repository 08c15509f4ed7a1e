"""How many rows of a store are exported at once."""

import random
import unittest

from rainstorm.sql.parts.range_length import BLOCK_ROWS_MAX, GROWTH, RANGE_BYTES, RangeLength


def accepted_ranges(runs, has_fixed_size):
    """Exports `runs` of a number of rows, their width, and the number of tasks that share them evenly."""
    length, start, ranges = RangeLength(has_fixed_size), 0, []
    total = sum(rows for rows, _, _ in runs)
    while start < total:
        end, first, blocks = start + length.rows, 0, {}
        for rows, width, tasks in runs:
            taken = max(0, min(end, first + rows) - max(start, first))
            first += rows
            for task in range(min(tasks, taken)):
                count = len(range(task, taken, tasks))
                known = blocks.get(task, (0, 0))
                blocks[task] = known[0] + count, known[1] + count * width
        if length.accepts(list(blocks.values()), total - start):
            ranges.append(list(blocks.values()))
            start = end
    return ranges


class Ranges(unittest.TestCase):
    def test_narrow_rows_for_five_tasks_leave_in_few_ranges(self):
        self.assertEqual(len(accepted_ranges([(1_000_000, 12, 5)], has_fixed_size=True)), 5)

    def test_every_block_fits_a_message_although_skew_and_width_change(self):
        for seed in range(200):
            rng = random.Random(seed)
            runs = [(rng.randint(1, 400_000), rng.choice([8, 8, 900]), rng.choice([1, 2, 9])) for _ in range(4)]
            ranges = accepted_ranges(runs, rng.random() < 0.5)
            counts = [count for blocks in ranges for count, _ in blocks]
            self.assertEqual(sum(counts), sum(rows for rows, _, _ in runs))
            self.assertLessEqual(max(counts), BLOCK_ROWS_MAX)
            self.assertLessEqual(max(sum(size for _, size in blocks) for blocks in ranges), GROWTH * RANGE_BYTES)

    def test_a_single_row_leaves_whatever_its_size(self):
        self.assertEqual(len(accepted_ranges([(3, 5 * RANGE_BYTES, 1)], has_fixed_size=False)), 3)
