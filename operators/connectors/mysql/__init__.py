"""`mysql://USER@HOST/DATABASE/TABLE`: a table of MySQL or MariaDB, its changes, and an exactly-once sink."""

from __future__ import annotations

from rainstorm.connectors import Connector

from .sink import MySqlSink
from .source import MySqlSource

connector = Connector(source=MySqlSource, sink=MySqlSink)
