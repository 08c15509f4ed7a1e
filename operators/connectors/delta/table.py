"""A Delta table, through deltalake. The number of a batch is the version of an application transaction.

The client cannot set a property in the commit of a write, and the log expires. So the text of the table's owner is in a
file, and the version of another application transaction is the name of that file.
"""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from hashlib import sha256
from typing import Any
from urllib.parse import unquote

import pyarrow as pa
import pyarrow.compute as pc
from deltalake import CommitProperties, DeltaTable, QueryBuilder, Schema, Transaction, write_deltalake
from deltalake.exceptions import CommitFailedError, TableNotFoundError
from deltalake.fs import DeltaStorageHandler
from pyarrow.fs import FileSelector

from rainstorm.connectors import Batch, ConfigError, ConnectorError, Context, RejectedRows

from .._lake.differences import differences
from .._lake.local import sync_files
from .._lake.rows import Changes, Stored
from .._lake.s3 import TIMEOUT_SECONDS, s3_settings
from .._lake.sink import Conflict, partition_columns
from . import generated, history, protocol, upkeep
from .schema import CONVERSION, changes_of, rewritten_rows, selected

_STORAGE_NAMES = {
    'endpoint': 'aws_endpoint_url',
    'region': 'aws_region',
    'keyId': 'aws_access_key_id',
    'secret': 'aws_secret_access_key',
    'token': 'aws_session_token',
    'encryption': 'aws_server_side_encryption',
    'kmsKey': 'aws_sse_kms_key_id',
}
# The column of a merge's source that tells deletions from rows.
_IS_DELETED = '_rainstorm_is_deleted'
# The client would repeat a commit after its own check for conflicts, but only `LakeSink` checks the batch's number.
_NO_RETRIES = 0
# `delta.setTransactionRetentionDuration` erases progress that is older than it, or has no time. This is in 9999.
_NEVER_EXPIRES_MS = 253_370_764_800_000
_OWNER = 'rainstorm.owner'
_OWNERS = f'_rainstorm/{_OWNER}'


class Table:
    conversion = CONVERSION

    def __init__(self, location: str, context: Context) -> None:
        self._location = location
        self._context = context
        self._is_local = not location.startswith('s3://')
        self._storage = {} if self._is_local else _storage_options(context)
        self._markers = f'_rainstorm/{context.id}'
        self._table: Any = None
        self._synced: int | None = None
        # By writer, a version that is known to have its last batch.
        self._intact: dict[str, int] = {}
        self._vacuum = upkeep.Vacuum()

    def load(self) -> None:
        self._table = None
        if self._is_local and not os.path.exists(self._location):
            return
        try:
            self._table = DeltaTable(self._location, storage_options=self._storage)
        except TableNotFoundError:
            self._check_empty()
        else:
            protocol.check_writable(self._table)
            generated.check_expressions(self.schema())
            self._sync()

    def unload(self) -> None:
        self._table = None

    def check(self) -> None:
        pass

    def has_rows(self) -> bool:
        return self._table is not None and bool(self._table.file_uris())

    def rows(self) -> Iterator[Any]:
        if self._table is not None:
            yield from map(pa.record_batch, QueryBuilder().register('t', self._table).execute('SELECT * FROM t'))

    def last_batch(self) -> int:
        committed = self._table and self._table.transaction_version(self._context.id)
        return int(committed or max(map(int, self._names_in(self._markers)), default=0))

    def has_undone_batch(self, writer: str) -> bool:
        if self._table is None or not self._table.transaction_version(writer):
            return False
        files = self._files()
        if writer == self._context.id:  # its error is for the job that is writing
            history.check_recent_commits(files, writer, self._table.version())
        if not history.keeps_last_commit(files, writer, self._table.version(), self._intact.get(writer)):
            return True
        self._intact[writer] = self._table.version()
        return False

    def owner(self) -> str | None:
        name = self._table and self._table.transaction_version(_OWNER)
        if not name:
            return None
        with self._files().open_input_stream(f'{_OWNERS}/{name}') as text:
            return str(text.read().decode())

    def schema(self) -> Any:
        return pa.schema([] if self._table is None else self._table.schema().to_arrow())

    def changes_of(self, batch: Batch, staged: Callable[[Stored], Stored]) -> Changes:
        writable = generated.without_absent(self.schema(), batch.columns)
        changes = changes_of(self._table, writable, batch, self._context.key, staged)
        generated.check_inputs(self.schema(), changes.rows)
        for name in set(self._partitions(changes.rows.schema)) & set(changes.rows.column_names):
            _check_partition(name, changes.rows[name])
        return changes

    def adopt_schema(self, changes: Changes) -> bool:
        if changes.replaced:
            if not changes.truncates:
                with rewritten_rows(self._table, changes) as rows, self._conflicts():
                    self._replace(rows, CommitProperties(self._base(), _NO_RETRIES))
            return not changes.truncates
        schema, changed = changes.rows.schema, CONVERSION.changed_fields(changes, self.schema())
        with self._conflicts():
            if self._table is None and changed:
                self._create(schema)
            elif changed:
                self._table.alter.add_columns(Schema.from_arrow(pa.schema(changed)).fields)
        return bool(changed)

    def commit(self, number: int, changes: Changes, owner: str | None) -> None:
        if self._table is None:
            # A batch without columns has nothing to write, and cannot create a table.
            return self._write_file(f'{self._markers}/{number}', b'')
        progress = [Transaction(self._context.id, number, _NEVER_EXPIRES_MS)]
        if owner:
            name = int.from_bytes(sha256(owner.encode()).digest()[:6], 'big')
            self._write_file(f'{_OWNERS}/{name}', owner.encode())
            progress.append(Transaction(_OWNER, name, _NEVER_EXPIRES_MS))
        properties = CommitProperties(self._base(), _NO_RETRIES, progress)
        changes = differences(changes, selected(self._table, '*'))
        with self._conflicts():
            if changes.replaced:
                self._replace(_all_rows(changes), properties)
            elif changes.deletes is not None and not changes.truncates and self.has_rows():
                self._merge(changes, properties)
            # A merge that only deletes absent keys commits nothing, not even the number.
            if self.last_batch() < number:
                mode = 'overwrite' if changes.truncates else 'append'
                write_deltalake(self._table, _all_rows(changes), mode=mode, commit_properties=properties)
        self._sync()

    def maintain(self) -> None:
        if self._table is None:
            return
        self._vacuum.note_files(self._table)
        with self._conflicts():
            upkeep.compact(self._table, lambda: CommitProperties(self._base()))
        self._sync()
        self._vacuum.run_if_due(self._table, self._files())

    @contextmanager
    def _conflicts(self) -> Iterator[None]:
        """The client raises the same error if the store or the table's protocol forbids the commit."""
        version = -1 if self._table is None else self._table.version()
        try:
            yield
        except CommitFailedError as error:
            self.load()
            if self._table is not None and self._table.version() > version:
                raise Conflict from error
            raise

    def _partitions(self, schema: Any) -> list[str]:
        if self._table is None:
            return partition_columns(self._context.options['partitionBy'], schema.names)
        return list(self._table.metadata().partition_columns)

    def _base(self) -> dict[str, str]:
        return history.base_of_next_commit(self._files(), self._context.id, self._table.version())

    def _files(self) -> Any:
        return DeltaStorageHandler(self._location, self._storage)

    def _names_in(self, folder: str) -> list[str]:
        if self._is_local and not os.path.exists(os.path.join(self._location, folder)):
            return []
        return [entry.base_name for entry in self._files().get_file_info_selector(FileSelector(folder, True))]

    def _write_file(self, path: str, content: bytes) -> None:
        if self._is_local:
            os.makedirs(self._location, exist_ok=True)
        # The public stream is Arrow's wrapper, which passes buffers that the client refuses.
        with closing(self._files()._handler.open_output_stream(path)) as file:
            file.write(content)
        if self._is_local:
            sync_files([os.path.join(self._location, path)])

    def _check_empty(self) -> None:
        """A vacuum, ours or anyone's, would take the other files of the folder for leftovers of the table."""
        others = [name for name in self._names_in('') if not name.startswith(('_', '.'))]
        if others and not DeltaTable.is_deltatable(self._location, self._storage):
            raise ConfigError(f'the folder has files, such as {others[0]}, but is no Delta table; name a new folder')

    def _create(self, schema: Any) -> None:
        options = self._context.options
        DeltaTable.create(
            self._location,
            schema,
            mode='ignore',
            partition_by=self._partitions(schema),
            configuration=upkeep.properties_of_new_table(options['keepSeconds']),
            storage_options=self._storage,
            raise_if_key_not_exists=False,
        )

    def _replace(self, rows: Any, properties: Any) -> None:
        """Replace both the rows and the columns."""
        settings = {'partition_by': self._partitions(rows.schema) or None, 'commit_properties': properties}
        write_deltalake(self._table, rows, mode='overwrite', schema_mode='overwrite', **settings)

    def _merge(self, changes: Changes, properties: Any) -> None:
        marked = [
            rows.append_column(_IS_DELETED, pa.repeat(is_deleted, len(rows)))
            for chunk in changes.chunks()
            for rows, is_deleted in ((chunk.rows, False), (chunk.deletes, True))
        ]
        source = pa.concat_tables(marked, promote_options='default')
        if not len(source):
            return
        matches = []
        for name in changes.deletes.column_names:
            equals = 'IS NOT DISTINCT FROM' if source[name].null_count else '='
            matches.append(f'(target.{_quoted(name)} {equals} source.{_quoted(name)})')
        values = {_quoted(name): f'source.{_quoted(name)}' for name in changes.rows.column_names}
        # A source that is not streamed has statistics, by which the client skips files.
        merge = self._table.merge(
            source, ' AND '.join(matches), 'source', 'target', streamed_exec=False, commit_properties=properties
        )
        merge.when_matched_delete(f'source.{_IS_DELETED}')
        merge.when_matched_update(values)
        merge.when_not_matched_insert(values, f'NOT source.{_IS_DELETED}')
        merge.execute()

    def _sync(self) -> None:
        """Make the commits since the last call durable. The first call covers the last commit of an earlier attempt."""
        newest = self._table.version()
        if not self._is_local or newest == self._synced:
            return
        paths = []
        for version in range(newest if self._synced is None else self._synced + 1, newest + 1):
            commit = os.path.join(self._location, '_delta_log', f'{version:020}.json')
            paths += [*_added_files(self._location, commit), commit, commit.replace('.json', '.checkpoint.parquet')]
        sync_files(filter(os.path.exists, paths))
        self._synced = newest


def _all_rows(changes: Changes) -> Any:
    if changes.earlier is None:
        return changes.rows
    batches = (batch for chunk in changes.chunks() for batch in chunk.rows.to_batches())
    return pa.RecordBatchReader.from_batches(changes.rows.schema, batches)


def _check_partition(name: str, values: Any) -> None:
    """The log has the value as text. The client escapes bytes in it, and readers take the escapes for the value."""
    if pa.types.is_binary(values.type):
        raise ConnectorError(f'the binary column {name} cannot partition a Delta table; choose another column')
    if pa.types.is_string(values.type) and (empty := pc.indices_nonzero(pc.equal(values, '')).to_pylist()):
        raise RejectedRows(dict.fromkeys(empty, f'the partition column {name} is empty, which Delta reads as null'))


def _added_files(table: str, commit: str) -> list[str]:
    if not os.path.exists(commit):  # it has expired
        return []
    with open(commit, 'rb') as lines:
        actions = [json.loads(line) for line in lines if line.strip()]
    return [os.path.join(table, unquote(action['add']['path'])) for action in actions if action.get('add')]


def _storage_options(context: Context) -> dict[str, str]:
    settings = {**s3_settings(context.options), **{name: context.options[name] for name in ('encryption', 'kmsKey')}}
    storage = {_STORAGE_NAMES[name]: value for name, value in settings.items() if value}
    allows_http = settings.get('endpoint', '').startswith('http://')
    return {**storage, 'allow_http': str(allows_http).lower(), 'timeout': f'{TIMEOUT_SECONDS}s', 'max_retries': '2'}


def _quoted(name: str) -> str:
    return '`' + name.replace('`', '``') + '`'
