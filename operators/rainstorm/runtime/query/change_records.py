"""Turns Debezium's events, and the messages of a keyed topic, into the changes that a query reads.

A change is a dictionary with `op`, `before` and `after`. For a table with the key `id`:

    key "7", value {"name": "Ann"}  ->  {'op': 'update', 'before': None, 'after': {'id': '7', 'name': 'Ann'}}
    key "7", no value               ->  {'op': 'delete', 'before': {'id': '7'}, 'after': None}

`Envelopes` removes Kafka Connect's wrapper of `schema` and `payload`.
"""

from __future__ import annotations

import csv
from contextlib import suppress

from ...formats.connect import Envelopes, decode_exactly, is_placeholder
from .python_values import BINARY

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from ...graph.query import TableInput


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


def message_change(message: Mapping[str, Any], table: TableInput, envelopes: Envelopes) -> dict[str, Any]:
    value = _opened(message['value'], table, envelopes)
    if value is None:
        return {'op': 'delete', 'before': _key_fields(message['key'], table), 'after': None}
    if not isinstance(value, dict):
        raise ValueError('the value of a message must be a JSON object')
    if not value.keys() >= set(table.key):
        value = {**_key_fields(message['key'], table), **value}
    return _without_placeholders({'op': 'update', 'before': None, 'after': value})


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


def _key_fields(fields: Any, table: TableInput) -> dict[str, Any]:
    """A message's key is an object with the key's columns, their only value, or their values as a row of CSV."""
    key = table.key
    if isinstance(fields, str) and 'keyFormat=' not in (getattr(table.origin, 'path', None) or ''):
        fields = _detected_key(fields, is_single=len(key) == 1)
    fields = Envelopes().open(fields)
    if fields is None:
        raise ValueError(f'the message has no key, so its {", ".join(key)} is unknown')
    if isinstance(fields, dict):
        return fields
    values = next(csv.reader([fields])) if len(key) > 1 and isinstance(fields, str) else [fields]
    if len(values) != len(key):
        raise ValueError(f"the message's key does not have a value for each of {', '.join(key)}")
    return dict(zip(key, values))


def _detected_key(text: str, is_single: bool) -> Any:
    """Reads a key whose format the user has not named: as JSON if it looks like that, and otherwise as text."""
    if BINARY.search(text):
        raise ValueError("the message's key is not text; name its format in the URL, as in keyFormat=avro")
    if text.startswith('{') or (is_single and text.startswith('"')):
        with suppress(ValueError):  # it only begins like JSON
            return decode_exactly(text)
    return text
