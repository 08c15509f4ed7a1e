"""The events of the log, as the server sends them to a replica.

The connection does not register as a replica and does not ask for semi-synchronous replication, so no commit waits
for it.
"""

from __future__ import annotations

import io
import secrets
import socket
import ssl
import struct
import uuid
import zlib
from collections.abc import Iterator
from compression import zstd
from contextlib import closing

import pymysql

from rainstorm.connectors import ConnectorError, Context

from ..errors import LOG_UNREADABLE, LOGIN_DENIED, RDS_REMEDY, REPLICATION_DENIED
from ..session import YEAR_SECONDS, Session, literal
from ..text_rows import PACKET_MAX
from .fields import Fields
from .gtids import Gtids, MySqlGtids
from .position import RESTART, log_status

COM_BINLOG_DUMP = 0x12
COM_BINLOG_DUMP_GTID = 0x1E
STOP_AT_END = 1
# The CRC-32 of any bytes that end with their own CRC-32.
CRC_RESIDUE = 0x2144DF1C

# An event starts with its time, type, server, size, end offset and flags.
HEADER = struct.Struct('<IBIIIH')
ROTATE = 4
FORMAT_DESCRIPTION = 15
TRANSACTION_PAYLOAD = 40
HEARTBEATS = (27, 41)

HEARTBEAT_SECONDS = 5
PAUSE_SECONDS = 0.1
SILENCE_SECONDS = 60


def events_after(session: Session, gtids: Gtids, waits: bool) -> Iterator[bytes | None]:
    """Yield each event without its checksum, and None whenever no further one is at hand. It uses up the session."""
    flags = 0 if waits else STOP_AT_END
    _introduce(session)
    if isinstance(gtids, MySqlGtids):
        encoded = gtids.encode()
        request = struct.pack('<HIIQI', flags, _server_id(), 0, 4, len(encoded)) + encoded
        return _events(session.hand_over(COM_BINLOG_DUMP_GTID, request))
    session.run(f'SET @slave_connect_state = {literal(str(gtids))}, @slave_gtid_strict_mode = 1')
    return _events(session.hand_over(COM_BINLOG_DUMP, struct.pack('<IHI', 4, flags, _server_id())))


def file_creation_time(session: Session, name: str) -> int:
    """It uses up the session."""
    _introduce(session)
    request = struct.pack('<IHI', 4, STOP_AT_END, _server_id()) + name.encode()
    events = _events(session.hand_over(COM_BINLOG_DUMP, request))
    created: int = HEADER.unpack_from(next(event for event in events if event and event[4] == FORMAT_DESCRIPTION))[0]
    return created


def check_access(context: Context, session: Session) -> None:
    with closing(Session(context)) as other:
        file_creation_time(other, log_status(session)[0])


def _server_id() -> int:
    """A server ends the older of two streams with one id. Ids that people choose are small."""
    return 2**31 + secrets.randbelow(2**31)


def _introduce(session: Session) -> None:
    # MySQL renamed these variables in 8.0.26. It tells streams apart by their UUID, if they have one.
    for source, replica in (('master', 'slave'), ('source', 'replica')):
        session.run(
            f'SET @{source}_binlog_checksum = @@global.binlog_checksum, '
            f"@{source}_heartbeat_period = {HEARTBEAT_SECONDS * 10**9}, @{replica}_uuid = '{uuid.uuid4()}'"
        )
    # The stream holds no lock, and the job may not read it for a long time if its sink is slow.
    session.run(f'SET @mariadb_slave_capability = 4, SESSION net_write_timeout = {YEAR_SECONDS}')


def _events(connection: socket.socket) -> Iterator[bytes | None]:
    has_checksums = False
    for packet in _packets(connection):
        if packet is None:
            yield None
            continue
        if packet[0] == 0xFE:
            return
        if packet[0] == 0xFF:
            raise _server_error(packet)
        kind = packet[5]
        if kind in HEARTBEATS:
            continue
        if kind == FORMAT_DESCRIPTION:
            has_checksums = packet[-5] == 1
            yield packet[1:]
            continue
        event = packet[1:]
        # A rotation comes before the description that says whether it has a checksum.
        if has_checksums or kind == ROTATE:
            if zlib.crc32(event) == CRC_RESIDUE:
                event = event[:-4]
            elif kind != ROTATE:
                raise ConnectorError(f'an event of the binary log has a wrong checksum; {RESTART}')
        if kind == TRANSACTION_PAYLOAD:
            yield from _payload_events(event)
        else:
            yield event


def _server_error(packet: bytes) -> Exception:
    code, message = int.from_bytes(packet[1:3], 'little'), packet[9:].decode(errors='replace')
    if code == LOG_UNREADABLE:
        problem = f'the server cannot send its binary log from where the job has stopped: {message.rstrip(".")}'
        remedy = f'raise binlog_expire_logs_seconds, or on Amazon RDS, run {RDS_REMEDY}'
        return ConnectorError(f'{problem}; {RESTART}, and if the log was purged, {remedy}')
    # MariaDB reports the missing privilege as a failed login.
    error: Exception = pymysql.OperationalError(REPLICATION_DENIED if code in LOGIN_DENIED else code, message)
    return error


def _packets(connection: socket.socket) -> Iterator[bytes | None]:
    pieces: list[bytes] = []
    missing = 0
    parts: list[bytes] = []
    for data in _received(connection):
        if data is None:
            yield None
            continue
        pieces.append(data)
        missing -= len(data)
        if missing > 0:
            continue
        data, at = b''.join(pieces), 0
        size = len(data)
        while at + 4 <= size and (end := at + 4 + (data[at] | data[at + 1] << 8 | data[at + 2] << 16)) <= size:
            packet, at = data[at + 4 : end], end
            if len(packet) == PACKET_MAX:
                parts.append(packet)
            elif parts:
                yield b''.join([*parts, packet])
                parts = []
            else:
                yield packet
        pieces, missing = [data[at:]], 4 + int.from_bytes(data[at : at + 3], 'little') - (size - at)


def _received(connection: socket.socket) -> Iterator[bytes | None]:
    pauses = 0
    while pauses * PAUSE_SECONDS < SILENCE_SECONDS:
        connection.settimeout(PAUSE_SECONDS if pauses else 0)
        try:
            data = connection.recv(1 << 18)
        except (TimeoutError, BlockingIOError, ssl.SSLWantReadError):
            pauses += 1
            yield None
            continue
        except OSError as error:
            raise ConnectionError(error) from error
        if not data:
            raise ConnectionError('the server has closed the stream of its binary log')
        pauses = 0
        yield data
    raise TimeoutError(f'the server has sent no heartbeat for {SILENCE_SECONDS} s')


def _payload_events(event: bytes) -> Iterator[bytes]:
    """The events of a transaction that MySQL has compressed."""
    fields = Fields(event, HEADER.size)
    settings = {}
    while setting := fields.packed():
        settings[setting] = Fields(fields.counted()).packed()
    is_compressed = settings[2] == 0
    payload = io.BytesIO(fields.rest())
    content = zstd.ZstdFile(payload) if is_compressed else payload
    while header := content.read(HEADER.size):
        yield header + content.read(HEADER.unpack(header)[3] - HEADER.size)
