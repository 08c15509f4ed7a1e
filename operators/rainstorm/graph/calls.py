"""Filters, transforms and batch steps whose calls overlap: `async def`, or a blocking function in threads."""

from __future__ import annotations

from .._callables import ASYNC, ASYNC_GENERATOR, GENERATOR, Inspection
from .._steps import Step
from .time import microseconds

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from .._time import Duration
    from .dropped_updates import DeletionRule

ASYNC_CONCURRENCY = 16
CONCURRENCY_MAX = 10_000
THREADS_MAX = 1000
TIMEOUT = '30s'
BATCH_SIZE = 100


def _flags(fn: Any) -> int:
    """Like a partial, some wrappers, such as `toolz.curry`, hold their function in `func`."""
    return Inspection(fn).flags | Inspection(getattr(fn, 'func', None)).flags


def is_async(fn: Any) -> bool:
    return bool(_flags(fn) & ASYNC)


class Calls(Step):
    """`kind` is 'filter', 'transform' or 'batch'. `timeout` is in seconds, and `rate` in calls per second."""

    allows_async = True
    deletion_rule: DeletionRule | None = None  # if it precedes a copy of a table

    def __init__(
        self,
        kind: str,
        fn: Callable[..., Any],
        stateful: bool,
        size: int | None,
        concurrency: int | None = None,
        timeout: Duration | None = None,
        retries: int | None = None,
        rate: float | None = None,
    ) -> None:
        super().__init__(fn, stateful)
        self.kind = kind
        self.is_async = is_async(fn)
        self.yields = bool(_flags(fn) & (GENERATOR | ASYNC_GENERATOR))
        default, most = (ASYNC_CONCURRENCY, CONCURRENCY_MAX) if self.is_async else (1, THREADS_MAX)
        self.concurrency = self._whole('concurrency', concurrency, default, 1, most)
        self.retries = self._whole('retries', retries, 0, 0, 100)
        self.size = self._whole('size', size, BATCH_SIZE, 1, 1_000_000) if kind == 'batch' else 1
        self.timeout = microseconds(self.name, 'timeout', timeout or TIMEOUT, is_positive=True) / 1e6
        if rate is not None and (isinstance(rate, bool) or not isinstance(rate, (int, float)) or not rate > 0):
            raise ValueError(f'{self.name}: rate= must be a positive number of calls per second, not {rate!r}')
        self.rate = rate

    def _whole(self, option: str, value: int | None, default: int, least: int, most: int) -> int:
        if value is not None and (isinstance(value, bool) or not isinstance(value, int) or not least <= value <= most):
            raise ValueError(f'{self.name}: {option}= must be a whole number from {least} to {most:,}, not {value!r}')
        return default if value is None else value
