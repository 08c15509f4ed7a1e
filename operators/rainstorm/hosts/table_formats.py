"""Recognizes folders in which only a commit log says which files are current, under plain Python and on Spark.

Reading all their files would give deleted or duplicate rows. The engine's rules are in `commit-logs/table-formats.ts`.

    Spark Structured Streaming   Files that the log does not list are skipped. Refused if one that it lists is gone.
    Delta Lake                   Refused, except for a pattern whose files were all added and never changed.
    Hudi, Iceberg                Refused.
"""

from __future__ import annotations

import json
import os
import re
from functools import cache
from itertools import takewhile
from posixpath import basename, dirname, join, split
from urllib.parse import unquote

from .._encoding import Unreadable
from .._report import say

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from typing import Any, Protocol

    class Folders(Protocol):
        def names_in(self, folder: str) -> list[str] | None:
            """None if there is no such folder."""

        def read(self, path: str) -> bytes: ...


DELTA, SPARK = 'Delta Lake', 'Spark Structured Streaming'
# The folder of each format's log, and what a file in there is called if the folder's name proves nothing.
LOGS = {
    DELTA: ('_delta_log', None),
    'Hudi': ('.hoodie', None),
    'Iceberg': ('metadata', r'v?\d.*\.metadata\.json(?:\.gz)?|snap-\d+-.*\.avro|[\da-f-]{36}-m\d+\.avro'),
    SPARK: ('_spark_metadata', None),
}
# The end of the name of a data file: an id, a write token and the time of the commit.
HUDI_FILE = r'[\da-f]{12}(?:-\d+)?_\d+-\d+-\d+_\d{14,17}\.\w+$'
# The reader features that `_changes_meaning` can judge, as in `commit-logs/delta-features.ts`.
DELTA_FEATURES = (
    r'(?:columnMapping|deletionVectors|timestampNtz|typeWidening|v2Checkpoint|vacuumProtocolCheck|variantShredding'
    r'|variantType)(?:-preview)?'
)
HAS_OLD_ROWS = 'whose files include deleted and outdated rows'


class LocalFolders:
    def names_in(self, folder: str) -> list[str] | None:
        return os.listdir(folder) if os.path.isdir(folder) and os.access(folder, os.R_OK) else None

    def read(self, path: str) -> bytes:
        with open(path, 'rb') as file:
            return file.read()


def is_partition(name: str) -> bool:
    return name.find('=') > 0


def uncommitted_files(source: str, root: str, files: Sequence[str], is_pattern: bool, folders: Folders) -> set[str]:
    """The files to skip. Raises Unreadable for a table that is refused. All paths are absolute."""
    logs = [log for log, _ in LOGS.values()]
    data = [file for file in files if basename(dirname(file)) not in logs]
    parents = set(map(dirname, data)) if files else {root}
    skipped: set[str] = set()
    logged: list[str] = []
    # Hudi's partitions may have any names, so its log may be in any folder above.
    top = '' if any(re.search(HUDI_FILE, file) for file in data) else root
    for table in sorted({table for parent in parents for table in _possible_tables(parent, top)}):
        kind, names = _log_in(table, folders)
        if kind is None:
            continue
        log = join(table, LOGS[kind][0])
        prefix = join(table, '')
        logged.append(prefix)
        inside = [file for file in data if file.startswith(prefix)]
        refusal: str | None = None
        try:
            if kind == SPARK:
                committed, gap = _committed_spark_files(log, names, folders)
                unknown = {file for file in inside if basename(file) not in committed}
                skipped.update(unknown)
                missing = [] if is_pattern else _missing_spark_files(prefix, root, inside, committed, folders)
                _refuse_lost_rows(source, gap, unknown, missing)
            elif kind == DELTA and is_pattern:
                selected = {file.removeprefix(prefix) for file in inside}
                refusal = _delta_refusal(selected, log, names, folders)
            else:
                refusal = 'whose log only the engine reads, not plain Python or Spark'
        except (OSError, ValueError, LookupError) as error:
            raise Unreadable(f'cannot read {log}: {error}') from None
        if refusal:
            raise Unreadable(
                f'cannot read {source}: {table}/ is a table in the {kind} format, {refusal}; '
                'export the table as plain Parquet, and read that'
            )
    _refuse_underscores(source, root, files, logged)
    if skipped:
        say(f'{source}: skipping files that Spark has not committed in _spark_metadata ({len(skipped)})')
    return skipped


def _refuse_underscores(source: str, root: str, files: Sequence[str], logged: Sequence[str]) -> None:
    """Other readers skip such a file of a table. In the `logged` folders, a commit log says whether it is data."""
    paths = {file: file.removeprefix(join(root, '')) for file in files}
    odd = [file for file, path in paths.items() if re.search(r'(?:^|/)_[^=/]*(?:/|$)', path)]
    unclear = [file for file in odd if not file.startswith(tuple(logged))]
    is_table = any(re.search(r'=.*/|\.parquet$', path) for path in paths.values())
    if unclear and is_table and len(odd) < len(files):
        raise Unreadable(
            f'cannot tell whether {paths[min(unclear)]} is data of the table {source}, because Spark and pyarrow skip '
            'names that start with an underscore; if it is, rename it; otherwise move it, or leave it out with a '
            'pattern such as [!_]*'
        )


def is_in_delta_table(file: str, folders: Folders) -> bool:
    folder = dirname(file)
    return any(_log_in(table, folders)[0] == DELTA for table in _possible_tables(folder, folder))


def _refuse_lost_rows(source: str, gap: str | None, unknown: set[str], missing: Sequence[str]) -> None:
    """The part of a log that is missing may have committed the files that it does not list."""
    lost = gap if gap and unknown else next(iter(missing), None)
    if lost:
        raise Unreadable(
            f'cannot read {source}: the output of Spark is incomplete, because {lost} is missing; restore that '
            'file, or read the rest with `rainstorm run --on-gap skip`, without --spark'
        )


def _delta_refusal(selected: set[str], log: str, names: Sequence[str], folders: Folders) -> str | None:
    """Why the selected files of a Delta table cannot be read as they are, if they cannot."""
    intact = _intact_delta_files(log, names, folders)
    if intact is None:
        return 'whose log is incomplete or changes what its files mean'
    return None if selected <= intact else HAS_OLD_ROWS


def _log_in(table: str, folders: Folders) -> tuple[str | None, list[str]]:
    """The format of the log in this folder, if it has one, and the names of the files in the log."""
    for kind, (log, proof) in LOGS.items():
        names = folders.names_in(join(table, log))
        if names is not None and (proof is None or any(re.fullmatch(proof, name) for name in names)):
            return kind, names
    return None, []


def _delta_commits(names: Sequence[str]) -> dict[int, str]:
    return {int(name.removesuffix('.json')): name for name in names if re.fullmatch(r'\d+\.json', name)}


def _intact_delta_files(log: str, names: Sequence[str], folders: Folders) -> set[str] | None:
    """None if no file can be trusted. Checkpoints are not read, so a trimmed log vouches only for later files."""
    commits = _delta_commits(names)
    if commits and max(commits) - min(commits) >= len(commits):  # a version in between may have removed any file
        return None
    added: set[str] = set()
    changed: set[str] = set()
    for name in commits.values():
        for action in _json_lines(folders.read(join(log, name))):
            if _changes_meaning(action):
                return None
            if add := action.get('add'):
                (changed if add.get('deletionVector') else added).add(unquote(add['path']))
            if remove := action.get('remove'):
                changed.add(unquote(remove['path']))
    return added - changed


def _changes_meaning(action: Mapping[str, Any]) -> bool:
    """Whether an action of a Delta log makes it unsafe to read the table's files as plain Parquet."""
    protocol = action.get('protocol') or {}
    table = action.get('metaData') or {}
    settings = table.get('configuration') or {}
    removed = action.get('remove') or {}
    knows_features = all(re.fullmatch(DELTA_FEATURES, name) for name in protocol.get('readerFeatures') or ())
    needs_newer_reader = protocol.get('minReaderVersion', 1) > 3 or not knows_features
    maps_columns = settings.get('delta.columnMapping.mode', 'none').lower() != 'none'
    converts_types = re.search(r'"delta\.typeChanges"|[tT]ype":\s*"variant"', table.get('schemaString') or '')
    removes_by_absolute_path = re.match(r'(?:[A-Za-z][\w+.-]*:)?/', removed.get('path', ''))
    return bool(needs_newer_reader or maps_columns or converts_types or removes_by_absolute_path)


def _committed_spark_files(log: str, names: Sequence[str], folders: Folders) -> tuple[dict[str, str], str | None]:
    """The path of each committed file by its name, and the first batch that the log lacks."""
    batches = {name: int(name.partition('.')[0]) for name in names if re.fullmatch(r'\d+(?:\.compact)?', name)}
    # A compacted batch repeats the entries of all earlier ones.
    compacted = max((number for name, number in batches.items() if name.endswith('.compact')), default=0)
    current = {name: number for name, number in batches.items() if number >= compacted}
    entries: list[Any] = []
    for name in current:
        entries += _spark_entries(folders.read(join(log, name)))
    deleted = {entry['path'] for entry in entries if entry.get('action') == 'delete'}
    paths = [unquote(entry['path']) for entry in entries if entry['path'] not in deleted]
    committed = {basename(path): path for path in paths}
    for expected, number in enumerate(sorted(set(current.values())), compacted):
        if number != expected:
            return committed, f'{basename(log)}/{expected}'
    return committed, None


def _spark_entries(batch: bytes) -> Iterator[Any]:
    version, _, lines = batch.partition(b'\n')
    if version.strip() not in (b'', b'v1'):
        raise ValueError(f'log version {version.decode()} is not supported')
    return _json_lines(lines)


def _missing_spark_files(
    prefix: str, root: str, listed: Sequence[str], committed: Mapping[str, str], folders: Folders
) -> list[str]:
    """The committed files below `root` that no longer exist, relative to the table's folder `prefix`.

    The table may have been moved. But all its files are equally deep, so any listed one shows where the others belong.
    """
    depth = next((file[len(prefix) :].count('/') for file in listed if basename(file) in committed), None)
    names_in = cache(lambda folder: set(folders.names_in(folder) or ()))
    missing = []
    for name in sorted(committed.keys() - map(basename, listed)):
        parents = committed[name].split('/')[-2::-1]  # the nearest first
        partitions = list(takewhile(is_partition, parents)) if depth is None else parents[:depth]
        path = join(*reversed(partitions), name)
        # The file may have been committed since the listing.
        if (prefix + path).startswith(join(root, '')) and name not in names_in(dirname(prefix + path)):
            missing.append(path)
    return missing


def _json_lines(text: bytes) -> Iterator[Any]:
    return (json.loads(line) for line in text.split(b'\n') if line.strip())


def _possible_tables(folder: str, root: str) -> Iterator[str]:
    """`folder` and its parents up to `root`; above that, as long as they look like the inside of a table."""
    while True:
        yield folder
        parent, name = split(folder)
        is_top = parent == folder or parent.endswith(':')  # as in s3a://bucket
        if is_top or not (len(folder) > len(root) or name == 'data' or is_partition(name)):
            return
        folder = parent
