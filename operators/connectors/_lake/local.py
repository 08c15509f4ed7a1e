"""Makes local files durable, which neither client does."""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path


def sync_files(paths: Iterable[str]) -> None:
    """Flush the files to the disk, and the folders that lead to them."""
    files = [Path(path) for path in paths]
    # A folder that we may not write to has no new entry of ours.
    folders = {folder for file in files for folder in file.parents if os.access(folder, os.R_OK | os.W_OK)}
    for path in (*files, *folders):
        descriptor = os.open(path, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)
