"""Ends a run without the engine in which records have failed, as `rainstorm run` does with its exit code."""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

EXIT_CODE = 4


class FailedRecordsError(RuntimeError):
    """More records have failed than `max_dead_letters` tolerates. All other results have been written.

    Attributes:
        count: The number of failed records.
        results: What `collect`, `to_pandas` and the like would have returned, or None.
    """

    def __init__(self, count: int, results: Any = None) -> None:
        super().__init__(count)
        self.count, self.results = count, results

    def __str__(self) -> str:
        records = '1 failed record' if self.count == 1 else f'{self.count} failed records'
        remedy = f'to tolerate failed records, pass max_dead_letters={self.count} or --max-dead-letters {self.count}'
        return f'the results lack {records}; see the errors above; {remedy}'


def checked_limit(limit: object) -> int | None:
    """The value of a `max_dead_letters` argument."""
    if limit is None or (isinstance(limit, int) and not isinstance(limit, bool) and limit >= 0):
        return limit
    raise ValueError(f'max_dead_letters must be a whole number, not {limit!r}')


def check_failures(count: int, limit: int | None, results: Any = None) -> None:
    if count > (limit or 0):
        raise FailedRecordsError(count, results)
