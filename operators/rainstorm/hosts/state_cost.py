"""Estimates what it costs to store the changed state, so that answers can be rare enough to outweigh it.

An answer pickles each changed value whole. With 100 models of 200 KB, it costs as much after 100 records as after
10,000. If each record changes another model, waiting gains nothing, and the changelog entry must not grow too large.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..state.store import Store

# Fewer bytes of changed state cost next to nothing, however long a busy machine takes for them.
LARGE_BYTES = 64 << 10
# About how fast the engine logs, replicates and snapshots state.
LOGGED_BYTES_PER_SECOND = 50e6
# The steps may take so many times as long as storing their state, as in `operator-pace.ts`.
STORE_FACTOR = 8
# A higher cost delays answers no further, because a failure or a pause repeats the unanswered work.
STORE_SECONDS_MAX = 0.5
# Once so much state has changed, further keys belong to the next changelog entry.
CHANGED_BYTES_MAX = 32 << 20
# One slice of a batch may change about so much.
SLICE_BYTES_MAX = 8 << 20


class StateCost:
    def __init__(self) -> None:
        self.seconds = 0.0  # of the last changelog entry; 0 if it was small
        self._value_bytes = 0
        self._changed_values = 1  # at the last call of `is_full`; a single value never fills an entry

    def stored(self, values: int, entry_bytes: int, patched_bytes: int, seconds: float) -> None:
        """Note a changelog entry that took `seconds` to encode. Its patches stand for `patched_bytes` of values."""
        pickled_bytes = max(entry_bytes, patched_bytes)
        cost = seconds + entry_bytes / LOGGED_BYTES_PER_SECOND
        self.seconds = min(cost, STORE_SECONDS_MAX) if pickled_bytes >= LARGE_BYTES else 0.0
        self._value_bytes = pickled_bytes // max(values, 1)
        self._changed_values = 1

    def delay(self) -> float:
        """For how many seconds the steps should run before their state is stored again."""
        return STORE_FACTOR * self.seconds

    def limit_slice(self, records: int) -> int:
        """The size of the next slice, if each of `records` may change another value."""
        return max(1, min(records, SLICE_BYTES_MAX // max(self._value_bytes, 1))) if self.seconds else records

    def is_full(self, store: Store) -> bool:
        """Whether the next entry is large, and the last slice has added keys to it. Call it after each slice."""
        if not self.seconds:
            return False
        before, self._changed_values = self._changed_values, max(1, store.changed_values())
        return self._changed_values > before and self._changed_values * self._value_bytes >= CHANGED_BYTES_MAX
