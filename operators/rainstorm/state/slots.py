"""Assigns keys to slots. The engine assigns slots to tasks."""

from __future__ import annotations

from functools import lru_cache
from zlib import crc32

from .key_text import text_of_key

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

SLOTS = 1024


@lru_cache(maxsize=65536)
def slot_of(key: Any) -> int:
    """The same for equal keys, in every process and version of Python."""
    # CRC-32 is linear, so similar keys need the multiplication to spread over all slots.
    return (crc32(text_of_key(key).encode('utf-8', 'surrogatepass')) * 0x9E3779B1 & 0xFFFFFFFF) * SLOTS >> 32
