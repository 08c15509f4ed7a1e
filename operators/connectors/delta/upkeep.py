"""Bounds the number of files of a Delta table.

Compaction loses nothing, so it applies to any table. Files are deleted only from a table that RainStorm has created, or
whose owner has set `VACUUM_PROPERTY`. The client itself writes checkpoints, and trims the log as the table prescribes.
"""

from __future__ import annotations

import re
from collections import defaultdict
from contextlib import suppress
from typing import Any

from .._lake.compaction import merge_count

VACUUM_PROPERTY = 'rainstorm.vacuum'
# A vacuum lists the whole table, so it runs only once in so many batches.
VACUUM_BATCHES = 16
# The client would also delete anything else in the folder, such as notes or another table.
_DATA_FILE = re.compile(r'(?:[^/=]+=[^/]*/)*part-\d+-[\da-f-]{36}[-.]c\d+(?:\.\w+)?\.parquet')


def properties_of_new_table(keep_seconds: int) -> dict[str, str]:
    keep = f'interval {keep_seconds} seconds'
    return {
        VACUUM_PROPERTY: 'true',
        'delta.deletedFileRetentionDuration': keep,
        'delta.logRetentionDuration': keep,
        'delta.checkpointInterval': '10',
    }


def compact(table: Any) -> None:
    files = table.get_add_actions(flatten=True)
    names = table.metadata().partition_columns
    columns = [files.column(name).to_pylist() for name in ('size_bytes', *(f'partition.{name}' for name in names))]
    partitions = defaultdict(list)
    for size, *values in zip(*columns):
        partitions[tuple(values)].append(size)
    merged_bytes = [sum(sizes[: merge_count(sizes)]) for sizes in map(sorted, partitions.values())]
    if any(merged_bytes):
        # The client merges the files of each partition that fit into this size together.
        table.optimize.compact(target_size=max(merged_bytes))


def vacuum(table: Any, files: Any) -> None:
    """Delete the data files that no version within the table's retention needs."""
    if table.metadata().configuration.get(VACUUM_PROPERTY) != 'true':
        return
    for path in table.vacuum(dry_run=True, full=True):
        if _DATA_FILE.fullmatch(path):
            with suppress(FileNotFoundError):  # another writer was faster
                files.delete_file(path)
