"""Reads the arguments of `tumble()`, `hop()` and `session()`, and explains errors that come from Flink's spellings.

`hop(orders, ts, '5m', size := '1h')` has the arguments `source`, `column`, `slide` and `size`.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping

from ..._dataclass import dataclass
from ..._patterns import lazy_pattern
from ..duckdb.errors import at_place
from ..duckdb.syntax import Tree, function_name
from ..duckdb.text import identifier, literal
from .statements import NAME, Span

# For each function, the required arguments after the source and the column, and the optional one.
_PARAMETERS = {'tumble': (('size',), 'offset'), 'hop': (('slide', 'size'), 'offset'), 'session': (('gap',), 'key')}
_EXAMPLES = {
    'tumble': "INTERVAL '1 hour'",
    'hop': "slide := INTERVAL '5 minutes', size := INTERVAL '1 hour'",
    'session': "INTERVAL '30 minutes', key := user_id",
}
_NAMES = '|'.join(_PARAMETERS)
# TABLE(TUMBLE(...)), TUMBLE(TABLE t, ...) and TUMBLE(DATA => TABLE t, ...).
_WITH_TABLE = lazy_pattern(rf'(?i)\bTABLE\s*\(\s*({_NAMES})\s*\(|\b({_NAMES})\s*\(\s*(?:DATA\s*=>\s*)?TABLE\b')
# DuckDB's errors for a call outside the FROM clause, and for a time that is no timestamp.
_AS_SCALAR = lazy_pattern(rf'(?i)Scalar Function with name ({_NAMES})(?:_start|_end|_rowtime)? does not exist')
_NO_TIME = lazy_pattern(r"'time_bucket\(INTERVAL, (.*), TIMESTAMP\)'")


@dataclass(frozen=True)
class WindowCall:
    """`table` is the item of the FROM clause. `named` has those of the `given` arguments that were passed by name."""

    name: str
    table: Tree
    given: Mapping[str, Tree]
    named: Collection[str]


def usage_of(name: str) -> str:
    return f"write FROM {name}(timed('orders.csv', 'ts', late := '10s'), ts, {_EXAMPLES[name]})"


def read_call(sql: str, table: Tree) -> WindowCall | None:
    """Reads a node if it calls one of these functions. With one argument too few, it has left out the column."""
    name = function_name(table['function']) if table.get('type') == 'TABLE_FUNCTION' else ''
    if name not in _PARAMETERS:
        return None
    required, optional = _PARAMETERS[name]
    passed = table['function']['arguments']
    positional = []
    by_name = {}
    for argument in passed:
        if argument['name']:
            by_name[argument['name'].lower()] = argument['expression']
        else:
            positional.append(argument['expression'])

    unfilled = [parameter for parameter in ('source', 'column', *required) if parameter not in by_name]
    if len(positional) < len(unfilled) and 'column' in unfilled:
        unfilled.remove('column')
    if name == 'session' and optional not in by_name:
        unfilled.append(optional)
    given = {**dict(zip(unfilled, positional)), **by_name}

    has_surplus = len(given) < len(passed)
    has_required = given.keys() >= {'source', *required}
    has_only_known = given.keys() <= {'source', 'column', *required, optional}
    if has_surplus or not has_required or not has_only_known:
        lengths = ' and '.join(f'a {parameter}' for parameter in required)
        problem = f'{name}() takes a table, its time column, {lengths}, and optionally {optional} :='
        raise at_place(f'{problem}; {usage_of(name)}', sql, table['query_location'])
    if table['with_ordinality'] == 'WITH_ORDINALITY':
        raise at_place(f'{name}() cannot be used WITH ORDINALITY', sql, table['query_location'])
    return WindowCall(name, table, given, list(by_name))


def refuse_table_arguments(statement: Span) -> None:
    """Raises SqlError for Flink's TABLE(TUMBLE(TABLE t, ...)), which DuckDB cannot parse."""
    if found := _WITH_TABLE.search(statement.mask, statement.start, statement.end):
        name = (found[1] or found[2]).lower()
        problem = f'{name}() takes its table and column without TABLE and DESCRIPTOR'
        call = statement.between(found.start(1 if found[1] else 2), statement.end)
        remedy = _respelled(name, call) or usage_of(name)
        raise statement.between(found.start(), statement.end).error(f'{problem}; {remedy}')


def _respelled(name: str, call: Span) -> str | None:
    """Our spelling of a call with Flink's positional arguments, or None if it has other ones.

    `TUMBLE(TABLE 'a.csv', DESCRIPTOR(at), '1h')` is `tumble(timed('a.csv', 'at', late := '10s'), "at", '1h')`.
    """
    group, _ = call.take(name)[1].take_group()
    items = group.items() if group else []
    if len(items) < 3:
        return None
    table_word, source = items[0].take(r'TABLE\b')
    table, after_table = source.take(f"'_*'|{NAME}")
    partition_words, key = after_table.take(r'PARTITION\s+BY\b')
    column, _ = items[1].take(r'DESCRIPTOR\b')[1].take_group()
    if not (table_word and table and column) or (after_table and not partition_words):
        return None
    is_file = table.text.startswith("'")
    timed = f"timed({table.text}, {literal(column.name)}, late := '10s')" if is_file else table.text
    arguments = [timed, identifier(column.name), *(item.text for item in items[2:])]
    if key:
        arguments.append(f'key := {key.text}')
    return f'write FROM {name}({", ".join(arguments)})'


def explained(sql: str, message: str, position: int | None) -> str:
    """The message of a binding error, in the terms of a window function if it is due to one."""
    if found := _AS_SCALAR.search(message):  # as in GROUP BY TUMBLE(...) and TUMBLE_START(...)
        name = found[1].lower()
        return f'{name}() belongs in the FROM clause; {usage_of(name)} GROUP BY window_start, window_end'
    from_error = sql.encode()[position or 0 :].lower()  # errors in the expansion of a call point at its name
    call = re.match(_NAMES.encode(), from_error)
    operand = _NO_TIME.search(message)
    if call and operand:
        remedy = 'Convert it in a view, as with epoch_ms(ms) or ts::TIMESTAMPTZ, and give that view to timed().'
        return f'the time of {call[0].decode()}() has the type {operand[1]}, and must be a timestamp. {remedy}'
    return message
