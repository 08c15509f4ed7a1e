"""The parts of a URL, and the options of a connection."""

from __future__ import annotations

from dataclasses import dataclass
from urllib.parse import unquote

from rainstorm.connectors import ConfigError, Context, Option, Secret

FORM = 'mysql://USER@HOST[:PORT]/DATABASE/TABLE'
SSL_MODES = ('disable', 'prefer', 'require', 'verify-ca', 'verify-full')
CONNECTION_OPTIONS = {
    'password': Option(Secret, env='MYSQL_PWD'),
    'sslmode': Option(str, choices=SSL_MODES, editable=True),
    'sslrootcert': Option(str, editable=True),
    'sslcert': Option(str, editable=True),
    'sslkey': Option(str, editable=True),
    'connect_timeout': Option(float, 30, editable=True),
}


def quote(name: str) -> str:
    return '`' + name.replace('`', '``') + '`'


@dataclass(frozen=True)
class Address:
    user: str
    host: str
    port: int
    database: str
    table: str

    @classmethod
    def of(cls, context: Context) -> Address:
        parts = context.address
        names = [unquote(name) for name in parts.path.split('/')[1:]]
        if not parts.username or not parts.hostname or len(names) != 2 or not all(names):
            raise ConfigError(f'the URL needs a user, a host, a database and a table; write {FORM}')
        try:
            port = parts.port or 3306
        except ValueError:
            raise ConfigError(f'the port is not a number up to 65535; write {FORM}') from None
        return cls(unquote(parts.username), parts.hostname, port, *names)

    @property
    def name(self) -> str:
        """The table's name in messages and statements."""
        return f'{quote(self.database)}.{quote(self.table)}'
