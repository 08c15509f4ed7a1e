"""The table `rainstorm_progress`.

A writer's row has its newest epoch, and the number of its last batch. The row `owner of TABLE`, which all writers of
that table share, has the text for `Batch.claim` in the column `job`. A row `columns by ...` has a list for
`written_columns.py` there, which outlives the job.
"""

from __future__ import annotations

import json
from collections.abc import Collection

from rainstorm.connectors import ConnectorError, Context, Fenced

from ..address import quote
from ..session import Session, literal

TABLE = 'rainstorm_progress'
COLUMNS = (
    'writer VARCHAR(80) COLLATE utf8mb4_bin PRIMARY KEY, job TEXT NOT NULL, epoch BIGINT NOT NULL, '
    'delivered BIGINT NOT NULL, has_table BOOLEAN NOT NULL'
)


class Progress:
    def __init__(self, session: Session, context: Context) -> None:
        self._session = session
        self._context = context
        self._table = f'{quote(session.address.database)}.{TABLE}'
        self._own_row = f'WHERE writer = {literal(context.id)}'
        self._owner_key = self._key_of_table('owner')

    def open(self) -> int:
        """Fence earlier attempts, and return the number of the last batch."""
        # Even with IF NOT EXISTS, the statement needs the privilege to create tables.
        if not self.exists():
            self._session.run(f'CREATE TABLE IF NOT EXISTS {self._table} ({COLUMNS}) ENGINE = InnoDB CHARSET = utf8mb4')
        context = self._context
        row = f'{literal(context.id)}, {literal(context.job_name)}, {context.epoch}, 0, FALSE'
        self._session.run(
            f'INSERT INTO {self._table} VALUES ({row}) '
            f'ON DUPLICATE KEY UPDATE epoch = GREATEST(epoch, {context.epoch})'
        )
        return self.delivered()

    def exists(self) -> bool:
        found = self._session.run(
            'SELECT engine FROM information_schema.tables '
            f'WHERE table_schema = {literal(self._session.address.database)} AND table_name = {literal(TABLE)}'
        )
        if found and found[0][0] != 'InnoDB':
            raise ConnectorError(f'{self._table} has no transactions; run ALTER TABLE {self._table} ENGINE = InnoDB')
        return bool(found)

    def delivered(self) -> int:
        """Raises Fenced for an earlier attempt. In a transaction, it locks the row until the commit."""
        found = self._session.run(f'SELECT epoch, delivered FROM {self._table} {self._own_row} FOR UPDATE')
        if not found:
            raise ConnectorError(f"the job's row in {self._table} has been deleted; run the job with --restart")
        epoch, delivered = map(int, found[0])
        if epoch > self._context.epoch:
            raise Fenced(epoch)
        return delivered

    def is_next(self, number: int) -> bool:
        """False if the batch has been written already."""
        delivered = self.delivered()
        if delivered < number - 1:
            problem = f'{self._session.address.name} has lost batches that were committed'
            raise ConnectorError(f'{problem}, as after a failover or a restore; run the job with --restart')
        return delivered < number

    def owner(self, lock: str = '') -> str | None:
        found = self._session.run(f'SELECT job FROM {self._table} WHERE writer = {self._owner_key} {lock}')
        return (found[0][0] or None) if found else None

    def locked_owner(self) -> str | None:
        """Not every isolation level can lock a row that is missing, so this adds it."""
        row = f"{self._owner_key}, '', 0, 0, FALSE"
        self._session.run(f'INSERT INTO {self._table} VALUES ({row}) ON DUPLICATE KEY UPDATE job = job')
        return self.owner('FOR UPDATE')

    def set_owner(self, text: str) -> None:
        self._session.run(f'UPDATE {self._table} SET job = {literal(text)} WHERE writer = {self._owner_key}')

    def columns(self) -> set[str]:
        found = self._session.run(f'SELECT job FROM {self._table} WHERE writer = {self._columns_key()}')
        return set(json.loads(found[0][0])) if found else set()

    def set_columns(self, names: Collection[str]) -> None:
        text = literal(json.dumps(sorted(names), ensure_ascii=False))
        row = f'{self._columns_key()}, {text}, 0, 0, FALSE'
        self._session.run(f'INSERT INTO {self._table} VALUES ({row}) ON DUPLICATE KEY UPDATE job = {text}')

    def forgetting_columns(self) -> str:
        """The statement with which the user takes over the columns that jobs of this name have written."""
        key = self._session.run(f'SELECT {self._columns_key()}')[0][0]
        return f"DELETE FROM {self._table} WHERE writer = '{key}'"

    def has_table(self) -> bool:
        """Whether a batch has gone into the table. The first ones of a mirror may only delete rows."""
        return bool(self._session.run(f'SELECT 1 FROM {self._table} {self._own_row} AND has_table'))

    def advance(self, number: int, has_table: bool) -> None:
        values = f'delivered = {number}, has_table = has_table OR {has_table}'
        self._session.run(f'UPDATE {self._table} SET {values} {self._own_row}')

    def remove(self) -> None:
        if self.exists():
            self._session.run(f'DELETE FROM {self._table} {self._own_row}')
            self._session.run(f"DELETE FROM {self._table} WHERE writer = {self._owner_key} AND job = ''")

    def _key_of_table(self, fact: str) -> str:
        name = literal(f'{fact} of {self._session.address.table}')
        return f'IF(@@lower_case_table_names, LOWER({name}), {name})'

    def _columns_key(self) -> str:
        """The names of the table and the job may be too long for a key."""
        key, job = self._key_of_table('columns'), literal(f' by {self._context.job_name}')
        return f"CONCAT('columns by ', SHA2(CONCAT({key}, {job}), 256))"
