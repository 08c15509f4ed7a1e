"""Formats the state of a step for `rainstorm state`."""

from __future__ import annotations

import json

from .._time import iso
from ..formats.values import JsonWriter
from ..graph.keyed import MAIN
from ..graph.reducers import FunctionReducer
from ..runtime.aggregation import Aggregation
from ..runtime.chunk import END, NEVER
from ..runtime.latest_join import records_in
from ..runtime.operator import StatefulOperator
from ..runtime.portable import has_event_times
from ..runtime.windowed import Windowed
from ..state.sessions import sessions_in

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

    from ..runtime.builder import Builder

    Row = dict[str, Any]


def show(built: Builder, step: str, key: str | None) -> Iterator[bytes]:
    """JSON lines, in chunks. `key` is a string key, or any key as JSON."""
    graph = built.graph
    operators = {
        one.state.name: one
        for one in built.operators
        if isinstance(one, StatefulOperator) and graph.names[one.node] == step
    }
    wanted = None if key is None else [key, *_parsed(key)]
    for changes in built.context.store.snapshot():
        rows = (
            row
            for name, (_, tables) in changes.items()
            if name in operators
            for table, (values, _) in tables.items()
            for stored, value in values.items()
            for row in _rows(operators[name], table, stored, value)
        )
        kept = (row for row in rows if wanted is None or 'key' in row and json.loads(_text(row['key'])) in wanted)
        if lines := ''.join(f'{_text(row)}\n' for row in kept):
            yield lines.encode('utf-8', 'backslashreplace')


def _parsed(text: str) -> list[Any]:
    try:
        return [json.loads(text)]
    except ValueError:
        return []


def _rows(operator: StatefulOperator, table: Any, key: Any, value: Any) -> Iterator[Row]:
    node = operator.node
    if isinstance(operator, Windowed):
        yield from _windows(operator, table, key, value)
    elif table == 'keys' and node.kind == 'process':
        state, timers, expiry = value[:3]
        due = [{'name': name, 'at': iso(at)} for name, (at, _) in sorted(timers.items(), key=lambda one: one[1])]
        yield {'key': key, 'state': state, 'timers': due, **_time('expires', expiry)}
    elif table == 'keys':
        yield {'key': key, **_time('expires', value)}
    elif table == 'newest':
        for time, record, own_key in records_in(value):
            yield {'key': own_key, 'side': 'other', **_time('time', time), 'record': record}
    elif table == 'latest':
        yield {'key': key, 'side': 'other', **_time('time', value[0]), 'record': value[1]}
    elif table in ('waiting', 'records'):
        time, side, _, key, record, *_ = value
        is_join = node.kind == 'join'
        is_timed = has_event_times(operator.context.graph, node, side) if is_join else node.is_timed
        row = {'key': key, 'side': 'main' if side == MAIN else 'other'} if is_join else {}
        yield {**row, **_time('time', time if is_timed else None), 'record': record, 'waiting': table == 'waiting'}
    elif table == 'task' and key == 'watermark' and node.kind == 'timed':
        yield {'watermark': None, **_time('watermark', value)}


def _windows(operator: Windowed, table: Any, key: Any, value: Any) -> Iterator[Row]:
    if table == 'sessions':
        for first, last, state, _ in sessions_in(value):
            bounds = {'start': iso(first), 'end': iso(last)}
            expiry = _time('expires', last + operator.node.ttl)
            yield {'key': key, **(bounds if operator.node.gap else expiry), 'state': _state(operator, key, state)}
    elif table == 'windows':
        yield {'key': key, 'records': value[0], 'state': _state(operator, key, value[1])}
    elif table is None:
        yield {'key': key, 'state': _state(operator, key, value)}
    elif isinstance(table, int) and isinstance(operator, Aggregation):
        start, end = operator.text(table), operator.text(operator.end_of(table))
        yield {'key': key, 'start': start, 'end': end, 'state': _state(operator, key, value)}


def _state(operator: Windowed, key: Any, state: Any) -> Any:
    """Built-in aggregations show their values so far."""
    reducer = operator.node.reducer
    if isinstance(reducer, FunctionReducer):
        return state
    result = operator.open_result(key, state)
    return {name: result[name] for name in reducer.names}


def _time(name: str, time: int | None) -> Row:
    return {} if time is None or not NEVER < time < END else {name: iso(time)}


def _text(value: Any, parents: tuple[int, ...] = ()) -> str:
    """A value without a form in JSON is shown by its items or attributes, or else by its `repr`."""
    try:
        return JsonWriter().text(value)
    except (TypeError, ValueError, RecursionError):
        if id(value) in parents:
            return '"..."'
    parents = (*parents, id(value))
    if isinstance(value, (list, tuple, set, frozenset)):
        return f'[{", ".join(_text(item, parents) for item in value)}]'
    members = value if isinstance(value, dict) else getattr(value, '__dict__', None)
    if not members:
        return json.dumps(repr(value))
    texts = (f'{json.dumps(str(name))}: {_text(item, parents)}' for name, item in members.items())
    return f'{{{", ".join(texts)}}}'
