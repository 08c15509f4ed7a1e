"""DuckDB's syntax trees, as `json_serialize_sql` returns them, and their conversion from and to text.

A node is a dictionary. Only expressions have a `class`, and `query_location` is a node's byte offset in the text:

    {'class': 'COLUMN_REF', 'type': 'COLUMN_REF', 'alias': '', 'column_names': ['c0'], 'query_location': 7}

The compiler calls the columns of a relation `c0, c1, ...`, so several functions here take or return their numbers.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from functools import cached_property
from typing import Any

from ..._patterns import lazy_pattern
from .database import Database
from .errors import UnreadablePlan, at_place
from .text import literal

Tree = dict[str, Any]
# The place of a node that the parser has added.
_NOWHERE = (1 << 64) - 1
_OFFSET_ARGUMENT = lazy_pattern(rb'(?i)offset\s*(:=|=>)')
_MATCH_RECOGNIZE = lazy_pattern(rb'(?i)\bmatch_recognize\s*\(')
_NO_PATTERNS = """MATCH_RECOGNIZE is not available. Find the pattern with a process step in a Python job:

    @payments.process(key='card', ttl='10min')  # PARTITION BY card, WITHIN 10 minutes
    def probed(payment, previous=None):         # timed('at') on the stream gives the order
        if previous and previous['amount'] < 1 and payment['amount'] > 500:
            yield {'card': payment['card'], 'amount': payment['amount']}
        return payment

See `rainstorm help documents`."""
_WORD = lazy_pattern(rb'\w+\s*')


def walk(tree: Any) -> Iterator[Tree]:
    """Every node in a tree or list of trees, parents first. A constant is a leaf."""
    pending = [tree]
    while pending:
        node = pending.pop()
        if isinstance(node, dict):
            yield node
            if not is_constant(node):
                pending += [member for member in reversed(node.values()) if member and isinstance(member, (dict, list))]
        elif isinstance(node, list):
            pending += reversed(node)


def is_constant(node: Tree) -> bool:
    """Most nodes of a large query are constants, so traversals save time by not looking inside them."""
    return node.get('class') == 'CONSTANT'


def replaced(tree: Any, change: Callable[[Tree], Tree | None]) -> Any:
    """A copy in which the outermost nodes for which `change` returns a tree are replaced."""
    if isinstance(tree, list):
        return [replaced(item, change) for item in tree]
    if not isinstance(tree, dict):
        return tree
    if changed := change(tree):
        return changed
    if is_constant(tree):
        return dict(tree)
    return {name: replaced(member, change) for name, member in tree.items()}


def column(index: int) -> Tree:
    return {'class': 'COLUMN_REF', 'type': 'COLUMN_REF', 'alias': '', 'column_names': [f'c{index}']}


def column_index(tree: Tree) -> int | None:
    """The N of a reference to the column cN."""
    if tree.get('class') != 'COLUMN_REF' or len(tree['column_names']) != 1:
        return None
    name = tree['column_names'][0]
    is_numbered = name.startswith('c') and name[1:].isdigit()
    return int(name[1:]) if is_numbered else None


def columns_in(tree: Any) -> list[int]:
    return sorted({index for index in map(column_index, walk(tree)) if index is not None})


def substituted(tree: Any, expression: Callable[[int], Tree]) -> Any:
    """A copy with `expression(N)` in place of each column cN."""

    def change(node: Tree) -> Tree | None:
        index = column_index(node)
        return None if index is None else expression(index)

    return replaced(tree, change)


def function_name(tree: Tree) -> str:
    """The name of a called function, or '' for any other node."""
    return str(tree['function_name']).lower() if tree.get('class') == 'FUNCTION' else ''


def arguments(call: Tree) -> list[Tree]:
    return [argument['expression'] for argument in call.get('arguments') or ()]


def case_results(case: Tree) -> list[Tree]:
    """The expressions from which a CASE chooses its value, beginning with its ELSE."""
    return [case['else_expr'], *(check['then_expr'] for check in case['case_checks'])]


def ctes_of(node: Tree) -> list[Tree]:
    """The CTEs of a query's own WITH clause. Any other node has none."""
    ctes: list[Tree] = node.get('cte_map', {}).get('map', [])
    return ctes


def order_keys(node: Tree) -> list[Tree]:
    """The expressions of a query's own ORDER BY. Any other node has none."""
    keys = []
    for modifier in node.get('modifiers', ()):
        keys += [order['expression'] for order in modifier.get('orders', ())]
    return keys


def constant_of(node: Tree) -> Any:
    """A string, boolean or integer, or a list or struct of strings. None for any other expression."""
    function = function_name(node)
    if function in ('list_value', 'struct_pack'):
        items = [constant_of(argument) for argument in arguments(node)]
        if not all(isinstance(item, str) for item in items):
            return None
        names = [argument['name'] for argument in node['arguments']]
        return items if function == 'list_value' else dict(zip(names, items))
    constant = node.get('literal', {})
    kind = constant.get('kind')
    text = constant.get('text')
    if kind == 'INTEGER':
        return int(text)
    if kind == 'BOOLEAN':
        return str(text).lower() == 'true'
    return text if kind == 'STRING' else None


def member_name(tree: Tree) -> str:
    """The name, in lower case, of the column or field that an expression reads or takes elements of; otherwise ''."""
    if tree.get('class') == 'COLUMN_REF':
        return str(tree['column_names'][-1]).lower()
    if tree.get('type') in ('ARRAY_EXTRACT', 'STRUCT_EXTRACT'):
        whole, *keys = tree['children']
    elif function_name(tree) in ('unnest', 'list_extract', 'struct_extract') and arguments(tree):
        whole, *keys = arguments(tree)
    else:
        return ''
    key = keys[0].get('literal', {}) if keys else {}
    return str(key['text']).lower() if key.get('kind') == 'STRING' else member_name(whole)


def conjuncts(condition: Tree | None) -> list[Tree]:
    """The conditions that are joined by AND, with BETWEEN as two comparisons."""
    if condition is None:
        return []
    if condition['type'] == 'CONJUNCTION_AND':
        parts = []
        for child in condition['children']:
            parts += conjuncts(child)
        return parts
    if condition['type'] == 'COMPARE_BETWEEN':
        shared = {'class': 'COMPARISON', 'alias': '', 'left': condition['input']}
        return [
            {**shared, 'type': 'COMPARE_GREATERTHANOREQUALTO', 'right': condition['lower']},
            {**shared, 'type': 'COMPARE_LESSTHANOREQUALTO', 'right': condition['upper']},
        ]
    return [condition]


# The operator of each comparison, and the one that means the same with its operands swapped.
_OPERATORS = {
    'COMPARE_EQUAL': ('=', '='),
    'COMPARE_NOT_DISTINCT_FROM': ('is', 'is'),
    'COMPARE_LESSTHAN': ('<', '>'),
    'COMPARE_LESSTHANOREQUALTO': ('<=', '>='),
    'COMPARE_GREATERTHAN': ('>', '<'),
    'COMPARE_GREATERTHANOREQUALTO': ('>=', '<='),
}


def comparisons(condition: Tree | None) -> Iterator[tuple[Tree, str, Tree]]:
    """Each comparison that must hold, in both directions. 'is' stands for IS NOT DISTINCT FROM."""
    for part in conjuncts(condition):
        if part['class'] == 'COMPARISON' and part['type'] in _OPERATORS:
            operator, mirrored = _OPERATORS[part['type']]
            yield part['left'], operator, part['right']
            yield part['right'], mirrored, part['left']


class Syntax:
    """Parses and prints with DuckDB's own parser."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self.time_zone = database.time_zone
        self._texts: dict[str, str] = {}

    @cached_property
    def _template(self) -> Tree:
        return self.parse('SELECT 1')

    def parse(self, sql: str) -> Tree:
        """The node of a single query."""
        if '\0' in sql:
            raise at_place('the query contains a NUL character', sql, sql.encode().index(0))
        return self._parse(sql, sql, 0)

    def expression(self, sql: str) -> Tree:
        """The node of a single expression."""
        node: Tree = self.parse(f'SELECT {sql}')['select_list'][0]
        return node

    def parse_at(self, sql: str, place: int) -> Tree:
        """Parses generated SQL, so that an error in any of its nodes points at the byte `place` of the user's text."""
        query = self.parse(sql)
        for node in walk(query):
            if 'query_location' in node:
                node['query_location'] = place
        return query

    def parse_part(self, sql: str, start: int, end: int, before: str = '', after: str = '') -> Tree:
        """The node of the query `before + sql[start:end] + after`. Its places, and that of an error, are in `sql`."""
        shift = len(sql[:start].encode()) - len(before)  # DuckDB counts places in bytes
        query = self._parse(before + sql[start:end] + after, sql, shift)
        for node in walk(query):
            if node.get('query_location', _NOWHERE) != _NOWHERE:
                node['query_location'] = max(0, node['query_location'] + shift)
        return query

    def _parse(self, query: str, sql: str, shift: int) -> Tree:
        """Parses `query`. An error points into the user's `sql`, in which the query begins at the byte `shift`."""
        parsed = self._serialized_tree(query)
        if parsed['error'] and (clause := _MATCH_RECOGNIZE.search(query.encode())):
            raise at_place(_NO_PATTERNS, sql, max(0, clause.start() + shift))
        if parsed['error'] and parsed['error_type'].replace(' ', '_') != 'not_implemented':
            position = parsed.get('position')
            message = f'invalid SQL: {parsed["error_message"]}'
            if position and (word := self._reserved_name(query.encode(), int(position))):
                message += f'. If {word} is a name, write "{word}", because it is a reserved word.'
            raise at_place(message, sql, position and max(0, int(position) + shift))
        if parsed['error'] or len(parsed['statements']) != 1:
            if query.lstrip().upper().startswith('EXPLAIN'):
                remedy = 'Save the query without it, and run `rainstorm plan FILE.sql`.'
                raise at_place(f'EXPLAIN cannot run as a job. {remedy}', sql, max(0, shift))
            raise at_place(
                'this must be a single query, and any PIVOT in it must list its values. '
                'Write SELECT ... FROM ..., or PIVOT ... ON column IN (...). Other statements cannot run as a job.',
                sql,
                max(0, shift) if query else None,
            )
        node: Tree = parsed['statements'][0]['node']
        return node

    def _reserved_name(self, query: bytes, error: int) -> str | None:
        """The word at or before a syntax error, if quoting it removes that error. One in capitals is a keyword."""
        for match in _WORD.finditer(query):
            word, start = match[0].rstrip(), match.start()
            if error not in match.span() or word.isupper():
                continue
            parsed = self._serialized_tree((b'%s"%s"%s' % (query[:start], word, query[start + len(word) :])).decode())
            if not parsed['error'] or int(parsed.get('position') or 0) > error + len('""'):
                return str(word.decode())
        return None

    def _serialized_tree(self, query: str) -> Tree:
        """OFFSET is a reserved word, so as the name of an argument it is parsed under another of the same length."""
        data = original = query.encode()
        while True:
            text = self._database.value(f'SELECT json_serialize_sql({literal(data.decode())})::VARCHAR')
            parsed: Tree = json.loads(text if data is original else text.replace(b'"__ofst"', b'"offset"'))
            start = int(parsed.get('position') or 0)
            if not (parsed['error'] and _OFFSET_ARGUMENT.match(data, start)):
                return parsed
            data = data[:start] + b'__ofst' + data[start + len('offset') :]

    @staticmethod
    def serialized(node: Tree) -> str:
        """A query as a string literal for DuckDB's functions."""
        return literal(json.dumps({'error': False, 'statements': [{'node': node}]}))

    def query(self, node: Tree) -> str:
        text = self._database.text(f'SELECT json_deserialize_sql({self.serialized(node)})')
        if '\0' in text:
            raise UnreadablePlan('a string with a NUL character')
        return text

    def text(self, expression: Tree) -> str:
        """An expression as text. Equal expressions have equal text."""
        if (index := column_index(expression)) is not None:
            return f'c{index}'
        known = json.dumps(expression)
        if known not in self._texts:
            query = self.query({**self._template, 'select_list': [{**expression, 'alias': ''}]})
            self._texts[known] = query.removeprefix('SELECT ')
        return self._texts[known]

    def with_name_of(self, before: Tree, after: Tree) -> Tree:
        """Gives `after`, a rewritten item of a select list, the column name that `before` had."""
        if after == before or before.get('alias') or any(node.get('class') == 'STAR' for node in walk(before)):
            return after
        return {**after, 'alias': self.text(before)}

    def table(self, table: Tree) -> str:
        """An item of a FROM clause as text."""
        return self.query({**self._template, 'from_table': table}).removeprefix('SELECT 1 FROM ')

    def evaluate(self, sql: str) -> str | None:
        """The value of a constant expression as text."""
        value = self._database.value(f'SELECT ({sql})::VARCHAR')
        return None if value is None else str(value.decode())
