"""Decides which waiting batches share an answer. A query's cost for each statement and commit is then paid once."""

from __future__ import annotations

from time import monotonic

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

# About the most output of one answer.
OUTPUT_BYTES_MAX = 16 << 20
# The most input.
INPUT_BYTES_MAX = 28 << 20
# Batches that have to be read record by record fill those slowly.
SECONDS_MAX = 0.5
# A batch of this size comes from a source that is behind, so the next one is worth a short wait.
BACKLOG_BYTES = 256 << 10
BACKLOG_SECONDS = 0.02


class Combination:
    """The batches that have been taken and not answered.

    A function may be slow or have state of its own, so none may run for batches that share an answer. Only a file
    without functions `is_allowed` to flush them together. If all functions come after queries, the file `may_absorb`
    small transactions together, and flushes with a later batch that gets an answer of its own.
    """

    def __init__(self, is_allowed: bool, may_absorb: bool = False) -> None:
        self.is_allowed, self.may_absorb = is_allowed, may_absorb and not is_allowed
        self.records = 0
        self._bytes = 0
        self._since = 0.0
        self._bytes_max = 0  # the first answer shows how much the query enlarges its input

    def accepts(self, head: dict[str, Any]) -> bool:
        return self.is_allowed and not any(map(head.get, ('partial', 'retry', 'retried', 'caughtUp')))

    def absorbs(self, head: dict[str, Any], size: int) -> bool:
        """Whether a batch may be absorbed with the next. When time is up, the end of a transaction is left to flush."""
        transaction = (head.get('notice') or {}).get('transaction')
        if not self.may_absorb or any(map(head.get, ('partial', 'retry', 'retried', 'closing', 'ended'))):
            return False
        has_time = not self.records or monotonic() < self._since + SECONDS_MAX
        return self._bytes + size < BACKLOG_BYTES and (transaction == 'open' or (transaction == 'end' and has_time))

    def add(self, size: int) -> bool:
        """Count the bytes of a batch. True if there is room for another."""
        self._since = self._since if self.records else monotonic()
        self._bytes += size
        return self._bytes < self._bytes_max and monotonic() < self._since + SECONDS_MAX

    def patience(self, is_in_transaction: bool) -> float:
        """The seconds to wait for another batch. Within a transaction, an answer would only log unflushed rows."""
        return BACKLOG_SECONDS if is_in_transaction or self._bytes >= BACKLOG_BYTES else 0

    def answered(self, size: int) -> None:
        if self._bytes:
            self._bytes_max = min(INPUT_BYTES_MAX, OUTPUT_BYTES_MAX * self._bytes // max(size, 1))
        self.records = self._bytes = 0
