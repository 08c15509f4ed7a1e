"""Finds the columns that a query only copies from a table to its result.

No filter or expression reads such a column, so its type affects only how its values are written. The caller can then
choose a type that preserves them, without changing which rows the query gives.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from ..duckdb.scratch import scratch_database
from ..duckdb.syntax import Syntax, Tree, ctes_of, walk
from .references import Query, input_name

# The members of a star's node that make it more than `*` or `* EXCLUDE (name)`.
_STAR_OPTIONS = ('columns', 'expr', 'replace_list', 'rename_list', 'qualified_exclude_list')


def copied_columns(sql: str, columns: Collection[str]) -> dict[str, str]:
    """Maps each column that a query over one table only copies to its name in the result.

    `SELECT *, price * 2 FROM t WHERE id > 0` copies all but `price` and `id`.
    """
    with scratch_database() as database:
        query = Query(Syntax(database), sql)
        if not query.is_row_by_row():
            return {}
    return _copies(query.node, columns)


def loaded_columns(
    sql: str, tables: Mapping[str, Sequence[str]], outputs: Collection[int]
) -> dict[str, dict[str, dict[int, str]]]:
    """The same for a script: for each table, the columns that all its readers only copy, with their names by output.

    A table is included only if each of its readers is a plain row-by-row SELECT, and is among the numbered `outputs`.
    """
    with scratch_database() as database:
        query = Query(Syntax(database), sql)
    count = len(query.script.destinations)
    if count > 1:  # several outputs are the last CTEs
        nodes = [cte['value']['query_node'] for cte in ctes_of(query.node)[-count:]]
    else:
        nodes = [query.node]
    loads = {n: node for n, node in enumerate(nodes) if n in outputs and query.is_row_by_row(node)}
    scans = [node['table_name'] for node in walk(query.node) if node.get('type') == 'BASE_TABLE']
    loaded = {}
    for number, name in enumerate(query.references):
        readers = {n: node for n, node in loads.items() if node['from_table']['table_name'] == input_name(number)}
        has_other_readers = len(readers) != scans.count(input_name(number))
        if name not in tables or has_other_readers:
            continue
        copies = {n: _copies(reader, tables[name]) for n, reader in readers.items()}
        shared = [column for column in tables[name] if all(column in copied for copied in copies.values())]
        loaded[name] = {column: {n: copied[column] for n, copied in copies.items()} for column in shared}
    return loaded


def _split_select(node: Tree, columns: Collection[str]) -> tuple[list[tuple[str, str]], list[Tree]]:
    """The plain columns of a SELECT, each with its name in the result, and all its other expressions."""
    by_name = {name.lower(): name for name in columns}
    table = node['from_table']['alias'].lower()
    pairs: list[tuple[str, str]] = []
    expressions: list[Tree] = [node['where_clause']]
    for item in node['select_list']:
        # `t.price` has the path ['t', 'price'], `t.*` has ['t', '*'], and `*` has ['', '*'].
        path = item.get('column_names', [item.get('relation_name', ''), '*'])
        *owners, name = [part.lower() for part in path]
        is_of_table = owners in ([], [''], [table])
        if is_of_table and item['class'] == 'STAR' and not any(map(item.get, _STAR_OPTIONS)):
            excluded = {column.lower() for column in item['exclude_list']}
            pairs += [(column, column) for column in columns if column.lower() not in excluded]
        elif is_of_table and item['class'] == 'COLUMN_REF' and name in by_name:
            pairs.append((by_name[name], item['alias'] or by_name[name]))
        else:
            expressions.append(item)
    return pairs, expressions


def _copies(node: Tree, columns: Collection[str]) -> dict[str, str]:
    """`copied_columns` for one SELECT: the columns that it selects once, and that no expression reads."""
    differ_only_in_case = len({name.lower() for name in columns}) < len(columns)
    if differ_only_in_case or node['from_table']['column_name_alias']:
        return {}
    table = node['from_table']['alias'].lower()
    pairs, expressions = _split_select(node, columns)
    used: set[str] = set()
    for expression in walk(expressions):
        names = [name.lower() for name in expression.get('column_names', ())]
        may_read_any_column = expression.get('class') in ('STAR', 'POSITIONAL_REFERENCE') or names == [table]
        if may_read_any_column:
            return {}
        used.update(names)
    sources = [column for column, _ in pairs]
    copies = {}
    for column, result in pairs:
        is_used = column.lower() in used or result.lower() in used  # an expression can also name its alias
        if sources.count(column) == 1 and not is_used:
            copies[column] = result
    return copies
