"""Follows one column or member through a query, but only where the query names it.

`ValueFlow` includes too much, which is safe for a warning but not for a refusal. This leaves out stars, and
references that clearly mean something else: for `repo.name` of the table `events`, those are `user.name`, and
`u.name` if `u` is another table.
"""

from __future__ import annotations

from functools import cached_property

from ..duckdb.syntax import Tree, ctes_of, member_name, walk
from ..read.conversion import Path
from .operands import called_name, sort_keys
from .query_index import QueryIndex, column_aliases, row_names
from .value_flow import ValueFlow


class NamedFlow(ValueFlow):
    """The first of the queries reads the `table`, and the others read its results."""

    def __init__(self, query: QueryIndex, table: str, path: Path, has_maps: bool) -> None:
        nodes = query.nodes
        self._table = table
        self._name = path[-1].lower()
        self._tables = query.row_names
        self._own_tables = _own_tables(nodes, table) if len(query.queries) == 1 else None
        other_tables = _other_tables(nodes, self._own_tables) if self._own_tables else set()
        # What may precede the name in a reference: its own parent, or a name that the query has introduced.
        self._qualifiers = (self._tables - other_tables) | _value_aliases(nodes) | set(map(str.lower, path[-2:-1]))
        self._has_bare_name = len(path) == 1 or any(_exposes_member(node, self._name) for node in nodes)
        super().__init__(query, [self._name], has_maps)

    @cached_property
    def certain_nodes(self) -> list[Tree]:
        """The nodes in which the names cannot mean a computed value, or a column of another table."""
        views = self._redefining_views()
        found: list[Tree] = []
        for query in self.query.queries:
            for node in walk(query):
                if 'modifiers' in node and not self._reads_only_other_tables(node):
                    found += self._certain_in(node, views)
            if self._hides_name(query, views):
                break  # the later queries read its results
        return found

    def _certain_in(self, query: Tree, views: set[str]) -> list[Tree]:
        if self._hides_name([query.get('from_table'), query.get('children')], views):
            return self._qualified_by_table(query)
        # After `try_cast(v AS INT) AS v`, the name means the original only in the clauses that are evaluated earlier.
        is_redefined = self._redefines_name(query)
        clauses = [query['select_list'], query.get('where_clause'), query['from_table']] if is_redefined else query
        subqueries = [node for node in walk(clauses) if 'modifiers' in node and node is not query]
        nested = set(map(id, walk(subqueries)))
        return [node for node in walk(clauses) if id(node) not in nested]

    def _qualified_by_table(self, query: Tree) -> list[Tree]:
        """The query's nodes that name the values only together with their table, as `max(t.v)` does."""
        aliases = row_names([node for node in walk(query.get('from_table')) if node.get('table_name') == self._table])
        found = []
        for node in walk(query):
            parts = walk(sort_keys(node) if 'modifiers' in node else node)
            references = [part['column_names'] for part in parts if 'column_names' in part and self.carries(part)]
            if references and all(len(names) > 1 and names[0].lower() in aliases for names in references):
                found.append(node)
        return found

    def _redefining_views(self) -> set[str]:
        """The views and CTEs in whose results a name may mean something else. Each follows those that it reads."""
        views: set[str] = set()
        for node in self.query.nodes:
            for cte in ctes_of(node):
                if self._hides_name(cte, views):
                    views.add(cte['key'].lower())
        return views

    def _hides_name(self, tree: object, views: set[str]) -> bool:
        return any(self._redefines_name(node) or node.get('table_name', '').lower() in views for node in walk(tree))

    def _redefines_name(self, node: Tree) -> bool:
        if names := column_aliases(node):
            return self._names_any(set(names).difference(self._column_aliases(node, names)))
        for item in walk(node.get('select_list', [])):
            for replaced in item.get('replace_list', ()):
                if self._names_any([replaced['key']]) and not self.carries(replaced['value']):
                    return True
            if 'class' in item and self._names_any([item.get('alias', '')]) and not self.carries(item):
                return True
        return False

    def _reads_only_other_tables(self, node: Tree) -> bool:
        if node.get('type') != 'SELECT_NODE' or self._own_tables is None:
            return False
        names = {part['table_name'].lower() for part in walk(node['from_table']) if part.get('type') == 'BASE_TABLE'}
        return bool(names) and names.isdisjoint(self._own_tables)

    def _may_be_unnamed(self, node: Tree) -> bool:
        return bool(node.get('columns'))  # as in `upper(COLUMNS(*))`

    def _is_named_at(self, parts: list[str], position: int) -> bool:
        name = parts[position]
        if position == 0:
            is_table = len(parts) > 1 and name in self._tables
            return name in self.names and not is_table and (self._has_bare_name or name != self._name)
        return parts[position - 1] in self._qualifiers if name == self._name else name in self.names


def _exposes_member(node: Tree, name: str) -> bool:
    """Whether a node may make a column of a member, as `SELECT user.name` and `user.*` do for `name`."""
    if called_name(node) == 'unnest' or node.get('relation_name'):
        return True
    for item in node.get('select_list', ()):
        is_bare = len(item.get('column_names', ())) == 1
        if not is_bare and (item.get('alias', '').lower() or member_name(item)) == name:
            return True
    return False


def _own_tables(nodes: list[Tree], table: str) -> set[str]:
    """The table, and the views that may pass its columns on."""
    own = {table.lower()}
    for node in nodes:
        own.update(cte['key'].lower() for cte in ctes_of(node))
    return own


def _other_tables(nodes: list[Tree], own: set[str]) -> set[str]:
    """The names that stand only for sources other than the `own` ones."""
    foreign = []
    rest = []
    for node in nodes:
        is_foreign = node.get('type') == 'BASE_TABLE' and node['table_name'].lower() not in own
        if is_foreign and not node.get('schema_name'):
            foreign.append(node)
        else:
            rest.append(node)
    return row_names(foreign) - row_names(rest)


def _value_aliases(nodes: list[Tree]) -> set[str]:
    """The names that a query gives to values, including the parameters of lambdas."""
    names = ['unnest']
    for node in nodes:
        names += column_aliases(node)
        if 'class' in node:
            names.append(node.get('alias', ''))
        if node.get('class') == 'LAMBDA':
            names += map(member_name, walk(node['lhs']))
    return set(map(str.lower, names))
