"""The payload of a TIMES message: the event times of a reader's chunk, for every task of a shared clock."""

from __future__ import annotations

import zlib
from itertools import accumulate
from operator import sub
from struct import Struct, pack, unpack

from .stamps import peak_if_punctual

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

# The reader's wall clock, whether the times are punctual, and if so the highest.
_HEAD = Struct('<q?q')


def pack_times(received_at: int, times: Sequence[int], late: int) -> bytes:
    """Nearby times have small differences, which compress to a byte or two."""
    peak = peak_if_punctual(times, times[0], late)
    differences = map(sub, times, [received_at, *times])
    head = _HEAD.pack(received_at, peak is not None, peak or 0)
    return head + zlib.compress(pack(f'<{len(times)}q', *differences), 1)


class SentTimes:
    """`peak` is the highest time if they are *punctual*: none is more than `late` behind an earlier one."""

    def __init__(self, payload: bytes) -> None:
        self.received_at, is_punctual, peak = _HEAD.unpack_from(payload)
        self.peak: int | None = peak if is_punctual else None
        self._payload = payload
        self._times: list[int] | None = None

    def all(self) -> list[int]:
        if self._times is None:
            data = zlib.decompress(self._payload[_HEAD.size :])
            self._times = list(accumulate(unpack(f'<{len(data) // 8}q', data), initial=self.received_at))[1:]
        return self._times
