"""Chooses the small files of a partition to merge.

A *tier* holds the files whose sizes have the same number of digits. Once a tier is full, its files are merged with all
smaller ones. So each tier rewrites a row about once, however long the job runs.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

TIER_FILES = 10
SMALL_BYTES = 32 << 20
# A merge takes no further file once it has so many bytes, which bounds its memory.
MERGE_BYTES = 48 << 20


def merge_count(sizes: Sequence[int]) -> int:
    """How many of the smallest files to merge now. `sizes` is in ascending order."""
    small = [size for size in sizes if size < SMALL_BYTES]
    tiers = Counter(len(str(size)) for size in small)
    digits = max((digits for digits, count in tiers.items() if count >= TIER_FILES), default=0)
    count = total = 0
    for size in small:
        if len(str(size)) > digits or total >= MERGE_BYTES:
            break
        count += 1
        total += size
    return count
