"""The key of groups that ignore case, as those of `citext` do.

`SELECT min(x), count(*) FROM t GROUP BY lower(x)` does not show its key, but `min(x)` determines it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from ..duckdb.syntax import Syntax, Tree, arguments, column_index, columns_in, function_name, replaced, substituted
from .relation import Relation, smallest_keys
from .scopes import Scope, scope_of


def spelling_calls(
    syntax: Syntax, table: Tree, scope: Scope, groups: Sequence[Tree], calls: Sequence[Tree]
) -> dict[int, int]:
    """For each group `lower(x)`, the position of `min(x)` after the groups. DuckDB computes groups in a subquery."""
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
    """DuckDB casts constants and results in one place, and not in another."""

    def bare_constant(node: Tree) -> Tree | None:
        return node['child'] if _is_text_cast(node) and 'literal' in node['child'] else None

    inner = replaced(tree, bare_constant)
    return syntax.text(inner['child'] if _is_text_cast(inner) else inner)


def _is_text_cast(node: Tree) -> bool:
    return bool(node.get('class') == 'CAST' and node['type_expr']['type_name'].upper() == 'VARCHAR')


def with_spelling_key(grouped: Relation, outputs: list[Tree], calls: Mapping[int, int]) -> tuple[Relation, list[Tree]]:
    """`calls` is from `spelling_calls`. `outputs` lose DuckDB's cast of the minimum, which hides it."""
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
