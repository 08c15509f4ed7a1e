"""Finds the names that a query may use as numbers, before its tables are known."""

from __future__ import annotations

import json
import re
from collections.abc import Collection

from ..duckdb.scratch import scratch_database
from ..duckdb.syntax import Syntax, Tree, case_results, constant_of, walk
from ..script.limits import deep_recursion
from ..script.script import read_script

_NUMERIC = frozenset('+ - * / // % sum avg mean median round abs floor ceil stddev variance quantile_cont'.split())
# The result of these may be the number in an argument.
_PASSING = frozenset(
    'first last any_value min max arg_min arg_max mode lag lead first_value last_value nullif ifnull '
    'trim ltrim rtrim replace regexp_replace regexp_extract'.split()
)
_NUMBER_TYPE = r'(?i)"(DOUBLE|FLOAT\d?|REAL|DEC(IMAL)?|NUMERIC|LONG|U?(TINY|SMALL|BIG|HUGE)?INT(EGER|\d+)?)"'


@deep_recursion()
def number_names(sql: str, results: Collection[str], functions: Collection[str]) -> set[str]:
    """In lower case. A later step parses the columns `results`, and Python `functions` may parse their arguments."""
    with scratch_database() as database:
        nodes = list(walk(read_script(Syntax(database), sql).node))
    numeric = _NUMERIC.union(map(str.lower, functions))
    names = set(results)
    count = -1
    while len(names) > count:  # a name may be an alias for other columns
        count = len(names)
        for node in nodes:
            if node.get('function_name') in numeric:
                names |= _operands(_inputs(node))
            elif _is_number_cast(node) or str(node.get('alias')).lower() in names:
                names |= _operands(node)
            elif node.get('class') == 'COMPARISON':
                sides = node['left'], node['right']
                if any(side['class'] == 'CONSTANT' and not isinstance(constant_of(side), str) for side in sides):
                    names.update(side['column_names'][-1].lower() for side in sides if 'column_names' in side)
    return names


def _operands(node: Tree | list[Tree]) -> set[str]:
    """The columns whose values an expression passes on."""
    if isinstance(node, list):
        return set().union(*map(_operands, node))
    if node.get('class') == 'COLUMN_REF':
        return {node['column_names'][-1].lower()}
    if node.get('class') == 'STAR':
        return {'*'}
    if node.get('class') == 'CASE':
        return _operands(list(case_results(node)))
    is_other_call = 'function_name' in node and node['function_name'] not in _PASSING
    return set() if is_other_call else _operands(_inputs(node))


def _inputs(node: Tree) -> list[Tree]:
    return [node[member] for member in ('child', 'children', 'arguments', 'expression') if node.get(member)]


def _is_number_cast(node: Tree) -> bool:
    if node.get('class') != 'CAST':
        return False
    return bool(re.search(_NUMBER_TYPE, json.dumps({**node, 'child': None, 'alias': ''})))
