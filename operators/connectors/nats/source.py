"""Reads a subject of a stream. The job stores the position, so nothing is acknowledged or kept in the server.

A position is `{'after': N, 'created': TIME, 'last': [SEQUENCE, NANOSECONDS]}`. Every message of the subject up to the
sequence number N has been read, and None stands for the oldest message, whichever that is. The other two show whether
the stream is still the same one.
"""

from __future__ import annotations

import json
from calendar import timegm
from collections.abc import AsyncIterator
from time import strptime
from typing import TYPE_CHECKING, Any

from rainstorm.connectors import BadRecord, ConfigError, ConnectorError, Idle, Option, Records, Source, SourceInfo

from .address import CONNECTION_OPTIONS, address_of
from .cursor import Cursor, delivery_of

if TYPE_CHECKING:
    from nats.aio.msg import Msg

    from .connection import Connection

Position = dict[str, Any]

_WAIT_SECONDS = 0.25
_NO_MESSAGE = 10037


class NatsSource(Source):
    options = {
        **CONNECTION_OPTIONS,
        'start': Option(str, 'earliest', choices=('earliest', 'latest')),
        'onGap': Option(str, 'fail', choices=('fail', 'skip'), editable=True),
        'subjectField': Option(str),
    }
    can_reread = True

    _connection: Connection | None = None
    _cursor: Cursor | None = None

    def guarantee(self) -> str:
        address_of(self.context)
        if self.context.options['start'] == 'latest' and not self.context.follow:
            raise ConfigError('start=latest reads nothing unless the subject is followed; add --follow')
        if self.context.options['onGap'] == 'skip':
            return 'exactly-once, except for messages that the stream removes before they are read'
        return 'exactly-once'

    async def check(self) -> SourceInfo:
        connection = await self._connect()
        name = await connection.stream_name()
        stream = await self._describe(connection, name)
        end = stream['state']['last_seq']
        start = end if self.context.options['start'] == 'latest' else None
        return SourceInfo(stored={'stream': name, 'created': stream['created'], 'start': start, 'end': end})

    async def read(self, position: Position | None) -> AsyncIterator[Records | Idle]:
        stored, follow = self.context.stored, self.context.follow
        connection = await self._connect()
        at = position or {'after': stored['start'], 'created': stored['created'], 'last': None}
        stream = await self._describe(connection, stored['stream'])
        if not await self._is_same(connection, stream, at):
            self._lose(f'the stream {stored["stream"]} was recreated, so its unread messages are lost')
            if not follow:
                return
            at = {'after': None, 'created': stream['created'], 'last': None}
            yield Records([], at)
        cursor = self._cursor = Cursor(connection, stored['stream'])
        await cursor.open(at['after'] or 0)
        is_idle = False
        while True:
            pulled = await cursor.pull(_WAIT_SECONDS if is_idle else 0)
            messages = pulled if follow else self._until_end(pulled)
            is_over = not follow and (cursor.is_drained or len(messages) < len(pulled))
            if messages:
                last = delivery_of(messages[-1])
                await self._check_gap(connection, at, last.sequence, messages)
                at = {**at, 'after': last.sequence, 'last': [last.sequence, last.nanoseconds]}
                yield Records(self._rows(messages), at, lag=last.pending if follow else None)
            if is_over:
                await self._check_gap(connection, at, stored['end'], [])
                return
            is_idle = not messages
            if is_idle and follow:
                # Passing the messages of other subjects keeps their removal from looking like a gap.
                passed = await cursor.passed()
                if passed is not None and (at['after'] is None or passed > at['after']):
                    await self._check_gap(connection, at, passed, [])
                    at = {**at, 'after': passed}
                    yield Records([], at, lag=0)
                yield Idle()

    async def close(self) -> None:
        if self._connection is None:
            return
        try:
            if self._cursor is not None and self._connection.is_usable:
                await self._cursor.close()
        finally:
            await self._connection.close()

    async def _connect(self) -> Connection:
        from .connection import Connection

        self._connection = Connection(self.context)
        await self._connection.open()
        return self._connection

    async def _describe(self, connection: Connection, name: str) -> Any:
        stream = await connection.ask(f'STREAM.INFO.{name}')
        retention = stream['config']['retention']
        if retention != 'limits':
            problem = f'the stream {name} has {retention} retention, so reading a message could delete it'
            raise ConnectorError(f'{problem}; read a stream with limits retention')
        return stream

    async def _is_same(self, connection: Connection, stream: Any, at: Position) -> bool:
        """The last message is the better proof, since a server may change a stream's time of creation."""
        if stream['state']['last_seq'] < (at['after'] or 0):
            return False
        if at['last'] is not None:
            sequence, nanoseconds = at['last']
            name = stream['config']['name']
            found = await connection.ask(f'STREAM.MSG.GET.{name}', {'seq': sequence}, unless=_NO_MESSAGE)
            if found is not None:
                return bool(_nanoseconds(found['message']['time']) == nanoseconds)
        return _nanoseconds(stream['created']) == _nanoseconds(at['created'])

    def _until_end(self, messages: list[Msg]) -> list[Msg]:
        end = self.context.stored['end']
        if not messages or delivery_of(messages[-1]).sequence <= end:
            return messages
        return [message for message in messages if delivery_of(message).sequence <= end]

    async def _check_gap(self, connection: Connection, at: Position, until: int, messages: list[Msg]) -> None:
        """A sequence number that was skipped belongs to another subject, unless the stream no longer has it."""
        after = at['after']
        if after is None or until - after <= len(messages):
            return
        name = self.context.stored['stream']
        first = (await connection.ask(f'STREAM.INFO.{name}'))['state']['first_seq']
        received = {delivery_of(message).sequence for message in messages}
        removed = range(after + 1, min(first, until + 1))
        if any(sequence not in received for sequence in removed):
            numbers = f'{removed[0]} to {removed[-1]}'
            self._lose(f'the stream {name} has removed the messages {numbers} before all of them were read')

    def _lose(self, problem: str) -> None:
        if self.context.options['onGap'] != 'skip':
            raise ConnectorError(f'{problem}; add onGap=skip to the URL to continue without them')
        self.context.warn(problem)

    def _rows(self, messages: list[Msg]) -> list[bytes | BadRecord]:
        field = self.context.options['subjectField']
        if field is None:
            return [message.data for message in messages]
        return [_with_subject(message, field) for message in messages]


def _with_subject(message: Msg, field: str) -> bytes | BadRecord:
    """Adds the field to the text, so that numbers keep their digits."""
    try:
        text = message.data.decode()
        members = json.loads(text)
    except (ValueError, RecursionError):
        members = None
    if isinstance(members, dict) and field not in members:
        added = f'{json.dumps(field)}:{json.dumps(message.subject)}'
        return f'{text.rstrip()[:-1]}{"," if members else ""}{added}}}'.encode()
    reason = f'it already has the field {field}' if isinstance(members, dict) else 'it is not a JSON object'
    place = f'{message.subject}@{delivery_of(message).sequence}'
    return BadRecord(place, message.data.decode(errors='backslashreplace'), reason)


def _nanoseconds(time: str) -> int:
    """Parses a time such as 2026-03-01T12:00:00.123456789Z, whose digits `datetime` would round."""
    seconds, _, fraction = time.removesuffix('Z').partition('.')
    return timegm(strptime(seconds, '%Y-%m-%dT%H:%M:%S')) * 1_000_000_000 + int(fraction.ljust(9, '0'))
