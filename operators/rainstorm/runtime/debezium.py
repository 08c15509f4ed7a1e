"""Turns Debezium's changes into those that a mirror applies."""

from __future__ import annotations

from ..formats.connect import Envelopes, is_placeholder

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

_OPERATIONS = {'r': 'snapshot', 'c': 'insert', 'u': 'update', 'd': 'delete'}
# For a topic, `rainstorm.changes()` gives whole messages, whose values are the changes.
_MESSAGE_FIELDS = frozenset(('value', 'partition', 'offset'))


class DebeziumChanges:
    """With `keeps_missing`, the sink keeps the value of a field that a change lacks."""

    def __init__(self, keeps_missing: bool) -> None:
        self._keeps_missing = keeps_missing
        self._envelopes = Envelopes(is_change=True)

    def convert(self, record: Any) -> Any:
        """None for the tombstone after a deletion. A record that is not Debezium's is returned as it is."""
        is_message = isinstance(record, dict) and record.keys() >= _MESSAGE_FIELDS and 'op' not in record
        change = self._envelopes.open(record['value'] if is_message else record)
        self._envelopes.versions.clear()
        op = change.get('op') if isinstance(change, dict) else None
        if op == 't':
            raise ValueError("Debezium's truncate event has no order among a topic's partitions; filter it out")
        if not isinstance(op, str) or op not in _OPERATIONS:
            return change
        row = change.get('after')
        if isinstance(row, dict) and (unchanged := [name for name in row if is_placeholder(row[name])]):
            if op != 'u' or not self._keeps_missing:
                raise ValueError(f"Debezium has left out the value of '{unchanged[0]}'; set REPLICA IDENTITY FULL")
            row = {name: value for name, value in row.items() if name not in unchanged}
        return {'op': _OPERATIONS[op], 'before': change.get('before'), 'after': row}
