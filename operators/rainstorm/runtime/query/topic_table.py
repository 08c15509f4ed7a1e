"""Decides what each message of a keyed topic does to the query's table, in whatever order the partitions are read.

    partition 3, 10:05   key "customer-7", no value    ->  nothing yet
    partition 1, 10:00   key "customer-7", {"id": 7}   ->  row 7 is deleted, because its tombstone is newer

1. Within a partition, the later message is the newer one. Between partitions, it is the one with the higher timestamp.
   A timestamp that goes backwards counts as that of its row's previous message there, so both orders agree.
2. A row keeps its newest message. Rows are compared, and not keys, because one key may write many rows.
3. A tombstone deletes the row that its key last wrote, unless another key has written that row since.
4. If its key has written no row, it deletes the one that it names (`message_keys.py`), unless another key wrote it.
5. A rejected message is like a tombstone, unless some key has written several rows: it may then be about any of them.
"""

from __future__ import annotations

from datetime import datetime
from functools import lru_cache

from ..._patterns import lazy_pattern
from ..._report import shown
from ..._warnings import warn
from ...formats.values import Digits
from .message_keys import KeyReader, field_name, identity_of
from .topic_state import NO_TIME, TopicState, Write

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Hashable, Mapping, Sequence
    from typing import Any

    from ...graph.query import TableInput

    Change = dict[str, Any]

# The findings about a topic, which are stored.
_NAMING = 'naming keys'  # a key names the row that it wrote
_OTHER = 'other keys'  # a key does not, or is null
_SHARED = 'shared keys'  # a key has written several rows
_UNMATCHED = 'unmatched tombstones'

_LATE_START = lazy_pattern(r'[?&]start=(?!earliest\b)')
_INTEGER_TYPE = lazy_pattern(r'(u?int\d+|integer)$')
_NUMBER = lazy_pattern(r'\s*[-+]?[\d.]+\s*$')


class TopicTable:
    """For one batch. `types` are those of the table's columns, if they are known."""

    def __init__(self, table: TableInput, state: TopicState, types: Mapping[str, str]) -> None:
        self.columns = tuple(types)
        self._name = table.name
        self._reader = KeyReader(table)
        self._state = state
        self._starts_late = bool(_LATE_START.search(getattr(table.origin, 'path', None) or ''))
        self._key_types = [types.get(field_name(types, name), '') for name in table.key]

    def put(self, message: Mapping[str, Any], change: Change) -> Change | None:
        """What remains of the `change` that writes a message's row: itself, a deletion or nothing."""
        state = self._state
        row = self._reader.row_identity(change['after'])
        if row is None:  # the query rejects it
            return change
        partition, time = self._position(message)
        key, named = (None, None) if message.get('key') is None else self._reader.identities(message['key'])
        writer = None if named == row else key
        state.findings.add(_NAMING if named == row else _OTHER)
        version = state.version_of(row)
        if version is not None and version.partition == partition:
            time = max(time, version.time)  # (1)
        writes = [] if key is None else state.writes_of(key)
        is_live = True
        if not writes and writer is not None:  # a new key, without the cost of the general case
            if self._has_written_named_row(named):
                state.findings.add(_SHARED)
            state.keys.put(key, ((partition, time, self._reader.stored_values(change['after']), NO_TIME),))
        elif writes:
            own = _write_in(writes, partition)
            time = max(time, own.deleted_at)
            is_live = not self._has_newer_tombstone(writes, partition, time, is_named=writer is None)
            values = None if writer is None else self._reader.stored_values(change['after'])
            if own.row is not None and identity_of(own.row) != row:
                state.findings.add(_SHARED)
            state.put_writes(key, _with(writes, Write(partition, max(time, own.time), values, own.deleted_at)))
        if version is not None and not self._follows(partition, time, version.partition, version.time):  # (2)
            return None
        state.rows.put(row, (partition, time, writer, is_live))
        if is_live:
            return change
        state.note_deleted(key, row)
        self._warn_of_shared_keys()
        return self._deletion(self._reader.stored_values(change['after']))

    def delete(self, message: Mapping[str, Any], is_rejected: bool) -> Change | None:
        """The deletion that a tombstone causes, if any. Raises ValueError if it cannot be applied."""
        state = self._state
        if message['key'] is None:
            raise ValueError(f'the message has no key, so its {", ".join(self._reader.columns)} is unknown')
        partition, time = self._position(message)
        key, named = self._reader.identities(message['key'])
        if is_rejected and _SHARED in state.findings:  # (5)
            return None
        writes = state.writes_of(key)
        last = self._last_write(writes, partition, time, named)
        own = _write_in(writes, partition)
        tombstone = Write(partition, max(time, own.time), None, max(time, own.deleted_at))
        cleared = [write._replace(row=None) if write is last else write for write in writes]
        state.put_writes(key, _with(cleared, tombstone))
        if last is not None and last.row is not None:  # (3)
            self._warn_of_shared_keys()
            is_deleted = self._delete_row(identity_of(last.row), key, key, partition, time)
            return self._deletion(last.row) if is_deleted else None
        if self._delete_row(named, key, None, partition, time):  # (4)
            return _delete_change(self._reader.fields(message['key']))
        version = state.version_of(named)
        if writes or (version is not None and version.writer is None):  # it is repeated, or outdated
            return None
        if not state.is_complete and version is None:
            return self._delete_unknown(message['key'], named)
        return None if is_rejected else self._delete_unmatched(message['key'], named)

    def finish(self) -> None:
        """Call this after the batch."""
        self._state.save()
        if self._starts_late and _UNMATCHED in self._state.findings:
            self._warn(
                'unmatched before start',
                'a tombstone had nothing to delete, because the table has only the messages after its start; '
                'rows that earlier runs have loaded stay, so follow the topic to keep a table current',
            )
        elif {_OTHER, _UNMATCHED} <= self._state.findings:
            self._warn_of_unmatched()

    def _position(self, message: Mapping[str, Any]) -> tuple[Hashable, int]:
        """The partition, with its topic if there are several, and the timestamp."""
        partition = message.get('partition')
        if isinstance(partition, Digits):
            partition = int(partition.text)
        if 'topic' in message:
            partition = message['topic'], partition
        time = _milliseconds(message.get('time'))
        times = self._state.times
        if time >= times.get(partition, NO_TIME):
            times[partition] = time
        return partition, time

    def _follows(self, partition: Hashable, time: int, earlier_partition: Hashable, earlier_time: int) -> bool:
        """Whether a message is newer than one that was read earlier (1). If nothing tells, the later one wins."""
        if partition == earlier_partition:
            return True
        if time == earlier_time or time == NO_TIME:
            self._warn(
                'tie',
                'two messages of one row are in different partitions, and their timestamps do not tell which is '
                'newer, so the one that was read last wins; to settle that, write the row again',
            )
            return True
        return time > earlier_time

    def _has_written_named_row(self, named: Hashable) -> bool:
        """Such a write has no entry under its key."""
        version = None if named is None else self._state.version_of(named)
        return version is not None and version.is_live and version.writer is None

    def _has_newer_tombstone(self, writes: Sequence[Write], partition: Hashable, time: int, is_named: bool) -> bool:
        for write in writes:
            applies = write.deleted_at != NO_TIME and (is_named or _share_topic(write.partition, partition))
            if applies and not self._follows(partition, time, write.partition, write.deleted_at):
                return True
        return False

    def _last_write(self, writes: Sequence[Write], partition: Hashable, time: int, named: Hashable) -> Write | None:
        """The message of a key that precedes its tombstone. None if that wrote the row which the key names."""
        earlier = []
        for write in writes:
            if _share_topic(write.partition, partition) and self._follows(partition, time, write.partition, write.time):
                earlier.append(write)
        last = max(earlier, key=lambda write: (write.time, write.partition == partition), default=None)
        version = self._state.version_of(named)
        if last is None or version is None or version.writer is not None:
            return last
        return None if version.is_live and last.time < version.time <= time else last

    def _delete_row(self, row: Hashable, key: Hashable, writer: Hashable, partition: Hashable, time: int) -> bool:
        """The row keeps the position of its message, so a newer one with another key can still write it."""
        self._state.note_deleted(key, row)
        version = self._state.version_of(row)
        if version is None or not version.is_live or version.writer != writer:
            return False
        if not self._follows(partition, time, version.partition, version.time):
            return False
        self._state.rows.put(row, tuple(version._replace(is_live=False)))
        return True

    def _delete_unknown(self, key: Any, named: Hashable) -> Change:
        """For a tombstone whose row an earlier release may have read. Only its name can find that."""
        unknown = 'an earlier release began this job, and did not store which row each key wrote'
        remedy = 'to read the topic again, run the job with --restart'
        fields = self._reader.fields(key)
        if named is None or self._state.findings & {_NAMING, _OTHER} == {_OTHER} or not self._fits(fields):
            raise ValueError(f'the tombstone of {shown(key)} cannot be applied, because {unknown}; {remedy}')
        if self._state.findings & {_NAMING, _OTHER} != {_NAMING}:
            columns = ', '.join(self._reader.columns)
            problem = f'the tombstone of {shown(key)} deletes only a row with that {columns}, because {unknown}'
            self._warn('earlier release', f'{problem}; if the keys are spelled otherwise, {remedy}')
        return _delete_change(fields)

    def _delete_unmatched(self, key: Any, named: Hashable) -> Change | None:
        """For a key that has written no row. Raises ValueError if all others name their rows, and this one cannot."""
        findings = self._state.findings
        keys_name_rows = findings & {_NAMING, _OTHER} == {_NAMING}
        if named is None and keys_name_rows:
            self._reader.fields(key)  # it explains a key that is not even an object
            raise ValueError(f'the key {shown(key)} has written no row, and has no {", ".join(self._reader.columns)}')
        findings.add(_UNMATCHED)
        if named is None or not self._fits(fields := self._reader.fields(key)):
            self._warn_of_unmatched()
            return None
        # The key is then a value of its column, whose type decides whether +49 is the row 49.
        return _delete_change(fields) if keys_name_rows else None

    def _fits(self, fields: Mapping[str, Any]) -> bool:
        typed_values = zip(self._key_types, self._reader.values(fields))
        texts = (value for kind, value in typed_values if _INTEGER_TYPE.match(kind) and isinstance(value, str))
        return all(map(_NUMBER.match, texts))

    def _deletion(self, values: Sequence[Any]) -> Change:
        return _delete_change(dict(zip(self._reader.columns, values)))

    def _warn_of_unmatched(self) -> None:
        self._warn(
            'unmatched',
            'a tombstone came before any row of its key, so it had nothing to delete. That is normal after '
            'compaction, or if the key has moved; otherwise, give it the same key as the message of its row',
        )

    def _warn_of_shared_keys(self) -> None:
        if _SHARED in self._state.findings:
            self._warn(
                'shared keys',
                'messages with one key have written several rows, and a tombstone deletes only the last of them. '
                "Compaction drops the others too, so declare the columns of the messages' key as the table's key",
            )

    def _warn(self, topic: str, message: str) -> None:
        warn(f'{self._name} {topic}', f'{self._name}: {message}')


def _delete_change(key: dict[str, Any]) -> Change:
    return {'op': 'delete', 'before': key, 'after': None}


def _write_in(writes: Sequence[Write], partition: Hashable) -> Write:
    for write in writes:
        if write.partition == partition:
            return write
    return Write(partition, NO_TIME, None, NO_TIME)


def _with(writes: Sequence[Write], new: Write) -> list[Write]:
    return [*(write for write in writes if write.partition != new.partition), new]


def _share_topic(one: Hashable, other: Hashable) -> bool:
    return not (isinstance(one, tuple) and isinstance(other, tuple)) or bool(one[0] == other[0])


def _milliseconds(time: Any) -> int:
    """The time of a message is ISO 8601 text, or a `datetime` if the source is typed."""
    if isinstance(time, str):
        return _parsed_milliseconds(time)
    return round(time.timestamp() * 1000) if isinstance(time, datetime) else NO_TIME


@lru_cache(maxsize=64)
def _parsed_milliseconds(text: str) -> int:
    try:
        return _milliseconds(datetime.fromisoformat(text))
    except ValueError:  # a step has replaced it
        return NO_TIME
