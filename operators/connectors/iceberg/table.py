"""An Iceberg table, through pyiceberg. The number of a batch is a property of the table, which outlives snapshots."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc
from pyiceberg.exceptions import CommitFailedException, NoSuchNamespaceError, NoSuchTableError, TableAlreadyExistsError
from pyiceberg.partitioning import PartitionField, PartitionSpec
from pyiceberg.schema import assign_fresh_schema_ids
from pyiceberg.table.snapshots import Operation
from pyiceberg.transforms import IdentityTransform

from rainstorm.connectors import Batch, ConfigError, Context, RejectedRows

from .._lake.differences import differences
from .._lake.rows import Changes, Stored
from .._lake.sink import Conflict, partition_columns
from . import memory, null_lists  # noqa: F401
from .address import Address
from .catalog import Catalog
from .compaction import compact
from .contents import Contents, scanned_rows, with_content
from .errors import is_refusal
from .expiry import expire_snapshots, remove_unused_files
from .files import TableFiles, is_in_table_bucket
from .matching import find_keys
from .progress import Progress, witnessed_by
from .schema import (
    CONVERSION,
    StagedTable,
    current_rows,
    own_columns_property,
    rewritten_rows,
    schema_change,
    stored_columns,
)
from .snapshot import NewSnapshot

_NEW_TABLE_PROPERTIES = {
    'format-version': '2',
    'write.metadata.delete-after-commit.enabled': 'true',
    'write.metadata.previous-versions-max': '20',
}
_FIRST_PARTITION_ID = 1000
_OWNER = 'rainstorm.owner'


def _check_partitions(table: Any, rows: Any) -> None:
    """The client selects the rows of a partition by equality, which never holds for NaN."""
    for field in table.spec().fields:
        name = table.schema().find_column_name(field.source_id)
        if name in rows.column_names and pa.types.is_floating(rows[name].type):
            if indexes := pc.indices_nonzero(pc.is_nan(rows[name])).to_pylist():
                raise RejectedRows(dict.fromkeys(indexes, f'the partition column {name} cannot hold NaN'))


class Table:
    conversion = CONVERSION

    def __init__(self, context: Context) -> None:
        self._context = context
        self._address = Address.of(context)
        self._catalog = Catalog(self._address, context)
        self._progress = Progress(context.id)
        self._table: Any = None
        self._contents = Contents()
        # An earlier attempt may have been killed before it committed its files.
        self._may_have_unused_files = True

    def load(self) -> None:
        self.unload()
        if not self._catalog.exists():
            return
        with suppress(NoSuchTableError, NoSuchNamespaceError):
            table = self._catalog.client().load_table(self._address.identifier)
            if table.format_version != 2:
                raise ConfigError(f'the table has format version {table.format_version}; only 2 can be written')
            if not isinstance(table.io, TableFiles):  # the catalog or the table has named another kind
                table.io = TableFiles(table.io.properties)
            self._table, self._contents = table, memory.take(self._address)

    def unload(self) -> None:
        if self._table is not None:
            self._contents.keep_current(self._table)
            memory.give_back(self._address, self._contents)
        self._table, self._contents = None, Contents()

    def check(self) -> None:
        if self._table is None:
            self._catalog.new_location()

    def has_rows(self) -> bool:
        return self._table is not None and self._contents.has_rows(self._table)

    def rows(self) -> Iterator[Any]:
        if self._table is not None:
            yield from scanned_rows(self._table)

    def last_batch(self) -> int:
        return 0 if self._table is None else self._progress.last_batch(self._table)

    def has_undone_batch(self, writer: str) -> bool:
        return Progress(writer).is_undone(self._table, self._contents)

    def owner(self) -> str | None:
        return None if self._table is None else self._table.properties.get(_OWNER)

    def schema(self) -> Any:
        return pa.schema([]) if self._table is None else self._table.schema().as_arrow()

    def changes_of(self, batch: Batch, staged: Callable[[Stored], Stored]) -> Changes:
        changes = CONVERSION.changes_of(batch, self._context.key, staged(stored_columns(self._table, self._contents)))
        if self._table is not None:
            _check_partitions(self._table, changes.rows)
        return changes

    def adopt_schema(self, changes: Changes) -> bool:
        schema = changes.rows.schema
        if self._table is None:
            self._create(schema)
            return True
        if changes.replaced:
            if not changes.truncates:
                self._rewrite(changes)
            return not changes.truncates
        if (transaction := schema_change(self._table, changes)) is None:
            return False
        if not self.schema():  # a first batch that only truncates has created it without columns
            with transaction.update_spec() as spec:
                for name in partition_columns(self._context.options['partitionBy'], schema.names):
                    spec.add_identity(name)
        try:
            transaction.commit_transaction()
        except CommitFailedException as error:
            raise Conflict from error
        return True

    def commit(self, number: int, changes: Changes, owner: str | None) -> None:
        table, contents = self._table, self._contents
        if changes.truncates and not with_content(contents.files(table), 'EQUALITY_DELETES'):
            changes = differences(changes, current_rows(table, contents, table.schema()))
        snapshot = self._new_snapshot(changes)
        if changes.truncates:
            snapshot.remove(contents.files(table))
        for chunk in changes.chunks():
            if chunk.deletes is not None and not changes.truncates:
                snapshot.delete_rows(find_keys(table, contents, chunk.keys()))
            snapshot.add_rows(chunk.rows)
        progress = self._progress.properties(number, snapshot.sequence, snapshot.id)
        snapshot.commit(snapshot.operation(), {**progress, _OWNER: owner} if owner else progress)

    def maintain(self) -> None:
        if is_in_table_bucket(self._table.location()):
            return
        compact(self._table, self._contents, self._context.warn)
        self._may_have_unused_files |= expire_snapshots(self._table, self._context.options['keepSeconds'])
        if self._may_have_unused_files:
            self._remove_unused_files()
            self._may_have_unused_files = False

    def forget_writer(self) -> None:
        self.load()
        if self.last_batch():
            names = self._table.properties.keys() & self._progress.names
            self._table.transaction().remove_properties(*names).commit_transaction()

    def _remove_unused_files(self) -> None:
        try:
            remove_unused_files(self._table, self._contents)
        except OSError as error:
            if not is_refusal(error):
                raise
            self._context.warn('the store does not let the sink list or delete files, so unused ones take up space')

    def _new_snapshot(self, changes: Changes) -> NewSnapshot:
        """Its commit also replaces the columns that `changes` replace."""
        table = StagedTable(self._table, schema_change(self._table, changes)) if changes.replaced else self._table
        return NewSnapshot(table, self._contents)

    def _rewrite(self, changes: Changes) -> None:
        snapshot = self._new_snapshot(changes)
        for rows in rewritten_rows(self._table, self._contents, changes):
            snapshot.add_rows(rows)
        snapshot.remove(self._contents.files(self._table))
        snapshot.commit(Operation.OVERWRITE, witnessed_by(self._table, snapshot.sequence, snapshot.id))

    def _create(self, arrow_schema: Any) -> None:
        catalog, identifier = self._catalog.client(), self._address.identifier
        schema = assign_fresh_schema_ids(catalog._convert_schema_if_needed(arrow_schema))
        names = partition_columns(self._context.options['partitionBy'], arrow_schema.names)
        fields = [
            PartitionField(schema.find_field(name).field_id, field_id, IdentityTransform(), name)
            for field_id, name in enumerate(names, _FIRST_PARTITION_ID)
        ]
        location = self._catalog.new_location()
        if not catalog.namespace_exists(identifier[:-1]):
            catalog.create_namespace_if_not_exists(identifier[:-1])
        try:
            properties = {**_NEW_TABLE_PROPERTIES, **own_columns_property(schema.fields)}
            catalog.create_table(identifier, schema, location, PartitionSpec(*fields), properties=properties)
        except TableAlreadyExistsError as error:
            raise Conflict from error
