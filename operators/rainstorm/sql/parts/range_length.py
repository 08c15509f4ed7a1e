"""Decides how many rows of a store are exported at once.

Each *range* of rows takes a statement for each of its receivers, so it should be long. It must also fit in memory, and
each receiver's *block* in one message. Neither the width of the rows nor their division is known in advance, so each
range sets the length of the next.
"""

from __future__ import annotations

from collections.abc import Sequence

# A message counts its rows in 16 bits.
BLOCK_ROWS_MAX = (1 << 16) - 1
# Blocks aim at this share of that limit, because the next range may be divided less evenly.
BLOCK_ROWS_SHARE = 0.9
RANGE_BYTES = 4 << 20
# A range may exceed that size, and the length of the previous one, by this factor.
GROWTH = 4
# For rows that may have any size.
FIRST_ROWS = 4096


class RangeLength:
    def __init__(self, has_fixed_size: bool) -> None:
        self.rows = BLOCK_ROWS_MAX if has_fixed_size else FIRST_ROWS
        self._rows_max = GROWTH * BLOCK_ROWS_MAX if has_fixed_size else BLOCK_ROWS_MAX

    def accepts(self, blocks: Sequence[tuple[int, int]], rows_left: int) -> bool:
        """Whether a range is small enough, given the rows and bytes of its blocks. It also sets `rows` for the next.

        `rows_left` is the number of the store's rows from the start of this range on.
        """
        rows = min(self.rows, rows_left)
        size = sum(size for _, size in blocks)
        most_rows = max((count for count, _ in blocks), default=0)
        fits_messages = most_rows <= BLOCK_ROWS_MAX
        is_short_rest = rows < self.rows and fits_messages and size <= RANGE_BYTES
        if not is_short_rest:  # the size of a few rows is mostly the overhead of their blocks
            by_bytes = rows * RANGE_BYTES // max(size, 1)
            by_rows = int(rows * BLOCK_ROWS_SHARE * BLOCK_ROWS_MAX) // max(most_rows, 1)
            self.rows = max(1, min(GROWTH * rows, by_bytes, by_rows, self._rows_max))
        return rows == 1 or (fits_messages and size <= GROWTH * RANGE_BYTES)
