"""Turns Debezium's events, and the messages of a keyed topic, into the changes that a query reads.

A change is a dictionary with `op`, `before` and `after`. For a table with the key `id`:

    key "7", value {"name": "Ann"}  ->  {'op': 'update', 'before': None, 'after': {'id': '7', 'name': 'Ann'}}
    key "7", no value               ->  {'op': 'delete', 'before': {'id': '7'}, 'after': None}

`Envelopes` removes Kafka Connect's wrapper of `schema` and `payload`. `topic_table.py` finds the row of a tombstone,
and drops the messages that a newer one in another partition has replaced.
"""

from __future__ import annotations

from ...formats.connect import Envelopes, decode_exactly, is_placeholder
from .message_keys import KeyReader, field_name

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence
    from typing import Any

    from ...graph.query import TableInput
    from .topic_table import TopicTable


def change_of(record: Any, envelopes: Envelopes) -> Any:
    """The change in a record. None for a blank line, and for the tombstone that Debezium sends after a deletion.

    A tab may mark a special value (`sql/read/marked_values.py`), and parsing would lose it. So a line with a tab is
    returned as text, unless it needs a conversion.
    """
    line = record.strip() if isinstance(record, str) else ''
    if isinstance(record, str):
        record = decode_exactly(record) if line else None
    change = envelopes.open(record)
    if change is None:
        return None
    if not isinstance(change, dict) or 'op' not in change:
        raise ValueError("a change must be a dictionary with 'op', 'before' and 'after'")
    if change['op'] in ('u', 'c'):
        change = _without_placeholders(change)
    keeps_line = change is record and '\t' in line and '\n' not in line
    return line if keeps_line else change


def message_changes(
    message: Mapping[str, Any], table: TableInput, envelopes: Envelopes, topic: TopicTable | None
) -> list[dict[str, Any]]:
    """What a message does to its table. Without a `topic`, as in a sample, no earlier message is known."""
    value = _opened(message['value'], table, envelopes)
    if value is None and topic is not None:
        return topic.delete(message, is_rejected='isRejected' in message)
    if value is None:
        return [{'op': 'delete', 'before': KeyReader(table).fields(message['key']), 'after': None}]
    if not isinstance(value, dict):
        raise ValueError('the value of a message must be a JSON object')
    if not value.keys() >= set(table.key):
        value = KeyReader(table).completed(value, message['key'])
    change = _without_placeholders({'op': 'update', 'before': None, 'after': value})
    remaining = change if topic is None else topic.put(message, change)
    return [] if remaining is None else [remaining]


def respell_keys(changes: Sequence[dict[str, Any]], key: Sequence[str], columns: Collection[str]) -> None:
    """Gives each column of the key one spelling in all of these changes, since a declaration may have another case.

    That is its spelling among the table's `columns`. Until those are known, it is that of the messages.
    """
    for declared in key:
        spelled = field_name(columns, declared)
        if spelled not in columns:
            names = (field_name(change['after'] or change['before'] or (), declared) for change in changes)
            spelled = next((name for name in names if name != declared), declared)
        for change in changes:
            side = 'before' if change['after'] is None else 'after'
            row = change[side]
            if spelled not in row:
                found = field_name(row, declared)
                change[side] = {spelled if name == found else name: value for name, value in row.items()}


def _without_placeholders(change: dict[str, Any]) -> dict[str, Any]:
    """Debezium sends a placeholder for a large value that has not changed. This lists those as `unchanged`."""
    row = change.get('after')
    if not isinstance(row, dict):
        return change
    unchanged = [name for name, value in row.items() if is_placeholder(value)]
    if not unchanged:
        return change
    nulls = dict.fromkeys(unchanged)
    return {**change, 'after': {**row, **nulls}, 'unchanged': unchanged}


def _opened(value: Any, table: TableInput, envelopes: Envelopes) -> Any:
    """Removes the envelope of a value. A `timeField` that the source has put beside it moves into the row."""
    # An envelope has only `schema` and `payload`.
    has_third_field = isinstance(value, dict) and len(value) == 3 and 'payload' in value
    if not (has_third_field and (name := table.time_field)):
        return envelopes.open(value)
    row = envelopes.open({field: member for field, member in value.items() if field != name})
    if isinstance(row, dict) and name in row:
        raise ValueError(f'the row already has the field {name}; choose another name for timeField')
    return {**row, name: value.get(name)} if isinstance(row, dict) else row
