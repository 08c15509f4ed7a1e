"""Decides which waiting batches share an answer. A query's cost for each statement and commit is then paid once."""

from __future__ import annotations

from time import monotonic

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

# About the most output of one answer.
OUTPUT_BYTES_MAX = 16 << 20
# A database server is idle until an answer comes, so the first answers have only about so many bytes of results.
# The limit then grows by half of each answer, which leaves the server work while the next one is computed.
FIRST_SERVER_BYTES = 4 << 20
# The most input of one answer.
INPUT_BYTES_MAX = 28 << 20
# The same for ranges of files, which take no memory while they wait. A channel's window holds two such answers.
RANGE_BYTES_MAX = 64 << 20
# The process and DuckDB each have a copy of them, so they get only a share of the query's memory.
RANGE_MEMORY_SHARE = 1 / 8
RANGE_BYTES_MIN = 8 << 20
# Batches that have to be read record by record reach those limits slowly, so time has a limit too.
SECONDS_MAX = 0.5
# A batch of this size comes from a source that is behind, so the next one is worth a short wait.
BACKLOG_BYTES = 256 << 10
BACKLOG_SECONDS = 0.02
# The blocks of scanning tasks are small, and come further apart.
SCAN_BACKLOG_SECONDS = 0.2
# A batch with one of these flags is not flushed, or not absorbed, together with the next.
_FLUSHED_ALONE = ('partial', 'retry', 'retried', 'caughtUp')
_ABSORBED_ALONE = ('partial', 'retry', 'retried', 'closing', 'ended')


class Combination:
    """The batches that have been taken and not answered.

    A function may be slow or have state of its own, so none may run for batches that share an answer. Only a file
    without functions `is_allowed` to flush them together. If all functions come after queries, the file `may_absorb`
    small transactions together, and flushes with a later batch that gets an answer of its own.
    """

    def __init__(
        self,
        is_allowed: bool,
        may_absorb: bool = False,
        feeds_server: bool = False,
        memory: int | None = None,
        is_scanning: bool = False,
    ) -> None:
        self.is_allowed = is_allowed
        self.may_absorb = may_absorb and not is_allowed
        self.records = 0
        self._bytes = 0
        self._since = 0.0
        # The first answer shows how much the query enlarges its input. A scan's answer has at most one bundle.
        self._bytes_max = OUTPUT_BYTES_MAX if is_scanning else 0
        fitting = RANGE_BYTES_MAX if memory is None else int(memory * RANGE_MEMORY_SHARE)
        self._range_bytes_max = max(RANGE_BYTES_MIN, min(RANGE_BYTES_MAX, fitting))
        self._result_bytes_max = FIRST_SERVER_BYTES if feeds_server else OUTPUT_BYTES_MAX

    def accepts(self, head: dict[str, Any]) -> bool:
        return self.is_allowed and not any(map(head.get, _FLUSHED_ALONE))

    def absorbs(self, head: dict[str, Any], size: int) -> bool:
        """Whether a batch may be absorbed with the next. When time is up, the end of a transaction is left to flush."""
        transaction = (head.get('notice') or {}).get('transaction')
        if not self.may_absorb or any(map(head.get, _ABSORBED_ALONE)):
            return False
        has_time = not self.records or monotonic() < self._since + SECONDS_MAX
        can_wait = transaction == 'open' or (transaction == 'end' and has_time)
        return can_wait and self._bytes + size < BACKLOG_BYTES

    def add(self, size: int, is_range: bool = False) -> bool:
        """Count the bytes of a batch. True if there is room for another."""
        if not self.records:
            self._since = monotonic()
        self._bytes += size
        limit = min(self._bytes_max, self._range_bytes_max if is_range else INPUT_BYTES_MAX)
        return self._bytes < limit and monotonic() < self._since + SECONDS_MAX

    def patience(self, is_in_transaction: bool, scanned_bytes: int = 0) -> float:
        """The seconds to wait for another batch. Within a transaction, an answer would only log unflushed rows.

        `scanned_bytes` is the input from which scanning tasks have made the batches so far.
        """
        if scanned_bytes >= BACKLOG_BYTES:
            return SCAN_BACKLOG_SECONDS
        return BACKLOG_SECONDS if is_in_transaction or self._bytes >= BACKLOG_BYTES else 0

    def answered(self, size: int, result_bytes: int, is_divided: bool = False) -> None:
        """Start again after an answer, which shows how much input the next one has room for.

        It had `size` bytes, of which `result_bytes` were results and the rest was state. If its flush `is_divided`,
        most of its output is still to come.
        """
        if self._bytes and is_divided:
            self._bytes_max = self._bytes // 2
        elif self._bytes:
            by_output = OUTPUT_BYTES_MAX * self._bytes // max(size, 1)
            by_results = self._result_bytes_max * self._bytes // max(result_bytes, 1)
            self._bytes_max = min(by_output, by_results)
            self._result_bytes_max += result_bytes // 2
        self.records = self._bytes = 0
