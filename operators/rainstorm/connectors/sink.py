"""The interface of a sink."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Iterator
from dataclasses import dataclass
from typing import Any, ClassVar

from .batch import Batch
from .column_types import ColumnTypes
from .endpoint import Endpoint


@dataclass(frozen=True)
class BatchLimits:
    """How large a sink wants its batches. That of a table exceeds the limits rather than split a transaction.

    Args:
        rows: The most rows.
        bytes: The most bytes of JSON.
        seconds: How long a batch that is not full waits for more. The last batch of a job does not wait.

    Example:
        >>> from rainstorm.connectors import BatchLimits
        >>> limits = BatchLimits(rows=500_000, bytes=64 << 20, seconds=10)
    """

    rows: int = 10_000
    bytes: int = 4 << 20
    seconds: float = 0


@dataclass(frozen=True)
class SinkInfo:
    """What the check of a sink has found.

    Args:
        has_rows: Whether the table has rows. A job that would delete them then needs `--overwrite`.
        stored: Any JSON value, which every attempt gets as `context.stored`. It must hold no secret.
        owner: The text that the table stores for `Batch.claim`, if any.
        database: For a `TransactionalSink`, a text that is equal for the sinks that can share a transaction.

    Example:
        >>> from rainstorm.connectors import SinkInfo
        >>> info = SinkInfo(has_rows=True)
    """

    has_rows: bool = False
    stored: Any = None
    owner: str | None = None
    database: str | None = None


class Sink(Endpoint):
    """Writes numbered batches to an external system. A subclass defines `guarantee` and `write`.

    After any failure, the batch that was being written comes again with the same number and content. A sink is
    therefore exactly-once if `write` stores the number atomically with the rows, and `open` returns it.

    Attributes:
        is_table: It can upsert and delete by `context.key` and delete all rows, so that it can hold a mirror or the
            result of a changing query. Any other sink only gets rows to append.
        column_types: The `ColumnTypes` of a system with a schema. A value that Python cannot hold, such as a time with
            nanoseconds, then arrives as text, and makes its column a `string` in that batch. Otherwise it is rejected.
        takes_arrow: It is a table that writes `Batch.arrow()`. The rows that a query appends then reach it as columns,
            without becoming JSON or Python objects. It needs `pyarrow`.
        shares_process: It can run in one process with the job's other sinks of this connector, each in a thread of
            its own. Its module and its client must then be thread-safe.

    Example:
        >>> from rainstorm.connectors import Batch, Context, Sink
        >>> class Console(Sink):
        ...     def guarantee(self):
        ...         return 'at-least-once'
        ...     def write(self, batch):
        ...         print(batch.number, batch.rows)
        >>> Console(Context('console://')).write(Batch(1, [{'id': 7}]))
        1 [{'id': 7}]
    """

    is_table: ClassVar[bool] = False
    column_types: ClassVar[ColumnTypes | None] = None
    takes_arrow: ClassVar[bool] = False
    shares_process: ClassVar[bool] = False

    def limits(self) -> BatchLimits:
        """Return the size of batch that suits the system. Like `guarantee`, it gets no secrets and must do no I/O."""
        return BatchLimits()

    def check(self) -> SinkInfo | Awaitable[SinkInfo]:
        """Connect once when the job is submitted, to fail early. Leave nothing behind."""
        return SinkInfo()

    def check_columns(self, names: list[str]) -> None:
        """Raise `ConnectorError` if no table can have these columns. Submission asks for a mirror of PostgreSQL."""

    def is_undone(self, writer: str) -> bool | Awaitable[bool]:
        """Return whether a rollback has undone the last batch of the sink whose `context.id` was `writer`.

        Define it if a rollback keeps the text of `Batch.claim`. It is called after `check`, for scheduled loads.
        """
        return False

    def open(self) -> int | None | Awaitable[int | None]:
        """Connect, and return the number of the last batch that the writer `context.id` has written, or 0.

        Return None if the system does not store it. The last batch may then come again.

        An earlier attempt may still be running on a node that was paused. To fence it, store `context.epoch` here, and
        raise `Fenced` here and in `write` if a higher one is stored. It can only repeat a batch, so it is also enough
        that `write` atomically skips a number that is stored already.
        """
        return None

    def write(self, batch: Batch) -> Awaitable[None] | None:
        """Write the batch, and return when it is durable. Raise `RejectedRows` to refuse some of its rows."""
        raise NotImplementedError(f'{type(self).__name__} must define write()')

    def rows(self) -> Iterator[Any] | AsyncIterator[Any]:
        """Yield the rows that the table has now, in lists of dictionaries or in Arrow batches; none if it is missing.

        `rainstorm verify --source` compares them with a mirror's source, so each needs all columns, even null ones. It
        calls no other method but `close`. Without this one, it reads the URL with the connector's source, if that has
        `has_changes` and `can_reread`.
        """
        raise NotImplementedError(f'{type(self).__name__} does not define rows()')
