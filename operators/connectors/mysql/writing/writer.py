"""Checks, prepares and writes one table. The sink lends it a session for each call, and runs the transaction."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

from rainstorm.connectors import Batch, ConnectorError, Context, SinkInfo

from ..address import Address, quote
from ..catalog import Table, describe
from ..errors import LOCK_TIMEOUT, UNKNOWN_TABLE, code_of
from ..session import LOCK_SECONDS, Session, literal
from .changes import TableChanges
from .interim import ExactType, end_interim, still_exact
from .own_key import INTERIM
from .progress import Progress
from .schema import Migration, is_own
from .target import Tables, Target, key_index
from .written_columns import WrittenColumns

# While ALTER TABLE waits for a transaction, every other user of the table waits behind it.
ALTER_WAIT_SECONDS = 1
_NEXT_ID = re.compile(r' AUTO_INCREMENT=\d+')


class Writer:
    def __init__(self, context: Context) -> None:
        self._context = context
        address = Address.of(context)
        self._name = address.name
        self.id = (address.database.lower(), address.table.lower())
        # As `prepare` has left it. It is None until a batch has columns.
        self.target: Target | None = None
        # Of the batch that is being applied.
        self._changes: TableChanges | None = None
        self._finishing: Iterator[bool] = iter(())
        # The last part that was prepared has a successor.
        self._is_continued = False
        self._exact_types: dict[str, ExactType] = {}
        self._written = WrittenColumns()

    @property
    def has_table(self) -> bool:
        return self.target is not None

    @property
    def is_interim(self) -> bool:
        """Whether `end_interim` is due after the commit."""
        return bool(self._exact_types) or (self.target is not None and self.target.key_index == INTERIM)

    @property
    def parents(self) -> set[tuple[str, str]]:
        """The `id` of each table that this one refers to."""
        return {key.parent_id for key in self.target.foreign_keys} if self.target else set()

    def check(self, session: Session) -> SinkInfo:
        address = session.address
        session.run(f'USE {quote(address.database)}')
        progress = Progress(session, self._context)
        has_progress = progress.exists()
        table = self._checked_table(session)
        if table is None:
            return SinkInfo()
        where = f'event_object_schema = {literal(address.database)} AND event_object_table = {literal(address.table)}'
        for (trigger,) in session.run(f'SELECT trigger_name FROM information_schema.triggers WHERE {where}'):
            self._context.warn(f'the trigger {trigger} may change the rows that the job writes to {self._name}')
        return SinkInfo(has_rows=self._has_rows(session), owner=progress.owner() if has_progress else None)

    def prepare(self, session: Session, batch: Batch) -> None:
        """Create or alter the table, which a transaction cannot do."""
        progress = Progress(session, self._context)
        self._changes, self._finishing = None, iter(())
        table = self._refresh(session)
        self._written.prepare(self.target, batch)
        follows_parts, self._is_continued = self._is_continued, batch.is_continued
        if table is None and progress.has_table():
            raise ConnectorError(f'{self._name} has been dropped with its results; run the job with --restart')
        if table is not None and not batch.truncates:
            self._check_key(table)
        if table is not None and not is_own(table):
            return
        self._exact_types = {} if batch.replaces_columns else still_exact(self._exact_types, batch)
        migration = Migration(session, table, batch, self._context.key, follows_parts)
        if not migration.is_needed or not progress.is_next(batch.number):
            return
        # A job that has lost the table must not alter it either.
        batch.claim(progress.owner())
        with _altering(session):
            migration.run()
        self._exact_types.update(migration.exact_types)
        self._refresh(session)

    def end_interim(self, session: Session) -> None:
        """If the table is in use, this is left for the next commit."""
        table = self._refresh(session)
        with _altering(session):
            try:
                if table is not None:
                    end_interim(session, table, self._exact_types)
                self._exact_types = {}
            except Exception as error:
                if code_of(error) != LOCK_TIMEOUT:
                    raise
        self._refresh(session)

    def apply(self, session: Session, batch: Batch, tables: Tables) -> None:
        """Write one part of a batch."""
        if self.target is None:
            return
        if self._changes is None:
            self._changes = TableChanges(session, self.target, tables)
            self._finishing = self._changes.finish()
        progress = Progress(session, self._context)
        written = self._written.store(progress, self.target, batch, partial(self._has_rows, session))
        self._changes.apply(batch, written)

    def finish(self) -> bool:
        """Take the next step towards the commit, and return whether there are more. Raises RejectedRows."""
        has_more = next(self._finishing, False)
        if not has_more:
            self._changes = None
        return has_more

    def _has_rows(self, session: Session, condition: str = 'TRUE') -> bool:
        return bool(session.run(f'SELECT 1 FROM {self._name} WHERE {condition} LIMIT 1'))

    def _refresh(self, session: Session) -> Table | None:
        """Reading the catalog costs more than a small batch, so this does it only after the table has changed."""
        if self.target is not None and self._is_unchanged(session, self.target.table):
            return self.target.table
        table = self._checked_table(session)
        self.target = Target(session, table, self._context.key) if table and self._has_key(table) else None
        return table

    def _is_unchanged(self, session: Session, table: Table) -> bool:
        try:
            definition = session.definition(self._name)
        except Exception as error:
            if code_of(error) == UNKNOWN_TABLE:
                return False
            raise
        return _NEXT_ID.sub('', definition) == _NEXT_ID.sub('', table.definition)

    def _checked_table(self, session: Session) -> Table | None:
        table = describe(session)
        if table is None:
            return None
        if table.kind == 'VIEW':
            raise ConnectorError(f'{self._name} is a view; write to a table')
        if table.engine != 'InnoDB':
            problem = f'{self._name} uses the engine {table.engine}, so a crash could write a row twice'
            raise ConnectorError(f'{problem}; run ALTER TABLE {self._name} ENGINE = InnoDB')
        if not is_own(table):  # any other gets the key when its rows are replaced
            self._check_key(table)
        return table

    def _has_key(self, table: Table) -> bool:
        return not self._context.key or key_index(table, self._context.key) is not None

    def _check_key(self, table: Table) -> None:
        if not self._has_key(table):
            columns = ', '.join(map(quote, self._context.key))
            problem = f'{self._name} has no unique index on the key ({columns})'
            raise ConnectorError(f'{problem}; run ALTER TABLE {self._name} ADD UNIQUE ({columns})')


@contextmanager
def _altering(session: Session) -> Iterator[None]:
    """After an exception, the session is not used again."""
    session.run(f'SET SESSION lock_wait_timeout = {ALTER_WAIT_SECONDS}')
    with session.patiently():
        yield
    session.run(f'SET SESSION lock_wait_timeout = {LOCK_SECONDS}')
