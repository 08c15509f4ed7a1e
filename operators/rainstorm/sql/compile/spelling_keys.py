"""Finds a key for groups that ignore case, as those of PostgreSQL's `citext` do.

    SELECT min(x), count(*) FROM t GROUP BY lower(x)

The result lacks its key, `lower(x)`. But `min(x)` is one *spelling* of that key, such as 'Ann' for 'ann', and no two
groups can share it. So it is a key too, and a sink can use it to replace rows.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ..._dataclass import replace
from ..duckdb.syntax import Syntax, Tree, arguments, column_index, columns_in, function_name, replaced, substituted
from .relation import Relation, smallest_keys
from .scopes import Scope, scope_of


def spelling_calls(
    syntax: Syntax, table: Tree, scope: Scope, groups: Sequence[Tree], calls: Sequence[Tree]
) -> dict[int, int]:
    """Maps the position of each group `lower(x)` to that of `min(x)`, in a row of `groups` followed by `calls`.

    DuckDB's plan computes `lower(x)` in the subquery `table`, so that is where to look for it.
    """
    items = table['subquery']['node'].get('select_list', ()) if table['type'] == 'SUBQUERY' else ()
    # How the subquery computes each column that the groups and calls can read.
    definitions = {scope.index(name): item for name, item in zip(scope_of(table), items) if name in scope}
    if not any(function_name(item) == 'lower' for item in definitions.values()):
        return {}

    minimums = {}  # the position of each min(x), by the text of x
    for position, call in enumerate(calls, len(groups)):
        operands = arguments(call)
        is_plain_minimum = function_name(call) == 'min' and len(operands) == 1 and not call['filter']
        if is_plain_minimum and definitions.keys() >= set(columns_in(operands)):
            operand = substituted(operands[0], definitions.__getitem__)
            minimums[_uncast_text(syntax, operand)] = position

    found = {}
    for number, group in enumerate(groups):
        index = column_index(group)
        if index in definitions and function_name(definitions[index]) == 'lower':
            lowered = _uncast_text(syntax, arguments(definitions[index])[0])
            if lowered in minimums:
                found[number] = minimums[lowered]
    return found


def _uncast_text(syntax: Syntax, tree: Tree) -> str:
    """An expression as text for comparing, without the casts to VARCHAR that DuckDB adds only in some places."""

    def bare_constant(node: Tree) -> Tree | None:
        return node['child'] if _is_text_cast(node) and 'literal' in node['child'] else None

    inner = replaced(tree, bare_constant)
    return syntax.text(inner['child'] if _is_text_cast(inner) else inner)


def _is_text_cast(node: Tree) -> bool:
    return bool(node.get('class') == 'CAST' and node['type_expr']['type_name'].upper() == 'VARCHAR')


def with_spelling_key(grouped: Relation, outputs: list[Tree], calls: Mapping[int, int]) -> tuple[Relation, list[Tree]]:
    """Adds keys in which a spelling replaces each group that `outputs` omit. `calls` is from `spelling_calls`.

    Also returns `outputs` without DuckDB's cast around each spelling, which would hide that they copy the key.
    """
    shown = columns_in(outputs)
    spellings = {group: call for group, call in calls.items() if group not in shown}
    if not spellings:
        return grouped, outputs

    def uncast(node: Tree) -> Tree | None:
        return node['child'] if _is_text_cast(node) and column_index(node['child']) in spellings.values() else None

    keys = list(grouped.keys)
    for key in grouped.keys:
        keys.append(frozenset(spellings.get(group, group) for group in key))
    return replace(grouped, keys=smallest_keys(keys)), replaced(outputs, uncast)
