"""What these connectors share. Their server is a SQLite file, which is down while `down` lies beside it."""

from __future__ import annotations

import sqlite3
from pathlib import Path

from rainstorm.connectors import Context


def connect(context: Context) -> sqlite3.Connection:
    check_server(context)
    database = sqlite3.connect(path_of(context), timeout=60)
    database.execute('PRAGMA synchronous = OFF')
    return database


def check_server(context: Context) -> None:
    if path_of(context).with_name('down').exists():
        raise ConnectionRefusedError('the server is down')


def path_of(context: Context) -> Path:
    return Path(context.base_dir, context.url.partition('://')[2])
