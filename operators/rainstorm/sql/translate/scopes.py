"""Resolves the names in a query to columns, as DuckDB does."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from ..._dataclass import dataclass, field, replace
from ..duckdb.syntax import Tree
from .trees import Untranslatable
from .values import Value


@dataclass(frozen=True)
class Column:
    """A column of a FROM clause or of a result. In a FROM clause, `value` reads it."""

    table: str
    name: str
    value: Value
    # It has been merged by USING, so only its table's name reaches it.
    is_hidden: bool = False


@dataclass(frozen=True)
class Scope:
    """What the expressions of a SELECT can name.

    Attributes:
        aliases: The items of the select list, by their names in lower case.
        tables: The results of common table expressions, likewise.
        grouped: The `identity` of each `citext` expression that is grouped in lower case.
        prefers_aliases: Whether an alias hides a column, as it does after grouping.
    """

    columns: Sequence[Column] = ()
    outer: Scope | None = None
    aliases: Mapping[str, Value] = field(default_factory=dict)
    tables: Mapping[str, Sequence[Column]] = field(default_factory=dict)
    grouped: frozenset[str] = frozenset()
    prefers_aliases: bool = False

    def inner(self, columns: Sequence[Column] = ()) -> Scope:
        return Scope(columns, self, tables=self.tables)

    def with_table(self, name: str, columns: Sequence[Column]) -> Scope:
        return replace(self, tables={**self.tables, name.lower(): columns})

    def find(self, names: Sequence[str]) -> tuple[Column, int] | None:
        """The column that a dotted name begins with, and the number of parts that name it."""
        second = names[1].lower() if len(names) > 1 else ''
        for scope in self._chain():
            # `a.b` is the column b of the table a if there is one, and otherwise a field of the column a.
            table_columns = scope._columns_of(names[0])
            for column in table_columns:
                if column.name.lower() == second:
                    return column, 2
            if found := scope._column_or_alias(names[0]):
                return found, 1
            # The name of a table stands for its whole row, whose fields would lose their meanings.
            if any(column.value.meaning for column in table_columns):
                raise Untranslatable('a row as a value')
        return None

    def starred(self, star: Tree) -> Iterator[Column]:
        """The columns of a star, before REPLACE and RENAME."""
        if star['relation_name']:
            columns = self._columns_of(star['relation_name'])
        else:
            columns = [column for column in self.columns if not column.is_hidden]
        if star['columns'] or star['expr'] or not columns:
            raise Untranslatable('COLUMNS() or the fields of a struct')
        excluded = {('', name.lower()) for name in star['exclude_list']}
        for entry in star['qualified_exclude_list']:
            excluded.add((entry['table'].lower(), entry['column'].lower()))
        for column in columns:
            name = column.name.lower()
            is_excluded = ('', name) in excluded or (column.table.lower(), name) in excluded
            if not is_excluded:
                yield column

    def _columns_of(self, table: str) -> list[Column]:
        wanted = table.lower()
        return [column for column in self.columns if column.table.lower() == wanted]

    def _column_or_alias(self, name: str) -> Column | None:
        column = visible_column(self.columns, name)
        aliased = self.aliases.get(name.lower())
        if aliased is not None and (self.prefers_aliases or column is None):
            return Column('', name, aliased)
        return column

    def _chain(self) -> Iterator[Scope]:
        scope: Scope | None = self
        while scope is not None:
            yield scope
            scope = scope.outer


def visible_column(columns: Sequence[Column], name: str) -> Column | None:
    """The first column that a name without a table can mean."""
    wanted = name.lower()
    for column in columns:
        if column.name.lower() == wanted and not column.is_hidden:
            return column
    return None
