"""Names the entries of a schema file: one for each source, and one for each step whose records a query reads.

A source of a Python file goes by the name of its stream. One that a query names in quotes goes by its alias, such as
`orders` for 'data/orders.csv', so that it keeps its entry when it moves or its variables get other values.
"""

from __future__ import annotations

import re
from collections import Counter

from .._traits import traits_of
from ..sql.declaring import default_alias
from .nodes import Source
from .query import Query

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .graph import Graph
    from .nodes import Node
    from .query import TableInput


def tables_by_origin(graph: Graph) -> dict[Node, list[tuple[Query, TableInput]]]:
    """The sources and steps that need an entry, each with the tables that have its records."""
    found: dict[Node, list[tuple[Query, TableInput]]] = {source: [] for source in graph.sources if not source.function}
    for query in graph.nodes:
        if isinstance(query, Query):
            for table in query.tables:
                found.setdefault(table.origin, []).append((query, table))
    return {origin: tables for origin, tables in found.items() if not _declares_types(origin)}


def _declares_types(origin: Node) -> bool:
    if isinstance(origin, Source):
        return traits_of(origin.path).types == 'enforced'
    return isinstance(origin, Query)


def entry_names(graph: Graph) -> dict[Node, str]:
    """The name of each entry. Sources that share an alias go by their paths, and those that share that get numbers."""
    paths = {origin: _quoted_path(origin, tables) for origin, tables in tables_by_origin(graph).items()}
    aliases = {origin: default_alias(path) if path else origin.label for origin, path in paths.items()}
    sharing = Counter(aliases.values())
    used = Counter[str]()
    names = {}
    for origin, alias in aliases.items():
        is_clear = sharing[alias] == 1 and '*' not in alias
        name = alias if is_clear else paths[origin] or alias
        used[name] += 1
        names[origin] = name if used[name] == 1 else f'{name} {used[name]}'
    return names


def _quoted_path(origin: Node, tables: list[tuple[Query, TableInput]]) -> str:
    """The path as a query writes it, or ''. The user, host and parameters of a URL may be secret, and are left out."""
    if not (isinstance(origin, Source) and origin.is_quoted):
        return ''
    _, table = tables[0]
    url = re.match(r'([\w+]+)://[^/?#]*/?([^?#]*)', table.name)
    return url[2] or url[1] if url else table.name
