"""Tunes the allocator of the GNU C library, if the process has it, for batches of many megabytes."""

from __future__ import annotations

import ctypes
import functools
import sys

_TRIM_THRESHOLD, _TOP_PAD, _MMAP_THRESHOLD = -1, -2, -3
# The largest block that malloc can keep in its heap.
_HEAP_BLOCK_BYTES_MAX = 32 << 20


@functools.cache
def reuse_freed_memory() -> None:
    """Keeps the memory of one batch for the next. Otherwise the kernel has to clear and map each page again."""
    library = ctypes.CDLL(None) if sys.platform == 'linux' else None
    if library is not None and hasattr(library, 'gnu_get_libc_version'):
        library.mallopt(_MMAP_THRESHOLD, _HEAP_BLOCK_BYTES_MAX)
        library.mallopt(_TRIM_THRESHOLD, 3 * _HEAP_BLOCK_BYTES_MAX)
        library.mallopt(_TOP_PAD, _HEAP_BLOCK_BYTES_MAX // 2)
