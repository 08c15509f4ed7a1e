"""Decides whether the state of a query can be cast to wider input types, instead of being computed again.

State is filtered and pre-aggregated. Casting it is exact only if every expression gives for the earlier values what it
would have given for them in the wider type. `10 + 1` equals `10.0 + 1`, but `10 // 4` and `10 || 'x'` differ, and so
does the order of 9 and 10 as text.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from contextlib import closing

from ...formats.data_types import parse_type
from ..duckdb.database import Database
from ..duckdb.syntax import Syntax, Tree, function_name, member_name, walk
from ..duckdb.types import DataType
from ..plan import RESULT, Plan
from ..read.wider_types import common_type, is_number
from ..script.script import read_script
from ..script.windows import HAS_SAME_NAMES
from .tiers import has_tiers

_OF_ANY_TYPE = frozenset('count first last any_value lag lead first_value last_value'.split())
_OF_NUMBERS = _OF_ANY_TYPE | frozenset(
    '+ - * / abs round floor ceil least greatest nullif sum avg mean min max arg_min arg_max min_by max_by '
    'stddev stddev_samp stddev_pop variance var_samp var_pop row_number rank dense_rank count_star count_if'.split()
)
# These give another value the type of a null.
_WITH_DEFAULT = frozenset('if ifnull least greatest lag lead list_value array_value typeof'.split())
# DuckDB's planner has replaced each cast of a literal that succeeds.
_FAILING_CAST = re.compile(r"CAST\(CAST\('(?:[^']|'')*' AS VARCHAR\) AS ")
_TRANSPARENT = ('COLUMN_REF', 'SUBQUERY', 'STAR')
_NUMERIC_CLASSES = ('COMPARISON', 'BETWEEN', 'CONJUNCTION', 'CASE', 'OPERATOR')
_NUMBER_TYPE = r'DOUBLE|FLOAT|DECIMAL|NUMERIC|U?(?:TINY|SMALL|BIG|HUGE)INT|U?INTEGER'
_SCALAR_TYPE = rf'(?:{_NUMBER_TYPE}|VARCHAR|BOOLEAN|DATE|TIME\w*(?: WITH TIME ZONE)?)(?:\(\d+, ?\d+\))?'
_CASTS = re.compile(rf"""(?:::| AS )"?{_SCALAR_TYPE}"?(?!\w)|\bCAST\b|(?<=\d)\.0+\b|[()'\s]""")
_STORE = re.compile(r'\bstore\d+\b')


def can_convert(sql: str, old: Plan, new: Plan, only_numbers: bool) -> bool:
    """Whether `new` can continue with the state of `old`, which has other types for some input columns.

    With `only_numbers`, every earlier value must also equal what the new type would have read. Other values may have
    lost their spelling, as with the text `NA`, which is null in a column of numbers; see `needed_spellings`.
    """
    if not only_numbers and _is_stateless(old) and _is_stateless(new):
        return list(old.columns) == list(new.columns)
    if _shape(old) != _shape(new):
        return False
    numbers, others = set(), set()
    for before, after in zip(old.inputs, new.inputs):
        for name in (name for name, kind in before.columns.items() if kind != after.columns[name]):
            narrow, wide = parse_type(before.columns[name]), parse_type(after.columns[name])
            is_wider = common_type(narrow, wide) == wide or ('int' in narrow[0] and wide[0] == 'decimal')
            if not is_wider:
                return False
            if is_number(narrow) and is_number(wide):
                numbers.add(name.lower())
            elif only_numbers or not _is_castable(narrow, wide):
                return False
            elif wide[0] == 'string' and has_tiers(old):  # all columns sort them, and 9 would now follow 10
                return False
            else:
                others.add(name.lower())
    with closing(Database()) as database:
        syntax = Syntax(database)
        query = read_script(syntax, sql).node
        is_numeric = all(_is_numeric(one, syntax) for one in uses_of(query, numbers))
    return is_numeric and all(map(_is_blind, uses_of(query, others)))


def needed_spellings(old: Plan, new: Plan) -> Iterator[tuple[str, str]]:
    """The table and name of each column that `new` reads differently unless all its values have been as written."""
    is_forgotten = _is_stateless(old) and (old.append_only or old.key is not None)
    for before, after in zip(old.inputs, new.inputs):
        commas = set(after.spelling.get('commas', ())).difference(before.spelling.get('commas', ()))
        for name, kind in before.columns.items():
            is_text = after.columns.get(name) == 'string'
            if is_text and (name in commas if kind == 'string' else not is_forgotten):
                yield before.name, name


def can_give_types(sql: str, old: Plan, new: Plan) -> bool:
    """As `can_convert`, if all that has another type in `new` has had only nulls."""
    if _is_stateless(old) and _is_stateless(new):
        return list(old.columns) == list(new.columns)
    if _shape(old) != _shape(new):
        return False
    changed = _changed(old, new)
    with closing(Database()) as database:
        syntax = Syntax(database)
        uses = list(uses_of(read_script(syntax, sql).node, changed))
        dependent = set(map(id, uses))
        if not any(_has_default(one, dependent) for one in uses):
            return True
        are_numbers = all(is_number(parse_type(kind)) for kinds in changed.values() for kind in kinds)
        return are_numbers and all(_is_numeric(one, syntax) for one in uses)


def needs_text(sql: str, old: Plan, new: Plan, empty: Collection[str]) -> bool:
    """Whether the query mixes text with a column that is no longer text in `new`, so that a cast may fail.

    Other columns that are text only because they are `empty` do not count.
    """
    if _failing_casts(new) > _failing_casts(old):
        return True
    changed = {name for name, (before, _) in _changed(old, new).items() if before == 'string'}
    columns = (column for one in new.inputs for column in one.columns.items())
    texts = {name.lower() for name, kind in columns if kind == 'string' and name not in empty}
    with closing(Database()) as database:
        query = read_script(Syntax(database), sql).node
    joined = {name.lower() for one in walk(query) for name in one.get('using_columns', ())}
    if changed & texts & (changed if any(one.get('ref_type') == 'NATURAL' for one in walk(query)) else joined):
        return True

    def is_text(node: Tree) -> bool:
        is_literal = node.get('literal', {}).get('kind') == 'STRING'
        return member_name(node) in texts or (is_literal and new.is_whole)  # which has not been planned

    return any(is_text(operand) for one in uses_of(query, changed) for operand in _matched(one))


def _changed(old: Plan, new: Plan) -> dict[str, tuple[str, str]]:
    """Both types of each input column that has another one in `new`, by its name in lower case."""
    return {
        name.lower(): (kind, after.columns[name])
        for before, after in zip(old.inputs, new.inputs)
        for name, kind in before.columns.items()
        if kind != after.columns.get(name, kind)
    }


def _failing_casts(plan: Plan) -> int:
    queries = [query for one in plan.inputs for _, query in one.inserts] + [one.query for one in plan.statements]
    return len({found for query in queries for found in _FAILING_CAST.findall(query)})


def _matched(node: Tree) -> list[Tree]:
    """The operands that DuckDB casts to one type."""
    if node.get('class') == 'SUBQUERY' and node['subquery_type'] == 'ANY':
        return [node['child'], *node['subquery']['node'].get('select_list', ())]
    if node.get('class') == 'COMPARISON':
        return [node['left'], node['right']]
    return node['children'] if node.get('type') in ('COMPARE_IN', 'COMPARE_NOT_IN', 'OPERATOR_COALESCE') else []


def _has_default(node: Tree, dependent: Collection[int]) -> bool:
    """Whether a value that is not null takes its type from one of the nodes with these ids."""
    if node.get('class') == 'CASE':
        results = [node['else_expr'], *(one['then_expr'] for one in node['case_checks'])]
        return any(id(one) in dependent for one in results)
    return node.get('type') == 'OPERATOR_COALESCE' or str(node.get('function_name')).lower() in _WITH_DEFAULT


def _is_stateless(plan: Plan) -> bool:
    """Whether no later result depends on an earlier row. ORDER BY compares the results of a bounded query."""
    return [one.name for one in plan.stores] == [RESULT] and not plan.statements and not plan.order


def _is_castable(narrow: DataType, wide: DataType) -> bool:
    """DuckDB would spell a time or a fraction differently from the input."""
    if wide[0] == 'string':
        return narrow[0] in ('boolean', 'date') or (is_number(narrow) and 'int' in narrow[0])
    return str(wide[0]).startswith('timestamp')


def _shape(plan: Plan) -> object:
    """What two plans of a query have in common if their stores mean the same. A flush may compute in another way."""
    inserts = [(store, query) for one in plan.inputs for store, query in one.inserts]
    statements = [(store, _CASTS.sub('', query)) for store, query in inserts]
    statements += [(one.store, ' '.join(sorted(set(_STORE.findall(one.query))))) for one in plan.statements]
    inputs = [(list(one.columns), one.key, one.time, one.is_timed) for one in plan.inputs]
    stores = [(one.name, len(one.types)) for one in plan.stores]
    rules = [(one.name, one.rule, len(one.key)) for one in plan.operators]
    results = [(list(one.columns), one.key, one.append_only) for one in plan.each_output()]
    return plan.version, results, inputs, rules, stores, statements


def uses_of(query: Tree | list[Tree], columns: Collection[str], others: Collection[str] = ()) -> Iterator[Tree]:
    """The nodes whose value may depend on the type of the columns. Names are matched in any scope.

    `others` are known to be columns, which DuckDB prefers to a table of the same name.
    """
    if not columns:
        return
    nodes, names = list(walk(query)), set(columns)
    is_renamed = any(map(_renames_by_position, nodes))
    # A row that is used as a value has the name of its table.
    tables = (one.get('alias') or one.get('table_name', '') for one in nodes if 'class' not in one)
    rows = {re.sub(r'.*/|\..*', '', name).lower() for name in tables if isinstance(name, str) and name}
    names |= rows.difference(others)

    def depends(node: Tree) -> bool:
        return any(
            (one.get('class') == 'STAR' and not function_name(node).startswith('count'))
            or (one.get('class') == 'COLUMN_REF' and (is_renamed or one['column_names'][-1].lower() in names))
            for one in walk(node)
        )

    while aliases := {one['alias'].lower() for one in nodes if one.get('alias') and depends(one)} - names:
        names |= aliases
    yield from (one for one in nodes if ('class' in one or one.get('type') == 'ORDER_MODIFIER') and depends(one))


def _renames_by_position(node: Tree) -> bool:
    is_star = node.get('class') == 'STAR' and (node.get('columns') or node.get('rename_list'))
    is_other = node.get('class') == 'POSITIONAL_REFERENCE' or node.get('type') in ('SET_OPERATION_NODE', 'PIVOT')
    is_other &= not node.get(HAS_SAME_NAMES)
    return bool(is_star or is_other or node.get('column_name_alias') or node.get('aliases'))


def _is_numeric(node: Tree, syntax: Syntax) -> bool:
    """Whether equal numbers give equal results, whatever their types are."""
    kind = node.get('class')
    if kind in ('FUNCTION', 'WINDOW'):  # the first argument of timed() only looks like a row
        return str(node['function_name']).lower() in (*_OF_NUMBERS, 'timed')
    if kind == 'CAST':  # a cast to an integer rounds a half differently from a double and from a decimal
        return bool(re.search(r'AS "?(DOUBLE|DECIMAL)"?(\(\d+, ?\d+\))?\)$', syntax.text({**node, 'alias': ''})))
    return kind is None or kind in (*_TRANSPARENT, *_NUMERIC_CLASSES)


def _is_blind(node: Tree) -> bool:
    """Whether it only passes values on, counts them, or tests them for null."""
    if node.get('class') == 'FUNCTION':
        return function_name(node) in _OF_ANY_TYPE and not node['order_bys']['orders']
    return node.get('class') in ('COLUMN_REF', 'STAR') or node['type'] in ('OPERATOR_IS_NULL', 'OPERATOR_IS_NOT_NULL')
