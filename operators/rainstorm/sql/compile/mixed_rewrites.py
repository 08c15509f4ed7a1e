"""Rewrites the expressions that would misread an inferred column with values of several kinds.

A key/value table may have 9, 100 and "open" in `v`, which is therefore text. `max(v) FILTER (key = 'temp')` must still
give 100. `order_uses.py` chooses the comparisons that can be corrected like this, and the job refuses the others.

Names are matched without their types, so each replacement is valid for an operand of any type, and keeps that type.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

from ...formats.data_types import parse_type
from ..duckdb.syntax import Tree, arguments, constant_of, walk
from ..plan import Table
from ..read.conversion import Path
from ..read.members import PATH_SEPARATOR, collections_around, paths_to
from ..read.ordered_values import ISO_TIMES, SPACED_TIMES
from ..translate.trees import Trees
from .named_flow import NamedFlow
from .order_uses import correctable_nodes
from .references import input_name
from .value_flow import called_name

# Sorts numbers by value and before all words, as SQLite does. `whole` separates the integers that share a double.
_SORT_KEY = """CASE WHEN c0 IS NOT NULL THEN {
    'number': coalesce(try_cast(c0::VARCHAR AS DOUBLE), 'inf'::DOUBLE),
    'whole': coalesce(try_cast(c0::VARCHAR AS HUGEINT), 0),
    'original': c0
} END"""
_LIKE_OPERATORS = ('~~', '~~*', '!~~', '!~~*')
# A pattern such as '%error%', which is not written for the quotes and escapes of JSON.
_SEARCH_PATTERN = re.compile(r'%[^"\\]*%')

Rewrite = Callable[[Trees, Tree], Tree]


def with_mixed_values(trees: Trees, query: Tree, tables: Mapping[str, Table]) -> tuple[Tree, list[str]]:
    """Returns the rewritten query, and warnings about it."""
    rewrites: dict[int, Rewrite] = {}  # by the id of the node
    warnings = []
    for number, (name, table) in enumerate(tables.items()):
        for path, kind in _mixed_paths(table).items():
            nodes = correctable_nodes(_flow(query, number, table, path), kind)
            has_times = kind in (ISO_TIMES, SPACED_TIMES)
            rewrites.update(dict.fromkeys(map(id, nodes), _without_words if has_times else _by_value))
            if nodes and not has_times:
                warnings.append(
                    f'{".".join(path)} of {name} has numbers beside other values, which count as larger than any '
                    'number. To leave those out, use try_cast(). To compare alphabetically, declare VARCHAR.'
                )
        json_paths = _inferred_paths(table, 'json')
        searches = list(filter(_is_search, walk(query))) if json_paths else []
        for path in json_paths if searches else ():
            flow = _flow(query, number, table, path)
            rewrites.update({id(node): _unescaped for node in searches if flow.carries(arguments(node)[0])})
    return (_rewritten(trees, query, rewrites) if rewrites else query), warnings


def _inferred_paths(table: Table, kind: str) -> list[Path]:
    paths: list[Path] = []
    for name in table.mixable:
        if kind in table.columns[name]:
            paths += paths_to(parse_type(table.columns[name]), kind, (name,))
    return paths


def _mixed_paths(table: Table) -> dict[Path, str]:
    """The columns and members that have numbers or times as text or JSON, each with the kind of those values."""
    paths = [*_inferred_paths(table, 'string'), *_inferred_paths(table, 'json')] if table.ordered else []
    return {path: kind for path in paths if (kind := table.ordered.get(PATH_SEPARATOR.join(path)))}


def _flow(query: Tree, number: int, table: Table, path: Path) -> NamedFlow:
    has_maps = 'map' in collections_around(parse_type(table.columns[path[0]]), path[1:])
    return NamedFlow([query], input_name(number), path, has_maps)


def _is_search(node: Tree) -> bool:
    if called_name(node) not in _LIKE_OPERATORS:
        return False
    return bool(_SEARCH_PATTERN.fullmatch(str(constant_of(arguments(node)[1]))))


def _rewritten(trees: Trees, node: Tree, rewrites: Mapping[int, Rewrite]) -> Tree:
    """A copy in which inner nodes are rewritten first, and all result columns keep their names."""

    def copy_of(member: object) -> object:
        if isinstance(member, list):
            return list(map(copy_of, member))
        return _rewritten(trees, member, rewrites) if isinstance(member, dict) else member

    copy: Tree = {name: copy_of(member) for name, member in node.items()}
    if 'select_list' in node:
        copy['select_list'] = list(map(trees.syntax.with_name_of, node['select_list'], copy['select_list']))
    if len(node.get('aggregates', ())) > 1:  # PIVOT then names its columns after them
        copy['aggregates'] = list(map(trees.syntax.with_name_of, node['aggregates'], copy['aggregates']))
    if id(node) not in rewrites:
        return copy
    return {**rewrites[id(node)](trees, copy), 'alias': node['alias']}


def _by_value(trees: Trees, node: Tree) -> Tree:
    """For `min(v)`, `max(v)` and `a.v < b.v`."""
    if node['class'] == 'COMPARISON':
        keys = {side: trees.expression(_SORT_KEY, node[side]) for side in ('left', 'right')}
        return {**node, **keys}
    return trees.expression("struct_extract(c0, 'original')", _with_first_argument(trees, node, _SORT_KEY))


def _without_words(trees: Trees, comparison: Tree) -> Tree:
    """For `day < '2026-03-15'`. Letters follow every date, but a value such as `-` precedes them all."""
    day = comparison['left' if 'LESS' in comparison['type'] else 'right']
    return trees.expression("c0 AND c1::VARCHAR >= '0'", comparison, day)


def _unescaped(trees: Trees, search: Tree) -> Tree:
    r"""For `v LIKE '%ne%'`, which would otherwise match the JSON string "a\nerror"."""
    return _with_first_argument(trees, search, "json_extract_string(to_json(c0), '$')")


def _with_first_argument(trees: Trees, call: Tree, template: str) -> Tree:
    first, *others = call['arguments']
    return {**call, 'arguments': [{**first, 'expression': trees.expression(template, first['expression'])}, *others]}
