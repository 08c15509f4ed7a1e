"""The sink: a table that gets each batch in one transaction with the batch's number."""

from __future__ import annotations

from typing import TYPE_CHECKING

from rainstorm.connectors import Batch, ConnectorError, Context, Sink, SinkInfo

from .address import CONNECTION_OPTIONS, Address
from .errors import classify

if TYPE_CHECKING:
    from .writing.writer import Writer


class MySqlSink(Sink):
    options = CONNECTION_OPTIONS
    is_table = True

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._writer: Writer | None = None

    def guarantee(self) -> str:
        Address.of(self.context)
        return 'exactly-once'

    def check(self) -> SinkInfo:
        return self._connected().check()

    def open(self) -> int:
        return self._connected().open()

    def write(self, batch: Batch) -> None:
        self._connected().write(batch)

    def release(self) -> None:
        self._connected().release()

    def classify(self, error: Exception) -> ConnectorError | None:
        return classify(error, Address.of(self.context), 'SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER')

    def close(self) -> None:
        if self._writer:
            self._writer.close()

    def _connected(self) -> Writer:
        from .writing.writer import Writer

        self._writer = self._writer or Writer(self.context)
        return self._writer
