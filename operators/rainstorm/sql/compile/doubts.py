"""Warns where a query may misread a column that was inferred as text.

A *doubt* is a column or a nested field that the sample left as text, although it may mean numbers or times.
`Table.doubts` maps it to an example value, such as `1,200`, or to '' if the sample had none. Sorting such a column puts
10 before 9, and a cast may take `05/01/26` for the wrong day. Neither fails, so both get a warning with a remedy.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence

from ..._dataclass import replace
from ..duckdb.scratch import scratch_database
from ..duckdb.syntax import Syntax, Tree, arguments, member_name, order_keys, walk
from ..duckdb.text import distinct_names
from ..plan import Plan, Table
from ..read.members import PATH_SEPARATOR, column_of_path
from ..read.spellings import AMBIGUOUS
from ..script.script import read_script

# The functions that order their arguments, each with the position of the first argument that it compares.
ORDERING_FUNCTIONS = {
    **dict.fromkeys(('min', 'max', 'least', 'greatest', 'median', 'quantile', 'quantile_disc'), 0),
    **dict.fromkeys(('list_min', 'list_max', 'list_sort', 'list_reverse_sort', 'array_sort'), 0),
    **dict.fromkeys(('arg_min', 'arg_max', 'argmin', 'argmax', 'min_by', 'max_by'), 1),
}
_SHORT_DATE = r'\d\d?([/.-])\d\d?\1\d\d'  # 05/01/26
_DECIMAL_COMMA = r'-?\d+,\d\d?'  # 12,50
_THOUSANDS_COMMA = r'\d,\d{3}\b'  # 1,200
# The types to try for a column without values, if the query cannot use it as text.
TYPES_TO_TRY = ('double', 'timestamptz', 'int64', 'boolean', 'list<string>', 'list<double>')
# Stands for the example of a column that has widened to text. The job that saw the value has ended.
LATER_VALUE = '(a value after the sample)'


def explain_doubt(table: str, column: str, example: str) -> str:
    shown = json.dumps(example, ensure_ascii=False)
    cause = f'of values such as {shown}' if example else 'the sample has no value for it'
    if example == LATER_VALUE:
        cause = 'a value after the sample is not a number or time'
    return f'{column.replace(PATH_SEPARATOR, ".")} of {table} is text, because {cause}'


def remedy_for(table: Table, column: str) -> str:
    """Advice on how to give a column its type. A cast is not advised for 1.200 or 05/01/26, which it may misread."""
    example = table.doubts[column]
    if _is_ambiguous(table, column):
        return "Say what the point means, with csv(..., decimal := ',') or decimal := '.'."
    if re.match(_SHORT_DATE, example):
        formats = ' or '.join(f"'{pattern}'" for pattern in _date_formats(example))
        return f'Give csv() its format, as in dateformat := {formats}, or convert it with strptime().'
    if re.fullmatch(_DECIMAL_COMMA, example):
        return "If the comma marks decimals, read the file with csv(..., decimal := ',')."
    option = " For a CSV file, csv(..., thousands := ',') reads it." if re.search(_THOUSANDS_COMMA, example) else ''
    return f'Declare its type, or convert it with try_cast(), replace() or strptime().{option}'


def _date_formats(example: str) -> list[str]:
    """The usual formats that fit a date such as 13.01.2026. Only the user knows which fits 05/01/26."""
    first, separator, second, _, rest = re.split(r'([/.-])', example, maxsplit=2)
    year = '%Y' if re.match(r'\d{4}', rest) else '%y'
    day_first = separator.join(('%d', '%m', year))
    month_first = separator.join(('%m', '%d', year))
    if int(first) > 12:
        return [day_first]
    return [month_first] if int(second) > 12 else [day_first, month_first]


def _is_ambiguous(table: Table, column: str) -> bool:
    return column in table.spelling.get('ambiguous', ()) and bool(re.fullmatch(AMBIGUOUS, table.doubts[column]))


def cast_warnings(query: Tree, tables: Mapping[str, Table]) -> list[str]:
    """Warns about casts of ambiguous numbers and dates. Columns are matched by name, in any scope."""
    cast_names = set()
    for node in walk(query):
        if node.get('class') != 'CAST':
            continue
        is_to_text = 'VARCHAR' in json.dumps({**node, 'child': None}).upper()
        if not is_to_text:
            cast_names.add(_name(node['child']))
    warnings = []
    for name, column, spelled in _doubts(tables):
        table = tables[name]
        example = table.doubts[column]
        if spelled in cast_names and (_is_ambiguous(table, column) or re.match(_SHORT_DATE, example)):
            problem = f'{explain_doubt(name, column, example)}, which a cast may misread'
            warnings.append(f'{problem}. {remedy_for(table, column)}')
    return warnings


def doubts_in(tree: Tree | list[Tree], tables: Mapping[str, Table]) -> list[tuple[str, str]]:
    """The table and column of each doubt that an expression names."""
    names = {_name(node) for node in walk(tree)}
    return [(name, column) for name, column, spelled in _doubts(tables) if spelled in names]


def text_order_warnings(query: Tree, tables: Mapping[str, Table], plan: Plan) -> list[str]:
    """Warns about doubts that the query orders. It skips those without values, which may still get another type."""
    with_values = {}
    for name, table in tables.items():
        doubts = {path: example for path, example in table.doubts.items() if example}
        with_values[name] = replace(table, doubts=doubts)
    return _order_warnings(query, with_values, plan)


def late_order_warnings(sql: str, name: str, table: Table, plan: Plan) -> list[str]:
    """`text_order_warnings` for a running query, once columns without values have got some and stayed text."""
    with scratch_database() as database:
        return _order_warnings(read_script(Syntax(database), sql).node, {name: table}, plan)


def _order_warnings(query: Tree, tables: Mapping[str, Table], plan: Plan) -> list[str]:
    if not any(table.doubts for table in tables.values()):
        return []
    ordered = ordered_names(query, plan)
    warnings = []
    for name, column, spelled in _doubts(tables):
        if spelled in ordered and column_of_path(column) in plan.used[name]:
            table = tables[name]
            problem = f'{explain_doubt(name, column, table.doubts[column])}, and the query compares it alphabetically'
            warnings.append(f'{problem}. {remedy_for(table, column)} Declare VARCHAR to keep the text.')
    return warnings


def ordered_names(query: Tree, plan: Plan) -> set[str]:
    """The columns whose order matters. They are recognized by name, without regard to the scope."""
    computed = set()  # the aliases of computed values
    ordered_within: set[str] = set()  # the names whose order those computations depend on
    renamings = []  # the alias and the name of each `name AS alias`
    for node in walk(query):
        if not node.get('alias'):
            continue
        if name := _name(node):
            renamings.append((node['alias'].lower(), name))
        elif node.get('class'):
            computed.add(node['alias'].lower())
            ordered_within.update(_ordered(node, ()))
    # After `replace(fee, ',', '')::DOUBLE AS fee`, the name means a number. `max(fee) AS fee` has ordered the text.
    hidden = computed - ordered_within
    ordered = set(_ordered(query, list(plan.columns))) - hidden
    while True:  # Follow each chain of aliases back to its column.
        originals = {name for alias, name in renamings if alias in ordered}
        if originals <= ordered:
            return ordered
        ordered |= originals


def _doubts(tables: Mapping[str, Table]) -> Iterator[tuple[str, str, str]]:
    """The table, the column or the path of a nested field, and its name in the query."""
    for name, table in tables.items():
        spelled = dict(zip(table.columns, distinct_names(table.columns)))
        for path in table.doubts:
            yield name, path, spelled.get(path, path.rpartition(PATH_SEPARATOR)[2]).lower()


def _name(node: Tree) -> str:
    """The name of a column or field, '*' for a star, and '' for any other node."""
    return '*' if node.get('class') == 'STAR' else member_name(node)


def _ordered(query: Tree, result: Sequence[str]) -> Iterator[str]:
    """The names that a tree sorts by or compares. `result` names its output columns, for `ORDER BY 1`."""
    for node in walk(query):
        function = str(node.get('function_name')).lower()
        if function in ORDERING_FUNCTIONS:
            yield from map(_name, arguments(node)[ORDERING_FUNCTIONS[function] :])
        elif node.get('class') == 'COMPARISON' and 'THAN' in node['type']:
            yield from map(_name, (node['left'], node['right']))
        elif node.get('class') == 'BETWEEN':
            yield _name(node['input'])
        for clause in ('orders', 'arg_orders'):
            for order in node.get(clause) or ():
                yield _name(order['expression'])
        # ORDER BY may also mean selected columns without naming them.
        selected = [_name(item) for item in node.get('select_list', ())]
        if node is query and (not selected or '*' in selected):
            selected = [name.lower() for name in result]
        for key in order_keys(node):
            if key['class'] == 'STAR':  # ORDER BY ALL
                yield from selected
            elif key.get('literal', {}).get('kind') == 'INTEGER':
                position = int(key['literal']['text'])
                yield from selected[position - 1 : position]
