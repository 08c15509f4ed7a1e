"""Warns where a query may misread a column that was inferred as text.

A *doubt* is a column or a nested field that the sample left as text, although it may mean numbers or times.
`Table.doubts` maps it to an example value, such as `1,200`, or to '' if the sample had none. Sorting such a column puts
10 before 9, and a cast may take `05/01/26` for the wrong day. Neither fails, so both get a warning with a remedy.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping

from ..._dataclass import replace
from ...formats.data_types import parse_type
from ..duckdb.syntax import Tree, member_name, walk
from ..duckdb.text import distinct_names
from ..plan import Plan, Table
from ..read.members import PATH_SEPARATOR, column_of_path, type_at_path
from ..read.ordered_values import NUMBER_KINDS
from ..read.spellings import AMBIGUOUS
from ..uses.column_uses import Uses
from ..uses.orders import correctable_nodes, sorted_results
from ..uses.query_index import QueryIndex, index_of
from .mixed_rewrites import corrected_positions
from .references import input_name

_SHORT_DATE = r'\d\d?([/.-])\d\d?\1\d\d'  # 05/01/26
_DECIMAL_COMMA = r'-?\d+,\d\d?'  # 12,50
_THOUSANDS_COMMA = r'\d,\d{3}\b'  # 1,200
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


def cast_warnings(query: QueryIndex, tables: Mapping[str, Table]) -> list[str]:
    """Warns about casts of ambiguous numbers and dates. Columns are matched by name, in any scope."""
    warnings = []
    for name, column, spelled in _doubts(tables):
        table = tables[name]
        example = table.doubts[column]
        has_two_readings = _is_ambiguous(table, column) or re.match(_SHORT_DATE, example)
        if has_two_readings and Uses(query, (spelled,)).is_cast:
            problem = f'{explain_doubt(name, column, example)}, which a cast may misread'
            warnings.append(f'{problem}. {remedy_for(table, column)}')
    return warnings


def list_warnings(tables: Mapping[str, Table], plan: Plan) -> Iterator[str]:
    for name, table in tables.items():
        for column in table.lists:
            if column not in plan.used[name]:
                continue
            if column in table.comma_numbers:
                reading = "decimals; if they are lists, read the file with csv(..., decimal := '.')"
            else:
                reading = "text; if they are decimals, read the file with csv(..., decimal := ',')"
            yield f'values such as 2,4 in {column} of {name} are read as {reading}'


def doubts_in(tree: Tree | list[Tree], tables: Mapping[str, Table]) -> list[tuple[str, str]]:
    """The table and column of each doubt that an expression names."""
    names = set(map(member_name, walk(tree)))
    return [(name, column) for name, column, spelled in _doubts(tables) if spelled in names]


def text_order_warnings(query: QueryIndex, tables: Mapping[str, Table], plan: Plan) -> Iterator[str]:
    """Warns about doubts that the query orders. It skips those without values, which may still get another type."""
    for number, (name, table) in enumerate(tables.items()):
        doubts = {path: example for path, example in table.doubts.items() if example}
        yield from _order_warnings(query, input_name(number), name, replace(table, doubts=doubts), plan)


def late_order_warnings(sql: str, name: str, table: Table, plan: Plan) -> list[str]:
    """`text_order_warnings` for a running query, once columns without values have got some and stayed text."""
    return list(_order_warnings(index_of(sql), name, name, table, plan))


def _order_warnings(query: QueryIndex, name_in_query: str, name: str, table: Table, plan: Plan) -> Iterator[str]:
    for _, key, spelled in _doubts({name: table}):
        column = column_of_path(key)
        if column not in plan.used[name] or corrected_positions(query, name_in_query, table, key):
            continue
        column_type = parse_type(table.columns[column])
        path = (spelled,) if key == column else tuple(key.split(PATH_SEPARATOR))
        if type_at_path(column_type, path[1:]) is None:
            continue  # the column has been given a type without this member
        if _is_alphabetical(Uses(query, path, column_type, name_in_query), table.ordered.get(key, ''), plan):
            problem = f'{explain_doubt(name, key, table.doubts[key])}, and the query compares it alphabetically'
            yield f'{problem}. {remedy_for(table, key)} Declare VARCHAR to keep the text.'


def _is_alphabetical(uses: Uses, kind: str, plan: Plan) -> bool:
    """Whether the query orders the values as text. The mixed order has its own warning (`mixed_rewrites.py`)."""
    if uses.order.is_ordered:
        return not (kind in NUMBER_KINDS and correctable_nodes(uses.flow, kind))
    results = sorted_results(uses.query.queries[0], list(plan.columns))
    return any(plan.columns[name] == 'string' and name.lower() in uses.flow.names for name in results)


def _doubts(tables: Mapping[str, Table]) -> Iterator[tuple[str, str, str]]:
    """The table, the column or the path of a nested field, and its name in the query."""
    for name, table in tables.items():
        spelled = dict(zip(table.columns, distinct_names(table.columns)))
        for path in table.doubts:
            yield name, path, spelled.get(path, path.rpartition(PATH_SEPARATOR)[2]).lower()
