"""Reads the manifests, data files and position deletes of a table. No file ever changes, so small ones are kept."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc
from pyiceberg.expressions import AlwaysTrue
from pyiceberg.io.pyarrow import ArrowScan, _read_deletes
from pyiceberg.manifest import DataFileContent, read_manifest_list
from pyiceberg.table import FileScanTask

NO_POSITIONS = pa.array([], pa.int64())


class Contents:
    def __init__(self) -> None:
        self._lists: dict[str, list[Any]] = {}
        self._entries: dict[str, list[Any]] = {}
        self._deletes: dict[str, dict[str, Any]] = {}

    def manifests(self, table: Any, snapshot: Any) -> list[Any]:
        if snapshot is None:
            return []
        path = snapshot.manifest_list
        return _cached(self._lists, path, lambda: list(read_manifest_list(table.io.new_input(path))))

    def entries(self, table: Any, manifest: Any) -> list[Any]:
        """Those of the files that the manifest has not removed."""
        return _cached(self._entries, manifest.manifest_path, lambda: manifest.fetch_manifest_entry(table.io))

    def files(self, table: Any) -> list[Any]:
        """The entries of the current data files and delete files, oldest first."""
        manifests = self.manifests(table, table.current_snapshot())
        entries = [entry for manifest in manifests for entry in self.entries(table, manifest)]
        return sorted(entries, key=lambda entry: entry.sequence_number)

    def deleted_positions(self, table: Any) -> dict[str, Any]:
        """The distinct positions of the deleted rows, by the path of each current data file that has some."""
        files = self.files(table)
        sequences = {entry.data_file.file_path: entry.sequence_number for entry in with_content(files, 'DATA')}
        kept, self._deletes = self._deletes, {}
        chunks: dict[str, list[Any]] = defaultdict(list)
        for entry in with_content(files, 'POSITION_DELETES'):
            file = entry.data_file
            self._deletes[file.file_path] = kept.get(file.file_path) or _read_deletes(table.io, file)
            for path, positions in self._deletes[file.file_path].items():
                if path in sequences and sequences[path] <= entry.sequence_number:
                    chunks[path] += positions.chunks
        return {path: pc.unique(pa.chunked_array(parts, pa.int64())) for path, parts in chunks.items()}

    def has_rows(self, table: Any) -> bool:
        deleted = self.deleted_positions(table)
        files = [entry.data_file for entry in with_content(self.files(table), 'DATA')]
        return any(file.record_count > len(deleted.get(file.file_path, ())) for file in files)

    def forget_expired(self, table: Any) -> None:
        """Drop what only the snapshots need that the table no longer has."""
        lists = {snapshot.manifest_list for snapshot in table.snapshots()}
        self._lists = {path: manifests for path, manifests in self._lists.items() if path in lists}
        paths = {manifest.manifest_path for manifests in self._lists.values() for manifest in manifests}
        self._entries = {path: entries for path, entries in self._entries.items() if path in paths}


def with_content(entries: Iterable[Any], content: str) -> list[Any]:
    return [entry for entry in entries if entry.data_file.content == DataFileContent[content]]


def read_rows(table: Any, file: Any, schema: Any) -> Any:
    """All rows of a data file in their order, with the columns of the Iceberg `schema`."""
    rows = ArrowScan(table.metadata, table.io, schema, AlwaysTrue()).to_table([FileScanTask(file)])
    return rows.cast(schema.as_arrow())


def _cached(cache: dict[str, list[Any]], path: str, read: Callable[[], list[Any]]) -> list[Any]:
    if path not in cache:
        cache[path] = read()
    return cache[path]
