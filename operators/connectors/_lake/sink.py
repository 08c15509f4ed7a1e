"""Writes each batch to a lake table exactly once.

1. One commit holds the changes of a batch and its number, however many parts the batch has.
2. A commit is based on the version from which the number was read. It fails if the number has changed since.
3. After such a conflict, the sink loads the table again and starts over. If the batch is there by then, it is skipped.

So an attempt that was paused can only do the work of its successor, and other programs may write to the same table.
A rollback or a replacement of the table removes batches but keeps their number, so the sink also checks the history.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any, Protocol

from rainstorm.connectors import (
    Batch,
    BatchLimits,
    ConfigError,
    ConnectorError,
    Option,
    SinkInfo,
    TemporaryError,
    TransactionalSink,
)

from .s3 import S3_OPTIONS

if TYPE_CHECKING:
    from .parts import Parts
    from .rows import Changes, Conversion, Stored

# After so many conflicts in a row, the engine takes over and waits between its attempts.
COMMIT_ATTEMPTS = 5


class Conflict(Exception):
    """Another writer has committed first, so nothing was committed."""


class UnknownHistory(ConnectorError):
    """The table no longer shows whether a batch was undone."""


class LakeTable(Protocol):
    """A table, which need not exist yet. Only `load` and the table's own commits change the version that it shows."""

    conversion: Conversion

    def load(self) -> None: ...

    def unload(self) -> None:
        """Free the memory of that version, since a process may have hundreds of idle tables."""

    def check(self) -> None:
        """At submission, raise ConfigError if the table could not be created."""

    def has_rows(self) -> bool: ...

    def rows(self) -> Iterator[Any]:
        """As Arrow batches."""

    def last_batch(self) -> int:
        """The number that this writer has committed last, or 0."""

    def has_undone_batch(self, writer: str) -> bool:
        """Whether a rollback or a replacement has undone a writer's last batch. Raises UnknownHistory."""

    def owner(self) -> str | None:
        """The text for `Batch.claim`."""

    def schema(self) -> Any:
        """As an Arrow schema, which is empty for a new table."""

    def changes_of(self, batch: Batch, staged: Callable[[Stored], Stored]) -> Changes:
        """The batch in the types that the table has, or will have. Raises RejectedRows.

        `staged` gives the columns as the earlier parts of the batch leave them.
        """

    def adopt_schema(self, changes: Changes) -> bool:
        """Create the table or change its columns, and return whether that was needed. Raises Conflict.

        If a truncation replaces columns, this is left to `commit`, so that no reader sees the old rows without them.
        """

    def commit(self, number: int, changes: Changes, owner: str | None) -> None:
        """Store a new `owner` in the same commit. Raises Conflict."""

    def maintain(self) -> None:
        """Compact small files and remove expired ones, if either is due. Raises Conflict."""


@dataclass
class _Pending:
    """A batch that is being written.

    Attributes:
        head: It has the number and the claim.
        schema: That of the table when the parts were converted.
        only_part: Set unless there are several. It can be converted again.
    """

    parts: Parts
    head: Batch | None = None
    schema: Any = None
    only_part: Batch | None = None
    is_empty: bool = True
    is_written: bool = False


class LakeSink(TransactionalSink):
    """Each table commits alone, in `finish`, since a Delta table may still reject rows then."""

    # As Python's values, the rows take about ten times as much.
    batch_bytes = 16 << 20
    takes_arrow = True
    options = {
        **S3_OPTIONS,
        'partitionBy': Option(str),
        'commitSeconds': Option(float, 10.0, editable=True),
        'keepSeconds': Option(int, editable=True),
        'upkeep': Option(bool, True, editable=True),
    }
    _written = 0

    def connect(self) -> LakeTable:
        raise NotImplementedError

    def is_local(self) -> bool:
        """Whether the URL or the options name a local path."""
        raise NotImplementedError

    def guarantee(self) -> str:
        for name in ('commitSeconds', 'keepSeconds'):
            if (self.context.options[name] or 0) < 0:
                raise ConfigError(f'{name} is negative; give a number of seconds')
        return 'exactly-once'

    def limits(self) -> BatchLimits:
        return BatchLimits(rows=500_000, bytes=self.batch_bytes, seconds=self.context.options['commitSeconds'])

    def check(self) -> SinkInfo:
        if self.context.is_on_cluster and self.is_local():
            raise ConfigError('a task on a cluster may run on any node, so a local path cannot work; use S3')
        with self._using() as table:
            table.load()
            table.check()
            return SinkInfo(has_rows=table.has_rows(), owner=table.owner())

    def check_columns(self, names: list[str]) -> None:
        from .rows import by_lower_case

        by_lower_case(names)

    def is_undone(self, writer: str) -> bool:
        with self._using() as table:
            table.load()
            try:
                return table.has_undone_batch(writer)
            except UnknownHistory as error:  # it must not keep other jobs from the table
                self.context.warn(str(error))
                return True

    def open(self) -> int:
        with self._using() as table:
            table.load()
            self._written = table.last_batch()
        return self._written

    def begin(self) -> _Pending:
        from .parts import Parts

        return _Pending(Parts(self._table.conversion))

    def advance(self, transaction: _Pending, batch: Batch) -> bool:
        self._table.load()
        transaction.head, transaction.schema = batch, self._table.schema()
        stored = self._checked_progress()
        if stored >= batch.number:
            return False
        batch.claim(self._table.owner())
        return True

    def apply(self, transaction: _Pending, batch: Batch) -> None:
        parts = transaction.parts
        is_first = transaction.is_empty or batch.truncates
        if is_first:
            parts.close()
            self._check_key(batch)
        parts.add(self._table.changes_of(batch, parts.as_stored), transaction.schema)
        transaction.is_empty, transaction.only_part = False, batch if is_first else None

    def finish(self, transaction: _Pending) -> None:
        for attempt in range(COMMIT_ATTEMPTS):
            with suppress(Conflict):
                self._commit(transaction, is_loaded=attempt == 0 and transaction.only_part is not None)
                transaction.is_written = True
                return
        raise TemporaryError(f'other writers have committed first {COMMIT_ATTEMPTS} times in a row')

    def commit(self, transaction: _Pending) -> None:
        assert transaction.head is not None
        number = transaction.head.number
        with self._using(), closing(transaction.parts):
            if not transaction.is_written:  # it has no results, but still a number
                self.apply(transaction, Batch(number))
                self.finish(transaction)
            self._written = max(self._written, number)
            if self.context.options['upkeep']:
                self._maintain()

    def rollback(self, transaction: _Pending) -> None:
        transaction.parts.close()
        self._table.unload()

    @contextmanager
    def _using(self) -> Iterator[LakeTable]:
        table = self._table
        import pyarrow as pa

        try:
            yield table
        finally:
            table.unload()
            # Each sink has a thread, for which Arrow would keep several megabytes.
            pa.default_memory_pool().release_unused()

    def rows(self) -> Iterator[Any]:
        with self._using() as table:
            table.load()
            yield from table.rows()

    def _maintain(self) -> None:
        try:
            self._table.maintain()
        except Conflict:
            pass  # it is still due after the next batch
        except Exception as error:
            known = self.classify(error)
            if type(known) is not ConnectorError:
                raise
            raise ConnectorError(
                f'the upkeep of the table has failed: {known}; fix that, or add upkeep=false'
            ) from error

    def _commit(self, pending: _Pending, is_loaded: bool) -> None:
        table, head = self._table, pending.head
        assert head is not None
        for _ in range(2):
            if not is_loaded:
                table.load()
                if self._checked_progress() >= head.number:
                    return
            owner = head.claim(table.owner())
            changes = self._changes_of(pending)
            # A new schema is a commit of its own, after which the number must be read again.
            if not table.adopt_schema(changes):
                return table.commit(head.number, changes, owner)
            is_loaded = False
        raise Conflict

    def _changes_of(self, pending: _Pending) -> Changes:
        """For the columns that the table has now."""
        table, changes = self._table, pending.parts.changes()
        schema = table.schema()
        if schema.equals(pending.schema, check_metadata=True):
            return changes
        if pending.only_part is not None:
            self._check_key(pending.only_part)
            return table.changes_of(pending.only_part, lambda stored: stored)
        is_dropping = changes.truncates and changes.replaced
        if is_dropping or table.conversion.changed_fields(replace(changes, replaced=()), schema):
            raise TemporaryError('another writer has changed the columns during a large batch')
        return pending.parts.changes(table.changes_of(Batch(0), lambda stored: stored))

    def _checked_progress(self) -> int:
        stored = self._table.last_batch()
        if stored < self._written:
            causes = 'it was dropped or replaced, or another writer has overwritten a commit'
            problem = f'the table no longer has the progress of this job, so {causes}'
            raise ConnectorError(f'{problem}; start over with --restart')
        if stored and self._table.has_undone_batch(self.context.id):
            problem = 'the table was rolled back or replaced, so it lacks results that this job has committed'
            raise ConnectorError(f'{problem}; undo that, or start over with --restart')
        return stored

    def _check_key(self, batch: Batch) -> None:
        """A key that is added as a new column would match none of the old rows."""
        columns = {name.lower() for name in self._table.schema().names}
        absent = [name for name in self.context.key if name.lower() not in columns]
        if absent and not batch.truncates and self._table.has_rows():
            problem = f'the table has rows, but no column {absent[0]} of the key'
            raise ConnectorError(f'{problem}; give the column that name again, or start over with --restart')

    @cached_property
    def _table(self) -> LakeTable:
        return self.connect()


def partition_columns(option: str | None, columns: list[str]) -> list[str]:
    """The columns that the option `partitionBy` names, for a new table with `columns`, if it has any yet."""
    names = [name.strip() for name in option.split(',')] if option and columns else []
    for name in names:
        if name not in columns:
            raise ConnectorError(f'partitionBy names {name}, but the results have only {", ".join(columns)}')
    return names
