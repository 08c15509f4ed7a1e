"""Finds how a query uses a column or member that has both scalars and objects, such as "ann" and {"id": 7}.

Two types hold both. JSON keeps the object, but leaves its quotes around the string, so that `name LIKE 'a%'` is false.
Text gets that right, but makes a string of the object. The query decides, so that the position of a row does not.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import cached_property

from ..._patterns import lazy_pattern
from ..duckdb.scratch import scratch_database
from ..duckdb.syntax import Syntax, Tree, walk
from ..duckdb.types import DataType
from ..read.conversion import Path
from ..read.members import Uses, collections_around
from ..read.ordered_values import OrderUses
from ..script.script import read_script
from .doubts import ORDERING_FUNCTIONS
from .limits import deep_recursion
from .named_flow import NamedFlow
from .node_uses import (
    AS_JSON,
    AS_TEXT,
    EITHER,
    SHOWN,
    TOLERANT,
    inspects_json,
    takes_text_or_list,
    uses_by_node,
)
from .order_uses import order_uses, star_sort_positions
from .value_flow import ValueFlow, called_name, united_columns

# A query without any of these need not be parsed.
_MAY_ORDER = lazy_pattern(rf'[<>]|\b(order|between|{"|".join(ORDERING_FUNCTIONS)})\b', re.IGNORECASE)


class MixedUses:
    """`texts` are a query over `table` and those that read its results. Few jobs ask, so they are parsed on demand."""

    def __init__(self, texts: Sequence[str], table: str) -> None:
        self._texts = texts
        self._table = table
        self._answers: dict[tuple[Path, tuple[str, ...]], Uses] = {}
        self._orders: dict[Path, OrderUses] = {}

    @cached_property
    def _queries(self) -> list[Tree]:
        with scratch_database() as database:
            return [read_script(Syntax(database), text).node for text in self._texts]

    def of(self, column_type: DataType, path: Path) -> Uses:
        """How the queries use the values at a path, which begins with the name of a column of this type."""
        collections = collections_around(column_type, path[1:])
        question = path, tuple(collections)
        if question not in self._answers:
            with deep_recursion():
                self._answers[question] = self._find(path, collections)
        return self._answers[question]

    def sorts_by_position(self, position: int) -> bool:
        """Whether the query is like `SELECT * FROM t ORDER BY 2`, for the column of the table with this number."""
        return any(position in star_sort_positions(node, self._table) for node in walk(self._queries[0]))

    def order_of(self, column_type: DataType, path: Path) -> OrderUses:
        """How the results depend on the order of the values at a path."""
        if path not in self._orders:
            self._orders[path] = OrderUses()
            if self._may_reach(path) and any(map(_MAY_ORDER.search, self._texts)):
                has_maps = 'map' in collections_around(column_type, path[1:])
                with deep_recursion():
                    self._orders[path] = order_uses(NamedFlow(self._queries, self._table, path, has_maps))
        return self._orders[path]

    def _find(self, path: Path, collections: Sequence[str]) -> Uses:
        """`collections` are the lists and maps at the path, whose items are the values."""
        name = path[-1].lower()
        is_item = bool(collections)
        possible = ValueFlow(self._queries, [name], has_maps=True)
        possible_uses = {use for _, use in uses_by_node(possible, is_item)}
        may_need_text = bool(possible_uses - {EITHER, AS_JSON})
        validates = any(called_name(reader) == 'json_valid' for reader in possible.readers())
        relies_on_spelling = validates or bool(possible_uses & {AS_TEXT, TOLERANT})
        is_united = _is_united(ValueFlow(self._queries, list(map(str.lower, path)), has_maps=True))
        if not self._may_reach(path):
            return Uses(may_need_text=may_need_text, relies_on_spelling=relies_on_spelling, is_united=is_united)

        # Any member of a JSON value is JSON too, as any entry of a map has the map's type.
        values = NamedFlow(self._queries, self._table, path, has_maps='map' in collections)
        with_members = NamedFlow(self._queries, self._table, path, has_maps=True)
        by_node = uses_by_node(values, is_item)
        uses = {use for _, use in by_node}
        names_member = any(with_members.carries(node) and not values.carries(node) for node in values.nodes)
        as_json = AS_JSON in uses or names_member

        # After `v->>'text' AS v`, the name means the extracted text.
        renamed = [node for node in values.nodes if 'class' in node and node.get('alias', '').lower() == name]
        is_shadowed = as_json and not all(map(with_members.carries, renamed))
        expects_json = is_shadowed or any(map(inspects_json, with_members.readers()))
        as_text = AS_TEXT in uses or SHOWN in uses
        found = Uses(as_text, may_need_text, as_json, expects_json, relies_on_spelling, is_united)
        if is_shadowed:
            return found

        # A query that expects JSON means JSON's indexes and lengths. Its other uses as text are wrong all the same.
        misreading = {node for node, use in uses_by_node(with_members, is_item) if use == AS_TEXT}
        if expects_json:
            misreading -= set(map(id, filter(takes_text_or_list, with_members.readers())))
        of_values = {node for node, use in by_node if use == AS_TEXT}
        return found._replace(
            as_list=not (is_item or expects_json) and any(map(takes_text_or_list, values.readers())),
            members_as_text=bool(misreading - of_values),
            trips_over_quotes=as_json and bool(misreading & of_values),
        )

    def _may_reach(self, path: Path) -> bool:
        """Members are matched by their last name. That cannot mean `user.id` in a query that never names `user`."""
        text = ' '.join(self._texts).lower()
        if 'recursive' in text or 'max_depth' in text:  # unnest() then skips the levels in between
            return True
        return all(owner.lower() in text for owner in path[:-1])


def _is_united(flow: ValueFlow) -> bool:
    for node in flow.nodes:
        for column in united_columns(node):
            if any(map(flow.carries, column)):
                return True
    return False
