"""Finds the columns that a query only copies from a table to its result.

No filter or expression reads such a column, so its type affects only how its values are written. The caller can then
choose a type that preserves them, without changing which rows the query gives.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from ..duckdb.scratch import scratch_database
from ..duckdb.syntax import Syntax, ctes_of, walk
from ..uses.copies import copied_by
from .references import Query, input_name


def copied_columns(sql: str, columns: Collection[str]) -> dict[str, str]:
    """Maps each column that a query over one table only copies to its name in the result.

    `SELECT *, price * 2 FROM t WHERE id > 0` copies all but `price` and `id`.
    """
    with scratch_database() as database:
        query = Query(Syntax(database), sql)
        if not query.is_row_by_row():
            return {}
    return copied_by(query.node, columns)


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
        copies = {n: copied_by(reader, tables[name]) for n, reader in readers.items()}
        shared = [column for column in tables[name] if all(column in copied for copied in copies.values())]
        loaded[name] = {column: {n: copied[column] for n, copied in copies.items()} for column in shared}
    return loaded
