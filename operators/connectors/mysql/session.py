"""A connection to the server. Only this file uses PyMySQL, including the private members that it needs."""

from __future__ import annotations

import os
import socket
import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from copy import copy
from typing import Any

import pymysql
from pymysql.converters import encoders, escape_string

from rainstorm.connectors import ConfigError, ConnectorError, Context

from .address import Address
from .text_rows import TextRows, text_rows

# Longer than the servers' waits for a lock, so that only a server that has stopped answering reaches it.
ANSWER_SECONDS = 120
LOCK_SECONDS = 30
YEAR_SECONDS = 365 * 24 * 3600
UTC = '+00:00'
# Results must not depend on the server's defaults.
SETTINGS = (
    f"time_zone = '{UTC}', sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION,NO_AUTO_VALUE_ON_ZERO', "
    'sql_select_limit = 18446744073709551615, sql_safe_updates = 0, sql_quote_show_create = 1, sql_auto_is_null = 0, '
    f"completion_type = 'NO_CHAIN', lock_wait_timeout = {LOCK_SECONDS}, innodb_lock_wait_timeout = {LOCK_SECONDS}"
)
# Only MySQL 8.0.30 and later run this comment.
SHOWS_GENERATED_KEYS = ' /*!80030 , show_gipk_in_create_table_and_information_schema = ON */'


def literal(text: str) -> str:
    return f"'{escape_string(text)}'"


class Session:
    """Values come back as the server's text, as `bytes` for binary columns, or as None."""

    def __init__(self, context: Context) -> None:
        self.address = Address.of(context)
        self._client = _connect(self.address, context)
        self.set_timeout(ANSWER_SECONDS)
        self.is_mariadb = 'MariaDB' in self.value('SELECT VERSION()')
        time_limit = 'max_statement_time' if self.is_mariadb else 'max_execution_time'
        self.run(f'SET SESSION {SETTINGS}, {time_limit} = 0{"" if self.is_mariadb else SHOWS_GENERATED_KEYS}')

    def on(self, address: Address) -> Session:
        """The same connection, for another table of the server."""
        other = copy(self)
        other.address = address
        return other

    def run(self, statement: str | bytes) -> list[tuple[Any, ...]]:
        with self._client.cursor() as cursor:
            cursor.execute(statement)
            return list(cursor.fetchall())

    def definition(self, name: str) -> str:
        """SHOW CREATE TABLE, in which MariaDB prints a binary default as it is."""
        self._client.use_unicode = False
        try:
            text: bytes = self.run(f'SHOW CREATE TABLE {name}')[0][1]
        finally:
            self._client.use_unicode = True
        return text.decode(errors='replace')

    def value(self, statement: str) -> Any:
        return self.run(statement)[0][0]

    def variables(self, *names: str) -> dict[str, str]:
        """The global settings with these names. Those that the server lacks are left out."""
        found = self.run(f'SHOW GLOBAL VARIABLES WHERE variable_name IN ({", ".join(map(literal, names))})')
        return dict(found)

    def stream(self, query: str, rows: int) -> Iterator[list[tuple[Any, ...]]]:
        with self._unbuffered(query) as cursor:
            while chunk := cursor.fetchmany(rows):
                yield chunk

    def stream_texts(
        self, query: str, rows: int, chunks: int, later_rows: int
    ) -> Iterator[list[tuple[Any, ...]] | TextRows]:
        """Like `stream`, but after so many `chunks`, it yields up to `later_rows` undecoded, which is much faster."""
        with self._unbuffered(query) as cursor:
            for _ in range(chunks):
                if chunk := cursor.fetchmany(rows):
                    yield chunk
                if len(chunk) < rows:
                    return
        yield from text_rows(self._receive, pymysql.err.raise_mysql_exception, later_rows)

    @contextmanager
    def _unbuffered(self, query: str) -> Iterator[Any]:
        cursor = self._client.cursor(pymysql.cursors.SSCursor)
        cursor.execute(query)
        try:
            yield cursor
        finally:
            # The client would otherwise read all remaining rows when it discards the cursor.
            cursor._result.unbuffered_active = False

    def _receive(self) -> bytes:
        try:
            data: bytes = self._client._rfile.read1(1 << 18)
        except OSError as error:
            raise ConnectionError(error) from error
        if not data:
            raise ConnectionError('the server has closed it')
        return data

    def hand_over(self, command: int, arguments: bytes) -> socket.socket:
        """Send a command that the client lacks, and return the socket with its answer. Only `close` may follow."""
        self._client._execute_command(command, arguments)
        answer: socket.socket = self._client._sock
        return answer

    def set_timeout(self, seconds: float | None) -> None:
        self._client._read_timeout = seconds

    @contextmanager
    def patiently(self) -> Iterator[None]:
        """For statements whose time grows with the table. TCP's keepalive still detects a lost server."""
        self.set_timeout(None)
        try:
            yield
        finally:
            self.set_timeout(ANSWER_SECONDS)

    def close(self) -> None:
        if self._client.open:
            self._client.close()


class _Client(pymysql.Connection):  # type: ignore[misc]
    def _create_ssl_ctx(self, given: Any) -> ssl.SSLContext:
        """For `prefer`, the client would load all of the system's authorities, at 30 ms a connection, and use none."""
        if isinstance(given, ssl.SSLContext):
            return given
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        return tls


def _connect(address: Address, context: Context) -> Any:
    timeout = context.options.get('connect_timeout') or 30
    try:
        client = _Client(
            host=address.host,
            port=address.port,
            user=address.user,
            password=(context.options.get('password') or '').encode(),
            charset='utf8mb4',
            conv=encoders,
            autocommit=True,
            connect_timeout=timeout,
            read_timeout=timeout,
            write_timeout=ANSWER_SECONDS,
            program_name='rainstorm',
            **_tls_arguments(context),
        )
    except pymysql.OperationalError as error:
        cause = getattr(error, 'original_exception', None)
        if isinstance(cause, ssl.SSLCertVerificationError):
            remedy = "name its authority with sslrootcert, and use the certificate's host name or sslmode=verify-ca"
            raise ConnectorError(f"cannot verify the server's certificate: {cause.verify_message}; {remedy}") from None
        raise
    for option, seconds in (('TCP_KEEPIDLE', 30), ('TCP_KEEPINTVL', 10)):
        client._sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, option), seconds)
    return client


def _tls_arguments(context: Context) -> dict[str, Any]:
    root, certificate, key = (_path(context, name) for name in ('sslrootcert', 'sslcert', 'sslkey'))
    mode = context.options.get('sslmode') or ('verify-full' if root else 'require' if certificate else 'prefer')
    if mode in ('disable', 'prefer'):
        if root or certificate:
            raise ConfigError(f'sslmode={mode} uses no certificates; set sslmode=require, verify-ca or verify-full')
        return {'ssl_disabled': mode == 'disable'}
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # Anyone can get a certificate from a public authority, so only the host name makes that one meaningful.
    tls.check_hostname = mode == 'verify-full' or (mode == 'verify-ca' and not root)
    try:
        if root:
            tls.load_verify_locations(root)
        elif mode == 'require':
            tls.verify_mode = ssl.CERT_NONE
        else:
            tls.load_default_certs()
        if certificate:
            tls.load_cert_chain(certificate, key, password='')
    except OSError as error:
        remedy = 'sslrootcert, sslcert and sslkey must name PEM files without a password'
        raise ConfigError(f'cannot load a certificate: {error}; {remedy}') from None
    return {'ssl': tls}


def _path(context: Context, option: str) -> str | None:
    path = context.options.get(option)
    return os.path.join(context.base_dir, path) if path else None
