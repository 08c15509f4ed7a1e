"""Replaces each call of `tumble()`, `hop()` and `session()` with a subquery. In outline:

    FROM tumble(orders, ts, '1h')
    FROM (SELECT *, time_bucket(...) AS window_start, ... AS window_end FROM orders) AS orders

This file evaluates and checks the arguments. `window_bounds.py` writes the subquery as a template, into which the
user's table, time and key are then put as syntax trees, so that errors still point at the user's text.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from ..._patterns import lazy_pattern
from ..duckdb.database import UTC
from ..duckdb.errors import DuckError, SqlError, at_place
from ..duckdb.functions import CLOCK_KEYWORDS, VOLATILE
from ..duckdb.syntax import Syntax, Tree, arguments, constant_of, ctes_of, function_name, is_constant, replaced, walk
from ..duckdb.text import literal
from .event_columns import alias_of, event_columns
from .window_bounds import DAY, HOUR, KEY, ROWS, TIME, Length, session_query, sliding_query
from .window_calls import WindowCall, read_call, usage_of

# As in the Python API.
WINDOWS_OF_ROW_MAX = 1_000_000
YEARS_MAX = 100
# Marks a UNION ALL whose parts have the same names for their columns. DuckDB ignores this member.
HAS_SAME_NAMES = 'has_same_names'
_WEEKS = lazy_pattern(r'to_weeks|\d ?w(eeks?)?\b', re.IGNORECASE)
_PLACE = 'query_location'
# The months, days and microseconds of an interval.
_PARTS = (
    "concat_ws(' ', year(__x) * 12 + month(__x), day(__x), "
    '(hour(__x) * 60 + minute(__x)) * 60000000 + microsecond(__x))'
)
_DAYLIGHT_SAVING_MINUTES = "(timezone(TIMESTAMPTZ '2026-07-01') - timezone(TIMESTAMPTZ '2026-01-01')) // 60"


def with_windows(syntax: Syntax, sql: str, query: Tree, views: Mapping[str, Tree]) -> Tree:
    """`views` has the CTE of each earlier view, by its name in lower case."""
    if not re.search('tumble|hop|session', sql, re.IGNORECASE):  # saves most queries the walk
        return query
    if not any(read_call(sql, node) for node in walk(query)):
        return query
    result: Tree = _Expansion(syntax, sql).expanded(query, views)
    return result


class _Expansion:
    def __init__(self, syntax: Syntax, sql: str) -> None:
        self._syntax = syntax
        self._sql = sql

    def expanded(self, tree: Any, ctes: Mapping[str, Tree]) -> Any:
        if isinstance(tree, list):
            return [self.expanded(item, ctes) for item in tree]
        if not isinstance(tree, dict) or is_constant(tree):
            return tree
        if call := read_call(self._sql, tree):
            return self._subquery(call, ctes)
        # The CTEs come first, because a call may take its time column from one.
        definitions = []
        for cte in ctes_of(tree):
            definition = self.expanded(cte, ctes)
            definitions.append(definition)
            ctes = {**ctes, cte['key'].lower(): definition}
        result = {}
        for name, member in tree.items():
            result[name] = {'map': definitions} if name == 'cte_map' else self.expanded(member, ctes)
        return result

    def _error(self, call: WindowCall, problem: str) -> SqlError:
        return at_place(problem, self._sql, call.table[_PLACE])

    def _subquery(self, call: WindowCall, ctes: Mapping[str, Tree]) -> Tree:
        source = self.expanded(self._source(call), ctes)
        key = self._key(call)
        text = session_query(self._gap(call), len(key)) if call.name == 'session' else self._sliding(call)
        operands = {TIME: self._time(call, source, ctes)}
        for position, part in enumerate(key):
            operands[f'{KEY}{position}'] = part
        alias = alias_of(source)
        is_read_twice = text.count(ROWS) > 1
        if is_read_twice:
            text = f'WITH {ROWS} AS (SELECT * FROM __source) {text}'
        table = self._template(f'FROM ({text})', call)
        for node in walk(table):
            if node.get('type') == 'SUBQUERY':  # a key may name its table
                node['alias'] = node['alias'] or alias
            elif node.get('type') == 'SET_OPERATION_NODE':
                node[HAS_SAME_NAMES] = True

        def filled(node: Tree) -> Tree | None:
            if node.get('type') == 'BASE_TABLE':
                is_source = node['table_name'] == '__source' or not is_read_twice
                return {**(source if is_source else node), 'alias': alias}
            return operands.get(node['column_names'][0]) if node.get('class') == 'COLUMN_REF' else None

        kept = {name: call.table[name] for name in ('sample', 'column_name_alias')}
        return {**replaced(table['from_table'], filled), **kept, 'alias': call.table['alias'] or alias}

    def _template(self, sql: str, call: WindowCall) -> Tree:
        """Parses generated SQL, so that an error in it points at the call."""
        return self._syntax.parse_at(sql, call.table[_PLACE])

    def _source(self, call: WindowCall) -> Tree:
        """The first argument as an item of a FROM clause."""
        source = call.given['source']
        path = source.get('column_names') or [constant_of(source)]
        if source['class'] == 'FUNCTION':
            table = {**self._template('FROM f()', call)['from_table'], 'function': {**source, 'alias': ''}}
        elif source['class'] == 'SUBQUERY' and source['subquery_type'] == 'SCALAR':
            table = {**self._template('FROM (SELECT 1)', call)['from_table'], 'subquery': source['subquery']}
        elif isinstance(path[0], str):
            table = self._template(f'FROM {literal(".".join(path))}', call)['from_table']
        else:
            raise self._error(call, f'the first argument of {call.name}() must be a table; {usage_of(call.name)}')
        return {**table, _PLACE: source[_PLACE]}

    def _time(self, call: WindowCall, source: Tree, ctes: Mapping[str, Tree]) -> Tree:
        if 'column' in call.given:
            return self._column(call, call.given['column'], 'time')
        names = event_columns(source, ctes)
        if len(names) != 1:
            problem = f'{call.name}() needs the name of a time column, because its table shows no single event time'
            raise self._error(call, f'{problem}; {usage_of(call.name)}')
        return _reference(names[0], call.table)

    def _key(self, call: WindowCall) -> list[Tree]:
        if (key := call.given.get('key')) is None:
            return []
        parts = arguments(key) if function_name(key) in ('list_value', 'row') else [key]
        return [self._column(call, part, 'key') for part in parts]

    def _column(self, call: WindowCall, given: Tree, role: str) -> Tree:
        if isinstance(name := constant_of(given), str):
            return _reference(name, given)
        reads_column = any(node.get('class') == 'COLUMN_REF' for node in walk(given))
        if function_name(given) == 'descriptor' or not reads_column:
            raise self._error(call, f'the {role} of {call.name}() must be a column; {usage_of(call.name)}')
        return {**given, 'alias': ''}

    def _length(self, call: WindowCall, name: str) -> Length:
        """The argument `name`: a size, slide, gap or offset."""
        length = self._evaluated(call, name)
        subject = f'the {name} of {call.name}()'
        if abs(length.months) > 12 * YEARS_MAX or abs(length.fixed) > 366 * DAY * YEARS_MAX:
            raise self._error(call, f'{subject} can be at most {YEARS_MAX} years')
        if name == 'offset':
            return length
        if length.months and length.fixed:
            raise self._error(call, f'{subject} cannot mix months with days or shorter units')
        if (length.months or length.fixed) <= 0:
            raise self._error(call, f'{subject} must be positive')
        return length

    def _evaluated(self, call: WindowCall, name: str) -> Length:
        """Lets DuckDB evaluate an argument, which is an INTERVAL or a string such as '5m' or '3mo'."""
        given = call.given[name]
        word = constant_of(given)
        if isinstance(word, str):
            text = literal(re.sub(r'(?<=\d) ?mo$', ' months', word))
            is_unitless = not re.search('[a-z:]', word, re.IGNORECASE)
        else:
            text = self._syntax.text(given)
            is_unitless = False
        varies = any(function_name(node) in VOLATILE or _is_clock(node) for node in walk(given))
        problem = f"the {name} of {call.name}() must be a constant interval, such as INTERVAL '5 minutes'"
        if is_unitless or varies:
            raise self._error(call, problem)
        try:
            parts = self._syntax.evaluate(f'SELECT {_PARTS} FROM (SELECT ({text})::INTERVAL AS __x)')
        except DuckError:
            raise self._error(call, problem) from None
        if not parts:
            raise self._error(call, problem)
        months, days, microseconds = map(int, parts.split())
        # An interval keeps weeks as days, so only its text tells '1 week' from '7 days'.
        is_weekly = bool(_WEEKS.search(text)) and days % 7 == 0 and microseconds == 0
        return Length(months, days, microseconds, is_weekly)

    def _gap(self, call: WindowCall) -> int:
        gap = self._length(call, 'gap')
        if gap.months:
            raise self._error(call, 'the gap of session() cannot be in months, which vary in length. Use days.')
        return gap.fixed

    def _sliding(self, call: WindowCall) -> str:
        size = self._length(call, 'size')
        slide = self._length(call, 'slide') if call.name == 'hop' else size
        offset = self._length(call, 'offset') if 'offset' in call.given else Length()
        if bool(size.months) != bool(slide.months) or (size.months and size.months % slide.months):
            raise self._error(call, 'for windows of months, the size of hop() must be a multiple of its slide')
        if offset.months and not slide.months:
            raise self._error(call, f'an offset in months needs windows of months or years in {call.name}()')
        if slide.fixed > size.fixed and 'slide' not in call.named:
            problem = 'the slide of hop() is longer than its size, so some rows would be in no window'
            raise self._error(call, f'{problem}. The slide comes first; if you mean that, write slide := and size :=.')
        if size.fixed > slide.fixed * WINDOWS_OF_ROW_MAX:
            raise self._error(call, f'hop() would put a row into more than {WINDOWS_OF_ROW_MAX:,} windows')
        has_zone = self._syntax.time_zone != UTC
        if has_zone and 0 < slide.fixed <= HOUR and DAY % slide.fixed == 0:
            self._check_daylight_saving(call, slide.fixed)
        return sliding_query(slide, size, offset, has_zone)

    def _check_daylight_saving(self, call: WindowCall, step: int) -> None:
        """Short windows have a fixed length, so they stay on the local clock only if it moves by whole windows."""
        shift = abs(int(self._syntax.evaluate(_DAYLIGHT_SAVING_MINUTES) or 0))
        if shift * 60_000_000 % step:
            problem = f'the clocks of {self._syntax.time_zone} move by {shift} minutes, which would shift these windows'
            raise self._error(call, f'{problem}. Use a length that divides {shift} minutes, or UTC.')


def _is_clock(node: Tree) -> bool:
    return '.'.join(node.get('column_names', ())).lower() in CLOCK_KEYWORDS


def _reference(name: str, place: Tree) -> Tree:
    return {'class': 'COLUMN_REF', 'type': 'COLUMN_REF', 'alias': '', 'column_names': [name], _PLACE: place[_PLACE]}
