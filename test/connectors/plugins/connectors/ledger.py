"""`ledger://FILE`: a table that is the sum of a log of changes, in which each entry names its transaction."""

from __future__ import annotations

import json
from collections.abc import Iterator

from rainstorm.connectors import Change, Connector, Idle, Records, Source, SourceInfo

from .lite import check_server, connect


class Ledger(Source):
    has_changes = True
    can_reread = True

    def guarantee(self) -> str:
        return 'exactly-once'

    def check(self) -> SourceInfo:
        columns = connect(self.context).execute('SELECT name, type FROM columns').fetchall()
        return SourceInfo(dict(columns), key=['id'])

    def read(self, position: int | None) -> Iterator[Records | Idle]:
        database = connect(self.context)
        if position is None:
            log = database.execute('SELECT number, id, row FROM log ORDER BY number').fetchall()
            position = log[-1][0] if log else 0
            table = {key: row for _, key, row in log}
            yield Records([json.loads(row) for row in table.values() if row], position)
        while self.context.follow:
            check_server(self.context)
            query = 'SELECT number, id, row, is_last FROM log WHERE number > ? ORDER BY number LIMIT 1000'
            if not (found := database.execute(query, [position]).fetchall()):
                yield Idle()
                continue
            position, _, _, is_last = found[-1]
            changes = [change_of(key, row) for _, key, row, _ in found]
            yield Records(changes, position, in_transaction=not is_last)


def change_of(key: int, row: str | None) -> Change:
    return Change('delete', before={'id': key}) if row is None else Change('update', after=json.loads(row))


connector = Connector(source=Ledger)
