"""Replaces each call of a macro with its body, so that every later check and rule sees what is computed.

    CREATE MACRO net(gross, rate := 0.19) AS gross / (1 + rate);
    SELECT net(price)   becomes   SELECT price / (1 + 0.19) AS "net(price)"

A body must mean the same wherever it is put. So it may name only its parameters, and its lambdas get fresh names.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from itertools import count
from typing import Any

from ..._dataclass import dataclass
from ..duckdb.errors import at_place
from ..duckdb.functions import CLOCK_KEYWORDS
from ..duckdb.syntax import Syntax, Tree, function_name, replaced, walk
from ..duckdb.text import literal
from .statements import NAME, Span

# Macros that each call the previous one twice would otherwise fill the memory.
NODES_MAX = 200_000
_USAGE = 'write CREATE MACRO net(gross, rate := 0.19) AS gross / (1 + rate)'
_LAMBDA_PARAMETER = '__item'
_SCHEMAS = ('main', 'system', 'pg_catalog')
# The classes of nodes that mean a result column when they are a whole key, as in ORDER BY 2. A name does so too, except
# in GROUP BY, which looks in the input first.
_POSITIONS = ('CONSTANT', 'POSITIONAL_REFERENCE')
_POSITIONS_AND_NAMES = (*_POSITIONS, 'COLUMN_REF')


@dataclass(frozen=True)
class _Macro:
    # The default of each parameter, by its name in lower case.
    parameters: Mapping[str, Tree | None]
    body: Tree


class Macros:
    def __init__(self, syntax: Syntax, sql: str) -> None:
        self._syntax = syntax
        self._sql = sql
        self._macros: dict[str, _Macro] = {}
        self._lambdas = count()
        self._called: set[str] = set()  # by the statements so far

    def define(self, definition: Span) -> None:
        """`definition` follows CREATE MACRO. It can call only earlier macros, so none is recursive."""
        name, rest = definition.take(NAME)
        listed, rest = rest.take_group()
        keyword, body = rest.take(r'AS\b')
        if not name or listed is None or not keyword:
            raise rest.error(f'invalid macro; {_USAGE}')
        if body.take(r'TABLE\b')[0]:
            raise body.error('a macro cannot return a table. Use CREATE VIEW.')
        if name.name.lower() in self._macros:
            raise name.error(f'the macro {name.name} is defined twice')
        if name.name.lower() in self._called:
            raise name.error(f'an earlier statement calls {name.name}. Move the macro before it.')
        if len(bodies := body.items()) > 1:
            raise bodies[1].error('a macro has a single body. Give its parameters defaults, or use another name.')
        parameters = self._parameters(listed)
        self._macros[name.name.lower()] = _Macro(parameters, self._closed(body, parameters))

    def _parameters(self, listed: Span) -> dict[str, Tree | None]:
        parameters: dict[str, Tree | None] = {}
        for item in listed.items():
            parameter, rest = item.take(NAME)
            sign, default = rest.take(':=|=>')
            name = parameter.name.lower()
            has_type = rest and not sign
            if not parameter or has_type or name in parameters:
                raise item.error(f'a parameter needs a name of its own, and has no type; {_USAGE}')
            parameters[name] = self._closed(default, ()) if sign else None
        return parameters

    def _closed(self, expression: Span, parameters: Collection[str]) -> Tree:
        """Parses a body or a default. It refuses any name but `parameters`, which would differ from call to call."""
        tree: Tree = self.expanded(expression.expression(self._syntax))
        # The columns of a subquery could hide those of an argument.
        if any(node.get('class') == 'SUBQUERY' for node in walk(tree)):
            raise expression.error('a macro cannot contain a subquery. Create a view, and join it.')
        # With NULL in place of each parameter, only the other names are left.
        null = self._syntax.expression('NULL')
        without_parameters = self._substituted(tree, dict.fromkeys(parameters, null))
        for node in walk(without_parameters):
            owner = _owner_of(node) if function_name(node) else []
            path = node.get('column_names', owner)
            if not path:
                continue
            name = path[0]
            allowed = _SCHEMAS if owner else CLOCK_KEYWORDS
            if name.lower() not in allowed and not name.startswith(_LAMBDA_PARAMETER):
                problem = f'the macro cannot use the name {name} here. Pass a column as an argument.'
                raise at_place(problem, self._sql, node['query_location'])
        return tree

    def expanded(self, tree: Any) -> Any:
        """A copy without calls of macros. A result column keeps the name that it has with the call."""
        self._called.update(map(function_name, walk(tree)))
        return self._expanded(tree) if self._macros else tree

    def _expanded(self, tree: Any) -> Any:
        return replaced(tree, self._expanded_node)

    def _expanded_node(self, node: Tree) -> Tree | None:
        if 'select_list' in node:
            return self._expanded_select(node)
        kind = node.get('type')
        if kind == 'ORDER_MODIFIER':
            orders = [{**order, 'expression': self._key(order['expression'])} for order in node['orders']]
            return {**node, 'orders': orders}
        if kind == 'DISTINCT_MODIFIER':
            keys = [self._key(key) for key in node['distinct_on_targets']]
            return {**node, 'distinct_on_targets': keys}
        if kind == 'TABLE_FUNCTION':  # no macro returns a table, so only the arguments can be calls
            call = node['function']
            return {**node, 'function': {**call, 'arguments': self._expanded(call['arguments'])}}
        return self._expanded_call(node) if self._is_call(node) else None

    def _expanded_select(self, select: Tree) -> Tree:
        items = [self._named(item) for item in select['select_list']]
        done = {
            'select_list': self._expanded(items),
            'group_expressions': [self._key(key, _POSITIONS) for key in select['group_expressions']],
        }
        result = {}
        for name, member in select.items():
            result[name] = done[name] if name in done else self._expanded(member)
        return result

    def _expanded_call(self, call: Tree) -> Tree:
        name = call['function_name']
        if call['class'] == 'WINDOW' or call['distinct'] or call.get('filter') or call['order_bys']['orders']:
            problem = f'{name} is a macro, so it takes no OVER, DISTINCT, FILTER or ORDER BY'
            raise at_place(problem, self._sql, call['query_location'])
        macro = self._macros[name.lower()]
        body = self._substituted(macro.body, self._arguments(macro, call))
        if any(number > NODES_MAX for number, _ in enumerate(walk(body))):
            raise at_place(f'the macro {name} expands to too large an expression', self._sql, call['query_location'])
        return {**body, 'alias': call['alias']}

    def _key(self, key: Tree, special: Collection[str] = _POSITIONS_AND_NAMES) -> Tree:
        """Expands a key of ORDER BY, GROUP BY or DISTINCT ON.

        A call that expands to 2 must not mean the second column, so a result of a `special` class is wrapped in
        coalesce().
        """
        if key['class'] == 'COLLATE':
            return {**key, 'child': self._key(key['child'], special)}
        value: Tree = self._expanded(key)
        inner = value['child'] if value['class'] == 'COLLATE' else value
        if not self._is_call(key) or inner['class'] not in special:
            return value
        wrapper = self._syntax.expression('coalesce(1)')
        return {**wrapper, 'children': [value], 'query_location': key['query_location']}

    def _is_call(self, node: Tree) -> bool:
        return node.get('class') in ('FUNCTION', 'WINDOW') and node['function_name'].lower() in self._macros

    def _named(self, item: Tree) -> Tree:
        """An item of a select list, with its text as its alias if expanding a macro would change its name."""
        if item['alias']:
            return item
        nodes = list(walk(item))
        for node in nodes:
            if node.get('class') == 'STAR' and (node is item or node['columns']):
                return item  # `*` and COLUMNS() stand for several columns, which need several names
        if not any(map(self._is_call, nodes)):
            return item
        return {**item, 'alias': self._syntax.text(item)}

    def _arguments(self, macro: _Macro, call: Tree) -> dict[str, Tree]:
        """The value of each parameter in a call."""
        given = []  # the name of each argument, which is empty for a positional one, and its value
        for argument in self._expanded(call['arguments']):
            given.append((argument['name'].lower(), argument['expression']))
        owner = _owner_of(call)
        if owner not in ([], ['main']):  # price.net()
            given.insert(0, ('', _reference(owner, call)))

        names = list(macro.parameters)
        values = {}
        for position, (name, value) in enumerate(given):
            if not name and position < len(names):
                name = names[position]
            values[name] = {**value, 'alias': ''}
        defaults = {name: default for name, default in macro.parameters.items() if default is not None}

        are_named = [bool(name) for name, _ in given]
        is_out_of_order = are_named != sorted(are_named)  # a positional argument follows a named one
        unpacks_columns = any(value['type'] == 'OPERATOR_UNPACK' for _, value in given)
        repeats_parameter = len(values) < len(given)
        fills_parameters = {*values, *defaults} == set(names)
        if is_out_of_order or unpacks_columns or repeats_parameter or not fills_parameters:
            problem = f'the arguments do not fit the macro {function_name(call)}({", ".join(names)})'
            raise at_place(problem, self._sql, call['query_location'])
        return {**defaults, **values}

    def _substituted(self, body: Tree, values: Mapping[str, Tree]) -> Tree:
        """A copy of `body` with the `values` in place of its parameters."""

        def change(node: Tree) -> Tree | None:
            if node.get('class') == 'LAMBDA' and 'KEYWORD' in node['syntax_type']:
                return self._with_own_parameters(node, values)
            owner = _owner_of(node) if node.get('class') == 'FUNCTION' else []
            if owner and owner[0].lower() in values:  # `text.lower()` becomes `lower(text)`.
                arguments = [{'name': '', 'expression': _reference(owner, node)}, *node['arguments']]
                plain = {'qualified_name': {'path': [node['function_name']]}, 'schema': '', 'catalog': ''}
                return self._substituted({**node, **plain, 'arguments': arguments}, values)
            if node.get('class') != 'COLUMN_REF' or node['column_names'][0].lower() not in values:
                return None
            first, *fields = node['column_names']
            value = values[first.lower()]
            for field in fields:  # `address.city` becomes `struct_extract(address, 'city')`.
                access = self._syntax.expression(f'struct_extract(whole, {literal(field)})')
                access['arguments'][0]['expression'] = value
                value = {**access, 'query_location': node['query_location']}
            return {**value, 'alias': node['alias']}

        result: Tree = replaced(body, change)
        return result

    def _with_own_parameters(self, function: Tree, values: Mapping[str, Tree]) -> Tree:
        """Renames the parameters of a lambda, which could hide the columns of an argument."""
        new_names = {}
        for node in walk(function['lhs']):
            if 'column_names' in node:
                name = node['column_names'][0].lower()
                new_names[name] = _reference([f'{_LAMBDA_PARAMETER}{next(self._lambdas)}'], function)
        inner_values = {**values, **new_names}
        return {
            **function,
            'lhs': self._substituted(function['lhs'], inner_values),
            'expr': self._substituted(function['expr'], inner_values),
        }


def _owner_of(call: Tree) -> list[str]:
    """What precedes the name of a function: a schema as in `main.f()`, or a first argument as in `price.f()`."""
    owner: list[str] = call['qualified_name']['path'][:-1]
    return owner


def _reference(names: list[str], place: Tree) -> Tree:
    column = {'class': 'COLUMN_REF', 'type': 'COLUMN_REF', 'alias': '', 'column_names': names}
    return {**column, 'query_location': place['query_location']}
